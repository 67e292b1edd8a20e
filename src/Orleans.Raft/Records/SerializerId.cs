using System.IO.Hashing;
using System.Reflection;
using System.Text;
using Orleans.Storage;

namespace Orleans.Raft.Storage.Records;

/// <summary>
/// Identifies the serializer that wrote a payload. The 20-bit number is stored in the write's
/// operation id, so it takes no extra space and older releases preserve it. 0 comes from releases without
/// serializer ids; 1 to 15 are for Orleans' serializers and packed states; higher values are hashes of the serializer's
/// name. A later version of a state class changes the upper 8 bits. Serializer ids are on disk and must never change.
/// </summary>
internal readonly record struct SerializerId(uint Value)
{
    /// <summary>Bits of a serializer id.</summary>
    public const int Bits = 20;

    // Clients have the same number, for the change feed.
    private const int VersionShift = 12;
    private const uint FirstOfNames = 16;

    /// <summary>Orleans' binary serializer, the provider's default.</summary>
    public static SerializerId Binary { get; } = new(1);

    /// <summary>System.Text.Json.</summary>
    public static SerializerId SystemTextJson { get; } = new(3);

    /// <summary>Stands in for the serializer of a packed payload, which names the real one itself.</summary>
    public static SerializerId Packed { get; } = new(15);

    /// <summary>Is in the tombstone of a state that was not cleared, because it had no value.</summary>
    public static SerializerId Placeholder { get; } = new(14);

    /// <summary>Whether it is the binary serializer's, for any version.</summary>
    public bool IsBinary => IsVersionOf(Binary);

    public bool IsSystemTextJson => IsVersionOf(SystemTextJson);

    public bool IsPacked => this == Packed;

    /// <summary>True for what was written before serializers were recorded.</summary>
    public bool IsNone => Value == 0;

    /// <summary>The id of this serializer for a version of a state class.</summary>
    public SerializerId In(int version) => new(Value ^ ((uint)(version - 1) << VersionShift));

    public bool IsVersionOf(SerializerId first) => (Value ^ first.Value) % (1 << VersionShift) == 0;

    /// <summary>The version for which <see cref="In"/> gives this id.</summary>
    public int VersionOf(SerializerId first) => (int)((Value ^ first.Value) >> VersionShift) + 1;

    /// <summary>The id of a serializer: by its <c>[Alias]</c> if it has one, else by its type's full name.</summary>
    public static SerializerId Of(IGrainStorageSerializer serializer) =>
        serializer switch
        {
            OrleansGrainStorageSerializer => Binary,
            JsonGrainStorageSerializer => new SerializerId(2),
            SystemTextJsonGrainStorageSerializer => SystemTextJson,
            _ => OfName(NameOf(serializer)),
        };

    /// <summary>The name that identifies a serializer across restarts.</summary>
    public static string NameOf(IGrainStorageSerializer serializer) =>
        serializer.GetType().GetCustomAttribute<AliasAttribute>()?.Alias ?? serializer.GetType().ToString();

    /// <inheritdoc/>
    public override string ToString() =>
        (Value % (1 << VersionShift)) switch
        {
            _ when IsNone => "a serializer that was not recorded",
            1 => nameof(OrleansGrainStorageSerializer),
            2 => nameof(JsonGrainStorageSerializer),
            3 => nameof(SystemTextJsonGrainStorageSerializer),
            _ => $"a serializer with id {Value:x5}",
        };

    private static SerializerId OfName(string name) =>
        new(FirstOfNames + (uint)(XxHash64.HashToUInt64(Encoding.UTF8.GetBytes(name)) % ((1u << Bits) - FirstOfNames)));
}

/// <summary>The serializers with which a provider reads its records.</summary>
internal interface IRecordSerializers
{
    /// <inheritdoc cref="RaftStateRecord.GetStored"/>
    T? ReadStored<T>(RaftStateRecord record);

    /// <summary>The state as the class that its grain declares, or as the one in which it is stored.</summary>
    T? Read<T>(RaftStateRecord record);
}

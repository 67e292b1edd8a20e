using Orleans.Raft.Storage.Records;
using Orleans.Serialization;
using Orleans.Storage;

namespace Orleans.Raft.Storage.States;

/// <summary>A serializer for one version of the state classes. It converts the classes of other versions.</summary>
/// <param name="SerializerId">Its id, with the version.</param>
/// <param name="Serializer">What turns a class of that version into bytes.</param>
internal sealed record StateSerializer(SerializerId SerializerId, IGrainStorageSerializer Serializer)
    : IGrainStorageSerializer
{
    public StateSerializer(IGrainStorageSerializer serializer)
        : this(SerializerId.Of(serializer), serializer) { }

    /// <summary>What the provider's default serializer writes with; null for any other.</summary>
    public Serializer? Binary { get; init; }

    public StateConversions Conversions { get; init; } = StateConversions.None;

    public int Version { get; private init; } = 1;

    /// <summary>The same serializer for version 1, as it is registered.</summary>
    public StateSerializer First => In(1);

    public StateSerializer In(int version) =>
        version == Version
            ? this
            : this with
            {
                SerializerId = SerializerId.In(Version).In(version),
                Version = version,
            };

    /// <summary>The same serializer for the version as which a class is written.</summary>
    public StateSerializer For(Type stored) => In(Conversions.WrittenVersionOf(stored));

    /// <inheritdoc cref="For(Type)"/>
    public StateSerializer For<T>() => StateVersions.Of<T>() == 1 ? First : For(typeof(T));

    /// <summary>
    /// Serializes a state. The default serializer would give the same bytes, but in an array that it keeps doubling.
    /// </summary>
    public BinaryData Serialize<T>(T? input)
    {
        if (StateVersions.Of<T>() != Version)
        {
            return new(
                TypedSerializer.For(ClassOf<T>(), Serializer).Write(Conversions.Down(input, Version, typeof(T)))
            );
        }

        if (Binary is { } binary)
        {
            return new BinaryData(binary.SerializeToArray(input));
        }

        return Serializer.Serialize(input);
    }

    /// <inheritdoc/>
    public T? Deserialize<T>(BinaryData input) =>
        StateVersions.Of<T>() == Version
            ? Serializer.Deserialize<T>(input)
            : (T?)Conversions.Up(TypedSerializer.For(ClassOf<T>(), Serializer).Read(input), Version, typeof(T));

    private Type ClassOf<T>() =>
        Conversions.ClassOf(typeof(T), Version)
        ?? throw new RaftException(
            $"The state is stored as version {Version} of its class, and {StateVersions.ClassIn(typeof(T))} "
                + $"is version {StateVersions.Of<T>()}. "
                + "Deploy a release that has that version, or declare a conversion with "
                + "RaftGrainStorageOptions.AddConversion."
        );
}

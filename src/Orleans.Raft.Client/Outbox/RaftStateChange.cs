using Microsoft.Extensions.DependencyInjection;
using Orleans.Serialization;
using Orleans.Storage;

namespace Orleans.Raft;

/// <summary>
/// An event of the change feed: one write or clear in a Raft grain storage that has the option
/// <c>ChangeFeedProvider</c>. The changes of a state are in their stream exactly once, and in the order in which they
/// were applied.
/// </summary>
[GenerateSerializer, Immutable, Alias("Orleans.Raft.StateChange")]
[SerializationCallbacks(typeof(OnDeserializedCallbacks))]
public sealed class RaftStateChange : IOnDeserialized
{
    /// <summary>
    /// With a grain type's name after it, the namespace of that type's <see cref="StreamOf">stream</see>.
    /// </summary>
    public const string NamespacePrefix = "raft-changes.";

    // The id of Orleans' binary serializer.
    private const uint Binary = 1;

    [Id(6)]
    private readonly uint _serializer;

    // The MemberDigests of the state. Only a client gets them.
    [Id(8)]
    private byte[]? _digests;

    [NonSerialized]
    private IServiceProvider? _services;

    internal RaftStateChange(
        string storageName,
        GrainId grainId,
        string stateName,
        RaftStateChangeKind kind,
        string? etag,
        ReadOnlyMemory<byte> payload,
        uint serializer
    )
    {
        StorageName = storageName;
        GrainId = grainId;
        StateName = stateName;
        Kind = kind;
        ETag = etag;
        Payload = payload;
        _serializer = serializer;
    }

    /// <summary>The name of the grain storage provider.</summary>
    [Id(0)]
    public string StorageName { get; }

    /// <summary>The grain that owns the state.</summary>
    [Id(1)]
    public GrainId GrainId { get; }

    /// <summary>The state's name.</summary>
    [Id(2)]
    public string StateName { get; }

    /// <summary>Whether the state was written or cleared.</summary>
    [Id(3)]
    public RaftStateChangeKind Kind { get; }

    /// <summary>
    /// The ETag that the change gave the state. It may be null after a clear.
    /// </summary>
    [Id(4)]
    public string? ETag { get; }

    /// <summary>The state as the provider's serializer wrote it; empty after a clear.</summary>
    [Id(5)]
    public ReadOnlyMemory<byte> Payload { get; }

    /// <summary>Null if the state has none, or if the publishing silo did not know its grain's class.</summary>
    [Id(7)]
    internal StateWrapper? Wrapper { get; init; }

    /// <summary>The stream that gets the changes of a grain type by default. Its key is <c>all</c>.</summary>
    /// <param name="grainType">The type, such as <c>GrainType.Create("order")</c> for a class
    /// <c>OrderGrain</c>.</param>
    public static StreamId StreamOf(GrainType grainType) => StreamId.Create($"{NamespacePrefix}{grainType}", "all");

    /// <summary>The written state; the default value after a clear.</summary>
    /// <typeparam name="T">The type that the grain declares. A transactional state has its committed value. With the
    /// log-consistency provider <c>LogStorage</c>, it is the <see cref="List{T}"/> of the grain's events.</typeparam>
    /// <exception cref="InvalidOperationException">This process is a client, or lacks the storage provider, and the
    /// state is not in Orleans' binary format. Use the overload that takes a serializer.</exception>
    /// <exception cref="InvalidDataException">This process is a client, and its class would misread the
    /// state.</exception>
    public T? GetState<T>() => Kind is RaftStateChangeKind.Cleared ? default : GetState<T>(FindSerializer<T>());

    /// <summary>The written state, read with a given serializer; the default value after a clear.</summary>
    /// <typeparam name="T">As for <see cref="GetState{T}()"/>.</typeparam>
    /// <param name="serializer">A serializer like the one of the storage provider.</param>
    public T? GetState<T>(IGrainStorageSerializer serializer)
    {
        ArgumentNullException.ThrowIfNull(serializer);
        if (Kind is RaftStateChangeKind.Cleared)
        {
            return default;
        }

        var state = Read<T>(serializer);

        // The digests are those of the grain's class, and not of Orleans' class around it.
        if (Wrapper is null || Wrapper.StoredClassOf(typeof(T)) is not null)
        {
            MemberDigests.Require(_digests, [state], () => [Read<T>(serializer)]);
        }

        return state;
    }

    /// <inheritdoc/>
    public override string ToString() => $"{Kind} {GrainId} {StateName} {ETag}";

    /// <inheritdoc/>
    void IOnDeserialized.OnDeserialized(DeserializationContext context) => _services = context.ServiceProvider;

    /// <summary>Reads the state as its grain declares it, on a copy that a silo is about to send to a client.</summary>
    internal void AddDigests()
    {
        if (_services is not null && Kind is not RaftStateChangeKind.Cleared)
        {
            _digests = MemberDigests.OfState($"{GrainId.Type}/{StateName}", ReadAsDeclared, _services);
        }
    }

    private object? ReadAsDeclared()
    {
        if (_services?.GetKeyedService<DeclaredClassOf>(StorageName)?.Invoke(GrainId.Type, StateName) is not { } own)
        {
            return null;
        }

        // A conversion changes values on purpose.
        var asked = Wrapper?.IsLog is true ? typeof(List<>).MakeGenericType(own) : own;
        if (VersionOf(asked) != (_serializer >> StateVersions.Shift) + 1)
        {
            return null;
        }

        var read = typeof(RaftStateChange).GetMethod(nameof(GetState), Type.EmptyTypes)!;
        return read.MakeGenericMethod(asked).Invoke(this, null);
    }

    private T? Read<T>(IGrainStorageSerializer serializer)
    {
        var payload = new BinaryData(Payload);
        return Wrapper is null
            ? serializer.Deserialize<T>(payload)
            : Wrapper.Read<T>(serializer, payload, GrainId, StateName);
    }

    private int VersionOf(Type asked) => StateVersions.Of(Wrapper?.StoredClassOf(asked) ?? asked);

    private IGrainStorageSerializer FindSerializer<T>() =>
        _serializer == (Binary | (uint)(VersionOf(typeof(T)) - 1) << StateVersions.Shift) && _services is not null
            ? new OrleansGrainStorageSerializer(_services.GetRequiredService<Serializer>())
            : _services?.GetKeyedService<ISerializersById>(StorageName)?.SerializerOf(_serializer)
                ?? throw new InvalidOperationException(
                    $"The state '{StateName}' of grain {GrainId} is not in Orleans' binary format of that "
                        + "version of its class, and this process has no "
                        + $"Raft grain storage '{StorageName}' that could read it. Pass its serializer to "
                        + $"{nameof(GetState)}."
                );
}

/// <summary>Finds the class that grains declare for a state. A service whose key is the provider's name.</summary>
internal delegate Type? DeclaredClassOf(GrainType grainType, string stateName);

/// <summary>The serializers of a grain storage provider. A service whose key is the provider's name.</summary>
internal interface ISerializersById
{
    /// <summary>The serializer with an id.</summary>
    IGrainStorageSerializer SerializerOf(uint serializerId);
}

using Orleans.Raft.Storage.Records;

namespace Orleans.Raft;

/// <summary>A stored grain state: from an export, or recreated from the saved parts of an exported record.</summary>
public sealed class RaftStateRecord
{
    private readonly IRecordSerializers? _serializers;

    /// <summary>
    /// Creates a record for <c>ImportAsync</c> of <c>IRaftStorageCatalog</c> from the parts of an exported
    /// record.
    /// </summary>
    /// <param name="grainId">Its <see cref="GrainId"/>. If the id comes from
    /// <see cref="Runtime.GrainId.Parse(string)"/> and the grain type contains a slash, the import recognizes the type
    /// only if a silo has that grain. Save type and key separately, or use <c>BackupAsync</c> of
    /// <c>IRaftStorageCatalog</c>.</param>
    /// <param name="stateName">Its <see cref="StateName"/>.</param>
    /// <param name="payload">Its <see cref="Payload"/>. The import assumes the importing provider's serializer, unless
    /// the payload has the form of Orleans' binary serializer.</param>
    public RaftStateRecord(GrainId grainId, string stateName, ReadOnlyMemory<byte> payload)
        : this(grainId, stateName, serializerId: default, payload)
    {
        ArgumentException.ThrowIfNullOrEmpty(stateName);
    }

    // Accepts an empty state name: the provider stores such states, so backups contain them.
    internal RaftStateRecord(
        GrainId grainId,
        string stateName,
        SerializerId serializerId,
        ReadOnlyMemory<byte> payload,
        string etag = "",
        IRecordSerializers? serializers = null
    )
    {
        GrainId = grainId;
        StateName = stateName;
        ETag = etag;
        Payload = payload;
        _serializers = serializers;
        SerializerId = serializerId;
    }

    /// <summary>The grain that owns the state.</summary>
    public GrainId GrainId { get; }

    /// <summary>Name of the state.</summary>
    public string StateName { get; }

    /// <summary>Its ETag; empty in a record that was made from parts.</summary>
    public string ETag { get; }

    /// <summary>The state as a serializer wrote it.</summary>
    public ReadOnlyMemory<byte> Payload { get; }

    /// <summary>Which serializer wrote it; none in a record that a user made from parts.</summary>
    internal SerializerId SerializerId { get; }

    /// <summary>In an increment: the state no longer exists.</summary>
    internal bool IsDeleted { get; private init; }

    private IRecordSerializers Serializers =>
        _serializers
        ?? throw new InvalidOperationException($"{this} comes from no provider; read its {nameof(Payload)}.");

    /// <summary>The state, read with the serializer that wrote it. A transactional one has its committed value.</summary>
    /// <typeparam name="T">The type that the grain declares. With the log-consistency provider <c>LogStorage</c>, it is
    /// the <see cref="List{T}"/> of the grain's events.</typeparam>
    /// <exception cref="InvalidOperationException">The record was made from parts, and knows no serializer.</exception>
    public T? GetState<T>() => Serializers.Read<T>(this);

    /// <summary>The state as the class that a grain storage gets. A class that Orleans wraps is refused.</summary>
    internal T? GetStored<T>() => Serializers.ReadStored<T>(this);

    /// <summary>The record by which an increment says that a state no longer exists.</summary>
    internal static RaftStateRecord Deletion(GrainId grainId, string stateName) =>
        new(grainId, stateName, serializerId: default, payload: default) { IsDeleted = true };

    /// <inheritdoc/>
    public override string ToString() => $"{GrainId} {StateName} {ETag} {Payload.Length} bytes";
}

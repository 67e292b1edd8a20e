using Orleans.Raft.Storage.Provider;

namespace Orleans.Raft;

/// <summary>A stored grain state: from an export, or made from what was kept of one.</summary>
public sealed class RaftStateRecord
{
    private readonly StateSerializers? _serializers;

    /// <summary>
    /// Makes a record for <c>ImportAsync</c> of <see cref="IRaftStorageCatalog"/> from what an export's record had.
    /// </summary>
    /// <param name="grainId">Its <see cref="GrainId"/>. Of its text, which <see cref="Runtime.GrainId.Parse(string)"/>
    /// reads, the import finds a grain type with a slash only if a silo has that grain; keep type and key apart, or use
    /// <c>BackupAsync</c> of <see cref="IRaftStorageCatalog"/>.</param>
    /// <param name="stateName">Its <see cref="StateName"/>.</param>
    /// <param name="payload">Its <see cref="Payload"/>. It is taken for what the importing provider's own serializer
    /// writes.</param>
    public RaftStateRecord(GrainId grainId, string stateName, ReadOnlyMemory<byte> payload)
        : this(grainId, stateName, mark: default, payload)
    {
        ArgumentException.ThrowIfNullOrEmpty(stateName);
    }

    // Takes any name: the provider stores states with an empty one, so backups have them.
    internal RaftStateRecord(
        GrainId grainId,
        string stateName,
        SerializerMark mark,
        ReadOnlyMemory<byte> payload,
        string etag = "",
        StateSerializers? serializers = null
    )
    {
        (GrainId, StateName, ETag, Payload) = (grainId, stateName, etag, payload);
        (_serializers, Mark) = (serializers, mark);
    }

    /// <summary>Whose state it is.</summary>
    public GrainId GrainId { get; }

    /// <summary>Name of the state.</summary>
    public string StateName { get; }

    /// <summary>Its ETag; empty in a record that was made from parts.</summary>
    public string ETag { get; }

    /// <summary>The state as a serializer wrote it.</summary>
    public ReadOnlyMemory<byte> Payload { get; }

    /// <summary>Which serializer wrote it; none in a record that a user made from parts.</summary>
    internal SerializerMark Mark { get; }

    /// <summary>The state, read with the serializer that wrote it.</summary>
    /// <typeparam name="T">The type that the grain declares.</typeparam>
    /// <exception cref="InvalidOperationException">The record was made from parts, and knows no serializer.</exception>
    public T? GetState<T>() =>
        _serializers is null
            ? throw new InvalidOperationException($"{this} comes from no provider; read its {nameof(Payload)}.")
            : _serializers.Of(Mark).Serializer.Deserialize<T>(new BinaryData(Payload));

    /// <inheritdoc/>
    public override string ToString() => $"{GrainId} {StateName} {ETag} {Payload.Length} bytes";
}

using Orleans.Raft.Storage.Records;

namespace Orleans.Raft.Storage.States;

/// <summary>Keeps a grain from reading or writing a state that its class would change unnoticed.</summary>
internal interface IClassGuard
{
    /// <summary>Looks at a state and its bytes, before the write's first await.</summary>
    /// <exception cref="RaftException">The state would not be read as it is.</exception>
    void CheckValues<T>(RaftStateId id, T state, StateSerializer writer, BinaryData payload);

    /// <summary>The bytes that a write is to store, and the tag of their layout.</summary>
    /// <exception cref="RaftException">The state must not be written.</exception>
    ValueTask<(ReadOnlyMemory<byte> Payload, uint Layout)> AdmitAsync(
        RaftStateId id,
        Type stored,
        StateLocation location,
        SerializerId serializer,
        ReadOnlyMemory<byte> payload,
        CancellationToken cancellationToken
    );

    /// <summary>Looks at stored bytes before they are deserialized as a type.</summary>
    /// <exception cref="RaftException">They would be misread.</exception>
    ValueTask CheckReadAsync(RaftStateId id, Type type, StoredPayload stored, CancellationToken cancellationToken);
}

/// <summary>The bytes of a stored state.</summary>
/// <param name="Serializer">What has written them.</param>
/// <param name="Layout">See <see cref="OperationId.Layout"/>.</param>
/// <param name="Bytes">The bytes.</param>
internal readonly record struct StoredPayload(SerializerId Serializer, uint Layout, ReadOnlyMemory<byte> Bytes);

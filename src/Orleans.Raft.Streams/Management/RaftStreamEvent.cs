using Orleans.Raft.Storage.Streams;
using Orleans.Serialization;

namespace Orleans.Raft;

/// <summary>The content of a failing delivery or of a dead letter.</summary>
public sealed class RaftStreamEvent
{
    private readonly EventPayload _payload;
    private readonly Serializer _serializer;

    internal RaftStreamEvent(RaftFailedDelivery delivery, QueueEntry entry, Serializer serializer)
    {
        Delivery = delivery;
        PublishedAt = new DateTimeOffset(entry.Time, TimeSpan.Zero);
        _payload = EventPayload.Decode(entry.Payload);
        _serializer = serializer;
    }

    /// <summary>The delivery or dead letter.</summary>
    public RaftFailedDelivery Delivery { get; }

    /// <summary>When the event was published.</summary>
    public DateTimeOffset PublishedAt { get; }

    /// <summary>The events as an <c>object[]</c> in Orleans' binary format.</summary>
    public ReadOnlyMemory<byte> Payload => _payload.Events;

    /// <summary>Deserializes the event. There are several if a batch that can't be taken apart has failed as a whole.</summary>
    /// <exception cref="InvalidDataException">This silo can't deserialize it. The message names the type.</exception>
    public IReadOnlyList<object?> GetEvents() => EventReader.ReadEvents(_serializer, _payload.Events);

    /// <summary>Deserializes the request context with which the event was published.</summary>
    /// <exception cref="InvalidDataException">This silo can't deserialize it. The message names the type.</exception>
    public IReadOnlyDictionary<string, object> GetRequestContext() =>
        _payload.Context.IsEmpty ? [] : EventReader.ReadContext(_serializer, _payload.Context);
}

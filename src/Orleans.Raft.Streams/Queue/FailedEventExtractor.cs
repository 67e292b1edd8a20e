using Orleans.Serialization;

namespace Orleans.Raft.Storage.Streams;

/// <summary>Takes the events of a failure out of their entry, so that a dead letter has no others.</summary>
internal static class FailedEventExtractor
{
    /// <summary>Whether this silo can take an entry's events apart.</summary>
    public static bool CanRead(Serializer serializer, ReadOnlyMemory<byte> events) =>
        TryRead(serializer, events) is not null;

    /// <summary>An entry with only the failing events; the whole entry if this silo can't read it.</summary>
    public static QueueEntry Of(Serializer serializer, QueueEntry entry, DeliveryFailure failure)
    {
        var payload = EventPayload.Decode(entry.Payload);
        var first = failure.Id.Place;
        var count = failure.LastPlace - first + 1;
        return count < payload.Count && TryRead(serializer, payload.Events) is { Length: > 0 } events
            ? entry with
            {
                Payload = new EventPayload(
                    count,
                    payload.Context,
                    serializer.SerializeToArray(events[first..(first + count)])
                ).Encode(),
            }
            : entry;
    }

    /// <summary>The events of an entry; null if this silo can't read them.</summary>
    public static object?[]? TryRead(Serializer serializer, ReadOnlyMemory<byte> events)
    {
        try
        {
            return EventReader.ReadEvents(serializer, events);
        }
        catch (InvalidDataException)
        {
            // Silos need not know the types of events that only clients publish and receive.
            return null;
        }
    }
}

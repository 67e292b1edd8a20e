using Orleans.Serialization;

namespace Orleans.Raft.Storage.Streams;

/// <summary>
/// The form of an erased entry. A queue deletes entries only in order, and subscribers' tokens point into them. So the
/// entry stays in its place, with its number of events, and an empty array in place of them.
/// </summary>
internal sealed class ErasedEntries(Serializer serializer)
{
    private readonly byte[] _none = serializer.SerializeToArray(Array.Empty<object?>());

    public bool IsErased(QueueEntry? entry) =>
        entry is { IsAnnouncement: false, Payload: var payload }
        && EventPayload.Decode(payload).Events.Span.SequenceEqual(_none);

    public QueueEntry Erase(QueueEntry entry) =>
        entry with
        {
            Payload = new EventPayload(EventPayload.Decode(entry.Payload).Count, default, _none).Encode(),
        };
}

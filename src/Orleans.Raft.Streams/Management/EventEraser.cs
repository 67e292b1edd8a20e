using Orleans.Raft.Storage.Backup;
using Orleans.Raft.Storage.Rows;
using Orleans.Serialization;

namespace Orleans.Raft.Storage.Streams;

/// <summary>The events that an erasure takes.</summary>
/// <param name="Streams">All events of these streams.</param>
/// <param name="KeyPart">Bytes that the keys of all erased grains contain.</param>
/// <param name="Covers">Tells the grains whose written states are taken from the change feed.</param>
internal sealed record EventFilter(HashSet<StreamId> Streams, byte[] KeyPart, Func<GrainId, bool> Covers);

/// <summary>
/// Erases events from the queues and dead letters of one stream provider (docs/safety/data.md#erased-events).
/// </summary>
/// <remarks>
/// A queue deletes entries only in order, and subscribers' tokens point into them. So an erased entry stays in its
/// place, with its number of events, and an empty array in place of them. Subscribers pass it without getting anything.
/// No index leads from a grain to its changes, so all entries are read.
/// </remarks>
internal sealed class EventEraser(StreamQueues provider, Serializer serializer)
{
    private readonly byte[] _none = serializer.SerializeToArray(Array.Empty<object?>());

    public string Name => provider.Name;

    public TimeSpan Retention => provider.Options.Retention;

    /// <summary>Counts the entries and dead letters that pass a filter, and erases them if it is to.</summary>
    public async Task<long> VisitAsync(EventFilter filter, bool erases, CancellationToken cancellationToken)
    {
        var count = 0L;
        foreach (var queue in await provider.FindAsync(cancellationToken))
        {
            var keys = queue.Keys;
            var head = QueueHead.Decode(await queue.ReadRowAsync(keys.Head, cancellationToken));
            count += await VisitAsync(queue, new(keys.Entry(head.Oldest), keys.Entry(head.Next)), (row, token) =>
                queue.ProposeAsync(QueueCommandKind.Erase, (ulong)QueueKeys.NumberOf(row.Key.Span), Erased(row), token)
            );
            count += await VisitAsync(queue, keys.AllLetterEntries, (row, token) =>
                queue.ProposeAsync(QueueCommandKind.DeleteLetter, 0, row.Key[^DeliveryId.Size..], token)
            );
        }

        return count;

        async Task<long> VisitAsync(
            StreamQueue queue,
            KeyRange range,
            Func<Row, CancellationToken, ValueTask<bool>> erase
        ) =>
            (
                await ImportRun.RunAsync(
                    queue
                        .ReadRowsAsync(range, cancellationToken)
                        .Where(row => Passes(QueueEntry.Decode(row.Value), filter)),
                    async (row, token) =>
                        erases && await erase(row, token) ? ImportOutcome.Cleared : ImportOutcome.Kept,
                    progress: null,
                    cancellationToken
                )
            ).Read;
    }

    private byte[] Erased(Row row)
    {
        var entry = QueueEntry.Decode(row.Value);
        return (
            entry with
            {
                Payload = new EventPayload(EventPayload.Decode(entry.Payload).Count, default, _none).Encode(),
            }
        ).Encode();
    }

    private bool Passes(QueueEntry entry, EventFilter filter)
    {
        var (count, _, events) = EventPayload.Decode(entry.Payload);
        return count > 0
            && !events.Span.SequenceEqual(_none)
            && (
                filter.Streams.Contains(entry.StreamId)
                || (
                    events.Span.IndexOf(filter.KeyPart) >= 0
                    && FailedEventExtractor.TryRead(serializer, events)
                        is [RaftStateChange { Kind: RaftStateChangeKind.Written } change]
                    && filter.Covers(change.GrainId)
                )
            );
    }
}

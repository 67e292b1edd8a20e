using Orleans.Raft.Storage.Backup;
using Orleans.Raft.Storage.Rows;
using Orleans.Serialization;

namespace Orleans.Raft.Storage.Streams;

/// <summary>The events that an erasure takes.</summary>
/// <param name="CoversStream">Tells the streams of which all events are taken.</param>
/// <param name="KeyPart">Bytes that the keys of all erased grains contain; null if no grain is erased.</param>
/// <param name="Covers">Tells the grains whose written states are taken from the change feed.</param>
internal sealed record EventFilter(Func<StreamId, bool> CoversStream, byte[]? KeyPart, Func<GrainId, bool> Covers);

/// <summary>
/// Erases events from the queues and dead letters of one stream provider (docs/safety/data.md#erased-events).
/// </summary>
/// <remarks>
/// The entries stay as <see cref="ErasedEntries"/>, which each <see cref="DeliveryAttempt"/> skips.
/// No index leads from a grain to its changes, so all entries are read.
/// </remarks>
internal sealed class EventEraser(StreamQueues provider, Serializer serializer)
{
    // Longer than the pause between two attempts to deliver.
    private static readonly TimeSpan RetryLimit = TimeSpan.FromSeconds(20);
    private static readonly TimeSpan Pause = TimeSpan.FromMilliseconds(200);

    private readonly ErasedEntries _erased = new(serializer);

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

    /// <summary>Counts the entries of a stream that an erasure would take, and those that are not delivered yet.</summary>
    public async Task<(long Entries, long Undelivered)> CountAsync(StreamId stream, CancellationToken cancellationToken)
    {
        var filter = new EventFilter(one => one == stream, KeyPart: null, static _ => false);
        var entries = 0L;
        var undelivered = 0L;
        foreach (var queue in await provider.FindAsync(cancellationToken))
        {
            var keys = queue.Keys;
            var index = new KeyRange(
                keys.Index(stream.FullKey.Span, 0),
                keys.Index(stream.FullKey.Span, long.MaxValue)
            );
            if (
                await queue.ReadRowsAsync(index, cancellationToken).Take(1).ToArrayAsync(cancellationToken)
                is not [var first]
            )
            {
                continue;
            }

            var needed = await new QueueBrowser(queue).FindUndeliveredAsync(stream, cancellationToken);
            var range = new KeyRange(keys.Entry(QueueKeys.NumberOf(first.Key.Span)), keys.Entry(long.MaxValue));
            await foreach (var row in queue.ReadRowsAsync(range, cancellationToken))
            {
                if (Passes(QueueEntry.Decode(row.Value), filter))
                {
                    entries++;
                    undelivered += QueueKeys.NumberOf(row.Key.Span) >= needed ? 1 : 0;
                }
            }
        }

        return (entries, undelivered);
    }

    /// <summary>
    /// Returns when no queue reports a failing delivery of an erased entry. Its agent has the batch until the next
    /// attempt, and the stored error may quote the event.
    /// </summary>
    /// <exception cref="RaftUnavailableException">That has not happened in time.</exception>
    public async Task AwaitRetriesAsync(CancellationToken cancellationToken)
    {
        var limit = Deadline.After(RetryLimit, provider.Time);
        foreach (var queue in await provider.FindAsync(cancellationToken))
        {
            while (await RetriesErasedAsync(queue, cancellationToken))
            {
                if (!await limit.TryPauseAsync(Pause, cancellationToken))
                {
                    throw new RaftUnavailableException(
                        $"The queue {queue.Id} has not given up the delivery of an erased event yet. Check with "
                            + "'orleans-raft status' that its pulling agent runs."
                    );
                }
            }
        }
    }

    private async Task<bool> RetriesErasedAsync(StreamQueue queue, CancellationToken cancellationToken)
    {
        var failures = FailureList.Decode(await queue.ReadRowAsync(queue.Keys.Failures, cancellationToken));
        foreach (var failure in failures.Oldest.Where(static one => one.HasEvent))
        {
            var row = await queue.ReadRowAsync(queue.Keys.Entry(failure.Id.Number), cancellationToken);
            if (!row.IsEmpty && _erased.IsErased(QueueEntry.Decode(row)))
            {
                return true;
            }
        }

        return false;
    }

    private byte[] Erased(Row row) => _erased.Erase(QueueEntry.Decode(row.Value)).Encode();

    private bool Passes(QueueEntry entry, EventFilter filter)
    {
        var (count, _, events) = EventPayload.Decode(entry.Payload);
        return count > 0
            && !_erased.IsErased(entry)
            && (
                filter.CoversStream(entry.StreamId)
                || (
                    filter.KeyPart is not null
                    && events.Span.IndexOf(filter.KeyPart) >= 0
                    && FailedEventExtractor.TryRead(serializer, events)
                        is [RaftStateChange { Kind: RaftStateChangeKind.Written } change]
                    && filter.Covers(change.GrainId)
                )
            );
    }
}

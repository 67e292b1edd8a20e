using System.Runtime.CompilerServices;
using Orleans.Raft.Storage.Rows;

namespace Orleans.Raft.Storage.Streams;

/// <summary>A stream that has retained events.</summary>
/// <param name="Stream">Its id.</param>
/// <param name="Entries">How many entries it has, up to <see cref="QueueBrowser.MaxCounted"/>.</param>
/// <param name="Lag">How many of them a subscriber may still need, likewise.</param>
internal sealed record StreamSummary(StreamId Stream, int Entries, int Lag);

/// <summary>Reads the streams of one queue for operators, from any silo. It changes nothing.</summary>
internal sealed class QueueBrowser(StreamQueue queue)
{
    /// <summary>A count ends at this number, so that a long stream costs no more than a few pages.</summary>
    public const int MaxCounted = 10_000;

    private const int FirstWindow = 256;

    /// <summary>The streams that follow one, in the order of their rows.</summary>
    public async IAsyncEnumerable<StreamSummary> ListAsync(
        StreamId? after,
        [EnumeratorCancellation] CancellationToken token
    )
    {
        var range = queue.Keys.AllIndexes;
        if (after is { } last)
        {
            range = range with { From = EndOf(last) };
        }

        while (await queue.ReadRowsAsync(range, token).Take(1).ToArrayAsync(token) is [var first])
        {
            // Only an entry tells where the namespace ends. It may have been deleted meanwhile.
            if (await ReadEntryAsync(QueueKeys.NumberOf(first.Key.Span), token) is not { StreamId: var stream })
            {
                range = range with { From = KeyRange.OfKey(first.Key.ToArray()).To };
                continue;
            }

            var lag = await CountAsync(stream, await FindUndeliveredAsync(stream, token), token);
            yield return new(stream, await CountAsync(stream, 0, token), lag);
            range = range with { From = EndOf(stream) };
        }
    }

    /// <summary>The latest entries of a stream, the newest first.</summary>
    public async Task<List<(long Number, QueueEntry Entry)>> ReadLatestAsync(
        StreamId stream,
        int most,
        CancellationToken token
    )
    {
        // Rows can be read only forwards, so the search goes back in growing windows.
        var head = QueueHead.Decode(await queue.ReadRowAsync(queue.Keys.Head, token));
        var found = new List<(long, QueueEntry)>();
        var to = head.Next;
        for (
            long window = FirstWindow;
            to > Math.Max(0, head.Oldest) && found.Count < most;
            window = Math.Min(window, long.MaxValue / 4) * 4
        )
        {
            var from = Math.Max(0, to - window);
            await foreach (
                var number in ReadNumbersAsync(stream, from, to, token).TakeLast(most - found.Count).Reverse()
            )
            {
                if (await ReadEntryAsync(number, token) is { } entry)
                {
                    found.Add((number, entry));
                }
            }

            to = from;
        }

        return found;
    }

    /// <summary>The number from which on some subscriber of a stream may need its entries, as of the last checkpoint.</summary>
    public async Task<long> FindUndeliveredAsync(StreamId stream, CancellationToken token)
    {
        if (CheckpointHead.Decode(await queue.ReadRowAsync(queue.Keys.CheckpointHead, token)) is { } head)
        {
            var open = await queue.ReadRowAsync(queue.Keys.Open(stream.FullKey.Span), token);
            return Math.Min(head.Position, CheckpointRows.OldestOf(open.IsEmpty ? null : open.ToArray()));
        }

        var whole = QueueCheckpoint.Decode(await queue.ReadRowAsync(queue.Keys.Checkpoint, token));
        return whole
            .Open.Where(one => one.Stream == stream)
            .Select(static one => one.Oldest)
            .Append(whole.Position)
            .Min();
    }

    /// <summary>The entries of a stream from a number on, up to <see cref="MaxCounted"/>.</summary>
    public ValueTask<int> CountAsync(StreamId stream, long from, CancellationToken token) =>
        ReadNumbersAsync(stream, from, long.MaxValue, token).Take(MaxCounted).CountAsync(token);

    private byte[] EndOf(StreamId stream) => queue.Keys.Index(stream.FullKey.Span, long.MaxValue);

    private IAsyncEnumerable<long> ReadNumbersAsync(StreamId stream, long from, long to, CancellationToken token) =>
        queue
            .ReadRowsAsync(
                new(queue.Keys.Index(stream.FullKey.Span, from), queue.Keys.Index(stream.FullKey.Span, to)),
                token
            )
            .Select(static row => QueueKeys.NumberOf(row.Key.Span));

    private async Task<QueueEntry?> ReadEntryAsync(long number, CancellationToken token) =>
        await queue.ReadRowAsync(queue.Keys.Entry(number), token) is { IsEmpty: false } row
            ? QueueEntry.Decode(row)
            : null;
}

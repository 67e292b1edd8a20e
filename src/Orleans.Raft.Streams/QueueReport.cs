using Orleans.Raft.Storage.Rows;

namespace Orleans.Raft.Storage.Streams;

/// <summary>A queue as operators see it, as of its last checkpoint.</summary>
/// <param name="Provider">The stream provider.</param>
/// <param name="Queue">Its number there.</param>
/// <param name="Group">Its group.</param>
internal sealed record QueueReport(string Provider, int Queue, string Group)
{
    private const int MaxLagging = 5;

    /// <summary>The entries that it keeps.</summary>
    public long Entries { get; init; }

    /// <summary>Their size.</summary>
    public long Bytes { get; init; }

    /// <summary>This silo's limit for that size.</summary>
    public long MaxBytes { get; init; }

    /// <summary>The entries from the oldest undelivered one on.</summary>
    public long Lag { get; init; }

    /// <summary>The age of that entry.</summary>
    public double LagSeconds { get; init; }

    /// <summary>The entries that were deleted although they may have been undelivered.</summary>
    public long Dropped { get; init; }

    /// <summary>The deliveries that are failing now.</summary>
    public int Failing { get; init; }

    /// <summary>The dead letters that it keeps.</summary>
    public long DeadLetters { get; init; }

    /// <summary>The streams that are furthest behind, the furthest first.</summary>
    public IReadOnlyList<string> Lagging { get; init; } = [];

    /// <summary>Why the queue did not answer; null if it did.</summary>
    public string? Problem { get; init; }

    public static TimeSpan AgeOf(QueueEntry? entry, TimeProvider time) =>
        TimeSpan.FromTicks(Math.Max(0, time.GetUtcNow().UtcTicks - entry?.Time ?? 0));

    /// <summary>Asks all queues of a provider.</summary>
    public static async Task<QueueReport[]> ReadAsync(StreamQueues provider, CancellationToken cancellationToken) =>
        await Task.WhenAll(
            (await provider.FindAsync(cancellationToken)).Select(queue => ReadAsync(provider, queue, cancellationToken))
        );

    private static async Task<QueueReport> ReadAsync(StreamQueues provider, StreamQueue queue, CancellationToken token)
    {
        var report = new QueueReport(provider.Name, queue.Id.Index, queue.Id.ToString())
        {
            MaxBytes = provider.Options.MaxQueueBytes,
        };
        try
        {
            var head = QueueHead.Decode(await queue.ReadRowAsync(queue.Keys.Head, token));
            var lagging = await ReadLaggingAsync(queue, token);
            var range = new KeyRange(queue.Keys.Entry(head.Undelivered), queue.Keys.Entry(head.Next));
            var oldest =
                head.Undelivered < head.Next
                    ? (await queue.ReadRowsAsync(range, token).FirstOrDefaultAsync(token)).Value
                    : default;
            return report with
            {
                Entries = head.Entries,
                Failing = FailureList.Decode(await queue.ReadRowAsync(queue.Keys.Failures, token)).Total,
                DeadLetters = DeadLetterTotals
                    .Decode((await queue.ReadRowAsync(queue.Keys.DeadLetterTotals, token)).Span)
                    .Count,
                Bytes = head.Bytes,
                Lag = head.Lag,
                LagSeconds = oldest.IsEmpty
                    ? 0
                    : Math.Round(AgeOf(QueueEntry.Decode(oldest), provider.Time).TotalSeconds, 1),
                Dropped = head.Dropped,
                Lagging = [.. lagging.Select(static open => open.Stream.ToString())],
            };
        }
        catch (RaftException exception)
        {
            return report with { Problem = exception.Message };
        }
    }

    private static async Task<IEnumerable<UndeliveredStreamPosition>> ReadLaggingAsync(
        StreamQueue queue,
        CancellationToken token
    ) =>
        CheckpointHead.Decode(await queue.ReadRowAsync(queue.Keys.CheckpointHead, token)) is { } head
            ? await queue
                .ReadRowsAsync(queue.Keys.OpenFrom(head.OpenFrom), token)
                .Take(MaxLagging)
                .Select(static row => CheckpointRows.DecodeOpen(row.Key.Span, row.Value.Span))
                .ToListAsync(token)
            : QueueCheckpoint.Decode(await queue.ReadRowAsync(queue.Keys.Checkpoint, token)).Open.Take(MaxLagging);
}

using Microsoft.Extensions.Logging;
using Orleans.Raft.Replication;
using Orleans.Raft.Storage.Rows;
using Orleans.Streams;

namespace Orleans.Raft.Storage.Streams;

/// <summary>
/// The receiver of one queue's pulling agent. It waits for new entries instead of being polled, stores checkpoints, and
/// deletes what is past its retention. It runs on the agent's scheduler.
/// </summary>
internal sealed partial class QueueReader(
    StreamQueue queue,
    QueueCache cache,
    FailingDeliveries failures,
    AgentSubscriptions subscriptions,
    StreamQueues provider,
    ILogger logger
) : IQueueAdapterReceiver
{
    private const ConfigureAwaitOptions Quietly =
        ConfigureAwaitOptions.ContinueOnCapturedContext | ConfigureAwaitOptions.SuppressThrowing;

    // Keeps a long backlog of deletions from delaying the next checkpoint.
    private const int MaxExpiries = 32;

    // Checkpoints that carry more streams are too large to be taken often.
    private const int MaxSentIfUrgent = 200;

    // A new agent looks for the classes in so much of its queue, and of its dead letters.
    private const int RecordedBytes = 1 << 20;

    // While the queue is filling up, since producers may have to wait for a checkpoint.
    private static readonly TimeSpan UrgentInterval = TimeSpan.FromMilliseconds(40);

    // A silo that stops has this long for its last checkpoint, which only saves duplicates.
    private static readonly TimeSpan LastCheckpointLimit = TimeSpan.FromSeconds(1);

    private Task _keeping = Task.CompletedTask;
    private long _keptAt;
    private TimeSpan? _interval;
    private int _sentStreams;
    private bool _hasRead;
    private bool _hasCaughtUp;

    /// <summary>How long Orleans may take to get a subscriber's token, with all its retries.</summary>
    public TimeSpan JoinLimit { get; init; }

    /// <summary>How often the agent looks for silent streams to forget. It does so only between two reads.</summary>
    public TimeSpan CleanupInterval { get; init; }

    /// <inheritdoc cref="AgentSettings.CheckpointInterval"/>
    public required TimeSpan CheckpointInterval { get; init; }

    private TimeProvider Time => provider.Time;

    /// <inheritdoc/>
    public Task Initialize(TimeSpan timeout) => Task.CompletedTask;

    /// <inheritdoc/>
    public Task<IList<IBatchContainer>> GetQueueMessagesAsync(int maxCount) =>
        GetQueueMessagesAsync(maxCount, CancellationToken.None);

    /// <summary>
    /// Returns nothing only when the agent stops or has to forget streams: after an empty read it sleeps until its next
    /// poll.
    /// </summary>
    public async Task<IList<IBatchContainer>> GetQueueMessagesAsync(int maxCount, CancellationToken cancellationToken)
    {
        // Yields even without a pause, so that deliveries go on while a backlog is read.
        await Task.Delay(cache.Throttle.EndWalk(), Time, cancellationToken)
            .ConfigureAwait(Quietly | ConfigureAwaitOptions.ForceYielding);
        for (var began = Time.GetTimestamp(); !cancellationToken.IsCancellationRequested; )
        {
            // Taken before the read, so that no entry is missed.
            var change = queue.Replica.NextChange ?? new TaskCompletionSource().Task;
            try
            {
                if (await IsReadyAsync(cancellationToken) && Read() is { Count: > 0 } notices)
                {
                    cache.Throttle.OnRead(notices.Count);
                    return notices;
                }
            }
            catch (StateElsewhereException exception)
            {
                cache.OnUnreadable(exception);
            }

            if (Time.GetElapsedTime(began) >= CleanupInterval + CheckpointInterval)
            {
                return [];
            }

            await change.WaitAsync(_interval ?? CheckpointInterval, Time, cancellationToken).ConfigureAwait(Quietly);
        }

        if (cache.Position > 0)
        {
            _keeping = KeepAfterAsync(_keeping, TakeCheckpoint([]));
        }

        return [];
    }

    /// <inheritdoc/>
    public Task MessagesDeliveredAsync(IList<IBatchContainer> messages) => Task.CompletedTask;

    /// <inheritdoc/>
    public async Task Shutdown(TimeSpan timeout) =>
        await _keeping.WaitAsync(LastCheckpointLimit, Time).ConfigureAwait(Quietly);

    // One linearizable read first, so that a new leader does not begin at an old checkpoint.
    private async ValueTask<bool> IsReadyAsync(CancellationToken cancellationToken)
    {
        if (!_hasCaughtUp)
        {
            try
            {
                await queue.ReadRowAsync(queue.Keys.Head, cancellationToken);
                await provider.Subscribers.CatchUpAsync(cancellationToken);
                if (provider.Classes is { } classes)
                {
                    await classes.PassAsync(cancellationToken);
                    RecordStoredEvents(classes);
                }

                _hasCaughtUp = true;
            }
            catch (Exception exception) when (exception is RaftException or OperationCanceledException)
            {
                LogPostponed(exception, queue.Id);
            }
        }

        return _hasCaughtUp && provider.IsOpen && !cancellationToken.IsCancellationRequested;
    }

    // Silos of 0.7.0 have recorded no classes, and their events may wait beyond the next deployment.
    private void RecordStoredEvents(IStoredClasses classes)
    {
        KeyRange[] ranges = [new(queue.Keys.Entry(0), queue.Keys.Entry(long.MaxValue)), queue.Keys.AllLetterEntries];
        foreach (var entry in ranges.SelectMany(range => queue.Local.ReadFirstEntries(range, RecordedBytes)))
        {
            classes.RecordEvents(EventPayload.Decode(entry.Payload).Events);
        }
    }

    private List<IBatchContainer> Read()
    {
        subscriptions.AddNewClasses();
        var head = queue.Local.ReadHead();
        var isFilling = QueueBacklogEstimator.AtMost(head) > provider.Options.MaxQueueBytes / 4.0;
        _interval = isFilling && _sentStreams <= MaxSentIfUrgent ? UrgentInterval : CheckpointInterval;

        // A read comes between any two checkpoints, or many stalled streams could take all turns.
        if (_hasRead && _keeping.IsCompleted && Time.GetElapsedTime(_keptAt) >= _interval)
        {
            var stalled = new List<IBatchContainer>();
            _keptAt = Time.GetTimestamp();
            _hasRead = false;
            _keeping = KeepAfterAsync(Task.CompletedTask, TakeCheckpoint(stalled));
            if (stalled.Count > 0)
            {
                return stalled;
            }
        }

        var notices = cache.Read(head);
        _hasRead = cache.Position > 0;
        return notices;
    }

    private DeliveryProgress TakeCheckpoint(List<IBatchContainer> stalled) =>
        cache.TakeCheckpoint(stalled, Time.GetTimestamp() - (long)(JoinLimit.TotalSeconds * Time.TimestampFrequency));

    // Proposes nothing while nothing changes, so that the group can sleep.
    private async Task KeepAfterAsync(Task earlier, DeliveryProgress progress)
    {
        _sentStreams = progress.Unsent;
        await earlier;
        try
        {
            if (queue.IsLedHere)
            {
                foreach (var (kind, content) in progress.TakeCommands())
                {
                    if (!await queue.ProposeAsync(kind, 0, content, CancellationToken.None) || !queue.IsLedHere)
                    {
                        break;
                    }
                }
            }

            if (queue.IsLedHere && failures.TakeChange(progress) is { } failing)
            {
                await queue.ProposeAsync(QueueCommandKind.Failures, 0, failing, CancellationToken.None);
            }

            var before = (Time.GetUtcNow() - provider.Options.Retention).UtcTicks;
            for (var expiries = 0; expiries < MaxExpiries && queue.IsLedHere && IsExpiryDue(before); expiries++)
            {
                if (!await queue.ProposeAsync(QueueCommandKind.Expire, (ulong)before, default, CancellationToken.None))
                {
                    break;
                }
            }
        }
        catch (Exception exception)
            when (exception is RaftException or OutcomeUnknownException or StateElsewhereException)
        {
            LogPostponed(exception, queue.Id);
        }
    }

    private bool IsExpiryDue(long before)
    {
        var head = queue.Local.ReadHead();
        var maxBytes = provider.Options.MaxQueueBytes;
        if (head.HeldEntries == 0 && head.First < head.Undelivered)
        {
            return IsDue(queue.Local.ReadEntry(head.First)?.Time);
        }

        var checkpoint = queue.Local.ReadCheckpoint();
        return (head.HeldEntries > 0 && checkpoint.ReadReleased().Take(1).Any(held => IsDue(held.Time)))
            || (
                head.First < checkpoint.Position
                && queue.Local.ReadEntry(head.First) is { } front
                && (
                    !front.IsAnnouncement && checkpoint.Needs(front.StreamId, head.First)
                        ? LaggingStreamRow.IsHeldEarly(front.Time, before, head.Bytes, maxBytes)
                        : IsDue(front.Time)
                )
            );

        bool IsDue(long? time) => head.Bytes > maxBytes || time < before;
    }

    [LoggerMessage(1, LogLevel.Debug, "Work on the queue {Group} is postponed")]
    private partial void LogPostponed(Exception exception, RaftGroupId group);
}

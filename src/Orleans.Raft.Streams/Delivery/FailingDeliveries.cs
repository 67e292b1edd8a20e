using Microsoft.Extensions.Logging;

namespace Orleans.Raft.Storage.Streams;

/// <summary>What one attempt to deliver leaves for the next one to the same subscription.</summary>
internal sealed class DeliveryRetryState
{
    /// <summary>The event that fails; null if none does.</summary>
    public DeliveryFailure? Failure { get; set; }

    /// <summary>The time, in UTC ticks, at which the failure counts as over unless an attempt confirms it.</summary>
    public long ValidUntil { get; set; }

    /// <summary>The <see cref="DeliveryFailure.Absence"/> from the previous agent, until the first attempt.</summary>
    public TimeSpan EarlierAbsence { get; set; }

    /// <summary>Set while a retry waits for its turn.</summary>
    public RetryLimiter.Ticket? Ticket { get; set; }

    /// <summary>Whether the failure was logged as stuck.</summary>
    public bool IsLogged { get; set; }

    /// <summary>How many calls with that event were lost.</summary>
    public int Lost { get; set; }

    /// <summary>While the failing event of a batch is sought: the most events of a call, and the batch's last entry.</summary>
    public (int Events, long Until)? Search { get; set; }

    /// <summary>Whether events were skipped since the last call, so that the agent is wrong about the subscriber's token.</summary>
    public bool HasSkipped { get; set; }

    /// <summary>The subscriber's token from before that.</summary>
    public object? Handshake { get; set; }
}

/// <summary>
/// The subscriptions of one agent whose deliveries do not simply succeed. It provides the queue's <see cref="FailureList"/>,
/// and begins with the list that the previous agent has stored. All members run on the agent's scheduler.
/// </summary>
internal sealed partial class FailingDeliveries(StreamQueues provider, StreamQueue queue, ILogger logger)
{
    private const int MaxSkipReads = 1000;

    // Longer than the pause between two attempts, with the calls that report the failure to the subscriber.
    private static readonly TimeSpan Validity = TimeSpan.FromMinutes(3);
    private static readonly TimeSpan DoubtfulValidity = TimeSpan.FromSeconds(10);
    private static readonly TimeSpan StoreInterval = TimeSpan.FromSeconds(1);

    private readonly Dictionary<(StreamId Stream, Guid Subscription), DeliveryRetryState> _histories = [];
    private readonly RetryLimiter _retries = new(provider.Time);
    private bool _hasBegun;
    private long _storedAt;

    private DateTimeOffset Now => provider.Time.GetUtcNow();

    /// <summary>A subscription's history; null if all is well with it.</summary>
    public DeliveryRetryState? Find(StreamId stream, Guid subscription)
    {
        Begin();
        return _histories.GetValueOrDefault((stream, subscription));
    }

    public DeliveryRetryState Open(StreamId stream, Guid subscription) =>
        Find(stream, subscription) ?? (_histories[(stream, subscription)] = new DeliveryRetryState());

    public void Remove(StreamId stream, Guid subscription)
    {
        if (_histories.Remove((stream, subscription), out var history))
        {
            _retries.Exempt(history.Ticket);
        }
    }

    /// <summary>
    /// Waits for a turn if the subscription is failing at the entry with this number, or at a later one. Returns where to
    /// end that turn; null if it needs none.
    /// </summary>
    public async ValueTask<RetryLimiter?> TakeTurnAsync(
        StreamId stream,
        Guid subscription,
        long number,
        CancellationToken cancellationToken
    )
    {
        if (Find(stream, subscription) is not { Failure: { } failure } history || failure.Id.Number < number)
        {
            return null;
        }

        // No attempt can confirm the failure meanwhile, so the wait does not count against its validity.
        var left = history.ValidUntil - Now.UtcTicks;
        history.Ticket = _retries.Request(failure);
        history.ValidUntil = long.MaxValue;
        var hasTurn = await history.Ticket.HasTurn.Task.WaitAsync(cancellationToken);
        history.Ticket = null;
        history.ValidUntil = Now.UtcTicks + left;
        return hasTurn ? _retries : null;
    }

    /// <summary>An attempt has failed, or is still unanswered.</summary>
    public void Confirm(DeliveryFailure failure)
    {
        var history = Open(failure.Stream, failure.Id.Subscription);
        history.IsLogged &= history.Failure?.Id == failure.Id;
        history.Failure = failure;
        history.ValidUntil = (Now + Validity).UtcTicks;
        if (!history.IsLogged && failure.AgeAt(Now) >= provider.Options.StuckAfter)
        {
            history.IsLogged = true;
            LogStuck(queue.Id, failure.Describe(provider, Now));
        }
    }

    /// <summary>The subscriber has answered with its token, which may or may not be beyond the failing event.</summary>
    public void Doubt(DeliveryRetryState history) => history.ValidUntil = (Now + DoubtfulValidity).UtcTicks;

    /// <summary>Ends the failures that are over. Returns the row for the others, if it is time to store it and it has changed.</summary>
    public byte[]? TakeChange(DeliveryProgress progress)
    {
        if (provider.Time.GetElapsedTime(_storedAt) < StoreInterval)
        {
            return null;
        }

        Begin();
        _storedAt = provider.Time.GetTimestamp();
        var now = Now.UtcTicks;
        var failures = new List<DeliveryFailure>();
        foreach (var (key, history) in _histories)
        {
            if (
                history.Failure is { } failure
                && history.ValidUntil > now
                && progress.Needs(key.Stream, failure.Id.Number)
            )
            {
                failures.Add(failure);
            }
            else if (history.HasSkipped)
            {
                history.Failure = null;
            }
            else if (history.ValidUntil <= now)
            {
                _histories.Remove(key);
            }
        }

        // A skip ends a failure at its next attempt. Those that operators can see leave the list, and stop waiting, at once.
        var skipped = new HashSet<DeliveryId>();
        foreach (var failure in failures.OrderBy(static one => one.Since).Take(MaxSkipReads).Where(IsSkipped))
        {
            skipped.Add(failure.Id);
            _retries.Exempt(_histories[(failure.Stream, failure.Id.Subscription)].Ticket);
        }

        failures.RemoveAll(one => skipped.Contains(one.Id));
        var row = FailureList.Encode(failures);
        return row.AsSpan().SequenceEqual(queue.Local.ReadFailures()) ? null : row;
    }

    /// <summary>Logs a new dead letter.</summary>
    public void OnParked(DeliveryFailure failure) =>
        LogParked(
            queue.Id,
            failure.Token,
            failure.Stream,
            failure.Subscriber,
            failure.Id.Format(queue.Id.Index),
            failure.Error
        );

    private bool IsSkipped(DeliveryFailure failure) =>
        failure.HasEvent && queue.Local.ReadSkips(failure.Id.Number).Contains(failure.Id);

    private void Begin()
    {
        if (!_hasBegun)
        {
            foreach (var failure in FailureList.Decode(queue.Local.ReadFailures()).Oldest)
            {
                _histories[(failure.Stream, failure.Id.Subscription)] = new()
                {
                    Failure = failure,
                    EarlierAbsence = failure.Absence,
                    ValidUntil = (Now + Validity).UtcTicks,
                };
            }

            _hasBegun = true;
        }
    }

    [LoggerMessage(
        5,
        LogLevel.Error,
        "The queue {Group} has a stuck delivery. {Delivery} 'orleans-raft stream failing' lists such deliveries"
    )]
    private partial void LogStuck(RaftGroupId group, string delivery);

    [LoggerMessage(
        6,
        LogLevel.Warning,
        "The queue {Group} has parked the event {Token} of the stream {Stream}, which {Subscriber} does not take, as the "
            + "dead letter {Id}. The last error: {Error}"
    )]
    private partial void LogParked(
        RaftGroupId group,
        string token,
        StreamId stream,
        GrainId subscriber,
        string id,
        string error
    );
}

namespace Orleans.Raft.Storage.Streams;

/// <summary>Bounds how many retries of one agent can fail per second. All members run on the agent's scheduler.</summary>
/// <remarks>
/// <para>
/// Orleans retries each subscription on its own schedule, but all on the agent's one thread. Ten thousand subscriptions
/// that keep failing would leave no time for the others. So a retry waits for one of a few <b>turns</b>. A retry that
/// fails keeps its turn for a pause. One that succeeds passes it on at once, so a repaired subscriber catches up quickly.
/// At most one retry of each subscription waits.
/// </para>
/// <para>
/// Every second turn goes to the retry that has waited longest, so that none starves. The others go alternately to the
/// newest failure and to the newest event, so that a brief failure does not wait behind the lasting ones. It takes both:
/// a subscriber with a backlog fails at an old event, and to a new leader nearly all failures are new.
/// </para>
/// </remarks>
internal sealed class RetryLimiter(TimeProvider time)
{
    public const int Count = 32;

    public static readonly TimeSpan Pause = TimeSpan.FromMilliseconds(200);

    /// <summary>A retry that takes longer continues without its turn.</summary>
    public static readonly TimeSpan LongestTurn = TimeSpan.FromSeconds(1);

    // The same tickets in three orders. There are none while a turn is free.
    private readonly SortedSet<Ticket> _byArrival = OrderedBy(static one => one.Arrival);
    private readonly SortedSet<Ticket> _byFailure = OrderedBy(static one => -one.Failure.Since);
    private readonly SortedSet<Ticket> _byEvent = OrderedBy(static one => -one.Failure.Id.Number);
    private int _free = Count;
    private long _arrivals;
    private long _passed;

    /// <summary>Asks for a turn. A caller that gets one must end it with <see cref="EndAfterAsync"/>.</summary>
    public Ticket Request(DeliveryFailure failure)
    {
        var ticket = new Ticket(failure, _arrivals++);
        if (_free > 0)
        {
            _free--;
            ticket.HasTurn.SetResult(true);
        }
        else
        {
            _byArrival.Add(ticket);
            _byFailure.Add(ticket);
            _byEvent.Add(ticket);
        }

        return ticket;
    }

    /// <summary>Lets a retry continue without a turn, if it still waits.</summary>
    public void Exempt(Ticket? ticket)
    {
        if (ticket is not null)
        {
            EndWait(ticket, hasTurn: false);
        }
    }

    /// <summary>Ends the turn in which a retry has begun.</summary>
    public async Task EndAfterAsync(Task retry)
    {
        var hasEnded = await retry.CompletesWithinAsync(LongestTurn, time, CancellationToken.None);
        if (hasEnded && !retry.IsCompletedSuccessfully)
        {
            await Task.Delay(Pause, time);
        }

        var order = (_passed++ % 4) switch
        {
            1 => _byFailure,
            3 => _byEvent,
            _ => _byArrival,
        };
        if (order.Min is { } next)
        {
            EndWait(next, hasTurn: true);
        }
        else
        {
            _free++;
        }
    }

    private static SortedSet<Ticket> OrderedBy(Func<Ticket, long> rank) =>
        new(Comparer<Ticket>.Create((one, other) => (rank(one), one.Arrival).CompareTo((rank(other), other.Arrival))));

    private void EndWait(Ticket ticket, bool hasTurn)
    {
        _byArrival.Remove(ticket);
        _byFailure.Remove(ticket);
        _byEvent.Remove(ticket);
        ticket.HasTurn.TrySetResult(hasTurn);
    }

    /// <summary>One retry's request for a turn.</summary>
    internal sealed record Ticket(DeliveryFailure Failure, long Arrival)
    {
        /// <summary>Completes when the retry may begin; with false if it was exempted.</summary>
        public TaskCompletionSource<bool> HasTurn { get; } = new(TaskCreationOptions.RunContinuationsAsynchronously);
    }
}

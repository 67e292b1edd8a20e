namespace Orleans.Raft.Replication;

/// <summary>
/// Limits the commands, or the reads, that one silo has waiting for one group (docs/overload.md). Requests that arrive
/// faster than they are answered would all time out in the end, after the work for them was done. So once a queue has
/// stood for a while, it may hold only as many requests as the group answers within a target time. The limit does not
/// depend on what is scarce: processors, a disk or the network. A burst passes, since its queue has not stood yet.
/// Once the silo rejects requests, the overload is certain. A long queue then only costs time and memory, so the limit
/// falls to a quarter.
/// </summary>
internal sealed class Backlog
{
    // While a group elects a leader it answers nothing, and catches up quickly afterwards.
    private const int OutageFactor = 3;

    // Enough to keep a group busy, so that a low limit can't lower the rate from which the next limit is computed.
    private const int LeastLimit = 64;

    private int _answers;
    private bool _isAnswering;
    private TimeSpan? _measuredAt;
    private TimeSpan _outageUntil;

    // Answers, and the seconds in which they came. Both fade alike, so their ratio is the recent rate.
    private double _answered;
    private double _seconds;

    /// <summary>How many requests may wait, as of the last tick.</summary>
    public int Limit { get; private set; } = int.MaxValue;

    /// <summary>How long an admitted request should wait at most, given the time after which it fails.</summary>
    public static TimeSpan TargetOf(TimeSpan budget) => budget / 5;

    /// <summary>
    /// Whether so many requests would nearly reach the limit of a group that answers. One that has stopped answering says
    /// nothing about its load.
    /// </summary>
    public bool IsFilledBy(int requests) => _isAnswering && requests >= Limit - (Limit / 4);

    /// <summary>A request was answered.</summary>
    public void OnAnswer() => _answers++;

    /// <summary>The group has a new leader. The time without one says nothing about its rate.</summary>
    public void OnElected(TimeSpan now, TimeSpan budget) =>
        (_outageUntil, _measuredAt, _answers) = (now + TargetOf(budget), now, 0);

    /// <summary>Computes <see cref="Limit"/>.</summary>
    /// <param name="now">The present time.</param>
    /// <param name="oldest">How long the oldest request has waited.</param>
    /// <param name="budget">The time after which a request fails.</param>
    /// <param name="isOverloaded">Whether the silo has rejected requests lately.</param>
    public void OnTick(TimeSpan now, TimeSpan oldest, TimeSpan budget, bool isOverloaded)
    {
        var target = TargetOf(budget);
        var elapsed = now - (_measuredAt ??= now - oldest);
        if (_answers > 0 && elapsed > TimeSpan.Zero)
        {
            var kept = Math.Exp(-(elapsed / target));
            (_answered, _seconds) = ((_answered * kept) + _answers, (_seconds * kept) + elapsed.TotalSeconds);
            (_answers, _measuredAt, elapsed) = (0, now, TimeSpan.Zero);
        }

        _isAnswering = _seconds > 0 && elapsed < target / 2;
        var time =
            isOverloaded ? target / 4
            : now < _outageUntil || elapsed > target * 0.75 ? target * OutageFactor
            : target;

        // Without any answer so far there is no rate, and the group gets the time for an election.
        var unlimited =
            _seconds == 0 ? (isOverloaded ? target / 4 : 2 * target)
            : isOverloaded ? TimeSpan.Zero
            : target / 4;
        var rate = _seconds == 0 ? 0 : _answered / _seconds;
        Limit = oldest < unlimited ? int.MaxValue : (int)Math.Clamp(rate * time.TotalSeconds, LeastLimit, int.MaxValue);
    }
}

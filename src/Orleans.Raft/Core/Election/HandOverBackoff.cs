using System;

namespace Orleans.Raft.Core;

/// <summary>
/// How long a leader waits for its stalled disk or storage before it hands leadership over. The first wait is short,
/// since the other replicas are usually healthy. If they are slow too, leadership would circle for ever, and each
/// transfer refuses proposals for up to an election timeout. So the wait doubles after each hand-over, and is reset
/// after a long time without a stall.
/// </summary>
/// <param name="least">The first wait.</param>
internal sealed class HandOverBackoff(TimeSpan least)
{
    private const int MaxDoublings = 6;

    private int _doublings;
    private TimeSpan _notBefore;
    private TimeSpan _lastTrouble;

    private TimeSpan Present => least * (1 << _doublings);

    /// <summary>
    /// True when a leader should hand over now. Call it on followers too: the backoff is reset after a long time in
    /// which no call has reported a stall.
    /// </summary>
    /// <param name="age">How long the oldest pending operation has waited.</param>
    /// <param name="now">Monotonic time.</param>
    public bool IsOver(TimeSpan age, TimeSpan now)
    {
        if (age < least)
        {
            return false;
        }

        if (now - _lastTrouble > least * (2 << MaxDoublings))
        {
            _doublings = 0;
        }

        _lastTrouble = now;
        return age >= Present && IsRested(now);
    }

    /// <summary>
    /// True when the pause after the last change of leader, or the last attempt to hand over, has passed.
    /// </summary>
    public bool IsRested(TimeSpan now) => now >= _notBefore;

    /// <summary>Records a hand-over. If it fails, it is retried with a growing backoff.</summary>
    public void HandedOver(TimeSpan now)
    {
        _doublings = Math.Min(_doublings + 1, MaxDoublings);
        Restart(now);
    }

    /// <summary>
    /// No replica can take over now. Retries soon and without backoff, since this says nothing about the other
    /// replicas' disks.
    /// </summary>
    public void Postpone(TimeSpan now) => _notBefore = now + least;

    /// <summary>The leader has changed: the new one keeps the lead for a while.</summary>
    public void Restart(TimeSpan now) => _notBefore = now + Present;
}

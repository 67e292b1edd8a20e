using System;

namespace Orleans.Raft.Core;

/// <summary>
/// How long a leader's disk or storage may keep it waiting before it hands over. Not long at first, since the others are
/// mostly better off. Where they are not, leadership would go round for ever, and each time proposals are refused for up
/// to an election timeout: so it is twice as long after each time, until all has been well for a while.
/// </summary>
/// <param name="least">How long at first.</param>
internal sealed class HandOverPolicy(TimeSpan least)
{
    private const int MaxDoublings = 6;

    private int _doublings;
    private TimeSpan _notBefore;
    private TimeSpan _lastTrouble;

    private TimeSpan Present => least * (1 << _doublings);

    /// <summary>
    /// True when a leader should hand over now. Call it on followers, too: time without trouble resets the backoff.
    /// </summary>
    /// <param name="age">How long the oldest of what waits has been waiting.</param>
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

    /// <summary>True when it has kept the lead for a while, or has waited long enough since it last tried.</summary>
    public bool IsRested(TimeSpan now) => now >= _notBefore;

    /// <summary>It hands over. What comes to nothing is tried again, later and later.</summary>
    public void HandedOver(TimeSpan now)
    {
        _doublings = Math.Min(_doublings + 1, MaxDoublings);
        Restart(now);
    }

    /// <summary>
    /// No replica can take over now; tried again soon, since that shows nothing about the others' disks.
    /// </summary>
    public void Postpone(TimeSpan now) => _notBefore = now + least;

    /// <summary>The leader has changed: the new one keeps the lead for a while.</summary>
    public void Restart(TimeSpan now) => _notBefore = now + Present;
}

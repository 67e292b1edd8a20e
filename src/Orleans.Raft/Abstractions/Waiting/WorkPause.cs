namespace Orleans.Raft;

/// <summary>
/// Keeps work that is never finished, such as a check, from running back to back. Unlike the rests of the pacer, this
/// pause applies without callers too, since a repetition at once would find little to do.
/// </summary>
internal static class WorkPause
{
    /// <summary>The pause after a round, with which the rounds take about a tenth of the time.</summary>
    public static TimeSpan After(TimeSpan round) => 10 * round;

    /// <summary>The same within limits.</summary>
    public static TimeSpan After(TimeSpan round, TimeSpan least, TimeSpan most) =>
        new(Math.Clamp(After(round).Ticks, least.Ticks, most.Ticks));
}

namespace Orleans.Raft;

/// <summary>
/// Pauses between attempts that grow exponentially up to a limit. It has no state: the caller counts its pauses, decides
/// what is retried, and adds a random part if several silos might retry in step.
/// </summary>
/// <param name="First">The first pause.</param>
/// <param name="Longest">No pause is longer.</param>
/// <param name="Factor">By how much each pause is longer than the one before.</param>
internal readonly record struct Backoff(TimeSpan First, TimeSpan Longest, double Factor = 2)
{
    /// <summary>Pauses that double a number of times, and then stay the same.</summary>
    public static Backoff Doubling(TimeSpan first, int times) =>
        new(first, new Backoff(first, TimeSpan.MaxValue).After(times));

    /// <summary>The pause that follows a number of earlier ones. A negative number counts as none.</summary>
    public TimeSpan After(long pauses)
    {
        // A double grows to infinity instead of overflowing.
        var ticks = First.Ticks * Math.Pow(Factor, Math.Max(pauses, 0));
        return ticks < Longest.Ticks ? TimeSpan.FromTicks((long)ticks) : Longest;
    }
}

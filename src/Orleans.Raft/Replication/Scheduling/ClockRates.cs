namespace Orleans.Raft.Replication;

/// <summary>
/// What leases assume about the clocks of two machines. While chrony corrects the time of day it slews the monotonic
/// clocks too, by up to 8.3 %. If one machine is slowed down by that much and the other one is sped up, their rates
/// differ by the factor 13/11, which is 1.18.
/// </summary>
internal static class ClockRates
{
    /// <summary>The faster clock runs at most this many times as fast as the slower one.</summary>
    public const double MaxRatio = 1.2;

    /// <summary>The percentage of a follower's promise that a leader with the slower clock must not count on.</summary>
    public static int UnusablePercent => (int)Math.Ceiling(100 * (1 - (1 / MaxRatio)));
}

namespace Orleans.Raft.Testing;

/// <summary>
/// How hard a randomized test tries. The gate runs every such test, but briefly: with a fifth of its seeds, and with
/// clients that call less often, so that silos which restart under load get the processors. Everywhere else, as at night
/// and with planted bugs, the tests have their full size.
/// </summary>
internal static class Effort
{
    /// <summary>True if <c>ORLEANS_RAFT_BRIEF</c> is 1, as <c>.ci/run</c> sets it for the gate.</summary>
    public static bool IsBrief { get; } = Environment.GetEnvironmentVariable("ORLEANS_RAFT_BRIEF") == "1";

    /// <summary>A number of seeds, rounds or seconds.</summary>
    public static int Of(int full) => IsBrief ? (full + 4) / 5 : full;

    /// <summary>The time between two calls of a client that keeps a cluster under load.</summary>
    public static TimeSpan PaceOf(int milliseconds) =>
        TimeSpan.FromMilliseconds(IsBrief ? 4 * milliseconds : milliseconds);
}

using Orleans.Raft.Cluster;
using Orleans.Raft.Wire;

namespace Orleans.Raft.Admin;

/// <summary>The way from one silo to another, as the HTTP API shows it.</summary>
/// <param name="From">The silo that reports it.</param>
/// <param name="To">The other silo.</param>
/// <param name="RoundTripMs">The shortest recent round trip; null while the other silo does not answer.</param>
/// <param name="Error">Why it does not answer; null while it does.</param>
/// <param name="ReachedBy">A silo that reaches both, if the link is cut; otherwise null.</param>
internal sealed record LinkView(string From, string To, double? RoundTripMs, string? Error, string? ReachedBy)
{
    /// <summary>The median of its slow round trips, while it has many of them; otherwise null.</summary>
    public double? SlowRoundTripMs { get; init; }

    public static LinkView Of(string silo, LinkReport link) =>
        link.HasRoundTripTicks
            ? new(silo, link.Peer, TimeSpan.FromTicks(link.RoundTripTicks).TotalMilliseconds, null, null)
            {
                SlowRoundTripMs = SlowLinks.IsSlow(link.SlowSeconds)
                    ? TimeSpan.FromTicks(link.SlowTripTicks).TotalMilliseconds
                    : null,
            }
            : new(silo, link.Peer, null, link.Error, link.Intermediary.Length > 0 ? link.Intermediary : null);
}

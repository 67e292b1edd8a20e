using Orleans.Raft.Replication;
using Orleans.Raft.Wire;

namespace Orleans.Raft.Cluster;

/// <summary>
/// Decides from the silos' reports which silo is the cause of slow links (docs/safety/liveness.md#slow-links).
/// <para>
/// A link is <em>slow</em> if it had <see cref="SlowRoundTrips"/> in many of the last seconds. That alone blames no
/// silo: both ends see the same, and in an overload all links are slow. So a silo is <em>sick</em> only if two silos
/// with replicas have slow links to it, a much better link to each other, and fewer slow links than it has. Its own
/// report, which may not arrive, is not needed. A single slow link is blamed on both ends, if a third silo has much
/// better links to them.
/// </para>
/// </summary>
internal sealed class SlowLinks
{
    private const int LeastSeconds = 8;

    // A better link has at most one slow second for so many of the slow link.
    private const int Contrast = 4;

    private readonly Dictionary<string, SiloReport> _reports;
    private readonly (string From, LinkReport Link)[] _slow;
    private readonly ILookup<string, string> _peers;

    /// <param name="reports">Those of the silos that have answered. A silo with a slow link reports all its links.</param>
    /// <param name="allHaveReplicas">True if no worker was asked, so that the reports need not list replicas.</param>
    public SlowLinks(IEnumerable<SiloReport?> reports, bool allHaveReplicas = false)
    {
        _reports = reports
            .OfType<SiloReport>()
            .DistinctBy(static one => one.Silo)
            .ToDictionary(static one => one.Silo, StringComparer.Ordinal);
        _slow =
        [
            .. from one in _reports from link in one.Value.Links where IsSlow(link.SlowSeconds) select (one.Key, link),
        ];
        _peers = _slow
            .Select(static one => (End: one.From, Other: one.Link.Peer))
            .Union(_slow.Select(static one => (End: one.Link.Peer, Other: one.From)))
            .ToLookup(static one => one.End, static one => one.Other);
        Sick =
        [
            .. _peers
                .Select(static one => one.Key)
                .Where(silo => IsSick(silo, allHaveReplicas))
                .Order(StringComparer.Ordinal),
        ];
    }

    /// <summary>The sick silos.</summary>
    public string[] Sick { get; }

    /// <summary>The silos that should lead no group: the sick ones, and the ends of single slow links.</summary>
    public IEnumerable<string> Avoided =>
        Sick.Concat(SingleLinks.SelectMany(static one => new[] { one.From, one.Link.Peer }));

    private IEnumerable<(string From, LinkReport Link)> SingleLinks =>
        _slow.Where(one =>
            string.CompareOrdinal(one.From, one.Link.Peer) < 0
            && _peers[one.From].Count() + _peers[one.Link.Peer].Count() == 2
            && _reports.Keys.Any(third =>
                IsBetter(one.From, third, one.Link) && IsBetter(one.Link.Peer, third, one.Link)
            )
        );

    /// <summary>Whether a link with so many slow seconds is slow.</summary>
    public static bool IsSlow(int seconds) => seconds >= LeastSeconds;

    /// <summary>The findings.</summary>
    public IEnumerable<Finding> Find()
    {
        foreach (var silo in Sick)
        {
            yield return Finding.Degraded(
                $"The silo {silo} answers slowly, while the links between other silos are fast. {Describe(_slow.First(one => one.Link.Peer == silo))}",
                Remedies.SiloSick(silo)
            );
        }

        foreach (var one in SingleLinks)
        {
            yield return Finding.Degraded(
                $"The link between {one.From} and {one.Link.Peer} is slow. {Describe(one)}",
                Remedies.LinkSlow()
            );
        }
    }

    private static string Describe((string From, LinkReport Link) slow) =>
        $"In {slow.Link.SlowSeconds} of the last {SlowRoundTrips.Window} seconds, a round trip from {slow.From} took about "
        + $"{slow.Link.SlowTripTicks / TimeSpan.TicksPerMillisecond} ms.";

    private bool IsSick(string silo, bool allHaveReplicas)
    {
        var reporters = Array.FindAll(_slow, one =>
            one.Link.Peer == silo
            && (allHaveReplicas || _reports[one.From].Replicas.Count > 0)
            && _peers[one.From].Count() < _peers[silo].Count()
        );
        return reporters.Any(one => reporters.Any(other => IsBetter(one.From, other.From, one.Link)));
    }

    private bool IsBetter(string from, string to, LinkReport slow) =>
        _reports.GetValueOrDefault(from)?.Links.FirstOrDefault(link => link.Peer == to)
            is { HasRoundTripTicks: true } other
        && other.SlowSeconds * Contrast <= slow.SlowSeconds;
}

using Orleans.Raft.Wire;

namespace Orleans.Raft.Cluster;

/// <summary>
/// The groups to which one catalog gives fewer replicas than are configured (docs/safety/liveness.md#missing-copies).
/// <para>
/// Such a group may have nothing but working replicas, so the silos' reports don't show it. Its <b>due</b> copies are the
/// configured number, limited by the number of holders, so that a single silo is healthy. A silo that is drained or down
/// counts as a holder until an operator removes it. A replica that is leaving does not count as a copy.
/// </para>
/// </summary>
internal sealed class MissingCopies
{
    private const int MostAdvised = 4;

    private readonly Dictionary<RaftGroupId, Lack> _lacks;

    /// <summary>Finds them.</summary>
    /// <param name="catalog">The catalog.</param>
    /// <param name="configured">How many replicas a family's groups should have, as configured now.</param>
    public MissingCopies(Catalog catalog, Func<string, int> configured)
    {
        Catalog = catalog;
        var holders = catalog.Silos.Count(static silo => Holders.Includes(silo) || silo.AwaitsRemoval);
        _lacks = ClusterPlanner
            .FindLacking(catalog, configured)
            .Keys.Select(group => catalog.PlacementOf(group)!)
            .ToDictionary(
                static placement => placement.Group,
                placement => new Lack(
                    placement,
                    Math.Min(holders, ClusterPlanner.ConfiguredFor(catalog, placement.Group, configured))
                )
            );
    }

    /// <summary>The catalog.</summary>
    public Catalog Catalog { get; }

    /// <summary>Whether a group has fewer replicas than are due.</summary>
    public bool IsShort(RaftGroupId group) => _lacks.GetValueOrDefault(group)?.IsShort is true;

    /// <summary>The findings, each with the step that brings the copies back.</summary>
    /// <param name="isActive">Whether a silo is active in membership.</param>
    public Finding[] Diagnose(Func<string, bool> isActive)
    {
        if (_lacks.Count == 0)
        {
            return [];
        }

        // A running silo that could take a copy is also reported for a group that has its due copies.
        string[] holders = [.. Holders.Of(Catalog).Where(isActive)];
        string[] others = [.. Holders.Eligible(Catalog).Where(isActive)];
        var placeable = _lacks.Values.Where(lack => holders.Any(lack.IsFree)).ToArray();
        var unplaceable = _lacks.Values.Except(placeable).ToArray();
        var pinned = Array.FindAll(placeable, static lack => lack.Placement.IsPinned);
        return
        [
            .. pinned is [var first, ..]
                ?
                [
                    Finding.Degraded(
                        $"{Describe(pinned)}. The autopilot adds none to a pinned group.",
                        Remedies.Pinned() with
                        {
                            Group = $"{first.Placement.Group}",
                        }
                    ),
                ]
                : Array.Empty<Finding>(),
            .. OfFreeSilos([.. placeable.Except(pinned)], holders, "although there are enough holders"),
            .. OfAbsentHolders(Array.FindAll(unplaceable, static lack => lack.IsShort)),
            .. OfFreeSilos(unplaceable, others, "although other silos run, which are not holders"),
        ];
    }

    private static string Describe(Lack[] lacks) =>
        $"{MessageText.Count(lacks.Length, "group")} {(lacks is [_] ? "has" : "have")} fewer copies than configured, "
        + DescribePlaces(lacks[0].Placement);

    // A replica that is leaving still has the data, and the majority may need it.
    private static string DescribePlaces(GroupPlacement placement)
    {
        string[] staying = [.. placement.Staying().Select(static one => one.Silo)];
        string[] leaving = [.. placement.Replicas.Select(static one => one.Silo).Except(staying)];
        var places = $"{placement.Group} only on {string.Join(", ", staying)}";
        return leaving is [] ? places : $"{places} once it has left {string.Join(", ", leaving)}";
    }

    private static IEnumerable<Finding> OfFreeSilos(Lack[] lacks, string[] silos, string remark)
    {
        var helped = Array.FindAll(lacks, lack => silos.Any(lack.IsFree));
        string[] free = [.. silos.Where(silo => helped.Any(lack => lack.IsFree(silo))).Order(StringComparer.Ordinal)];
        return free.Take(MostAdvised)
            .Select(silo =>
                Finding.Degraded($"{Describe(helped)}, {remark}: {string.Join(", ", free)}.", Remedies.FewCopies(silo))
            );
    }

    private IEnumerable<Finding> OfAbsentHolders(Lack[] lacks) =>
        (
            from silo in Catalog.Silos
            where Holders.Includes(silo) || silo.AwaitsRemoval
            let without = Array.FindAll(lacks, lack => lack.IsFree(silo.Silo))
            where without.Length > 0
            select silo.AwaitsRemoval
                ? Finding.Degraded(
                    $"{Describe(without)}, because {silo.Silo} was drained.",
                    Remedies.Drained(silo.Silo)
                )
                : Finding.Degraded(
                    $"{Describe(without)}, because the holder {silo.Silo} is away.",
                    Remedies.SiloDown(silo.Silo)
                )
        ).Take(MostAdvised);

    private sealed record Lack(GroupPlacement Placement, int Due)
    {
        public bool IsShort => Placement.Staying().Count() < Due;

        public bool IsFree(string silo) => Placement.StayingOn(silo) is null;
    }
}

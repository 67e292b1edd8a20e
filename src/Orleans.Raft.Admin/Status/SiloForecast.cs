using Orleans.Raft.Cluster;
using Orleans.Raft.Wire;

namespace Orleans.Raft.Admin;

/// <summary>Says what draining or adding a silo would do, by comparing the catalog with the planner's result.</summary>
/// <param name="before">The catalog.</param>
/// <param name="after">The catalog with the planned request.</param>
/// <param name="silos">All silos, to point out those that are down.</param>
internal sealed class SiloForecast(Catalog before, Catalog after, IReadOnlyList<SiloView> silos)
{
    private const int MostDescribed = 4;

    private readonly (GroupPlacement Before, GroupPlacement After)[] _changed =
    [
        .. from planned in after.Placements.Values
        let present = before.PlacementOf(planned.Group)!
        where !CatalogGroups.IsSame(present, planned)
        select (present, planned),
    ];

    public string DescribeDrain(SiloView silo)
    {
        var leaving = before.Placements.Values.Count(one => one.IsOn(silo.Name) && one.StayingOn(silo.Name) is null);
        string[] successors = [.. _changed.SelectMany(static one => SilosOf(one.After).Except(SilosOf(one.Before)))];
        string[] workers = [.. successors.Except(Holders.Of(before))];
        var deleted = _changed.Length - successors.Length;
        return Join(
            silo.IsHolder
                ? $"{silo.Name} stops being a holder."
                : $"{silo.Name} has {Replicas(_changed.Length + leaving)}.",
            leaving == 0 ? null : $"It is already giving up {Replicas(leaving)}.",
            successors is [] ? null : $"{Replicas(successors.Length)} will move to {Names(successors.Distinct())}.",
            workers is [] ? null : $"Warning: {Names(workers)} will have replicas without being a holder.",
            deleted == 0 ? null : $"Warning: {Replicas(deleted)} will be deleted, and no silo gets a copy instead.",
            DescribeCopies()
        );
    }

    public string DescribeAddition(SiloView silo)
    {
        var kept = _changed.Count(one => one.Before.Replicas.Any(replica => IsKept(replica, one.After)));
        var received = _changed.Length - kept;
        return Join(
            silo.IsHolder
                ? null
                : $"{silo.Name} becomes a holder, so its data directory must be on a persistent volume.",
            kept == 0 ? null : $"It keeps {Replicas(kept)} that it was giving up.",
            received == 0 ? $"No replica moves to {silo.Name} now." : $"{silo.Name} receives {Replicas(received)}.",
            DescribeCopies()
        );

        static bool IsKept(PlacedReplica replica, GroupPlacement planned) =>
            replica.IsLeaving && planned.Staying().Any(one => one.Replica == replica.Replica);
    }

    private static string Join(params string?[] sentences) =>
        string.Join(' ', sentences.Where(static one => !string.IsNullOrEmpty(one)));

    private static string Replicas(int count) => MessageText.Count(count, "replica");

    private static string Copies(int count) => count == 1 ? "a single copy" : $"{count} copies";

    private static string[] SilosOf(GroupPlacement placement) =>
        [.. placement.Staying().Select(static one => one.Silo)];

    // The groups with the fewest copies come first, so that the limit never hides them.
    private string DescribeCopies()
    {
        var places = _changed
            .Select(static one => SilosOf(one.After))
            .GroupBy(names => (Copies: names.Length, Names: Names(names)))
            .Select(static same => (same.Key.Copies, same.Key.Names, Groups: same.Count()))
            .OrderBy(static place => place.Copies)
            .ThenBy(static place => place.Names, StringComparer.Ordinal)
            .ToArray();
        var named = places
            .Take(MostDescribed)
            .Select(static place =>
                $"{MessageText.Count(place.Groups, "group")} will have {Copies(place.Copies)}, on {place.Names}."
            );
        var rest = places
            .Skip(MostDescribed)
            .GroupBy(static place => place.Copies, static place => place.Groups)
            .Select(static same => $"{MessageText.Count(same.Sum(), "more group")} will have {Copies(same.Key)}.");
        return string.Join(' ', named.Concat(rest));
    }

    private string Names(IEnumerable<string> names) =>
        string.Join(", ", names.Order(StringComparer.Ordinal).Select(name => IsDown(name) ? $"{name} (down)" : name));

    private bool IsDown(string name) =>
        silos.Any(one => one.Name == name && one.State is SiloState.Dead or SiloState.Suspect);
}

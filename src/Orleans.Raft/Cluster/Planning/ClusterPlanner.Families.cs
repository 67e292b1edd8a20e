using Orleans.Raft.Wire;

namespace Orleans.Raft.Cluster;

/// <content>Decides on which silos a new family is created, or why it has to wait.</content>
internal static partial class ClusterPlanner
{
    /// <summary>Plans a family. Exactly one of the results is not null.</summary>
    /// <param name="catalog">The catalog, with the holder settings of all running silos.</param>
    /// <param name="settings">The family.</param>
    /// <param name="absent">Silos without replicas that are gone, and whether that has lasted.</param>
    /// <param name="knows">Whether a silo runs and has registered the family.</param>
    public static (CatalogFamily? Family, string? WaitsFor) PlanFamily(
        Catalog catalog,
        FamilySettings settings,
        IReadOnlyList<(SiloBinding Silo, bool IsLasting)> absent,
        Func<string, bool> knows
    )
    {
        var holders = Holders.Of(catalog).ToArray();
        if (holders.Length == 0)
        {
            return (null, $"no silo is in service as a holder. {Remedies.NoHolder().Clause}");
        }

        // A group with two of its three replicas on silos that never return could not decide anything, not even their
        // replacement. The newest absent holders are kept, since they are the likeliest to return.
        var gone = absent.Where(static silo => Holders.Includes(silo.Silo)).ToArray();
        gone = gone[
            ..^Math.Min(gone.Length, CountAbsentHolders(holders.Length - gone.Length, settings.ReplicationFactor))
        ];
        var skipped = gone.Select(static silo => silo.Silo.Silo).ToArray();
        if (gone.Any(static silo => !silo.IsLasting))
        {
            return (null, $"{string.Join(", ", skipped)} may only be restarting, and would get replicas of them");
        }

        var silos = AlternateZones(catalog, holders.Except(skipped));
        var factor = Math.Min(settings.ReplicationFactor, silos.Length);
        var family = new CatalogFamily(settings.Name, settings.FirstGroups(silos.Length), factor, 0, [.. silos])
        {
            SlotRule = SlotRule.Grain,
        };
        string? reason = null;
        if (silos.Length == 0)
        {
            reason = $"none of the holders {string.Join(", ", holders)} runs";
        }
        else if (CatalogGroups.FindLeaderless(family, knows) is { IsEmpty: false } unaware)
        {
            reason = $"{string.Join(", ", unaware)} do not know them, or do not run";
        }

        return reason is null ? (family, null) : (null, reason);
    }

    /// <summary>
    /// How many absent silos still get replicas of a new family when fewer silos are present than the replication
    /// factor: only so many that the present silos remain a majority.
    /// </summary>
    internal static int CountAbsentHolders(int here, int factor) => Math.Max(0, Math.Min(factor - here, here - 1));

    // A group's first replicas are on neighbours in the family's list of silos, so neighbours should differ in zone.
    private static string[] AlternateZones(Catalog catalog, IEnumerable<string> silos) =>
        [
            .. silos
                .GroupBy(silo => catalog.BindingOf(silo)!.Zone is { Length: > 0 } zone ? (zone, "") : ("", silo))
                .SelectMany(static zone => zone.Index())
                .OrderBy(static silo => silo.Index)
                .Select(static silo => silo.Item),
        ];
}

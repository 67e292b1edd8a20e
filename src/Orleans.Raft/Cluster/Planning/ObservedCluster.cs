using Orleans.Raft.Wire;

namespace Orleans.Raft.Cluster;

/// <summary>The catalog and one round of observations, put together by silo and by group.</summary>
internal sealed class ObservedCluster
{
    /// <summary>Puts them together.</summary>
    public ObservedCluster(Catalog catalog, Observations seen)
    {
        Catalog = catalog;
        var placements = CatalogGroups.Placements(catalog).ToArray();
        var occupied = placements
            .SelectMany(static placement => placement.Replicas)
            .Select(static replica => replica.Silo)
            .ToHashSet(StringComparer.Ordinal);
        var bindings = catalog.Silos.Where(silo => occupied.Contains(silo.Silo) || Holders.Includes(silo)).ToArray();
        Settings = MostCautious([.. bindings.Select(silo => seen[silo.Silo].Report?.Facts).OfType<SiloFacts>()]);
        HasMajority = seen.HasMajority(catalog, occupied);
        Silos =
        [
            .. bindings.Select(silo => new PlannedSilo(silo, seen[silo.Silo], Settings.SettleTime)
            {
                IsOccupied = occupied.Contains(silo.Silo),
            }),
        ];
        Groups = JoinGroups(placements);
        foreach (var group in Groups)
        {
            CountLoad(group);
        }

        SplitRule.CountCopies(Catalog, Groups);
    }

    /// <summary>The catalog.</summary>
    public Catalog Catalog { get; }

    /// <summary>The settings in force. Where silos differ, the most cautious value of each counts.</summary>
    public PlacementSettings Settings { get; }

    /// <inheritdoc cref="Observations.HasMajority"/>
    public bool HasMajority { get; }

    /// <summary>The holders, and the other silos that have replicas.</summary>
    public PlannedSilo[] Silos { get; }

    /// <summary>The groups: the control group first, then those with the fewest working replicas.</summary>
    public PlannedGroup[] Groups { get; }

    /// <summary>The most cautious value of each setting.</summary>
    public static PlacementSettings MostCautious(SiloFacts[] silos) =>
        silos.Length == 0
            ? new() { Mode = AutopilotMode.Advise }
            : new()
            {
                Mode = (AutopilotMode)Math.Clamp(silos.Min(static silo => silo.Mode), 0, (int)AutopilotMode.On),
                DeadAfter = TimeSpan.FromTicks(silos.Max(static silo => silo.DeadAfterTicks)),
                SettleTime = TimeSpan.FromTicks(silos.Max(static silo => silo.SettleTicks)),
                MovesPerSilo = silos.Min(static silo => silo.MovesPerSilo),
                MaxGroupBytes = silos.Max(static silo => silo.MaxGroupBytes > 0 ? silo.MaxGroupBytes : long.MaxValue),
            };

    private PlannedGroup[] JoinGroups(GroupPlacement[] placements)
    {
        var silos = Silos.ToDictionary(static silo => silo.Name, StringComparer.Ordinal);
        var reports = new Dictionary<(PlannedSilo, string, long), ReplicaReport>();
        foreach (var silo in Silos)
        {
            foreach (var report in silo.Seen.Report?.Replicas ?? [])
            {
                reports[(silo, report.Group, report.Replica)] = report;
            }
        }

        return [.. placements.Select(Join).OrderBy(static group => group.IsControl ? -1 : group.Working)];

        PlannedGroup Join(GroupPlacement placement)
        {
            var name = placement.Group.ToString();
            return new(placement, placed =>
                (silos[placed.Silo], reports.GetValueOrDefault((silos[placed.Silo], name, placed.Replica.Value)))
            )
            {
                Audit = Catalog.Audits.GetValueOrDefault(placement.Group),
            };
        }
    }

    // A move that is stuck takes no slot: it would keep all other groups of its silos from being repaired.
    private static void CountLoad(PlannedGroup group)
    {
        var isCopying =
            group.IsMoving && group.CanDecide && group.Replicas.Any(one => one.IsComing && !IsStuck(group, one));
        foreach (var replica in group.Replicas)
        {
            var silo = replica.Silo;
            silo.Count(group.Family, replica.Placed.IsLeaving ? 0 : 1);
            silo.Moves += isCopying && (replica.IsComing || replica.Placed.IsLeaving) ? 1 : 0;
            var stored = replica.Report?.Bytes ?? 0;
            if (replica.IsComing)
            {
                silo.PendingBytes += Math.Max(0, group.Bytes - stored);
            }
            else if (replica.Placed.IsLeaving)
            {
                silo.PendingBytes -= stored;
            }
        }
    }

    /// <summary>Whether a replica that is coming can't be copied now.</summary>
    public static bool IsStuck(PlannedGroup group, PlannedReplica coming) =>
        coming.Silo.Seen.IsDown
        || !coming.Silo.CanRun(group)
        || coming.Silo.Facts is { IsShort: true }
        || coming.Report is { Fault.Length: > 0 };
}

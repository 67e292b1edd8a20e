using Orleans.Raft.Cluster;
using Orleans.Raft.Core;
using Orleans.Raft.Wire;

namespace Orleans.Raft.Storage.Clustering;

/// <summary>The catalog of the voters' group and one round of observations, put together by silo.</summary>
internal sealed class ObservedVoters
{
    /// <summary>Puts them together.</summary>
    /// <param name="catalog">The group's catalog.</param>
    /// <param name="seen">The last round of requests.</param>
    /// <param name="isResting">Whether a silo is to get no vote for now.</param>
    public ObservedVoters(Catalog catalog, Observations seen, Func<SiloBinding, bool> isResting)
    {
        Placement = catalog.PlacementOf(CatalogGroups.MetaId)!;
        All =
        [
            .. catalog
                .Silos.OrderBy(static silo => silo.Silo, StringComparer.Ordinal)
                .Select(silo => new EligibleVoter(silo, seen[silo.Silo], Placement) { IsResting = isResting(silo) }),
        ];
        Voters = Array.FindAll(All, static one => one.Replica is not null);
        Settings = ObservedCluster.MostCautious([
            .. All.Where(static one => one.IsPlaced || one.IsSpare)
                .Select(static one => one.Seen.Report?.Facts)
                .OfType<SiloFacts>(),
        ]);
        Leader = All.SelectMany(static one => one.Seen.Report?.Replicas.AsEnumerable() ?? [])
            .Where(static report => report.Role == (int)RaftRole.Leader)
            .MaxBy(static report => report.Applied);
    }

    /// <summary>The group's replicas in the catalog.</summary>
    public GroupPlacement Placement { get; }

    /// <summary>All silos that the group knows, by name.</summary>
    public EligibleVoter[] All { get; }

    /// <summary>The silos that vote once the move that is under way, if any, has ended.</summary>
    public EligibleVoter[] Voters { get; }

    /// <summary>The settings in force. Where silos differ, the most cautious value of each counts.</summary>
    public PlacementSettings Settings { get; }

    /// <summary>The report of the group's leader; null if no leader has answered.</summary>
    public ReplicaReport? Leader { get; }

    /// <summary>A replica is coming or leaving.</summary>
    public bool IsMoving => Placement.Replicas.Any(static replica => replica.IsLeaving) || Voters.Any(IsComing);

    /// <summary>Whether a silo has a replica that has yet to get its vote.</summary>
    public bool IsComing(EligibleVoter silo) =>
        silo.Replica is { } replica && Leader?.Voters.Contains(replica.Replica.Value) is false;

    /// <summary>Whether a silo is to leave, and still has the vote that it could keep instead.</summary>
    public bool CanStay(EligibleVoter silo) =>
        silo is { Replica: null, Leaving: { } replica } && Leader?.Voters.Contains(replica.Replica.Value) is true;

    /// <summary>Whether a silo has been down for <c>DeadAfter</c>.</summary>
    public bool IsDead(EligibleVoter silo) =>
        silo.Seen.IsDown && (silo.Binding.IsDead || silo.Seen.DownFor >= Settings.DeadAfter);

    /// <summary>Whether a silo has run for <c>SettleTime</c>, with one list.</summary>
    public bool IsSettled(EligibleVoter silo) =>
        silo.IsRunning && silo.Seen.UpFor >= Settings.SettleTime && silo.Vote?.ListedTicks >= Settings.SettleTime.Ticks;

    /// <summary>Whether a silo leads the group.</summary>
    public bool IsLeader(EligibleVoter silo) => silo.Replica is { } replica && replica.Replica.Value == Leader?.Replica;
}

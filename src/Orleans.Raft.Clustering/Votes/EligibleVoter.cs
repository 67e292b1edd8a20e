using Orleans.Raft.Cluster;
using Orleans.Raft.Wire;

namespace Orleans.Raft.Storage.Clustering;

/// <summary>A silo that has registered with the voters' group, as the planner of votes sees it.</summary>
/// <param name="Binding">The silo in the group's catalog.</param>
/// <param name="Seen">What was found of it.</param>
/// <param name="Placement">The group's replicas in the catalog.</param>
internal sealed record EligibleVoter(SiloBinding Binding, SiloObservation Seen, GroupPlacement Placement)
{
    /// <summary>Its name within the group.</summary>
    public string Name => Binding.Silo;

    /// <summary>What it has reported about its vote and its list; null if nothing.</summary>
    public VoteReport? Vote => Seen.Report?.Facts?.Vote;

    /// <summary>Its list of voters as text; null if it has not reported one.</summary>
    public string? List => Vote is { } vote ? VoterList.Describe(vote.Candidates, vote.Count) : null;

    /// <summary>Its replica that is not leaving, which may still have to get its vote; null if it has none.</summary>
    public PlacedReplica? Replica => Placement.StayingOn(Name);

    /// <summary>Its replica that is leaving, and whose store it still has; null if it has none.</summary>
    public PlacedReplica? Leaving =>
        Placement.Replicas.FirstOrDefault(one => one.IsLeaving && one.Silo == Name && one.Store == Binding.Store);

    /// <summary>It did not catch up a short while ago, and gets no vote for now (<see cref="LaggingSpares"/>).</summary>
    public bool IsResting { get; init; }

    /// <summary>It has a replica, leaving or not.</summary>
    public bool IsPlaced => Placement.IsOn(Name);

    /// <summary>It has no replica, and its own list names it.</summary>
    public bool IsSpare => !IsPlaced && Lists(this);

    /// <summary>It is in full service.</summary>
    public bool IsRunning => Seen.Condition is SiloCondition.Running;

    /// <summary>An operator has taken its vote away.</summary>
    public bool IsRemoved => Binding is { IsRetired: true, IsGone: false };

    /// <summary>Its <c>HoldsReplicas</c> is false, so it may be about to leave.</summary>
    public bool Declines => Vote is { Declines: true };

    /// <summary>Whether its list names a silo.</summary>
    public bool Lists(EligibleVoter other) => Vote?.Candidates.Contains(other.Name) is true;

    /// <summary>How many of some silos are in its zone. A silo without a zone has one of its own.</summary>
    public int CountInZone(IEnumerable<EligibleVoter> others) =>
        Vote is { Zone: { Length: > 0 } zone } ? others.Count(other => other.Vote?.Zone == zone) : 0;
}

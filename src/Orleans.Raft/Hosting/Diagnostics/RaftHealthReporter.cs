using Orleans.Raft.Cluster;
using Orleans.Raft.Replication;
using Orleans.Raft.Wire;

namespace Orleans.Raft.Hosting;

/// <summary>Finds what is wrong with Raft in this silo.</summary>
/// <param name="silo">The silo's name.</param>
/// <param name="raft">Its groups.</param>
/// <param name="progress">What the silo waits for.</param>
internal sealed class RaftHealthReporter(string silo, RaftSilo raft, SiloJoinProgress progress)
{
    /// <summary>What is wrong now.</summary>
    public RaftHealth Report()
    {
        var status = raft.Disk.Status;
        var faulted = new SortedDictionary<string, string>(StringComparer.Ordinal);
        var notReady = new SortedDictionary<string, string>(StringComparer.Ordinal);
        var lasting = 0;
        foreach (var replica in raft.Groups.Replicas)
        {
            if (replica.Fault is { } fault)
            {
                faulted[replica.Group.ToString()] = fault;
                lasting +=
                    replica.StoppedAt is not null
                    || replica.HasUnreadableState
                    || replica.Loss is not null
                    || progress.Refusal is not null
                    || progress.Void.Contains(replica.Group, replica.Id)
                        ? 1
                        : 0;
            }
            else if (
                replica.WhyNotReady(GroupRuntime.ReadyLag) is { } why
                && !replica.IsUntouched
                && !IsInTransit(replica)
                && raft.Catalog.Current?.IsUnfinished(replica.Group) is not true
            )
            {
                // Untouched replicas don't count. A family that an upgrade adds has no leader until a majority is
                // upgraded, and a rolling upgrade goes on only when this silo is ready. Nor does the new group of a
                // split count, whose replicas start and take large pages on all its silos at once.
                notReady[replica.Group.ToString()] = why;
            }
        }

        return new RaftHealth
        {
            Silo = silo,
            Waits = progress.Waiting,
            StoreFailure = raft.Disk.Failure,
            Kept = progress.Damage is null ? null : raft.Audit.Directory.Obstacle,
            IsDamaged = progress.Damage is not null,
            Shortage = status.Shortage,
            LacksFiles = status.LacksFiles,
            OldestWrite = status.OldestPendingAge,
            IsStalled = raft.Disk.IsHanging,
            Faulted = faulted,
            LastingFaults = lasting,
            NotReady = notReady,
        };
    }

    // A replica that the planner is copying here, or has moved away, takes nothing from its group's majority. If it
    // counted, a repair would take all silos out of their load balancer at once.
    private bool IsInTransit(Replica replica) =>
        !replica.IsVoter
        && raft.Catalog.Current is { } catalog
        && (
            catalog.Events.Any(step =>
                step.Kind is not StepKind.Request && step.HasAdded(replica.Group, replica.Id.Value)
            )
            || catalog.PlacementOf(replica.Group) is { } placement
                && (
                    placement.Removed.Contains(replica.Id)
                    || placement.Replicas.Any(placed => placed.Replica == replica.Id && placed.IsLeaving)
                )
        );
}

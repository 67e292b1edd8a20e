using Orleans.Raft.Cluster;
using Orleans.Raft.Replication;
using Orleans.Raft.Wire;

namespace Orleans.Raft.Hosting;

/// <summary>Finds what is wrong with Raft in this silo.</summary>
/// <param name="silo">The silo's name.</param>
/// <param name="raft">Its groups.</param>
/// <param name="silos">Silos that run.</param>
/// <param name="progress">What the silo waits for.</param>
internal sealed class RaftHealthReporter(string silo, RaftSilo raft, SiloDirectory silos, SiloJoinProgress progress)
{
    private const int MostAdvised = 4;

    private volatile Lacking? _lacking;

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
            FewCopies = DescribeFewCopies(),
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

    // A cluster that began on one silo keeps one copy of everything until the planner or an operator adds
    // more. Nothing is reported while no silo could take a further copy.
    private (string, string[])? DescribeFewCopies()
    {
        if (raft.Catalog.Current is not { } catalog)
        {
            return null;
        }

        if (_lacking is not { } lacking || !ReferenceEquals(lacking.Catalog, catalog))
        {
            _lacking = lacking = new Lacking(catalog, ClusterPlanner.FindLacking(catalog, raft.Requests.FactorOf));
        }

        if (lacking.Groups.Count == 0)
        {
            return null;
        }

        var holders = Holders.Of(catalog).Where(silos.IsActive).ToArray();
        return Describe(lacking, holders, "although there are enough holders")
            ?? Describe(
                lacking,
                [.. Holders.Eligible(catalog).Where(silos.IsActive)],
                "although other silos run, which are not holders"
            );
    }

    private static (string, string[])? Describe(Lacking lacking, string[] free, string remark)
    {
        var helped = lacking.Groups.Where(group => free.Except(group.Value).Any()).ToArray();
        var silos = helped.SelectMany(group => free.Except(group.Value)).Distinct().Order(StringComparer.Ordinal);
        return helped.Length == 0
            ? null
            : (
                $"{helped.Length} groups have fewer copies than configured, {helped[0].Key} only on "
                    + $"{string.Join(", ", helped[0].Value)}, {remark}: {string.Join(", ", silos)}",
                [.. silos.Take(MostAdvised)]
            );
    }

    private sealed record Lacking(Catalog Catalog, IReadOnlyDictionary<RaftGroupId, string[]> Groups);
}

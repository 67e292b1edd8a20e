namespace Orleans.Raft.Admin;

/// <summary>The condition of a group, from good to bad.</summary>
internal enum GroupHealth
{
    /// <summary>It has a leader, and all replicas work.</summary>
    Healthy,

    /// <summary>It has all its copies, and a replica is moving to another silo.</summary>
    Moving,

    /// <summary>It lacks a working copy, or has fewer replicas than are due.</summary>
    UnderReplicated,

    /// <summary>All its copies work, and have not elected a leader yet.</summary>
    Electing,

    /// <summary>It has no majority, because its silos don't register its family.</summary>
    Unregistered,

    /// <summary>No majority of its replicas runs and can write.</summary>
    Unavailable,
}

/// <summary>A replica as the HTTP API shows it; see <see cref="RaftReplicaStatus"/>.</summary>
internal sealed record ReplicaView(
    string Silo,
    long Replica,
    RaftReplicaRole Role,
    string State,
    long Applied,
    long? Lag,
    bool IsWorking,
    bool IsLeaving
)
{
    public static ReplicaView Of(RaftReplicaStatus replica, bool isLeaving) =>
        new(
            replica.Silo,
            replica.Replica,
            replica.Role,
            replica.State,
            replica.Applied,
            replica.Role is RaftReplicaRole.Unknown ? null : replica.Lag,
            replica
                is {
                    IsCaughtUp: true,
                    Role: RaftReplicaRole.Leader or RaftReplicaRole.Follower or RaftReplicaRole.Candidate
                },
            isLeaving
        );
}

/// <summary>A group as the HTTP API shows it; see <see cref="RaftGroupStatus"/>.</summary>
internal sealed record GroupView(
    string Id,
    string Family,
    int Index,
    GroupHealth Health,
    string? Leader,
    long Term,
    long Committed,
    ReplicaView[] Replicas
)
{
    /// <summary>The lag of the slowest replica that answers, in log entries; null without a leader to compare it with.</summary>
    public long? Lag => Leader is null ? null : Replicas.Max(replica => replica.Lag);

    /// <summary>The number of replicas that the configuration asks for; 0 if it is not known.</summary>
    public int Configured { get; init; }

    /// <summary>A replica that is to stay does not work.</summary>
    internal bool LacksWorkingCopy => Replicas.Count(one => one.IsWorking) < Replicas.Count(one => !one.IsLeaving);

    /// <summary>The size of one copy: its rows as <see cref="Counted"/>, or else an estimate of its files.</summary>
    public long Bytes { get; init; }

    /// <summary>The grain states in it; null until they are counted, and for other data.</summary>
    public long? States { get; init; }

    /// <summary>When its leader last counted its content; null if it has not.</summary>
    public DateTimeOffset? Counted { get; init; }

    /// <summary>Successful writes of all silos' callers, during the last interval of the charts.</summary>
    public double WritesPerSecond { get; init; }

    /// <summary>Likewise, successful reads.</summary>
    public double ReadsPerSecond { get; init; }

    /// <summary>True if a replica was placed by hand, so that the autopilot only repairs and drains the group.</summary>
    public bool IsPinned { get; init; }

    /// <summary>True for groups of grain states, reminders and journals, unless they never split.</summary>
    public bool CanSplit { get; init; }

    /// <summary>The last comparison of its replicas; null before the first.</summary>
    public RaftGroupAudit? Audit { get; init; }

    /// <summary>It lacks a copy, a leader or a majority, or its replicas differ.</summary>
    internal bool HasProblem => Health > GroupHealth.Moving || Audit?.Result is RaftAuditResult.Disputed;

    /// <summary>Judges a group.</summary>
    /// <param name="group">What its replicas report.</param>
    /// <param name="leaving">The numbers of its replicas that are being removed.</param>
    /// <param name="lacksMajority">What the silo's survey found, which may be a few seconds older.</param>
    /// <param name="canWrite">Whether a silo's disk takes writes; null if all do.</param>
    public static GroupView Of(
        RaftGroupStatus group,
        IReadOnlyCollection<long> leaving,
        bool lacksMajority,
        Func<string, bool>? canWrite = null
    )
    {
        ReplicaView[] replicas =
        [
            .. group
                .Replicas.Select(replica => ReplicaView.Of(replica, leaving.Contains(replica.Replica)))
                .Select(view => canWrite?.Invoke(view.Silo) is false ? view with { IsWorking = false } : view),
        ];
        var working = replicas.Count(one => one.IsWorking);
        var wanted = replicas.Count(one => !one.IsLeaving);
        var health = GroupHealth.Healthy;
        if (lacksMajority && working <= replicas.Length / 2)
        {
            health = GroupHealth.Unavailable;
        }
        else if (working < wanted)
        {
            health = GroupHealth.UnderReplicated;
        }
        else if (group.Leader is null)
        {
            health = GroupHealth.Electing;
        }
        else if (wanted < replicas.Length)
        {
            health = GroupHealth.Moving;
        }

        var id = new RaftGroupId(group.Name, group.Index).ToString();
        return new GroupView(id, group.Name, group.Index, health, group.Leader, group.Term, group.Committed, replicas)
        {
            Bytes = group.Bytes,
            IsPinned = group.IsPinned,
            Audit = group.Audit,
        };
    }

    /// <summary>The replica on a silo, preferring one that stays; null if there is none.</summary>
    public ReplicaView? On(string silo) => Replicas.Where(replica => replica.Silo == silo).MinBy(one => one.IsLeaving);
}

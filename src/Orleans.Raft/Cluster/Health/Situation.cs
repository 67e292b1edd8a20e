namespace Orleans.Raft.Cluster;

/// <summary>How a silo appears to the one that asks it.</summary>
internal enum SiloState
{
    /// <summary>It is active and answers.</summary>
    Live,

    /// <summary>It answers, and is not active yet.</summary>
    Joining,

    /// <summary>It is shutting down.</summary>
    Stopping,

    /// <summary>It does not answer, and Orleans has not declared it dead.</summary>
    Suspect,

    /// <summary>It has stopped, or has been declared dead.</summary>
    Dead,
}

/// <summary>A silo in a <see cref="Situation"/>.</summary>
internal sealed record JudgedSilo(string Name, SiloState State)
{
    /// <summary>What it waits for before it has all its replicas; empty if nothing.</summary>
    public string Waits { get; init; } = "";

    public bool HasReplicas { get; init; }

    public bool IsHolder { get; init; }

    public bool IsVoter { get; init; }
}

/// <summary>
/// All that a silo knows of the cluster: the input of <see cref="Diagnosis"/>. A health check or a gauge has only the
/// survey's findings. The status also asks each replica and the membership table, and replaces some defaults.
/// </summary>
/// <param name="Copies">The findings of the silo's survey.</param>
/// <param name="Silos">At least the silos with which something is wrong.</param>
internal sealed record Situation(CopyFindings Copies, IReadOnlyList<JudgedSilo> Silos)
{
    /// <summary>The groups that have no majority.</summary>
    public IReadOnlyList<RaftGroupId> Lost { get; init; } = Copies.WithoutMajority;

    /// <summary>The other groups that lack a working copy.</summary>
    public IReadOnlyList<RaftGroupId> Lacking { get; init; } =
    [.. Copies.UnderReplicated.Except(Copies.WithoutMajority).Except(Copies.Unwritable)];

    /// <summary>The other groups that have no leader.</summary>
    public IReadOnlyList<RaftGroupId> Leaderless { get; init; } = [];

    /// <summary>What the silo's voter has found of the others; null while it knows a leader, or if there is none.</summary>
    public VoterSurvey? Voters { get; init; }

    /// <inheritdoc cref="IClusteringVote.Rejections"/>
    public IReadOnlyList<(string Silo, string Reason)> Rejections { get; init; } = [];

    /// <inheritdoc cref="Outages.IsShutOut"/>
    public bool IsShutOut =>
        Outages.IsShutOut(Copies, Voters, Rejections.Count) || (IsTableLost && Rejections.Count > 0);

    /// <summary>The membership table has not answered.</summary>
    public bool IsTableSilent { get; init; }

    /// <summary>The voters have answered that no spare runs.</summary>
    public bool LacksSpare { get; init; }

    /// <summary>Groups with fewer copies than configured, and the silos that could take one; null if there are none.</summary>
    public (string Text, string[] Silos)? FewCopies { get; init; }

    /// <summary>What parts above this layer have found.</summary>
    public IReadOnlyList<Finding> Others { get; init; } = [];

    /// <summary>A silo that has no voter of its own judges the voters by membership.</summary>
    public bool IsTableLost =>
        IsTableSilent
        && (
            Voters is { } found
                ? !found.HasMajority
                : Silos.Count(static silo => silo.IsVoter) is > 0 and var voters
                    && Silos.Count(static silo => silo is { IsVoter: true, State: SiloState.Live }) <= voters / 2
        );

    /// <summary>What must be done before any command can change the cluster; null if nothing.</summary>
    public Remedy? Precondition =>
        IsShutOut
            ? Diagnosis.AdviseRejected(Rejections)
            : Outages.OfControl(Copies, IsTableSilent ? Voters : null)
                ?? (IsTableLost ? Remedies.MembershipLost() : null);

    /// <summary>The situation by the surveys alone.</summary>
    /// <param name="copies">The findings of the survey of the replicas.</param>
    /// <param name="voters">Those of the silo's voter, if that knows no leader.</param>
    /// <param name="isGone">Whether membership has given a silo up.</param>
    public static Situation Of(CopyFindings copies, VoterSurvey? voters, Func<string, bool> isGone)
    {
        var waits = copies.Waiting.ToDictionary(StringComparer.Ordinal);
        var silos =
            from name in copies.Silos.Keys.Union(waits.Keys)
            let state = copies.Answering.Contains(name) ? SiloState.Live
            : voters?.Find(name) is { IsRunning: true } ? SiloState.Joining
            : isGone(name) ? SiloState.Dead
            : SiloState.Suspect
            select new JudgedSilo(name, state) { HasReplicas = true, Waits = waits.GetValueOrDefault(name, "") };
        return new(copies, [.. silos]) { Voters = voters, IsTableSilent = voters is { HasMajority: false } };
    }
}

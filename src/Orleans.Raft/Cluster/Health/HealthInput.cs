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

/// <summary>A silo in a <see cref="HealthInput"/>.</summary>
internal sealed record SiloHealthInput(string Name, SiloState State)
{
    /// <summary>What it waits for before it has all its replicas; empty if nothing.</summary>
    public string Waits { get; init; } = "";

    public bool HasReplicas { get; init; }

    public bool IsHolder { get; init; }

    public bool IsVoter { get; init; }

    /// <inheritdoc cref="IClusteringVote.IsConnected"/>
    public bool IsConnected { get; init; }
}

/// <summary>
/// All that a silo knows of the cluster: the input of <see cref="Diagnosis"/>.
/// </summary>
/// <param name="Copies">The findings of the silo's survey.</param>
/// <param name="Silos">At least the silos with which something is wrong.</param>
internal sealed record HealthInput(ReplicaFindings Copies, IReadOnlyList<SiloHealthInput> Silos)
{
    /// <summary>The groups that have no majority.</summary>
    public IReadOnlyList<RaftGroupId> Lost => Copies.WithoutMajority;

    /// <summary>The other groups that lack a working copy.</summary>
    public IReadOnlyList<RaftGroupId> Lacking =>
        [.. Copies.UnderReplicated.Except(Copies.WithoutMajority).Except(Copies.Unwritable)];

    /// <summary>
    /// What the silo's voter has found of the others; null while it knows a leader, or if there is none.
    /// </summary>
    public VoterSurvey? Voters { get; init; }

    /// <inheritdoc cref="IClusteringVote.Rejections"/>
    public IReadOnlyList<(string Silo, string Reason)> Rejections { get; init; } = [];

    /// <inheritdoc cref="Outages.IsShutOut"/>
    public bool IsShutOut =>
        Outages.IsShutOut(Copies, Voters, Rejections.Count) || (IsTableLost && Rejections.Count > 0);

    /// <summary>Too few voters take part for the membership table to answer.</summary>
    public bool IsTableSilent =>
        Voters is { HasMajority: false } || (!Copies.Voters.HasLeader && LacksVoters(except: Copies.Voters.Idle));

    /// <summary>The findings of <see cref="MissingCopies"/>.</summary>
    public IReadOnlyList<Finding> FewCopies { get; init; } = [];

    /// <summary>What parts above this layer have found.</summary>
    public IReadOnlyList<Finding> Others { get; init; } = [];

    /// <summary>A silo that has no voter of its own judges the voters by membership.</summary>
    public bool IsTableLost => IsTableSilent && (!Voters?.HasMajority ?? LacksVoters(except: []));

    /// <summary>
    /// The remedy for a silo that lacks a majority while silos that it misses show signs of life; otherwise null. They
    /// may serve callers without it, so no recovery is advised.
    /// </summary>
    public Remedy? Isolation
    {
        get
        {
            if (IsShutOut)
            {
                return Diagnosis.AdviseRejected(Rejections);
            }

            if (Outages.OfUnreached(Copies, IsTableSilent ? Voters : null) is { } remedy)
            {
                return remedy;
            }

            return Lost.Count > 0 && Unreached.Any() ? Remedies.Unreached(MessageText.List(Unreached)) : null;
        }
    }

    /// <summary>What must be done before any command can change the cluster; null if nothing.</summary>
    public Remedy? Precondition =>
        (Voters is { IsFirstStart: true } && !IsShutOut ? null : Isolation)
        ?? Returning
        ?? Outages.OfControl(Copies, IsTableSilent ? Voters : null)
        ?? (IsTableLost ? Remedies.MembershipLost() : null);

    // Silos whose voters are back report their replicas a moment later. A recovery would lose writes for nothing.
    private Remedy? Returning =>
        Copies.IsCatalogStopped
        && !IsTableSilent
        && Silos
            .Where(one =>
                one is { State: SiloState.Joining, IsConnected: true } && !Copies.Answering.Contains(one.Name)
            )
            .Select(static one => one.Name)
            .ToArray()
            is [var first, ..] starting
        && Copies.CatalogCopies.Count(copy => copy.IsRunning || starting.Contains(copy.Silo))
            > Copies.CatalogCopies.Length / 2
            ? Remedies.SiloStarting(first)
            : null;

    private IEnumerable<string> Unreached =>
        Silos
            .Where(static one => one is { State: SiloState.Suspect, IsConnected: true, HasReplicas: true })
            .Select(static one => one.Name);

    /// <summary>Joins the surveys with membership.</summary>
    /// <param name="copies">The findings of the survey of the replicas.</param>
    /// <param name="voters">Those of the silo's voter, if that knows no leader.</param>
    /// <param name="members">The silos that membership has not given up, in the state that they have there.</param>
    public static HealthInput Of(ReplicaFindings copies, VoterSurvey? voters, IEnumerable<SiloHealthInput> members)
    {
        var waits = copies.Waiting.ToDictionary(StringComparer.Ordinal);
        var living = members.ToDictionary(static one => one.Name, StringComparer.Ordinal);
        var names = copies.Silos.Keys.Union(waits.Keys).Union(living.Keys).ToArray();
        var voting = (
            voters is { HasMajority: false } ? voters.Voters.Select(static one => one.Name) : copies.Voters.Names
        ).ToHashSet(StringComparer.OrdinalIgnoreCase);
        var silos =
            from name in names.Concat(voting.Except(names, voting.Comparer)).Order(StringComparer.Ordinal)
            let member = living.GetValueOrDefault(name) ?? new(name, SiloState.Dead)
            select member with
            {
                State = StateOf(name, member.State),
                HasReplicas = member.HasReplicas || copies.Silos.ContainsKey(name) || waits.ContainsKey(name),
                IsVoter = voting.Contains(name),
                Waits = waits.GetValueOrDefault(name, ""),
            };
        return new(copies, [.. silos]) { Voters = voters };

        // Membership does not show a silo that waits for the membership table.
        SiloState StateOf(string name, SiloState listed)
        {
            if (listed is SiloState.Joining or SiloState.Stopping)
            {
                return listed;
            }

            if (copies.Answering.Contains(name) || (listed is SiloState.Live && !IsSilent(name)))
            {
                return SiloState.Live;
            }

            if (voters?.Find(name) is { IsRunning: true } && (!voters.HasMajority || listed is SiloState.Dead))
            {
                return SiloState.Joining;
            }

            return listed is SiloState.Dead ? listed : SiloState.Suspect;
        }

        bool IsSilent(string name) => copies.Silos.ContainsKey(name) || copies.Voters.Silent.Contains(name);
    }

    private bool LacksVoters(IList<string> except) =>
        Silos.Where(static silo => silo.IsVoter).ToArray() is [_, ..] voters
        && voters.Count(silo => silo.State < SiloState.Suspect && !except.Contains(silo.Name)) <= voters.Length / 2;
}

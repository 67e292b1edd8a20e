using System.Collections.Immutable;
using Orleans.Raft.Cluster;

namespace Orleans.Raft.Hosting;

/// <summary>What is wrong with Raft in one silo.</summary>
internal sealed record RaftHealth
{
    /// <summary>The silo.</summary>
    public required string Silo { get; init; }

    /// <summary>What the silo waits for before it has all its replicas, or why it never will; else null.</summary>
    public string? Waits { get; init; }

    /// <summary>Why the log or the state store has stopped for good, or null.</summary>
    public string? StoreFailure { get; init; }

    /// <summary>True while its data directory is known to be damaged. Its replicas may still work.</summary>
    public bool IsDamaged { get; init; }

    /// <summary>Why the silo can't renew that directory now, or null.</summary>
    public string? Kept { get; init; }

    /// <summary>
    /// Why the silo accepts no commands although nothing has failed: its disk is full. Null while the disk has room.
    /// </summary>
    public string? Shortage { get; init; }

    /// <inheritdoc cref="LogStoreStatus.LacksFiles"/>
    public bool LacksFiles { get; init; }

    /// <summary>Describes a grain call filter that rejects Raft's calls between silos, or is null.</summary>
    public string? Rejection { get; init; }

    /// <summary>Age of the oldest write that is not durable yet.</summary>
    public TimeSpan OldestWrite { get; init; }

    /// <summary>True when the oldest write is so old that the disk counts as hanging.</summary>
    public bool IsStalled { get; init; }

    /// <summary>Replicas that stopped for good, and why.</summary>
    public IReadOnlyDictionary<string, string> Faulted { get; init; } = ImmutableDictionary<string, string>.Empty;

    /// <summary>
    /// How many of those would stop again after a restart: their state machine threw on a command, their saved state
    /// can't be loaded, or the silo's store was refused.
    /// </summary>
    public int LastingFaults { get; init; }

    /// <summary>Replicas that are not caught-up voters of a group with a leader, and why.</summary>
    public IReadOnlyDictionary<string, string> NotReady { get; init; } = ImmutableDictionary<string, string>.Empty;

    /// <inheritdoc cref="IServiceGate.Closure"/>
    public (string Reason, Remedy Remedy)? Closure { get; init; }

    /// <inheritdoc cref="IClusteringVote.Survey"/>
    public VoterSurvey? Voters { get; init; }

    /// <inheritdoc cref="IClusteringVote.Rejections"/>
    public IReadOnlyList<(string Silo, string Reason)> RejectingVoters { get; init; } = [];

    /// <summary>What the groups of the whole cluster lack. It does not concern this silo's readiness.</summary>
    public ReplicaFindings Cluster { get; init; } = ReplicaFindings.None;

    /// <summary>The <see cref="Diagnosis"/> of the whole cluster; empty if only this silo was looked at.</summary>
    public IReadOnlyList<Finding> Findings { get; init; } = [];

    /// <summary>This silo's own faults, as it reports them to the others; null if it has none.</summary>
    public Finding? OwnFinding =>
        (IsBroken || Rejection is not null) && OwnRemedy is { } remedy
            ? Finding.Degraded((this with { Closure = null }).Describe(), remedy)
            : null;

    /// <summary>True when a restart or a human is needed.</summary>
    public bool IsBroken => StoreFailure is not null || Shortage is not null || IsStalled || Faulted.Count > 0;

    /// <summary>True when it is broken and a restart may mend it.</summary>
    public bool MayRestartHelp =>
        StoreFailure is not null || (IsStalled && Shortage is null) || Faulted.Count > LastingFaults;

    /// <summary>True when the silo can be counted on for every group it has a part in.</summary>
    public bool IsReady => !IsBroken && Waits is null && Closure is null && NotReady.Count == 0;

    /// <summary>The remedy for the worst of this silo's own faults; null if it has none.</summary>
    public Remedy? OwnRemedy
    {
        get
        {
            if (Rejection is not null)
            {
                return Remedies.CallsRejected(Silo);
            }

            if (LacksFiles)
            {
                return Remedies.OpenFiles(Silo);
            }

            if (Shortage is not null)
            {
                return Remedies.DiskFull(Silo);
            }

            if (IsDamaged)
            {
                return Remedies.DirectoryDamaged(Silo);
            }

            if (IsStalled && StoreFailure is null)
            {
                return Remedies.DiskHangs(Silo);
            }

            if (MayRestartHelp)
            {
                return Remedies.Faulted(Silo);
            }

            if (Faulted.Count > 0)
            {
                return (Waits is null ? Remedies.FaultedForGood(Silo) : Remedies.NotReady(Silo));
            }

            return null;
        }
    }

    private string Subject => $"Raft on {Silo}";

    /// <summary>
    /// One line with what is wrong, here and in the cluster, and what to do. It names no state's key, and no keys from
    /// other silos.
    /// </summary>
    public string Advise()
    {
        // The other remedies may advise a restart, which would lose the last copy.
        if (Findings is [var first, ..] && Diagnosis.IsUrgent(first))
        {
            return $"{first.WithoutKeys ?? first.Message} {first.Remedy}";
        }

        Remedy?[] remedies = [OwnRemedy, Closure?.Remedy];
        string[] texts =
        [
            .. Findings.Count == 0 || ListFaults() is not [] ? [Describe()] : Array.Empty<string>(),
            .. remedies.OfType<Remedy>().Select(static one => one.Text),
            .. Findings
                .Where(one => !IsDescribed(one))
                .SelectMany(one =>
                    (string[])
                        [
                            one.Source == Silo && one.Kind != Remedies.StateUnreadable(Silo).Kind
                                ? one.Message
                                : one.WithoutKeys ?? one.Message,
                            one.Remedy,
                        ]
                ),
        ];
        return string.Join(' ', texts.Distinct());

        // What the silo's own fault means for the groups has the same remedy, and is told in addition.
        bool IsDescribed(Finding finding) =>
            remedies.Any(one => (one?.Kind, one?.Silo) == (finding.Kind, finding.Silo))
            && (finding.Source == Silo || finding.Kind != OwnRemedy?.Kind);
    }

    /// <summary>One line with what is wrong in this silo.</summary>
    public string Describe() =>
        ListFaults() is [_, ..] faults ? $"{Subject}: {string.Join("; ", faults)}." : $"{Subject} is well.";

    private string[] ListFaults()
    {
        var faulted = string.Join(", ", Faulted.Keys.Take(5));
        var behind = string.Join(", ", NotReady.Take(5).Select(replica => $"{replica.Key} {replica.Value}"));
        string?[] findings =
        [
            Rejection,
            StoreFailure is null ? null : $"its store has failed: {StoreFailure}",
            !IsDamaged ? null : $"its data directory is damaged{(Kept is null ? "" : $", and stays because {Kept}")}",
            Shortage is null ? null : $"it takes no commands until there is more room: {Shortage}",
            !IsStalled ? null : $"its disk hangs: a write to the log waits for {OldestWrite.TotalMilliseconds:0} ms",
            Faulted.Count == 0 ? null : $"{Faulted.Count} replicas have faulted: {faulted}",
            Waits is null ? null : $"it waits: {Waits}",
            NotReady.Count == 0 ? null : $"{NotReady.Count} replicas are not caught up: {behind}",
            Closure?.Reason.TrimEnd('.'),
        ];
        return [.. findings.OfType<string>()];
    }
}

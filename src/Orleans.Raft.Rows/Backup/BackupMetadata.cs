using System.Text.Json.Serialization;
using Orleans.Raft.Storage.Metadata;

namespace Orleans.Raft.Storage.Backup;

/// <summary>The cluster's metadata with the sections about backups.</summary>
internal sealed record BackupMetadata : ClusterMetadata
{
    private const int MaxDamaged = 32;

    public static BackupMetadata None { get; } = new();

    /// <summary>The newest complete backup.</summary>
    public CompletedBackup? LastGood { get; init; }

    /// <summary>The latest scheduled backup.</summary>
    [JsonPropertyName("turn")]
    public BackupLease? Lease { get; init; }

    /// <summary>
    /// The names of the latest backups that have failed a verification, separated by spaces. A listing can't tell them.
    /// </summary>
    public string Damaged { get; init; } = "";

    /// <summary>The chain of increments; null if the cluster has never had one.</summary>
    [JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingNull)]
    public ChainState? Chain { get; init; }

    [JsonIgnore]
    public ChainState ChainOrNone => Chain ?? ChainState.None;

    /// <summary>
    /// Where the cluster's data came from. Metadata that release 0.3.0 has changed lacks this; the
    /// <see cref="ClusterLineageFile"/> then still has it.
    /// </summary>
    [JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingNull)]
    public LineageMetadata? Lineage { get; init; }

    /// <summary>What the checks have found; null before the first backup.</summary>
    [JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingNull)]
    public BackupCheckState? Check { get; init; }

    [JsonIgnore]
    public BackupCheckState CheckOrNone => Check ?? BackupCheckState.None;

    /// <summary>Restore points that the schedule has completed, and that the silos' places must have.</summary>
    [JsonIgnore]
    public IEnumerable<(string Name, DateTimeOffset Time)> RestorePoints =>
        CheckOrNone
            .Kept.Where(static one => one is { IsScheduled: true, Retired: ChainDeletion.None })
            .Select(static one => (one.Name, one.Time))
            .Concat(Chain?.Last is { } last ? [(last.Name, last.Time)] : []);

    /// <summary>The first fault of each kept backup that has one.</summary>
    [JsonIgnore]
    public IEnumerable<BackupFault> Faults =>
        CheckOrNone
            .Kept.Select(one =>
                FaultOf(one.Name) is { } fault
                && one.Retired < (fault.Number == 0 ? ChainDeletion.All : ChainDeletion.Increments)
                    ? fault
                    : null
            )
            .OfType<BackupFault>();

    public static BackupMetadata Parse(string text) => Parse<BackupMetadata>(text);

    /// <summary>Whether another storage has records of a family (docs/safety/moves.md#backups-of-moves).</summary>
    public bool IsElsewhere(IBackupFamily family) =>
        family.FollowsMoves && (MoveOf(family.Name) is { } move ? !move.IsWhole : family.MoveCall is not null);

    public RaftBackupOrigin? OriginOf(Guid cluster) => Lineage?.Cluster == cluster ? Lineage.Origin : null;

    /// <summary>The metadata with the cluster's identity. An offline recovery changes that, and keeps the metadata.</summary>
    public BackupMetadata Of(Guid cluster, DateTimeOffset now) =>
        Lineage?.Cluster == cluster
            ? this
            : this with
            {
                Lineage = new(
                    cluster,
                    Lineage is null
                        ? null
                        : new()
                        {
                            Cluster = Lineage.Cluster,
                            Time = now,
                            Since = now,
                        }
                ),
            };

    public bool IsDamaged(string name) => Damaged.Split(' ').Contains(name);

    /// <summary>
    /// The first link of a chain in which a check or a verification has found damage; null if there is none.
    /// </summary>
    public BackupFault? FaultOf(string full)
    {
        var failed = Damaged
            .Split(' ')
            .Where(name => IncrementName.BaseOf(name) == full)
            .Select(static name => new BackupFault(
                name,
                IncrementName.Parse(name)?.Number ?? 0,
                $"{RestorePointTexts.Subject(name)} has failed a verification."
            ));
        return failed.Prepend(Check?.Find(full)?.Fault).OfType<BackupFault>().MinBy(static fault => fault.Number);
    }

    /// <summary>Whether not even the full backup of a chain can be restored.</summary>
    public bool IsUnusable(string full) => FaultOf(full) is { Number: 0 };

    /// <summary>
    /// The metadata with the result of a check. Damage ends the current chain, and may change the last good backup.
    /// </summary>
    /// <param name="check">The result.</param>
    /// <param name="own">The cluster's complete backups.</param>
    /// <param name="now">The time.</param>
    public BackupMetadata AfterCheck(BackupCheckState check, IReadOnlyList<RaftBackup> own, DateTimeOffset now)
    {
        var metadata = this with { Check = check };
        foreach (var kept in check.Kept.Where(static one => one.Fault is not null))
        {
            metadata = (kept.Fault!.Number == 0 ? metadata.Without(kept.Name, own) : metadata).WithoutChainOf(
                kept.Name
            );
        }

        var repaired = own.Where(one => IsUnusable(one.Name) && !metadata.IsUnusable(one.Name))
            .MaxBy(static one => one.Time);
        return repaired is null ? metadata : metadata.With(repaired, now);
    }

    /// <summary>The metadata after all records of a full backup and its increments were read.</summary>
    public BackupMetadata WithVerified(RaftBackup full, DateTimeOffset time) =>
        this with
        {
            Damaged = string.Join(' ', Damaged.Split(' ').Where(name => IncrementName.BaseOf(name) != full.Name)),
            Check = Check?.Find(full.Name) is { } kept ? Check.With(kept with { Verified = time }) : Check,
        };

    public BackupMetadata WithDamage(string name, bool isDamaged)
    {
        var others = Damaged.Split(' ', StringSplitOptions.RemoveEmptyEntries).Where(other => other != name);
        return this with { Damaged = string.Join(' ', isDamaged ? others.Append(name).TakeLast(MaxDamaged) : others) };
    }

    /// <summary>The metadata after a backup or increment was lost. If increments build on it, their chain ends.</summary>
    public BackupMetadata WithoutChainOf(string lost) =>
        Chain?.Last?.Base == IncrementName.BaseOf(lost) ? this with { Chain = Chain.Drop() } : this;

    /// <summary>Whether a name is of an attempt to extend the current chain that has not become its link.</summary>
    public bool IsBeyondChain(string name) =>
        Chain?.Last is { } last
        && IncrementName.Parse(name) is { } attempt
        && attempt.Base == last.Base
        && attempt.Number > last.Number;

    /// <summary>The metadata with the newest usable one of some backups as the last good one, in place of a lost one.</summary>
    public BackupMetadata Without(string lost, IEnumerable<RaftBackup> backups)
    {
        var next = backups.Where(one => one.Problem is null && !IsUnusable(one.Name)).MaxBy(static one => one.Time);
        return LastGood?.Name == lost ? this with { LastGood = next is null ? null : CompletedBackup.Of(next) } : this;
    }

    /// <summary>The metadata with a backup as the last good one, unless a newer one is known.</summary>
    public BackupMetadata With(RaftBackup backup, DateTimeOffset now) =>
        // A time in the future is from a clock that was wrong, and would hide that backups fail.
        LastGood?.Time > backup.Time
        && LastGood.Time <= now
            ? this
            : this with
            {
                LastGood = CompletedBackup.Of(backup),
            };
}

/// <summary>A cluster's identity, and the origin of the data that it has under that identity.</summary>
internal sealed record LineageMetadata(Guid Cluster, RaftBackupOrigin? Origin) : MetadataObject;

/// <summary>A complete backup, and the silo that took it.</summary>
internal sealed record CompletedBackup(Guid Id, string Name, DateTimeOffset Time, string Silo) : MetadataObject
{
    public static CompletedBackup Of(RaftBackup backup) => new(backup.Id, backup.Name, backup.Time, backup.Silo);
}

/// <summary>A silo's exclusive right to take the backup of one period.</summary>
/// <param name="Period">When the period began.</param>
/// <param name="Silo">The silo.</param>
/// <param name="Run">Tells the lease from the silo's others.</param>
/// <param name="Ended">When the backup succeeded or failed; null while it runs, or if the silo has died.</param>
/// <param name="Failure">Why the latest scheduled backup that has ended has failed; null if it succeeded.</param>
internal sealed record BackupLease(DateTimeOffset Period, string Silo, Guid Run, DateTimeOffset? Ended, string? Failure)
    : MetadataObject
{
    /// <summary>How many backups were complete in the period before this one began.</summary>
    [JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingDefault)]
    public int Extras { get; init; }

    /// <summary>How many leases in a row have failed, up to the latest one that has ended.</summary>
    [JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingDefault)]
    public int Failures { get; init; }

    /// <summary>Why the latest attempt to delete expired backups has failed; null if it has not.</summary>
    [JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingNull)]
    public string? Undeleted { get; init; }

    /// <summary>The lease after its end.</summary>
    public BackupLease End(DateTimeOffset now, string? failure) =>
        this with
        {
            Ended = now,
            Failure = failure,
            Failures = failure is null ? 0 : Failures + 1,
        };

    /// <summary>Whether a period is later than this lease's. The silo's clock may have been set back during the lease.</summary>
    public bool IsBefore(DateTimeOffset period) => period > Period || period > Ended;
}

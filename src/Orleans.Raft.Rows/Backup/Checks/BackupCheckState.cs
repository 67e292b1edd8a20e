using System.Text.Json.Serialization;
using Orleans.Raft.Storage.Metadata;

namespace Orleans.Raft.Storage.Backup;

/// <summary>
/// What the checks of the kept backups have found, as a part of <see cref="BackupMetadata"/>
/// (docs/safety/backups.md#checking-backups).
/// </summary>
internal sealed record BackupCheckState : MetadataObject
{
    // Every change of the metadata carries them all.
    private const int MaxKept = 100;

    public static BackupCheckState None { get; } = new();

    /// <summary>The latest check.</summary>
    [JsonPropertyName("turn")]
    public BackupLease? Lease { get; init; }

    /// <summary>
    /// When the first check began. Another cluster that has written since then ran at the same time as this one.
    /// </summary>
    public DateTimeOffset? Since { get; init; }

    /// <summary>
    /// Names the other running clusters that write to the place, in sentences; null if there are none.
    /// </summary>
    public string? Rivals { get; init; }

    /// <summary>The damaged backups, and then the newest ones.</summary>
    public IReadOnlyList<RetainedBackup> Kept { get; init; } = [];

    public RetainedBackup? Find(string full) => Kept.FirstOrDefault(one => one.Name == full);

    /// <summary>The metadata with some backups added or replaced.</summary>
    public BackupCheckState With(params IEnumerable<RetainedBackup> backups) =>
        this with
        {
            Kept =
            [
                .. backups
                    .UnionBy(Kept, static one => one.Name)
                    .OrderBy(static one => one.Fault is null)
                    .ThenByDescending(static one => one.Time)
                    .ThenBy(static one => one.Name, StringComparer.Ordinal)
                    .Take(MaxKept),
            ],
        };

    /// <summary>Announces a deletion, so that no check takes it for a loss.</summary>
    public BackupCheckState Retire(RaftBackup backup, ChainDeletion what)
    {
        var kept = Find(backup.Name) ?? RetainedBackup.Of(backup);
        if (kept.Retired == what)
        {
            return this;
        }

        var keepsFault = what is ChainDeletion.None || (kept.Fault?.Number == 0 && what is ChainDeletion.Increments);
        return With(kept with { Retired = what, Fault = keepsFault ? kept.Fault : null });
    }

    /// <summary>The metadata with the results of a check, except for the backups that were retired while it ran.</summary>
    /// <param name="before">The metadata when the check began.</param>
    /// <param name="results">For each name that it has looked at, what to record; null to forget the name.</param>
    public BackupCheckState After(BackupCheckState before, IReadOnlyDictionary<string, RetainedBackup?> results)
    {
        var valid = results
            .Where(one =>
                (Find(one.Key)?.Retired ?? ChainDeletion.None) == (before.Find(one.Key)?.Retired ?? ChainDeletion.None)
            )
            .ToDictionary();
        var found = valid
            .Values.OfType<RetainedBackup>()
            .Select(one =>
                Find(one.Name) is { } known && known.Time == one.Time ? one with { Verified = known.Verified } : one
            );
        return (this with { Kept = [.. Kept.Where(one => !valid.ContainsKey(one.Name))] }).With(found);
    }
}

/// <summary>A full backup with its increments, as the latest check has found it.</summary>
/// <param name="Name">Its name.</param>
/// <param name="Time">Its restore point.</param>
/// <param name="Silo">A silo whose place has had it.</param>
internal sealed record RetainedBackup(string Name, DateTimeOffset Time, string Silo) : MetadataObject
{
    public bool IsScheduled { get; init; }

    /// <summary>How many increments are known to have been completed.</summary>
    [JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingDefault)]
    public int Increments { get; init; }

    /// <summary>The increments before the first fault; null if there are none.</summary>
    [JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingNull)]
    public RaftBackupChain? Intact { get; init; }

    /// <summary>The names of the keys that its links need, separated by commas; null if it is not encrypted.</summary>
    [JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingNull)]
    public string? Keys { get; init; }

    /// <summary>
    /// When all its records were last read; null if they never were. Later increments were read when they were written.
    /// </summary>
    public DateTimeOffset? Verified { get; init; }

    [JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingNull)]
    public BackupFault? Fault { get; init; }

    /// <summary>Why the place did not give one of its files. That is no fault, since the file may be intact.</summary>
    [JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingNull)]
    public string? Refusal { get; init; }

    [JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingDefault)]
    public ChainDeletion Retired { get; init; }

    /// <summary>
    /// What a full backup's manifest tells. The schedule reads each backup back before it writes that.
    /// </summary>
    public static RetainedBackup Of(RaftBackup full) =>
        new(full.Name, full.Time, full.Silo)
        {
            IsScheduled = full.IsScheduled,
            Keys = full.Encryption?.Key,
            Verified = full.IsScheduled ? full.Time : null,
        };
}

/// <summary>The first link of a chain that cannot be restored.</summary>
/// <param name="Name">The link's name, or a description if that is not known.</param>
/// <param name="Number">Its number; 0 for the full backup.</param>
/// <param name="Problem">Names it and says what is wrong, in sentences.</param>
internal sealed record BackupFault(string Name, int Number, string Problem) : MetadataObject
{
    /// <summary>Since when nothing of the backup has been left in its place; null if something is.</summary>
    [JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingNull)]
    public DateTimeOffset? GoneSince { get; init; }
}

/// <summary>What of a chain is being deleted on purpose, or has been. The numbers are stored.</summary>
internal enum ChainDeletion
{
    None = 0,
    Increments = 1,
    All = 2,
}

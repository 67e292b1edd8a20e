using System.ComponentModel;

namespace Orleans.Configuration;

/// <summary>
/// Options for backups of the whole cluster. Every silo with Raft grain storage or Raft reminders reads them from the
/// configuration section <c>Orleans:Raft:Backup</c>. Give all silos the same values.
/// </summary>
public sealed class RaftBackupOptions
{
    /// <summary>
    /// The directory that gets a folder for each backup. It must be outside the data directory, and should be on another
    /// volume. A backup is written by one silo, so use a volume that all silos share if you can. Leave it null if you
    /// register an <see cref="Raft.IRaftBackupSink"/>.
    /// </summary>
    public string? Directory { get; set; }

    /// <summary>
    /// The time between scheduled backups, from one second to 366 days. Null, the default, schedules none. Periods are
    /// counted from midnight UTC, and one silo takes one backup in each period.
    /// </summary>
    public TimeSpan? Interval { get; set; }

    /// <summary>
    /// Shifts the schedule; at least zero and less than <see cref="Interval"/>. With an interval of one day, an offset
    /// of two hours means 02:00 UTC. The default is zero.
    /// </summary>
    public TimeSpan Offset { get; set; }

    /// <summary>
    /// How many scheduled backups are kept, at least 1. The default is 7. Older ones are deleted before each scheduled
    /// backup, and after it has been verified, so the directory needs room for one more than this. Backups that were
    /// requested by hand, and those of other clusters, are never deleted.
    /// </summary>
    public int Keep { get; set; } = 7;

    /// <summary>
    /// The time between increments, which add to each scheduled backup what has changed since. It is at least one
    /// second and less than <see cref="Interval"/>; a minute or more is usual. Null, the default, takes none. All silos
    /// should share their place for backups.
    /// </summary>
    public TimeSpan? IncrementInterval { get; set; }

    /// <summary>
    /// For how long the restore points of increments stay restorable, from <see cref="IncrementInterval"/> to ten
    /// years. The full backups that they need are kept, even beyond <see cref="Keep"/>, and older backups lose their
    /// increments. Null, the default, keeps increments for as long as their full backup.
    /// </summary>
    public TimeSpan? KeepIncrements { get; set; }

    /// <summary>
    /// The age of the last good backup beyond which the health check <c>raft-backup</c> fails. It must be positive.
    /// Null, the default, means twice <see cref="Interval"/>, or no limit without a schedule.
    /// </summary>
    public TimeSpan? MaxAge { get; set; }

    /// <summary>
    /// How often a silo reads every record of each kept backup again, at up to 16 MiB per second; from one second to
    /// 366 days. The default is three days. Zero turns that off, and leaves the frequent checks of files, lengths and
    /// keys.
    /// </summary>
    public TimeSpan VerifyInterval { get; set; } = TimeSpan.FromDays(3);

    /// <summary>
    /// The longest time for which leaders hold writes in one attempt to fix a backup's moment, from 1 ms to 1 s. The
    /// default is 1 s. It is an upper limit: the first attempt gives up after 50 ms, or after this time if it is
    /// shorter. Each attempt that runs out of time is followed by one that allows four times as long, up to this limit.
    /// </summary>
    public TimeSpan MaxHold { get; set; } = TimeSpan.FromSeconds(1);

    /// <summary>The limit of the first attempt. It is short, so that one silo's brief stall does not hold all writes.</summary>
    internal TimeSpan FirstHold { get; set; } = TimeSpan.FromMilliseconds(50);

    /// <summary>
    /// How long failed attempts to fix a backup's moment are repeated, and how long a restore waits for a silo that does
    /// not answer; from one second to one day. The default is two minutes.
    /// </summary>
    public TimeSpan RetryTimeout { get; set; } = TimeSpan.FromMinutes(2);

    /// <summary>How long a scheduled backup may take, from one second to 30 days. The default is 12 hours.</summary>
    public TimeSpan Timeout { get; set; } = TimeSpan.FromHours(12);

    /// <summary>
    /// Whether this silo rejects grains' reads and writes until a restore has completed in this cluster. Set it on a new
    /// cluster whose application would otherwise write states before you can restore. The default is false.
    /// </summary>
    public bool WaitForRestore { get; set; }

    /// <summary>
    /// The keys with which backups can be read, by their names. A key is 32 random bytes, in Base64 or in hexadecimal. A
    /// name has up to 31 ASCII letters, digits, dots, hyphens and underscores. Keep a key for as long as a backup needs
    /// it, and keep a copy outside the cluster: without its key, a backup is lost. The default is empty.
    /// </summary>
    [Redact]
    public IDictionary<string, string> Keys { get; } = new Dictionary<string, string>(StringComparer.OrdinalIgnoreCase);

    /// <summary>
    /// The name of the key in <see cref="Keys"/> with which new backups are encrypted. Null, the default, leaves them
    /// unencrypted.
    /// </summary>
    public string? EncryptWith { get; set; }

    /// <summary>
    /// Whether a silo with <see cref="EncryptWith"/> verifies and restores backups that are not encrypted. The default is
    /// false, because write access to the backups' place is enough to forge such a backup.
    /// </summary>
    [EditorBrowsable(EditorBrowsableState.Never)]
    public bool AcceptUnencrypted { get; set; }
}

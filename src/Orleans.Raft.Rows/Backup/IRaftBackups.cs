namespace Orleans.Raft;

/// <summary>
/// Backs up and restores all states, reminders, journals and streams of the cluster together. It is a service of every
/// silo that has one of them. To list, verify and delete backups, see <see cref="RaftBackupSinkExtensions"/>.
/// </summary>
/// <example>
/// <code>
/// using Microsoft.Extensions.DependencyInjection;
/// using Orleans.Raft;
///
/// var backups = services.GetRequiredService&lt;IRaftBackups&gt;();
/// await backups.CreateAsync("before-upgrade", new RaftBackupDirectory("/mnt/backups"));
/// </code>
/// </example>
public interface IRaftBackups
{
    /// <summary>This silo's backup directory or registered sink; null if it has neither.</summary>
    IRaftBackupSink? Sink { get; }

    /// <summary>
    /// Takes a backup as of one moment during the call, while grains keep writing. It has every write that was
    /// acknowledged before the call. A backup that fails or is cancelled deletes its files.
    /// </summary>
    /// <param name="name">Up to 100 ASCII letters, digits, dots, hyphens and underscores, beginning and ending with a
    /// letter or digit. Null makes a name from the time.</param>
    /// <param name="sink">Where it goes; null for <see cref="Sink"/>.</param>
    /// <param name="progress">Counts groups.</param>
    /// <param name="cancellationToken">Ends the backup. One that is already storing its manifest gets three seconds to
    /// succeed.</param>
    /// <exception cref="ArgumentException">The name is invalid.</exception>
    /// <exception cref="RaftUnavailableException">A group stayed without a leader, or no attempt to hold writes
    /// succeeded.</exception>
    /// <exception cref="RaftException">There is no sink, the name is taken, or a restore is incomplete.</exception>
    Task<RaftBackup> CreateAsync(
        string? name = null,
        IRaftBackupSink? sink = null,
        IProgress<RaftBackupProgress>? progress = null,
        CancellationToken cancellationToken = default
    );

    /// <summary>
    /// Restores a backup into this cluster, which must have no data of its own. The whole backup is verified
    /// first. From the first write until the restore is complete, all silos reject grains' reads and writes, and no
    /// reminder fires. If the restore is interrupted, that continues until the call is repeated on any silo. That
    /// call verifies the backup again, and writes only the rest.
    /// If a recovery has left groups without their data, this restores only those, while the others stay in use.
    /// The erasures that came after the backup are repeated before grains are admitted.
    /// </summary>
    /// <param name="name">The backup's name.</param>
    /// <param name="sink">Where it is; null to look in the sinks of all running silos.</param>
    /// <param name="skip">Names of <see cref="RaftBackup.Parts"/> that are not to be restored.</param>
    /// <param name="progress">Counts bytes during the verification, and then records.</param>
    /// <param name="cancellationToken">Interrupts the restore.</param>
    /// <exception cref="ArgumentException">The name is invalid.</exception>
    /// <exception cref="InvalidDataException">The backup is damaged or incomplete.</exception>
    /// <exception cref="RaftException">The backup does not exist, the cluster is not empty or lacks a provider, or
    /// another restore is running.</exception>
    Task<RaftBackup> RestoreAsync(
        string name,
        IRaftBackupSink? sink = null,
        IReadOnlyCollection<string>? skip = null,
        IProgress<RaftBackupProgress>? progress = null,
        CancellationToken cancellationToken = default
    );
}

/// <summary>How far a backup, a verification or a restore is.</summary>
/// <param name="Done">The work that is done in the current phase.</param>
/// <param name="Total">All work of that phase; 0 if it is not known.</param>
/// <param name="Message">What is being done, or waited for.</param>
public readonly record struct RaftBackupProgress(long Done, long Total, string Message)
{
    /// <summary>About how long the work in <see cref="Message"/> will still take; null if that is not known.</summary>
    public TimeSpan? TimeLeft { get; init; }
}

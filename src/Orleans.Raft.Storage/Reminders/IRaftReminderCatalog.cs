namespace Orleans.Raft;

/// <summary>
/// Saves, restores and copies the reminders that are kept in Raft groups. A service of each silo that has
/// <c>UseRaftReminderService()</c>.
/// </summary>
public interface IRaftReminderCatalog
{
    /// <summary>
    /// Streams all reminders as of one index a group, with every change acknowledged before the group's first reminder
    /// was asked for. Two pages are held in memory.
    /// </summary>
    /// <param name="progress">Told after each page; may be null.</param>
    /// <param name="cancellationToken">Ends the export in the middle.</param>
    /// <exception cref="RaftException">A group could not answer, or the replica that held its view has stopped. Begin
    /// anew.</exception>
    IAsyncEnumerable<ReminderEntry> ExportAsync(
        IProgress<RaftExportProgress>? progress,
        CancellationToken cancellationToken
    );

    /// <summary>Writes reminders, each with a new ETag.</summary>
    /// <param name="reminders">The reminders.</param>
    /// <param name="mode">What happens to reminders that exist here. Of those that were removed nothing is left, so they
    /// come back in every mode.</param>
    /// <param name="progress">Told after each reminder; may be null.</param>
    /// <param name="cancellationToken">Ends the import in the middle.</param>
    /// <exception cref="RaftException">A group could not take a reminder. Call it again.</exception>
    Task<RaftImportProgress> ImportAsync(
        IAsyncEnumerable<ReminderEntry> reminders,
        RaftImportMode mode,
        IProgress<RaftImportProgress>? progress,
        CancellationToken cancellationToken
    );

    /// <summary>
    /// Copies all reminders of another table. Those that exist here are kept, so a copy that was cut off is run again.
    /// What is changed there afterwards is not seen.
    /// </summary>
    /// <param name="source">The other table. It is started first, unless it is the one that the silo itself uses.</param>
    /// <param name="progress">Told after each reminder; may be null.</param>
    /// <param name="cancellationToken">Ends the copy in the middle.</param>
    /// <exception cref="RaftException">A group could not take a reminder. Call it again.</exception>
    Task<RaftImportProgress> ImportAsync(
        IReminderTable source,
        IProgress<RaftImportProgress>? progress,
        CancellationToken cancellationToken
    );

    /// <summary>
    /// Writes all reminders to a stream, as <see cref="ExportAsync"/> has them. A backup that was cut off goes on after
    /// the last group that is whole, if its file is opened for reading and writing and passed once more.
    /// </summary>
    /// <param name="destination">Takes the backup. It is not closed. Don't open a file with
    /// <see cref="FileMode.Append"/>: a cut-off backup at its end is not seen, and what follows it can't be
    /// restored.</param>
    /// <param name="progress">Told after each page; may be null.</param>
    /// <param name="cancellationToken">Ends the backup in the middle.</param>
    /// <returns>What the whole backup has.</returns>
    /// <exception cref="RaftException">A group could not answer. Call it again.</exception>
    /// <exception cref="InvalidDataException">The stream holds something else than the beginning of a backup of
    /// reminders, or a backup to it was cut off and it can't be read back. Nothing was written.</exception>
    Task<RaftExportProgress> BackupAsync(
        Stream destination,
        IProgress<RaftExportProgress>? progress,
        CancellationToken cancellationToken
    );

    /// <summary>
    /// Writes the reminders of a backup, of this or another cluster. A stream that can seek is checked to its end before
    /// the first reminder is written. A call that was cut off is made again.
    /// </summary>
    /// <param name="source">The backup.</param>
    /// <param name="mode">What happens to reminders that exist here.</param>
    /// <param name="progress">Told after each reminder; may be null.</param>
    /// <param name="cancellationToken">Ends it in the middle.</param>
    /// <exception cref="InvalidDataException">It is no backup of reminders, is damaged or ends too early.</exception>
    /// <exception cref="RaftException">A group could not take a reminder. Call it again.</exception>
    Task<RaftImportProgress> RestoreAsync(
        Stream source,
        RaftImportMode mode,
        IProgress<RaftImportProgress>? progress,
        CancellationToken cancellationToken
    );
}

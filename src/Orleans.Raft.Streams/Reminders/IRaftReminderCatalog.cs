namespace Orleans.Raft;

/// <summary>
/// Saves, restores and copies the reminders that are kept in Raft groups. A service of each silo that has
/// <c>UseRaftReminderService()</c>.
/// </summary>
/// <example>
/// <code>
/// using Microsoft.Extensions.DependencyInjection;
/// using Orleans.Raft;
///
/// await foreach (var reminder in services.GetRequiredService&lt;IRaftReminderCatalog&gt;().ExportAsync())
/// {
///     Console.WriteLine($"{reminder.GrainId}: {reminder.ReminderName}");
/// }
/// </code>
/// </example>
public interface IRaftReminderCatalog
{
    /// <summary>
    /// Streams all reminders. Each group is read as of one log index, which includes every change acknowledged before
    /// the export reached that group. Two pages are held in memory.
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
    /// <param name="mode">What happens to reminders that exist here. A removed reminder leaves no trace, so every mode
    /// writes it again.</param>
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
    /// Copies all reminders of another table. Reminders that exist here are kept, so an interrupted copy can be run
    /// again. Later changes in the other table are not copied.
    /// </summary>
    /// <param name="source">The other table. It is started first, unless it is the one that the silo itself
    /// uses.</param>
    /// <param name="progress">Told after each reminder; may be null.</param>
    /// <param name="cancellationToken">Ends the copy in the middle.</param>
    /// <exception cref="RaftException">A group could not take a reminder. Call it again.</exception>
    Task<RaftImportProgress> ImportAsync(
        IReminderTable source,
        IProgress<RaftImportProgress>? progress,
        CancellationToken cancellationToken
    );

    /// <summary>
    /// Writes all reminders to a stream, read as in <see cref="ExportAsync"/>. To resume an interrupted backup after
    /// its last complete group, open its file for reading and writing and pass it again.
    /// </summary>
    /// <param name="destination">Takes the backup, and is not closed. Don't open a file with
    /// <see cref="FileMode.Append"/>: an interrupted backup in the file would go unnoticed, and the data appended to it
    /// could not be restored.</param>
    /// <param name="progress">Told after each page; may be null.</param>
    /// <param name="cancellationToken">Ends the backup in the middle.</param>
    /// <returns>The totals of the whole backup.</returns>
    /// <exception cref="RaftException">A group could not answer. Call it again.</exception>
    /// <exception cref="InvalidDataException">The stream holds something other than the beginning of a backup of
    /// reminders, or it holds an interrupted backup and can't be read. Nothing was written.</exception>
    Task<RaftExportProgress> BackupAsync(
        Stream destination,
        IProgress<RaftExportProgress>? progress,
        CancellationToken cancellationToken
    );

    /// <summary>
    /// Writes the reminders of a backup from this or another cluster. A seekable stream is checked to its end before
    /// the first reminder is written. Grains that were erased since the backup are left out. If the call is
    /// interrupted, call it again.
    /// </summary>
    /// <param name="source">The backup.</param>
    /// <param name="mode">What happens to reminders that exist here.</param>
    /// <param name="progress">Told after each reminder; may be null.</param>
    /// <param name="cancellationToken">Ends it in the middle.</param>
    /// <exception cref="InvalidDataException">The stream is not a backup of reminders, is damaged or ends too
    /// early.</exception>
    /// <exception cref="RaftException">A group could not take a reminder. Call it again.</exception>
    Task<RaftImportProgress> RestoreAsync(
        Stream source,
        RaftImportMode mode,
        IProgress<RaftImportProgress>? progress,
        CancellationToken cancellationToken
    );
}

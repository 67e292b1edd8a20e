using Orleans.Storage;

namespace Orleans.Raft;

/// <summary>
/// Enumerates the states of a Raft grain storage provider. A keyed service under the provider's name:
/// <c>services.GetRequiredKeyedService&lt;IRaftStorageCatalog&gt;("raft")</c>.
/// </summary>
public interface IRaftStorageCatalog
{
    /// <summary>
    /// Streams all existing states, sorted by grain type, state name and grain key (bytes). Each page of a group is
    /// read linearizably, so what was acknowledged before the call and not changed since is there; pages are read one
    /// after another, so a concurrent change may or may not be seen.
    /// </summary>
    /// <param name="options">How fresh each page must be.</param>
    /// <param name="cancellationToken">Ends the stream.</param>
    /// <exception cref="RaftException">A group could not answer.</exception>
    IAsyncEnumerable<RaftStateRecord> ReadAllAsync(RaftReadOptions options, CancellationToken cancellationToken);

    /// <summary>
    /// Streams all existing states as of one index a group, with every write acknowledged before the group's first
    /// state was requested; what is written while the export goes on is not seen. Group after group, each sorted by
    /// grain type, state name and grain key. Two pages are held in memory; each group's view of its states stays open
    /// on one replica until the group's last page is read, and is given up after a minute without a read.
    /// </summary>
    /// <param name="progress">Reported to after each page; may be null.</param>
    /// <param name="cancellationToken">Ends the export in the middle.</param>
    /// <exception cref="RaftException">A group could not answer, or the replica that held its view has stopped. Begin
    /// anew.</exception>
    IAsyncEnumerable<RaftStateRecord> ExportAsync(
        IProgress<RaftExportProgress>? progress,
        CancellationToken cancellationToken
    );

    /// <summary>One state as it is stored, without its grain; null if there is none.</summary>
    /// <param name="grainId">Whose state.</param>
    /// <param name="stateName">Name of the state, as in the grain's <c>[PersistentState]</c>.</param>
    /// <param name="options">How fresh it must be.</param>
    /// <param name="cancellationToken">Ends the wait.</param>
    /// <exception cref="RaftException">The group could not answer.</exception>
    ValueTask<RaftStateRecord?> ReadAsync(
        GrainId grainId,
        string stateName,
        RaftReadOptions options,
        CancellationToken cancellationToken
    );

    /// <summary>
    /// Copies states from any other grain storage. Ids must be known, since grain storages can't list theirs. A state
    /// that is here already is kept, so a copy that was cut off is run again. Stop what writes to the source first:
    /// what it writes afterwards is not seen.
    /// </summary>
    /// <typeparam name="T">Type of the state, as the grain declares it.</typeparam>
    /// <param name="source">The other grain storage: a keyed service under its provider's name.</param>
    /// <param name="stateName">Name of the state, as in the grain's <c>[PersistentState]</c>.</param>
    /// <param name="grains">Whose states.</param>
    /// <param name="progress">Reported to after each state; may be null.</param>
    /// <param name="cancellationToken">Ends the copy in the middle.</param>
    /// <exception cref="RaftException">A state is too large, or a group could not take it.</exception>
    Task<RaftImportProgress> ImportAsync<T>(
        IGrainStorage source,
        string stateName,
        IAsyncEnumerable<GrainId> grains,
        IProgress<RaftImportProgress>? progress,
        CancellationToken cancellationToken
    );

    /// <summary>
    /// Writes records that <see cref="ExportAsync"/> or <see cref="ReadAllAsync"/> gave, of this or another provider or
    /// cluster. A state that exists here is kept, one that was cleared is restored.
    /// </summary>
    /// <param name="records">The records.</param>
    /// <param name="progress">Reported to after each state; may be null.</param>
    /// <param name="cancellationToken">Ends the copy in the middle.</param>
    /// <exception cref="RaftException">A state is too large, or a group could not take it.</exception>
    Task<RaftImportProgress> ImportAsync(
        IAsyncEnumerable<RaftStateRecord> records,
        IProgress<RaftImportProgress>? progress,
        CancellationToken cancellationToken
    );

    /// <summary>
    /// Writes records that <see cref="ExportAsync"/> or <see cref="ReadAllAsync"/> gave, of this or another provider or
    /// cluster.
    /// </summary>
    /// <param name="records">The records.</param>
    /// <param name="mode">What happens to states that exist here or were cleared.</param>
    /// <param name="progress">Reported to after each state; may be null.</param>
    /// <param name="cancellationToken">Ends the copy in the middle.</param>
    /// <exception cref="RaftException">A state is too large, or a group could not take it.</exception>
    Task<RaftImportProgress> ImportAsync(
        IAsyncEnumerable<RaftStateRecord> records,
        RaftImportMode mode,
        IProgress<RaftImportProgress>? progress,
        CancellationToken cancellationToken
    ) => throw new NotSupportedException($"{GetType()} has no import modes.");

    /// <summary>
    /// Writes all existing states to a stream, each group's as of one index, as <see cref="ExportAsync"/> has them. What
    /// a backup that was cut off has written is not written again: open its file for reading and writing and pass it
    /// once more, or pass the same such stream again, and it goes on after the last group that is whole.
    /// </summary>
    /// <param name="destination">Takes the backup. It is not closed. Don't open a file with
    /// <see cref="FileMode.Append"/>: a cut-off backup at its end is not seen, and what follows it can't be
    /// restored.</param>
    /// <param name="progress">Reported to after each page; may be null.</param>
    /// <param name="cancellationToken">Ends the backup in the middle.</param>
    /// <returns>What the whole backup has.</returns>
    /// <exception cref="RaftException">A group could not answer. Call it again.</exception>
    /// <exception cref="InvalidDataException">The stream holds something else than the beginning of a backup of this
    /// provider, or a backup to it was cut off and it can't be read back. Nothing was written.</exception>
    Task<RaftExportProgress> BackupAsync(
        Stream destination,
        IProgress<RaftExportProgress>? progress,
        CancellationToken cancellationToken
    ) => throw new NotSupportedException($"{GetType()} has no backups.");

    /// <summary>
    /// Writes the states of a backup that <see cref="BackupAsync"/> made, of this or another provider or cluster. A
    /// stream that can seek is checked to its end before the first state is written. A call that was cut off is made
    /// again.
    /// </summary>
    /// <param name="source">The backup.</param>
    /// <param name="mode">What happens to states that exist here or were cleared.</param>
    /// <param name="progress">Reported to after each state; may be null.</param>
    /// <param name="cancellationToken">Ends it in the middle.</param>
    /// <exception cref="InvalidDataException">It is no backup, is damaged or ends too early; the message has the place.
    /// Of a stream that can't seek, the states before that place are written.</exception>
    /// <exception cref="RaftException">A state is too large, or a group could not take it.</exception>
    Task<RaftImportProgress> RestoreAsync(
        Stream source,
        RaftImportMode mode,
        IProgress<RaftImportProgress>? progress,
        CancellationToken cancellationToken
    ) => throw new NotSupportedException($"{GetType()} has no backups.");
}

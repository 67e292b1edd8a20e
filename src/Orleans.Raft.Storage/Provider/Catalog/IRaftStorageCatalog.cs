using Orleans.Storage;

namespace Orleans.Raft;

#pragma warning disable RS0026 // The overloads differ in their required parameters, so no call is ambiguous.

/// <summary>
/// Enumerates and queries the states of a Raft grain storage provider. A keyed service under the provider's name:
/// <c>services.GetRequiredKeyedService&lt;IRaftStorageCatalog&gt;("Default")</c>.
/// </summary>
/// <example>
/// <code>
/// using Microsoft.Extensions.DependencyInjection;
/// using Orleans.Raft;
///
/// var catalog = services.GetRequiredService&lt;IRaftStorageCatalog&gt;();
/// await using var file = File.Open("states.backup", FileMode.OpenOrCreate, FileAccess.ReadWrite);
/// await catalog.BackupAsync(file, cancellationToken);
/// </code>
/// </example>
public interface IRaftStorageCatalog : IRaftStateReader
{
    /// <summary>
    /// Streams all existing states, sorted by grain type, state name and grain key (bytes). Each page of a group is
    /// read linearizably, so what was acknowledged before the call and not changed since is there; pages are read one
    /// after another, so a concurrent change may or may not be seen. The grain of a state with an open transaction is
    /// first called to finish that.
    /// </summary>
    /// <param name="options">How fresh each page must be.</param>
    /// <param name="cancellationToken">Ends the stream.</param>
    /// <exception cref="RaftException">A group could not answer.</exception>
    IAsyncEnumerable<RaftStateRecord> ReadAllAsync(RaftReadOptions options, CancellationToken cancellationToken);

    /// <summary>
    /// Streams the existing states of some grains, in the same order and with the same guarantees. The groups skip the
    /// other states without reading them.
    /// </summary>
    /// <param name="grainType">The type of the grains; null for all types.</param>
    /// <param name="keyPrefix">How their keys begin, as <see cref="GrainId.Key"/> has them; null for all keys.</param>
    /// <param name="options">How fresh each page must be.</param>
    /// <param name="cancellationToken">Ends the stream.</param>
    /// <exception cref="RaftException">A group could not answer.</exception>
    IAsyncEnumerable<RaftStateRecord> ReadAllAsync(
        GrainType? grainType,
        string? keyPrefix,
        RaftReadOptions options,
        CancellationToken cancellationToken
    );

    /// <summary>
    /// Streams all existing states, each group's as of one index. That index covers every write acknowledged before the
    /// group's first state was requested; later writes are seen only in a state that had an open transaction.
    /// Groups come one after another, each sorted by
    /// grain type, state name and grain key. Two pages are held in memory. One replica keeps a view of the group open
    /// until the group's last page is read or the enumerator is disposed, even if the caller is slow.
    /// </summary>
    /// <param name="progress">Reported to after each page; may be null.</param>
    /// <param name="cancellationToken">Ends the export in the middle.</param>
    /// <exception cref="RaftException">A group could not answer, or the replica that held its view has stopped. Begin
    /// anew.</exception>
    IAsyncEnumerable<RaftStateRecord> ExportAsync(
        IProgress<RaftExportProgress>? progress,
        CancellationToken cancellationToken
    );

    /// <summary>The same for the states of some grains. The groups skip the others without reading them.</summary>
    /// <param name="grainType">The type of the grains; null for all types.</param>
    /// <param name="keyPrefix">How their keys begin, as <see cref="GrainId.Key"/> has them; null for all keys.</param>
    /// <param name="progress">Reported to after each page; may be null.</param>
    /// <param name="cancellationToken">Ends the export in the middle.</param>
    /// <exception cref="RaftException">A group could not answer, or the replica that held its view has stopped. Begin
    /// anew.</exception>
    IAsyncEnumerable<RaftStateRecord> ExportAsync(
        GrainType? grainType,
        string? keyPrefix,
        IProgress<RaftExportProgress>? progress,
        CancellationToken cancellationToken
    );

    /// <summary>
    /// Reads the next page of the state feed, which begins with all states, and then has the newest version of each
    /// state that has changed. If you apply the pages in order, your copy ends with exactly the provider's states. It
    /// returns at once, also if nothing has changed, and any silo can continue at a cursor. For one state of a grain
    /// type, use <see cref="IRaftStateReader.FollowAsync"/>.
    /// </summary>
    /// <param name="cursor">That of the last page that you have applied; null to begin.</param>
    /// <param name="cancellationToken">Ends the wait.</param>
    /// <exception cref="ArgumentException">The text is no cursor.</exception>
    /// <exception cref="RaftException">A group could not answer, or an upgrade or a move of states is not finished. The
    /// cursor stays valid.</exception>
    Task<RaftChangePage> ChangesAsync(string? cursor, CancellationToken cancellationToken = default);

    /// <summary>Reads one stored state without activating its grain; null if there is none.</summary>
    /// <param name="grainId">The grain that owns the state.</param>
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
    /// Copies states from any other grain storage. The caller supplies the ids, because grain storages can't list them.
    /// States that exist here or were cleared here are left alone, so an interrupted copy can be run again. Stop all
    /// writes to the source first: later writes are not copied. Each state is serialized, read back and compared with
    /// its source before it is written. Until the copy has completed, cleared states of its kind are not purged. A
    /// state that was purged before is written, and counts as <see cref="RaftImportProgress.WrittenUntraced"/>.
    /// </summary>
    /// <typeparam name="T">Type of the state, as the grain declares it.</typeparam>
    /// <param name="source">The other grain storage: a keyed service under its provider's name.</param>
    /// <param name="stateName">Name of the state, as in the grain's <c>[PersistentState]</c>.</param>
    /// <param name="grains">The grains whose states are copied.</param>
    /// <param name="progress">Reported to after each state; may be null.</param>
    /// <param name="cancellationToken">Ends the copy in the middle.</param>
    /// <exception cref="RaftException">A state would lose a member that is not among
    /// <see cref="Configuration.RaftGrainStorageOptions.TransientMembers"/>, is too large, or a group could not take
    /// it. The states that were copied until then are complete.</exception>
    /// <exception cref="Serialization.CodecNotFoundException">The class needs <c>[GenerateSerializer]</c>.</exception>
    /// <exception cref="ArgumentException">The grains' class declares the name in another case, or it declares only
    /// other names and the source has none of the states.</exception>
    Task<RaftImportProgress> ImportAsync<T>(
        IGrainStorage source,
        string stateName,
        IAsyncEnumerable<GrainId> grains,
        IProgress<RaftImportProgress>? progress,
        CancellationToken cancellationToken
    );

    /// <summary>
    /// Copies all states of one grain type and name to any other grain storage, and replaces what that has for them.
    /// Each is read back from there and compared. This provider is not changed, so an interrupted copy can be run
    /// again. Stop all writes to both providers first.
    /// </summary>
    /// <typeparam name="T">Type of the state, as the grain declares it.</typeparam>
    /// <param name="target">The other grain storage: a keyed service under its provider's name.</param>
    /// <param name="grainType">The type of the grains, as in their <see cref="GrainId.Type"/>.</param>
    /// <param name="stateName">Name of the state, as in the grain's <c>[PersistentState]</c>.</param>
    /// <param name="imported">The grains whose states were imported from the target, or written to it by an earlier
    /// export. Those that were cleared here are cleared in the target. Empty for a target without such states.</param>
    /// <param name="clearUntraced">True to also clear those of which this provider has no trace, as after a purge or
    /// an expiry, or with <c>DeleteStateOnClear</c>. Otherwise such a state ends the copy, since it may never have been
    /// imported.</param>
    /// <param name="cancellationToken">Ends the copy in the middle.</param>
    /// <returns>How many states were written to the target, and how many were cleared there.</returns>
    /// <exception cref="RaftException">The target has lost a member that is not among
    /// <see cref="Configuration.RaftGrainStorageOptions.TransientMembers"/>, a state has no trace here, or a group
    /// could not answer.</exception>
    /// <exception cref="ArgumentException">This provider has no such state at all, in which case the target is
    /// unchanged, or one of <paramref name="imported"/> has another grain type.</exception>
    Task<RaftImportProgress> ExportToAsync<T>(
        IGrainStorage target,
        GrainType grainType,
        string stateName,
        IAsyncEnumerable<GrainId> imported,
        bool clearUntraced = false,
        CancellationToken cancellationToken = default
    );

    /// <summary>
    /// Writes objects as the states of grains, in batches, and deactivates the grains that are active. By default it writes
    /// absent states, overwrites none, and leaves out those that are known to be cleared or erased.
    /// </summary>
    /// <typeparam name="T">Type of the state, as the grain declares it, also if that is transactional or event-sourced.
    /// With <c>LogStorage</c> it is the list of the events.</typeparam>
    /// <param name="stateName">Name of the state, as in the grain's <c>[PersistentState]</c>.</param>
    /// <param name="states">The grains with their states. Each is serialized before the next one is taken.</param>
    /// <param name="options">Null for the defaults.</param>
    /// <param name="cancellationToken">Ends the import in the middle.</param>
    /// <exception cref="RaftException">A group could not answer; the import can be repeated. Or all other rows are
    /// written, and some were refused, as for <see cref="RaftSkipReason.Refused"/>, and there is no
    /// <see cref="RaftImportOptions.OnSkipped"/>.</exception>
    /// <exception cref="ArgumentException">The grains' class declares the name in another case, or for another
    /// provider.</exception>
    Task<RaftImportProgress> ImportAsync<T>(
        string stateName,
        IAsyncEnumerable<(GrainId Grain, T State)> states,
        RaftImportOptions? options = null,
        CancellationToken cancellationToken = default
    );

    /// <summary>The same for the records that a listing of any provider or cluster has returned.</summary>
    /// <param name="records">The records.</param>
    /// <param name="options">Null for the defaults.</param>
    /// <param name="cancellationToken">Ends the import in the middle.</param>
    /// <exception cref="RaftException">A group could not answer; the import can be repeated. Or all other rows are
    /// written, and some were refused, as for <see cref="RaftSkipReason.Refused"/>, and there is no
    /// <see cref="RaftImportOptions.OnSkipped"/>.</exception>
    Task<RaftImportProgress> ImportAsync(
        IAsyncEnumerable<RaftStateRecord> records,
        RaftImportOptions? options = null,
        CancellationToken cancellationToken = default
    );

    /// <summary>
    /// Writes all existing states to a stream, each group's as of one index, as an export does. To resume
    /// an interrupted backup, open its file for reading and writing and pass it again, or pass the same readable,
    /// seekable stream again: the backup continues after the last complete group.
    /// </summary>
    /// <param name="destination">Receives the backup; is not closed. Don't open a file with
    /// <see cref="FileMode.Append"/>: an interrupted backup at its end is not detected, and a backup appended to that
    /// can't be restored.</param>
    /// <param name="progress">Reported to after each page; may be null.</param>
    /// <param name="cancellationToken">Ends the backup in the middle.</param>
    /// <returns>The totals of the whole backup.</returns>
    /// <exception cref="RaftException">A group could not answer. Call it again.</exception>
    /// <exception cref="InvalidDataException">The stream holds something other than an unfinished backup of this
    /// provider, or holds an unfinished backup and can't be read back. Nothing was written.</exception>
    Task<RaftExportProgress> BackupAsync(
        Stream destination,
        IProgress<RaftExportProgress>? progress,
        CancellationToken cancellationToken
    );

    /// <summary>
    /// Restores a backup made by <see cref="BackupAsync"/> of any provider or cluster. A seekable stream is verified
    /// completely before the first state is written. Grains that were erased since the backup are left out.
    /// Repeat the call if it was interrupted.
    /// </summary>
    /// <param name="source">The backup.</param>
    /// <param name="mode">What happens to states that exist here or were cleared.</param>
    /// <param name="progress">Reported to after every few thousand states; may be null.</param>
    /// <param name="cancellationToken">Ends it in the middle.</param>
    /// <exception cref="InvalidDataException">The stream is not a backup, is damaged or ends too early; the message has
    /// the position. If the stream can't seek, the states before that position have been written.</exception>
    /// <exception cref="RaftException">A state is too large, a group could not take it, or this release would misread
    /// the states of a seekable stream.</exception>
    Task<RaftImportProgress> RestoreAsync(
        Stream source,
        RaftImportMode mode,
        IProgress<RaftImportProgress>? progress,
        CancellationToken cancellationToken
    );

    /// <inheritdoc cref="RestoreAsync(Stream, RaftImportMode, IProgress{RaftImportProgress}, CancellationToken)" path="/*[not(self::param)]"/>
    /// <param name="source">The backup.</param>
    /// <param name="options">As for an import. With <see cref="RaftImportOptions.IncludeErased"/>, erased grains come
    /// back.</param>
    /// <param name="cancellationToken">Ends it in the middle.</param>
    Task<RaftImportProgress> RestoreAsync(
        Stream source,
        RaftImportOptions options,
        CancellationToken cancellationToken
    );

    /// <summary>
    /// Writes the stored states of one kind again with the present serializer and version of their class, while their
    /// grains run. Those that have this form already count as <see cref="RaftImportProgress.Kept"/>. Repeat the call if
    /// it was interrupted.
    /// </summary>
    /// <param name="grainType">The type of a grain class of this silo.</param>
    /// <param name="stateName">A state that this class keeps in the provider.</param>
    /// <param name="progress">Reported to after each state; may be null.</param>
    /// <param name="cancellationToken">Ends it in the middle.</param>
    /// <exception cref="ArgumentException">No grain class of this silo shows such a state.</exception>
    /// <exception cref="RaftException">The serializer would lose a member of a state, or a group did not answer. That
    /// state is unchanged.</exception>
    Task<RaftImportProgress> RewriteAsync(
        GrainType grainType,
        string stateName,
        IProgress<RaftImportProgress>? progress,
        CancellationToken cancellationToken
    );
}

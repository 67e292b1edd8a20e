using Orleans.Raft.Storage.Backup;
using Orleans.Raft.Storage.States;

namespace Orleans.Raft.Storage.Import;

/// <summary>
/// What the restore of one provider must know of its whole file before it writes a state: which transactions had
/// committed, and which erasures had deleted their grains.
/// </summary>
internal sealed class BackupOutcomes(StateAccess access)
{
    // Release 0.7.0 dates a part of a cluster's backup after the moment of its states, by less than this.
    private static readonly TimeSpan LongestBackup = TimeSpan.FromDays(1);

    private readonly HashSet<Guid> _committed = [];
    private readonly HashSet<string> _endedErasures = [];
    private DateTimeOffset _begun = DateTimeOffset.UnixEpoch;

    /// <summary>No erasure before this time concerns the file.</summary>
    public DateTimeOffset Earliest => _begun - LongestBackup;

    /// <summary>Reads the file to its end.</summary>
    public async Task ReadAsync(BackupReader backup, string provider, CancellationToken cancellationToken)
    {
        await foreach (var record in backup.ReadAsync(provider, cancellationToken))
        {
            _committed.UnionWith(access.CommitsOf(record));
            if (ErasedKeys.EntryIn(record) is { } entry && (entry.Id is null || entry.Deleted is not null))
            {
                _endedErasures.Add(entry.Name);
            }
        }

        _begun = backup.Begun;
    }

    /// <summary>A record without its transactions; null if that has no value.</summary>
    public RaftStateRecord? Resolve(RaftStateRecord record) => access.Resolve(record, _committed);

    /// <summary>
    /// Whether the file may have what an erasure has deleted. Its groups may be saved one after another, so that it
    /// has the erasure's entry does not rule that out.
    /// </summary>
    public bool Precedes(ErasureEntry entry) =>
        !_endedErasures.Contains(entry.Name) || entry.Follows(_begun, isInBackup: true);
}

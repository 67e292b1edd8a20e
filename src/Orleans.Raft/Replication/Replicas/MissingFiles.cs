using Orleans.Raft.Core;
using Orleans.Raft.Wire;

namespace Orleans.Raft.Replication;

/// <summary>
/// Keeps a replica whose files were deleted from acknowledging commands (docs/safety/damage.md#missing-files).
/// </summary>
/// <remarks>
/// <para>
/// A process can still write and sync a deleted file, but the next start finds nothing. So such a replica counts as one
/// without room (<see cref="FullDiskPolicy"/>): as a leader it rejects commands, and as a follower it drops them and tells
/// its leader, which rejects them if the other replicas are no majority.
/// </para>
/// <para>
/// Its open files may be the last copy, so elections, reads, backups and moves must still work. These need entries of
/// their own, which commit only together with all earlier ones. So a follower does take commands that others have committed,
/// those that a new leader has inherited, and those whose callers have timed out.
/// </para>
/// </remarks>
/// <param name="description">Names the silo and a file, for the caller's error.</param>
internal sealed class MissingFiles(string description)
{
    // The last entry of an append that was dropped, and when. Later, the same for the entries whose callers have timed out.
    private (long Term, long Index, long Tick) _dropped;
    private (long Term, long Index, long Tick) _timedOut;

    public string Description => description;

    /// <summary>Whether a follower takes an append.</summary>
    /// <param name="append">The append.</param>
    /// <param name="tick">The replica's time.</param>
    /// <param name="timeoutTicks">Ticks after which every caller has timed out.</param>
    public bool Admits(Message append, long tick, long timeoutTicks)
    {
        if (_dropped.Term == append.Term && tick - _dropped.Tick > timeoutTicks)
        {
            _timedOut = _dropped;
            _dropped = default;
        }

        var settled = Math.Max(append.Commit, _timedOut.Term == append.Term ? _timedOut.Index : 0);
        if (append.Entries.All(entry => entry.Index <= settled || entry.Term < append.Term || !HasCommands(entry)))
        {
            return true;
        }

        if (_dropped.Term != append.Term)
        {
            _dropped = (append.Term, append.Entries[^1].Index, tick);
        }

        return false;
    }

    private static bool HasCommands(Entry entry) =>
        entry.Type is EntryType.EntryNormal && CommandCodec.Decode(entry.Data).Commands.Count > 0;
}

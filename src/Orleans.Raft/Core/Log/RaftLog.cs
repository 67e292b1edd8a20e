using System;
using System.Collections.Generic;
using System.Runtime.InteropServices;

namespace Orleans.Raft.Core;

/// <summary>
/// The log of one replica: the durable part, read through <see cref="ILogReader"/>, and the tail that is not durable
/// yet, with the three cursors Committed ≥ Applying ≥ Applied.
/// </summary>
internal sealed partial class RaftLog
{
    private readonly ILogReader _storage;
    private readonly UnstableLog _unstable;
    private readonly long _maxApplyingSize;
    private readonly List<Entry> _scan = [];

    // Encoded bytes handed out to be applied and not yet applied. Counted across Readys, to bound memory when the state
    // machine is slow.
    private long _applyingSize;

    // Set when the last page was cut by size or the bound is reached; cleared as entries are reported applied.
    private bool _applyingPaused;

    public RaftLog(ILogReader storage, long maxApplyingSize)
    {
        var first = storage.FirstIndex;
        var last = storage.LastIndex;
        Invariant.Holds(first >= 1 && last >= first - 1, $"stored log has first={first} last={last}");

        // The unstable tail begins where the stored log ends. So far only the compacted entries are known to be
        // committed, since only committed entries are ever compacted (Raft §7).
        _storage = storage;
        _maxApplyingSize = maxApplyingSize;
        _unstable = new UnstableLog(last + 1);
        Committed = Applying = Applied = first - 1;
    }

    /// <summary>Frees unused buffers.</summary>
    public void Shrink()
    {
        _unstable.Shrink();
        _scan.TrimExcess();
    }

    /// <summary>Highest index known to be on a quorum (Raft figure 2, commitIndex). Never falls.</summary>
    public long Committed { get; private set; }

    /// <summary>Highest index handed out for application.</summary>
    public long Applying { get; private set; }

    /// <summary>Highest index reported as applied.</summary>
    public long Applied { get; private set; }

    /// <summary>Committed entries are handed out to be applied only when more than this number are ready.</summary>
    public int Gathered { get; set; }

    public UnstableLog Unstable => _unstable;

    public long FirstIndex => _unstable.Snapshot is { } snapshot ? snapshot.Id.Index + 1 : _storage.FirstIndex;

    public long LastIndex => _unstable.EndIndex - 1;

    public EntryId LastId
    {
        get
        {
            var last = LastIndex;
            var known = TryGetTerm(last, out var term);
            Invariant.Holds(
                known,
                $"no term at last={last} first={FirstIndex} {_unstable}. Did the stored log shrink?"
            );
            return new EntryId(term, last);
        }
    }

    /// <summary>
    /// True while a snapshot is not yet durable. No entry may be applied meanwhile, since the snapshot's state is not
    /// installed.
    /// </summary>
    public bool HasPendingSnapshot => _unstable.Snapshot is not null;

    /// <summary>
    /// Term of an entry. Looks in the unstable tail first, whose entries replace stored entries at the same index.
    /// </summary>
    public bool TryGetTerm(long index, out long term)
    {
        if (_unstable.TryGetTerm(index, out term))
        {
            return true;
        }

        // The term at FirstIndex - 1 is known too: the log was compacted or restored to that entry. No arithmetic on
        // the index: it may come from a message, and could overflow.
        if (index < FirstIndex - 1 || index > LastIndex)
        {
            return false;
        }

        var isStored = _storage.TryGetTerm(index, out term);
        Invariant.Holds(!isStored || term >= 0, $"the store has term {term} at {index}");
        return isStored;
    }

    /// <summary>True when the log has this very entry, and so all before it (log matching, Raft §5.3).</summary>
    public bool Matches(EntryId id) => TryGetTerm(id.Index, out var term) && term == id.Term;

    /// <summary>
    /// Raft §5.4.1: the log with the later last term is more up-to-date, the longer one if terms are equal.
    /// </summary>
    public bool IsUpToDate(EntryId candidate)
    {
        var own = LastId;
        return candidate.Term > own.Term || (candidate.Term == own.Term && candidate.Index >= own.Index);
    }

    /// <summary>Appends a leader's slice if it fits on the log (Raft §5.3), dropping what conflicts.</summary>
    public bool TryAppend(in LogSlice slice, long leaderCommit)
    {
        if (!Matches(slice.Previous))
        {
            return false;
        }

        var conflict = FindConflict(slice.Entries);
        if (conflict < slice.Entries.Count)
        {
            var first = slice.Entries[conflict].Index;

            // Every future leader has all committed entries (leader completeness, Raft §5.4.3). A conflict means that
            // the leader's voters have lost acknowledged entries, or that this replica has committed wrongly.
            // Continuing would lose the entry here too.
            Invariant.Holds(
                first > Committed,
                $"entry {slice.Entries[conflict].Id} of {slice} conflicts with committed={Committed}"
            );
            _unstable.TruncateAndAppend(slice.Entries, conflict);
        }

        // Commits no further than the slice: later entries of this log may not be in the leader's log.
        CommitTo(Math.Min(leaderCommit, slice.LastIndex));
        return true;
    }

    /// <summary>
    /// True when a leader's slice contradicts a committed entry of this log. A later leader has then committed that
    /// entry, so the sender is deposed.
    /// </summary>
    public bool HasCommittedOther(in LogSlice slice)
    {
        var isOther = Contradicts(slice.Previous);
        for (var i = 0; !isOther && i < slice.Entries.Count && slice.Entries[i].Index <= Committed; i++)
        {
            isOther = Contradicts(slice.Entries[i].Id);
        }

        return isOther;
    }

    /// <summary>
    /// Appends the leader's own entry at the end; a leader never replaces entries of its log (Raft §5.3).
    /// </summary>
    public void Append(in Entry entry) => _unstable.Append(entry);

    /// <summary>
    /// The highest position at or below <paramref name="index"/> that may agree with another log whose entry at that
    /// index has <paramref name="term"/>. Skips entries of later terms, so that leader and follower need at most one
    /// probe per term. The result has term 0 if its term is no longer known.
    /// </summary>
    public EntryId FindConflictByTerm(long index, long term)
    {
        // Linear, but only over the entries on which the logs disagree; each side skips a term per message.
        Invariant.Holds(index <= LastIndex, $"a hint is looked for at {index}, beyond last={LastIndex}");
        for (; index > 0; index--)
        {
            if (!TryGetTerm(index, out var own))
            {
                return new EntryId(0, index);
            }

            if (own <= term)
            {
                return new EntryId(own, index);
            }
        }

        return default;
    }

    /// <summary>
    /// Moves the commit index forward. An index beyond the end faults: this replica has then lost entries that it had
    /// acknowledged, and they may no longer be on a quorum.
    /// </summary>
    public void CommitTo(long index)
    {
        if (index <= Committed)
        {
            // Stale: commit indexes travel in every message, and messages overtake each other.
            return;
        }

        Invariant.Holds(
            index <= LastIndex,
            $"commit={index} is beyond last={LastIndex}. Was the log truncated or lost?"
        );
        Committed = index;
    }

    /// <summary>Raft §5.4.2: a leader commits by counting only entries of its own term.</summary>
    public bool TryCommit(EntryId id)
    {
        Invariant.Holds(id.Term > 0, $"term 0 has no leader that could commit {id}: {this}");
        if (id.Index <= Committed || !Matches(id))
        {
            return false;
        }

        CommitTo(id.Index);
        return true;
    }

    /// <summary>
    /// The host has applied up to an index; <paramref name="size"/> is the size counted for those entries when they
    /// were handed out.
    /// </summary>
    public void AppliedTo(long index, long size)
    {
        // Moving back would apply entries twice; moving beyond the commit index would apply entries that a new leader
        // may replace.
        Invariant.Holds(
            index >= Applied && index <= Committed,
            $"applied moves from {Applied} to {index}, committed={Committed}"
        );
        Invariant.Holds(size >= 0, $"{size} bytes were applied");
        Applied = index;
        Applying = Math.Max(Applying, index);
        _applyingSize = Math.Max(0, _applyingSize - size);
        _applyingPaused = _applyingSize >= _maxApplyingSize;
    }

    /// <summary>
    /// Entries up to an index have been handed out for application. Each is handed out once in an incarnation.
    /// </summary>
    public void AcceptApplying(long index, long size, bool allowUnstable)
    {
        Invariant.Holds(size >= 0, $"entries of {size} bytes are handed out for application");
        Invariant.Holds(index >= Applying, $"handed out up to {Applying}, and now again up to {index}");
        Invariant.Holds(index <= Committed, $"applying={index} is beyond committed={Committed}");
        Applying = index;
        _applyingSize += size;
        _applyingPaused = _applyingSize >= _maxApplyingSize || index < MaxAppliable(allowUnstable);
    }

    public void StableTo(EntryId id) => _unstable.StableTo(id);

    public void StableSnapshotTo(long index) => _unstable.StableSnapshotTo(index);

    /// <summary>Replaces the whole log by a snapshot, which is pending until the host reports it as durable.</summary>
    public void Restore(Snapshot snapshot)
    {
        // An older snapshot would un-commit the entries after it.
        Invariant.Holds(snapshot.Id.Index > Committed, $"snapshot {snapshot.Id} is not beyond committed={Committed}");
        Invariant.Holds(snapshot.Id.Term > 0, $"the term of snapshot {snapshot.Id} had no leader");
        // Applied does not move until the host has installed the snapshot's state. No entries are handed out before
        // that.
        Committed = snapshot.Id.Index;
        _unstable.Restore(snapshot);
        Invariant.Holds(
            LastIndex == Committed && FirstIndex == Committed + 1,
            $"the log does not start behind snapshot {snapshot.Id}: {this}"
        );
    }

    /// <summary>
    /// True when committed entries wait to be applied and the size limit allows more. False while a snapshot is being
    /// installed.
    /// </summary>
    public bool HasNextCommitted(bool allowUnstable) =>
        !_applyingPaused && !HasPendingSnapshot && Applying + Gathered < MaxAppliable(allowUnstable);

    /// <summary>
    /// The snapshot for a follower that needs compacted entries. Etcd may offer a snapshot that is still being
    /// installed; here a replica never leads during an installation.
    /// </summary>
    public bool TryGetSnapshot(out Snapshot snapshot)
    {
        Invariant.Holds(
            !HasPendingSnapshot,
            $"the stored snapshot is older than the one that is being installed: {this}"
        );
        return _storage.TryGetSnapshot(out snapshot);
    }

    /// <summary>
    /// Checks the log's invariants between two verbs. Visits every entry of the tail, so it is for Debug builds and the
    /// simulator.
    /// </summary>
    public void AssertInvariants()
    {
        Invariant.Holds(FirstIndex >= 1, $"indexes are 1-based: {this}");
        Invariant.Holds(FirstIndex <= LastIndex + 1, $"the log ends before it starts: {this}");

        // An entry is first committed, then handed out, then reported as applied. In any other order the host could
        // apply entries that may still be replaced.
        Invariant.Holds(Applied <= Applying, $"applied before it was handed out: {this}");
        Invariant.Holds(Applying <= Committed, $"handed out before it was committed: {this}");
        Invariant.Holds(Committed <= LastIndex, $"committed beyond the end: {this}");
        Invariant.Holds(_applyingSize >= 0, $"more bytes were applied than handed out: {_applyingSize}");
        Invariant.Holds(_maxApplyingSize > 0, $"nothing could ever be applied: {_maxApplyingSize} bytes at a time");
        Invariant.Holds(
            !HasNextCommitted(allowUnstable: true) || _applyingSize < _maxApplyingSize,
            $"{_applyingSize} bytes wait to be applied, and more would follow"
        );
        Invariant.Holds(
            _unstable.Snapshot is not { } snapshot || snapshot.Id.Index <= Committed,
            $"a snapshot holds what is committed, and this one more: {this}"
        );
        Invariant.Holds(_scan.Count == 0, $"entries of a scan are kept alive: {_scan.Count}");
        _unstable.AssertInvariants();
    }

    public override string ToString() =>
        $"log=[{FirstIndex}, {LastIndex}] committed={Committed} applying={Applying} applied={Applied} {_unstable}";

    // In asynchronous mode only entries on this replica's own disk are applied; otherwise a power loss could leave the
    // state ahead of the log.
    private long MaxAppliable(bool allowUnstable) =>
        allowUnstable ? Committed : Math.Min(Committed, _unstable.Offset - 1);

    // A compacted entry can't be compared, so it counts as no contradiction.
    private bool Contradicts(EntryId id) => TryGetTerm(id.Index, out var term) && term != id.Term;

    // Skips the entries that the log already has. They must not be written again: they may be in a pending write, or
    // acknowledged.
    private int FindConflict(IReadOnlyList<Entry> entries)
    {
        var i = 0;
        while (i < entries.Count && Matches(entries[i].Id))
        {
            i++;
        }

        return i;
    }
}

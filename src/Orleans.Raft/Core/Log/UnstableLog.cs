using System;
using System.Collections.Generic;
using System.Runtime.InteropServices;

namespace Orleans.Raft.Core;

/// <summary>
/// Tail of the log that is not yet known to be durable, and a snapshot that is being installed. Entries below
/// <see cref="NextIndex"/> have been handed out for writing. The buffer does not leave this class: entries are copied
/// out, so it may be reused.
/// </summary>
internal sealed class UnstableLog
{
    private const int MaxKeptEntries = 2_048;

    private Entry[] _entries = [];
    private int _start;
    private int _count;

    public UnstableLog(long firstIndex) => Offset = NextIndex = firstIndex;

    /// <summary>Index of the first entry held; everything before is durable.</summary>
    public long Offset { get; private set; }

    /// <summary>First index not yet handed out for writing; at or above <see cref="Offset"/>.</summary>
    public long NextIndex { get; private set; }

    /// <summary>Snapshot to install, until it is durable.</summary>
    public Snapshot? Snapshot { get; private set; }

    /// <summary>True once the snapshot was handed out.</summary>
    public bool IsSnapshotInProgress { get; private set; }

    /// <summary>Entries held.</summary>
    public int Count => _count;

    /// <summary>One beyond the last entry held.</summary>
    public long EndIndex => Offset + _count;

    /// <summary>There is something to write that was not handed out.</summary>
    public bool HasNextEntries => NextIndex < EndIndex;

    /// <summary>There is a snapshot to store that was not handed out.</summary>
    public bool HasNextSnapshot => Snapshot is not null && !IsSnapshotInProgress;

    /// <summary>Entries in [<paramref name="low"/>, <paramref name="high"/>); valid until the next change.</summary>
    public ReadOnlySpan<Entry> Slice(long low, long high)
    {
        // The buffer extends beyond the live entries, so a wrong bound would silently return slots that are not in the
        // log.
        Invariant.Holds(low >= Offset && high <= EndIndex, $"[{low}, {high}) of {this}");
        Invariant.Holds(low <= high, $"[{low}, {high}) ends before it starts: {this}");
        return _entries.AsSpan(_start + (int)(low - Offset), (int)(high - low));
    }

    /// <summary>
    /// Term at an index that is in this tail or is the snapshot's. False otherwise; the caller then asks the durable
    /// log.
    /// </summary>
    public bool TryGetTerm(long index, out long term)
    {
        if (index >= Offset && index < EndIndex)
        {
            ref readonly var entry = ref _entries[_start + (int)(index - Offset)];
            Invariant.Holds(entry.Index == index, $"entry {entry.Id} stands at {index}: {this}");
            term = entry.Term;
            return true;
        }

        var isSnapshot = Snapshot is not null && Snapshot.Id.Index == index;
        term = isSnapshot ? Snapshot!.Id.Term : 0;
        return isSnapshot;
    }

    /// <summary>
    /// Marks the entries and the snapshot as handed out for writing. They stay readable here until the host reports
    /// them as durable: the write may still fail, and readers must not wait for it.
    /// </summary>
    public void AcceptInProgress()
    {
        NextIndex = EndIndex;
        IsSnapshotInProgress = Snapshot is not null;
    }

    /// <summary>
    /// Releases the entries up to <paramref name="id"/>, which are durable. Ignores a stale report, whose entry has
    /// been replaced since.
    /// </summary>
    public void StableTo(EntryId id)
    {
        // Another term at that index means that a new leader replaced the tail during the write. Accepting the report
        // would release entries that are not on disk.
        if (id.Index < Offset || id.Index >= EndIndex || !TryGetTerm(id.Index, out var term) || term != id.Term)
        {
            return;
        }

        // Term and index match, so this is the entry that was handed out. It can't have been replaced and restored
        // (ABA, described in a comment in etcd): that takes a change of term, and reports of an earlier term are
        // ignored.
        Invariant.Holds(
            id.Index < NextIndex,
            $"entry {id} is reported as durable and was not handed out since it was replaced: {this}"
        );
        var done = (int)(id.Index + 1 - Offset);
        Invariant.Holds(done > 0 && done <= _count, $"{done} entries are durable of {_count}: {this}");
        _entries.AsSpan(_start, done).Clear();
        _count -= done;
        _start = _count == 0 ? 0 : _start + done;
        if (_count == 0 && _entries.Length > MaxKeptEntries)
        {
            // Frees the large buffer after a burst, because a process holds thousands of logs.
            _entries = [];
        }

        // Durable entries are never handed out for writing again.
        Offset = id.Index + 1;
        NextIndex = Math.Max(NextIndex, Offset);
    }

    /// <summary>
    /// Releases the snapshot with this index, which is durable. A newer snapshot that arrived during the write stays
    /// pending.
    /// </summary>
    public void StableSnapshotTo(long index)
    {
        if (Snapshot is not null && Snapshot.Id.Index == index)
        {
            Invariant.Holds(IsSnapshotInProgress, $"a snapshot is reported as durable that was not handed out: {this}");
            Snapshot = null;
            IsSnapshotInProgress = false;
        }
    }

    /// <summary>A snapshot takes the place of everything held.</summary>
    public void Restore(Snapshot snapshot)
    {
        // Writes of the old entries may still be in progress. StableTo ignores their reports, which name an index below
        // the new offset or a term that does not match.
        Invariant.Holds(
            Snapshot is null || snapshot.Id.Index > Snapshot.Id.Index,
            $"snapshot {snapshot.Id} is older than the one being installed: {this}"
        );
        _entries.AsSpan(_start, _count).Clear();
        _start = _count = 0;
        Offset = NextIndex = snapshot.Id.Index + 1;
        Snapshot = snapshot;
        IsSnapshotInProgress = false;
    }

    /// <summary>Appends one entry behind the last.</summary>
    public void Append(in Entry entry)
    {
        Invariant.Holds(entry.Index == EndIndex, $"entry {entry.Id} leaves a gap, or overlaps: {this}");
        Invariant.Holds(LastTerm <= entry.Term, $"terms never fall along a log: {entry.Id} after term {LastTerm}");
        Reserve(1);
        _entries[_start + _count++] = entry;
    }

    /// <summary>
    /// Appends entries from position <paramref name="from"/> of the list on, after dropping what is held at or above
    /// the first one's index.
    /// </summary>
    public void TruncateAndAppend(IReadOnlyList<Entry> entries, int from)
    {
        var first = entries[from].Index;
        Invariant.Holds(first <= EndIndex, $"entry {entries[from].Id} leaves a gap: {this}");
        Invariant.Holds(
            Snapshot is null || first > Snapshot.Id.Index,
            $"entry {entries[from].Id} would replace part of a snapshot: {this}"
        );
        if (first < Offset)
        {
            // The durable log is truncated too: the write of these entries will drop what it holds at and above them.
            _entries.AsSpan(_start, _count).Clear();
            _start = _count = 0;
            Offset = NextIndex = first;
        }
        else if (first < EndIndex)
        {
            var kept = (int)(first - Offset);
            _entries.AsSpan(_start + kept, _count - kept).Clear();
            _count = kept;
            // The replaced indexes hold new entries, which must be handed out again.
            NextIndex = Math.Min(NextIndex, first);
        }

        // The remaining entries are a prefix of a valid log, and the new entries continue that prefix (log matching,
        // Raft §5.3).
        Invariant.Holds(
            LastTerm <= entries[from].Term,
            $"terms never fall along a log: {entries[from].Id} after term {LastTerm}"
        );
        var added = entries.Count - from;
        Reserve(added);
        if (entries is List<Entry> list)
        {
            CollectionsMarshal.AsSpan(list)[from..].CopyTo(_entries.AsSpan(_start + _count));
        }
        else
        {
            for (var i = 0; i < added; i++)
            {
                _entries[_start + _count + i] = entries[from + i];
            }
        }

        _count += added;
        Invariant.Holds(
            _entries[_start + _count - 1].Index == EndIndex - 1,
            $"{added} entries from {first} on end at {EndIndex - 1}: {this}"
        );
    }

    /// <summary>Frees the buffer if it is empty.</summary>
    public void Shrink()
    {
        if (_count == 0)
        {
            _entries = [];
            _start = 0;
        }
    }

    /// <summary>Checks the tail's invariants.</summary>
    public void AssertInvariants()
    {
        Invariant.Holds(Offset >= 1, $"indexes are 1-based: {this}");
        Invariant.Holds(
            NextIndex >= Offset && NextIndex <= EndIndex,
            $"handed out what is durable already, or what is not there: {this}"
        );
        Invariant.Holds(
            _start >= 0 && _start + _count <= _entries.Length,
            $"outside of the buffer: {_start} + {_count} of {_entries.Length}"
        );
        Invariant.Holds(Snapshot is not null || !IsSnapshotInProgress, $"no snapshot is in progress: {this}");
        Invariant.Holds(
            Snapshot is null || Snapshot.Id.Index < Offset,
            $"an entry lies inside of the snapshot: {this}"
        );
        var term = Snapshot?.Id.Term ?? 0;
        for (var i = 0; i < _count; i++)
        {
            ref readonly var entry = ref _entries[_start + i];
            Invariant.Holds(entry.Index == Offset + i, $"entry {entry.Id} stands at {Offset + i}");
            Invariant.Holds(entry.Term >= term, $"terms never fall along a log: {entry.Id} after term {term}");
            term = entry.Term;
        }
    }

    public override string ToString() =>
        $"unstable [{Offset}, {EndIndex}) "
        + $"next={NextIndex}{(Snapshot is null ? "" : $" snapshot={Snapshot.Id}")}{(IsSnapshotInProgress ? " in progress" : "")}";

    // 0 if the tail is empty. Only the store knows the last term then, and a mere check is not worth a read.
    private long LastTerm => _count == 0 ? 0 : _entries[_start + _count - 1].Term;

    // Makes room at the end: moves the entries to the front if they then fill at most half of the buffer, and otherwise
    // allocates a larger buffer. So appending takes amortized constant time, and a busy group in steady state allocates
    // nothing.
    private void Reserve(int added)
    {
        if (_start + _count + added <= _entries.Length)
        {
            return;
        }

        var target = _entries;
        if (_count + added > _entries.Length / 2)
        {
            target = new Entry[Math.Max(16, (_count + added) * 2)];
        }

        _entries.AsSpan(_start, _count).CopyTo(target);
        if (ReferenceEquals(target, _entries))
        {
            // Moved to the front: the old places must not keep payloads alive.
            _entries.AsSpan(_count, _start).Clear();
        }

        _entries = target;
        _start = 0;
        Invariant.Holds(_count + added <= _entries.Length, $"no room for {added} more: {_count} of {_entries.Length}");
    }
}

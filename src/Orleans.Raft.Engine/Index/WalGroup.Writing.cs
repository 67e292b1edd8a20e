using Orleans.Raft.Core;

namespace Orleans.Raft.Storage.Engine;

/// <summary>
/// Changes to a group, in log order. The writer makes them inside <see cref="Change"/>; recovery needs no lock, because
/// there are no readers yet.
/// </summary>
internal sealed partial class WalGroup
{
    /// <summary>Keeps readers out until it is disposed of: they see all changes of a write, or none.</summary>
    public Lock.Scope Change() => _lock.EnterScope();

    /// <summary>
    /// Adds entries whose records are durable, dropping existing entries from the first one's index on.
    /// </summary>
    /// <param name="segment">Where the records stand.</param>
    /// <param name="offset">Offset of the first record; the others follow without a gap.</param>
    /// <param name="entries">The entries; their payloads are kept at hand until <see cref="Forget"/>.</param>
    /// <returns>Whether existing entries were dropped.</returns>
    public bool Append(Segment segment, int offset, IReadOnlyList<Entry> entries)
    {
        var isOverwriting = entries[0].Index <= Last;
        BeginAppend(entries[0].Index);
        for (var i = 0; i < entries.Count; i++)
        {
            var entry = entries[i];
            var slot = new LogEntryLocation(entry.Term, entry.Type, segment, offset, entry.Data.Length);
            _slots.PushBack(slot);
            _recent.PushBack(entry.Data);
            Count(in slot);
            offset += slot.RecordSize;
        }

        return isOverwriting;
    }

    /// <summary>Recovery: adds an entry that was found in a segment.</summary>
    public void Append(in LogEntryLocation slot, long index)
    {
        BeginAppend(index);
        _slots.PushBack(slot);
        Count(in slot);
    }

    /// <summary>Records an entry's new location. Does nothing if the index is no longer live.</summary>
    public void Move(in LogEntryLocation slot, long index)
    {
        if (index < First || index > Last)
        {
            return;
        }

        ref var present = ref _slots[(int)(index - First)];
        Release(in present);
        present = slot;
        Count(in slot);
    }

    public void Reset(EntryId position, ConfState confState, long generation)
    {
        TruncateFrom(First);
        _compacted = position;
        _confState = confState;
        if (generation != 0)
        {
            Generation = generation;
        }
    }

    public void Compact(EntryId position)
    {
        var count = position.Index - _compacted.Index;
        if (count <= 0)
        {
            return;
        }

        Invariant.Holds(count <= _slots.Count, $"{Id} compacts to {position} a log that ends at {Last}");
        // The term comes from the log, not from the caller. Only if recovery has not located the entry yet is the term
        // of the compaction record used.
        ref readonly var last = ref _slots[(int)count - 1];
        var compacted = last.Segment is null ? position : new EntryId(last.Term, position.Index);
        for (var i = 0; i < count; i++)
        {
            Release(in _slots[i]);
        }

        _slots.PopFront((int)count);
        _recent.PopFront(Math.Max(0, _recent.Count - _slots.Count));
        _compacted = compacted;
    }

    public void SetHardState(HardState hardState) => _hardState = hardState;

    public void SetConfState(ConfState confState) => _confState = confState;

    public void SetMetadata(ReadOnlyMemory<byte> metadata) => Metadata = metadata;

    /// <summary>
    /// Recovery: sets the range from a segment's carried state. Entries not found in older segments get empty slots.
    /// </summary>
    public void SetRange(EntryId compacted, long last)
    {
        if (_slots.Count > 0 && compacted.Index > Last)
        {
            TruncateFrom(First);
        }

        // Entries below the range were removed by a compaction, entries above it by a truncation, in segments that are
        // gone.
        while (_slots.Count > 0 && First <= compacted.Index)
        {
            Release(in _slots[0]);
            _slots.PopFront(1);
            _compacted = new EntryId(0, _compacted.Index + 1);
        }

        Invariant.Holds(
            _slots.Count == 0 || _compacted.Index == compacted.Index,
            $"{Id} starts at {First}, by its carried state {compacted}"
        );
        _compacted = compacted;
        TruncateFrom(last + 1);
        while (Last < last)
        {
            _slots.PushBack(default);
        }
    }

    /// <summary>Recovery: the first index that was found in no segment, or 0.</summary>
    public long FindHole()
    {
        for (var i = 0; i < _slots.Count; i++)
        {
            if (_slots[i].Segment is null)
            {
                return First + i;
            }
        }

        return 0;
    }

    /// <summary>Lets go of all entries: the group is removed.</summary>
    public void Clear() => TruncateFrom(First);

    /// <inheritdoc/>
    public void Forget(long index)
    {
        using (Change())
        {
            _recent.PopFront((int)Math.Clamp(index - (Last - _recent.Count), 0, _recent.Count));
        }
    }

    private void Count(in LogEntryLocation slot)
    {
        slot.Segment!.AddLive(slot.RecordSize);
        _bytes += slot.RecordSize;
    }

    private void Release(in LogEntryLocation slot)
    {
        if (slot.Segment is { } segment)
        {
            segment.AddLive(-slot.RecordSize);
            _bytes -= slot.RecordSize;
        }
    }

    private void BeginAppend(long index)
    {
        Invariant.Holds(
            index >= First && index <= Last + 1,
            $"{Id} number {Number} appends {index} to {First}..{Last}"
        );
        TruncateFrom(index);
    }

    private void TruncateFrom(long index)
    {
        var count = (int)Math.Max(0, Last - index + 1);
        for (var i = _slots.Count - count; i < _slots.Count; i++)
        {
            Release(in _slots[i]);
        }

        _slots.PopBack(count);
        _recent.PopBack(Math.Min(count, _recent.Count));
    }
}

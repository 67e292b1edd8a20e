using System.Collections.Immutable;
using Orleans.Raft.Core;

namespace Orleans.Raft.Storage.Engine;

/// <summary>
/// The log itself, without threads: takes writes, makes them durable as one sync batch, then shows them to readers. One
/// caller at a time; after an exception it must not be called again.
/// </summary>
internal sealed class WalLog : IDisposable
{
    private readonly SegmentStore _segments;
    private readonly PayloadCacheBudget _cacheBudget;
    private readonly BatchBuffer _buffer = new();

    // The groups of all planned operations of the sync batch, in order, with the range each had before.
    private readonly List<(WalGroup Group, LogRange Before)> _targets = [];
    private readonly ulong _storeTag;

    // Read from other threads, hence the lock; written by the writer only.
    private readonly Lock _groupsLock = new();
    private readonly Dictionary<RaftGroupId, WalGroup> _groups = [];
    private readonly Dictionary<RaftGroupId, List<ReplicaId>> _removed = [];

    private uint _lastGroupNumber;
    private long _lastOwner;
    private long _lastGeneration;
    private long _sequence;

    // Offset of the batch's records in the active segment, and how many of them are carried state.
    private int _start;
    private int _carryCount;

    // Entries were removed, so a segment may hold nothing any more.
    private bool _mayHaveFreed;

    // Entries that could not be read for a move. Their groups may have dropped them since.
    private ImmutableHashSet<(WalGroup Group, long Index)> _unreadable = [];

    // For a writer that must make room itself.
    private readonly SegmentMover _mover;

    public WalLog(StoreIdentity identity, SegmentStore segments, long cacheBytes)
    {
        Identity = identity;
        _segments = segments;
        _cacheBudget = new PayloadCacheBudget(cacheBytes);
        _mover = new SegmentMover(this, CommitMove);
        _storeTag = TagOf(identity.StoreId);

        // The counter is durable before the log opens, so no other incarnation hands out the same numbers.
        _lastGeneration = identity.OpenCounter << 32;
    }

    public StoreIdentity Identity { get; }

    /// <summary>Sequence of the last durable sync batch.</summary>
    public long Sequence => Volatile.Read(ref _sequence);

    public SegmentStore Segments => _segments;

    /// <summary>Groups with entries that were to be moved and can't be read, until they are cut off.</summary>
    public IReadOnlyCollection<RaftGroupId> DamagedGroups =>
        _unreadable.IsEmpty
            ? []
            : _unreadable
                .Where(static entry => entry.Group.TryGetSlot(entry.Index, out _))
                .Select(static entry => entry.Group.Id)
                .ToHashSet();

    public RaftGroupId[] Groups => Array.ConvertAll(GetGroups(), static group => group.Id);

    /// <summary>Records an unreadable entry, which keeps its segment from being freed. From any thread.</summary>
    public void RecordUnreadable(WalGroup group, long index) =>
        ImmutableInterlocked.Update(ref _unreadable, static (known, entry) => known.Add(entry), (group, index));

    /// <summary>Marks a store's batches, so that a segment of another store is not taken for its own.</summary>
    public static ulong TagOf(Guid storeId)
    {
        Span<byte> bytes = stackalloc byte[16];
        storeId.TryWriteBytes(bytes);
        return BitConverter.ToUInt64(bytes) ^ BitConverter.ToUInt64(bytes[8..]);
    }

    public ReplicaId[] GetRemovedReplicas(RaftGroupId group)
    {
        lock (_groupsLock)
        {
            return _removed.TryGetValue(group, out var removed) ? [.. removed] : [];
        }
    }

    public WalGroup[] GetGroups()
    {
        lock (_groupsLock)
        {
            return [.. _groups.Values];
        }
    }

    public long NewGeneration() => Interlocked.Increment(ref _lastGeneration);

    /// <summary>Takes over what recovery found.</summary>
    public void Adopt(WalRecovery recovery)
    {
        foreach (var group in recovery.Replay.Groups)
        {
            group.Planned = new LogRange(group.FirstIndex, group.LastIndex);
            _groups.Add(group.Id, group);
        }

        foreach (var (group, replicas) in recovery.Replay.Removed)
        {
            _removed.Add(group, replicas);
        }

        _lastGroupNumber = recovery.Replay.LastGroupNumber;
        _sequence = recovery.LastSequence;
    }

    public void Dispose() => _segments.Dispose();

    /// <summary>
    /// Makes writes durable in one sync batch. Afterwards each write has its result or its refusal; a write that does
    /// not fit its group's log is left out entirely.
    /// </summary>
    /// <param name="writes">The writes, in order; gets those that are taken from the queue.</param>
    /// <param name="finished">Called for each write as soon as it is durable and visible, so the first write's caller
    /// continues while later writes are still being applied. The write object may be reused after the call.</param>
    /// <param name="queue">Supplies more writes while the first ones are planned; may be null.</param>
    public void Commit(List<PendingWrite> writes, Action<PendingWrite>? finished = null, WriteQueue? queue = null)
    {
        if (writes[0].Move is { BeginsSegment: true })
        {
            _segments.Advance(BatchHeader.Pad(BatchHeader.Size), CarrySize());
            BeginBatch(0);
            Flush(BatchFlags.Marker);
            finished?.Invoke(writes[0]);
            return;
        }

        // Room is made once for the whole batch, so when room is scarce all writes are taken before planning.
        var takesMore = queue is not null && IsRoomy(queue.MaxBatch);
        while (!takesMore && queue?.TryTakeMore(writes) == true) { }

        Begin(writes, takesMore ? queue!.MaxBatch : 0);
        var planned = 0;
        do
        {
            for (; planned < writes.Count; planned++)
            {
                Plan(writes[planned]);
            }
        } while (takesMore && queue!.TryTakeMore(writes));

        if (_buffer.RecordCount == _carryCount)
        {
            // Nothing to write, as when existing groups are opened: everything before is already durable.
            for (var i = 0; i < writes.Count; i++)
            {
                CompleteOpening(writes[i]);
                finished?.Invoke(writes[i]);
            }

            return;
        }

        Flush(BatchFlags.None);
        for (var i = 0; i < writes.Count; i++)
        {
            if (writes[i].Refusal is null)
            {
                Apply(writes[i]);
            }

            finished?.Invoke(writes[i]);
        }

        if (_mayHaveFreed)
        {
            _mayHaveFreed = false;
            _segments.CheckForDead();
        }
    }

    /// <summary>Writes that everything before is durable (docs/safety/disk.md#sync-batches).</summary>
    public void WriteMarker(bool closing)
    {
        MakeRoom(0);
        BeginBatch(0);
        Flush(closing ? BatchFlags.Marker | BatchFlags.Close : BatchFlags.Marker);
    }

    /// <summary>Begins a sync batch with room for writes.</summary>
    /// <param name="writes">The writes taken so far.</param>
    /// <param name="room">Bytes known to fit, including writes still to come; 0 if unknown.</param>
    private void Begin(List<PendingWrite> writes, int room)
    {
        var bytes = 0;
        foreach (var write in writes)
        {
            bytes += write.RecordBytes;
        }

        // Room that was already checked is not checked again: the keeper may have released segments since, and a second
        // check could move entries into the space meant for the writes still to come.
        if (writes[0].Move is null && bytes > room)
        {
            MakeRoom(bytes);
        }

        _targets.Clear();
        BeginBatch(bytes);
    }

    private bool IsRoomy(int bytes)
    {
        var size = BatchHeader.Pad(BatchHeader.Size + bytes);
        return Fits(size) && !IsShortOfRoom(size);
    }

    /// <summary>
    /// Before a batch that would let the directory grow beyond its bound: removes segments without live entries and
    /// moves what is live. Usually the keeper has done that.
    /// </summary>
    private void MakeRoom(int bytes)
    {
        var size = BatchHeader.Pad(BatchHeader.Size + bytes);
        while (IsShortOfRoom(size))
        {
            _segments.MaintainNow();
            if (!IsShortOfRoom(size) || !_mover.TryEmptyOldest())
            {
                return;
            }
        }
    }

    private bool IsShortOfRoom(int size) =>
        _segments.IsShortOfRoom(size) && !_segments.MayStayTooLarge(needsSegment: !Fits(size));

    private bool Fits(int size)
    {
        var active = _segments.Active;
        return active.WriteOffset + size + (active.FirstSequence == 0 ? CarrySize() : 0) <= active.Size;
    }

    private bool CommitMove(MoveRequest move)
    {
        Commit([new PendingWrite { Move = move, RecordBytes = move.Bytes }]);
        return true;
    }

    private void BeginBatch(int bytes)
    {
        var size = BatchHeader.Pad(BatchHeader.Size + bytes);
        if (!Fits(size))
        {
            _segments.Advance(size, CarrySize());
        }

        _buffer.Clear(bytes);
        _start = (int)_segments.Active.WriteOffset + BatchHeader.Size;
        _carryCount = 0;
        if (_segments.Active.FirstSequence == 0)
        {
            WriteCarry();
            _carryCount = _buffer.RecordCount;
        }
    }

    /// <summary>Writes and syncs the batch.</summary>
    private void Flush(BatchFlags flags)
    {
        var segment = _segments.Active;
        var isFirst = segment.FirstSequence == 0;
        var sequence = _sequence + 1;
        var offset = segment.WriteOffset;
        var bytes = _buffer.Seal(
            segment.Id,
            sequence,
            _sequence,
            isFirst ? flags | BatchFlags.Carry : flags,
            _storeTag,
            _carryCount
        );
        Invariant.Holds(offset + bytes.Length <= segment.Size, $"{segment} gets a batch of {bytes.Length} bytes");

        segment.File.Write(offset, bytes);
        segment.File.SyncData();

        segment.WriteOffset = offset + bytes.Length;
        if (isFirst)
        {
            segment.FirstSequence = sequence;
        }

        segment.LastSequence = sequence;
        Volatile.Write(ref _sequence, sequence);
    }

    private void Plan(PendingWrite write)
    {
        write.BodyOffset = _buffer.BodyLength;
        write.FirstTarget = _targets.Count;
        if (write.Batch is { } batch)
        {
            write.Refusal = Check(batch);
            if (write.Refusal is null)
            {
                Encode(batch, write.FirstTarget);
            }
        }
        else if (write.Move is { } move)
        {
            PlanMove(move);
        }
        else
        {
            PlanOpening(write);
        }
    }

    private void PlanOpening(PendingWrite write)
    {
        var id = write.Group;
        if (!_groups.TryGetValue(id, out var group))
        {
            group = new WalGroup(this, ++_lastGroupNumber, id, NewGeneration());
            _buffer.AddNamed(RecordKind.CreateGroup, group.Number, id, group.Generation, 0);
            lock (_groupsLock)
            {
                _groups.Add(id, group);
            }
        }

        // From here on, queued writes with an older owner number are refused (docs/safety/disk.md#owner-numbers).
        group.Owner = ++_lastOwner;
        write.OpenedGroup = group;
        write.OpenedOwner = group.Owner;
    }

    /// <summary>
    /// Copies the entries that are still in the old segment. A move has its own sync batch, so no other write in the
    /// batch can change them.
    /// </summary>
    private void PlanMove(MoveRequest move)
    {
        move.Planned.Clear();
        foreach (var (group, index, record) in move.Entries)
        {
            if (group.TryGetSlot(index, out var slot) && slot.Segment == move.From)
            {
                var offset = _buffer.BodyLength;
                _buffer.AddMoved(group.Number, in slot, index, record);
                move.Planned.Add((group, index, offset));
            }
        }
    }

    /// <summary>
    /// Checks a batch against its groups' planned ranges, which include all earlier writes. If one operation does not
    /// fit, the whole batch is refused and the ranges are restored.
    /// </summary>
    private InvalidOperationException? Check(WriteBatch batch)
    {
        var first = _targets.Count;
        foreach (ref readonly var operation in batch.Span)
        {
            var refusal = TryPlan(in operation);
            if (refusal is not null)
            {
                for (var i = _targets.Count - 1; i >= first; i--)
                {
                    _targets[i].Group.Planned = _targets[i].Before;
                }

                _targets.RemoveRange(first, _targets.Count - first);
                return refusal;
            }
        }

        return null;
    }

    private InvalidOperationException? TryPlan(in LogOperation operation)
    {
        var opened = operation.Log;
        var group = Find(opened);
        if (group is null || group.Owner != opened.Owner)
        {
            return new FencedException(
                $"{opened.Group} {operation.Kind} by owner {opened.Owner} refused: "
                    + (group is null ? "the group was removed." : $"it is owned by {group.Owner} now.")
            );
        }

        if (group.Planned.TryApply(in operation, out var after) is { } problem)
        {
            return new InvalidOperationException(problem);
        }

        _targets.Add((group, group.Planned));
        group.Planned = after;
        return null;
    }

    private WalGroup? Find(GroupLog opened) =>
        opened.Reader is WalGroup group && group.Home == this && !group.IsGone
            ? group
            : _groups.GetValueOrDefault(opened.Group);

    private static void CompleteOpening(PendingWrite write)
    {
        if (write.OpenedGroup is { } group)
        {
            write.Opened = new GroupLog(group.Id, write.OpenedOwner, group)
            {
                Generation = group.Generation,
                Metadata = group.Metadata,
            };
        }
    }

    /// <summary>
    /// Encodes a batch's operations as records, and adds them to the index that is written when the segment is sealed.
    /// </summary>
    private void Encode(WriteBatch batch, int target)
    {
        foreach (ref readonly var operation in batch.Span)
        {
            var group = _targets[target++].Group;
            switch (operation.Kind)
            {
                case LogOperationKind.Append:
                    EncodeEntries(group, operation.Entries!);
                    break;
                case LogOperationKind.HardState:
                    _buffer.AddHardState(group.Number, operation.HardState);
                    break;
                case LogOperationKind.ConfState:
                    _buffer.AddConfState(group.Number, operation.ConfState!);
                    break;
                case LogOperationKind.Reset:
                    _buffer.AddReset(group.Number, operation.Position, operation.ConfState!, operation.Generation);
                    _segments.Record(IndexItem.State(RecordKind.Reset, group.Number, operation.Position));
                    break;
                case LogOperationKind.Compact:
                    _buffer.AddCompact(group.Number, operation.Position);
                    _segments.Record(IndexItem.State(RecordKind.Compact, group.Number, operation.Position));
                    break;
                case LogOperationKind.Metadata:
                    _buffer.AddMetadata(group.Number, operation.Data.Span);
                    break;
                case LogOperationKind.RemoveGroup:
                    _buffer.AddNamed(RecordKind.RemoveGroup, group.Number, group.Id, 0, operation.Replica.Value);
                    _segments.Record(IndexItem.State(RecordKind.RemoveGroup, group.Number, default));
                    Forget(group, operation.Replica);
                    break;
            }
        }
    }

    private void EncodeEntries(WalGroup group, IReadOnlyList<Entry> entries)
    {
        var segment = _segments.Active;
        for (var i = 0; i < entries.Count; i++)
        {
            var entry = entries[i];
            var offset = _start + _buffer.BodyLength;
            _buffer.Add(group.Number, entry);
            var slot = new LogEntryLocation(entry.Term, entry.Type, segment, offset, entry.Data.Length);
            _segments.Record(IndexItem.Entry(RecordKind.Entry, group.Number, in slot, entry.Index));
        }
    }

    /// <summary>Unregisters a group, so that a later opening in the same sync batch creates a new one.</summary>
    private void Forget(WalGroup group, ReplicaId removed)
    {
        lock (_groupsLock)
        {
            _groups.Remove(group.Id);
            if (!removed.IsNone)
            {
                if (!_removed.TryGetValue(group.Id, out var replicas))
                {
                    _removed.Add(group.Id, replicas = []);
                }

                replicas.Add(removed);
            }
        }
    }

    /// <summary>Shows readers what is durable now.</summary>
    private void Apply(PendingWrite write)
    {
        if (write.Move is { } move)
        {
            ApplyMove(move);
            return;
        }

        if (write.Batch is not { } batch)
        {
            CompleteOpening(write);
            return;
        }

        var offset = _start + write.BodyOffset;
        var operations = batch.Span;
        for (var i = 0; i < operations.Length; )
        {
            var group = _targets[write.FirstTarget + i].Group;
            using (group.Change())
            {
                for (; i < operations.Length && _targets[write.FirstTarget + i].Group == group; i++)
                {
                    offset += Apply(group, in operations[i], offset);
                }
            }
        }
    }

    /// <summary>Returns the size of the operation's records.</summary>
    private int Apply(WalGroup group, in LogOperation operation, int offset)
    {
        switch (operation.Kind)
        {
            case LogOperationKind.Append:
                _mayHaveFreed |= group.Append(_segments.Active, offset, operation.Entries!);
                _cacheBudget.Add(group, operation.Entries!);
                break;
            case LogOperationKind.HardState:
                group.SetHardState(operation.HardState);
                break;
            case LogOperationKind.ConfState:
                group.SetConfState(operation.ConfState!);
                break;
            case LogOperationKind.Reset:
                group.Reset(operation.Position, operation.ConfState!, operation.Generation);
                _mayHaveFreed = true;
                break;
            case LogOperationKind.Compact:
                group.Compact(operation.Position);
                _mayHaveFreed = true;
                break;
            case LogOperationKind.Metadata:
                group.SetMetadata(operation.Data.ToArray());
                break;
            case LogOperationKind.RemoveGroup:
                group.Clear();
                _mayHaveFreed = true;
                break;
        }

        return (int)RecordSizes.Of(in operation);
    }

    private void ApplyMove(MoveRequest move)
    {
        var active = _segments.Active;
        active.PackedBytes += active.WriteOffset - _start + BatchHeader.Size;
        foreach (var (group, index, offset) in move.Planned)
        {
            using var change = group.Change();
            if (group.TryGetSlot(index, out var old))
            {
                var slot = new LogEntryLocation(old.Term, old.Type, active, _start + offset, old.PayloadLength);
                group.Move(in slot, index);
                _segments.Record(IndexItem.Entry(RecordKind.MovedEntry, group.Number, in slot, index));
            }
        }

        _mayHaveFreed = true;
    }

    /// <summary>
    /// Begins a segment with the state of all groups, so that no older segment is needed for anything but entries.
    /// </summary>
    private void WriteCarry()
    {
        foreach (var (id, replicas) in _removed)
        {
            foreach (var replica in replicas)
            {
                _buffer.AddNamed(RecordKind.Tombstone, 0, id, 0, replica.Value);
            }
        }

        foreach (var group in _groups.Values)
        {
            var (hardState, confState) = group.InitialState;
            _buffer.AddNamed(RecordKind.CreateGroup, group.Number, group.Id, group.Generation, 0);
            _buffer.AddRange(group.Number, group.Compacted, group.LastIndex);
            _buffer.AddHardState(group.Number, hardState);
            _buffer.AddConfState(group.Number, confState);
            _buffer.AddMetadata(group.Number, group.Metadata.Span);
        }
    }

    private long CarrySize()
    {
        var size = 0L;
        foreach (var (id, replicas) in _removed)
        {
            size += (long)replicas.Count * (RecordHeader.Size + RecordPayload.SizeOf(id));
        }

        foreach (var group in _groups.Values)
        {
            size +=
                (5 * RecordHeader.Size)
                + RecordPayload.SizeOf(group.Id)
                + sizeof(long)
                + RecordPayload.VoteSize
                + RecordPayload.SizeOf(group.InitialState.ConfState)
                + group.Metadata.Length;
        }

        return BatchHeader.Pad((int)size);
    }
}

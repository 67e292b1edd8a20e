using System.Buffers.Binary;
using Orleans.Raft.Core;

namespace Orleans.Raft.Storage.Engine;

/// <summary>Rebuilds the groups from the log's records.</summary>
internal sealed class WalReplay(object home)
{
    private readonly Dictionary<uint, WalGroup> _groups = [];
    private readonly HashSet<uint> _named = [];
    private readonly HashSet<(RaftGroupId, ReplicaId)> _removed = [];

    public IReadOnlyCollection<WalGroup> Groups => _groups.Values;

    public uint LastGroupNumber { get; private set; }

    public Dictionary<RaftGroupId, List<ReplicaId>> Removed =>
        _removed
            .GroupBy(static pair => pair.Item1)
            .ToDictionary(static g => g.Key, static g => g.Select(static pair => pair.Item2).Order().ToList());

    /// <summary>Applies a sync batch.</summary>
    /// <param name="segment">Where it stands.</param>
    /// <param name="offset">Offset of its records.</param>
    /// <param name="header">Its head.</param>
    /// <param name="body">Its records, checked.</param>
    /// <param name="items">Gets the metadata of the batch's entries, for the segment's index.</param>
    public void Apply(
        Segment segment,
        int offset,
        in BatchHeader header,
        ReadOnlySpan<byte> body,
        List<IndexItem> items
    )
    {
        var position = ApplyCarry(segment, offset, in header, body);
        for (var i = header.CarryCount; i < header.RecordCount; i++)
        {
            if (ApplyNext(segment, offset, body, ref position) is { } item)
            {
                items.Add(item);
            }
        }
    }

    /// <summary>
    /// Applies the state of all groups with which a segment begins. Returns where the batch's own records begin.
    /// </summary>
    public int ApplyCarry(Segment segment, int offset, in BatchHeader header, ReadOnlySpan<byte> body)
    {
        if (!header.Flags.HasFlag(BatchFlags.Carry))
        {
            return 0;
        }

        _named.Clear();
        var position = 0;
        for (var i = 0; i < header.CarryCount; i++)
        {
            ApplyNext(segment, offset, body, ref position);
        }

        foreach (var number in _groups.Keys)
        {
            if (!_named.Contains(number))
            {
                Remove(number);
            }
        }

        return position;
    }

    /// <summary>
    /// Applies a sealed segment's index. Hard states and the like come with the next segment's carried state.
    /// </summary>
    public void Apply(Segment segment, ReadOnlySpan<IndexItem> items)
    {
        foreach (ref readonly var item in items)
        {
            LastGroupNumber = Math.Max(LastGroupNumber, item.Group);
            var group = Find(item.Group);
            switch (item.Kind)
            {
                case RecordKind.Entry:
                    group.Append(item.ToSlot(segment), item.Index);
                    break;
                case RecordKind.MovedEntry:
                    group.Move(item.ToSlot(segment), item.Index);
                    break;
                case RecordKind.Reset:
                    group.Reset(new EntryId(item.Term, item.Index), ConfState.Empty, 0);
                    break;
                case RecordKind.Compact:
                    group.Compact(new EntryId(item.Term, item.Index));
                    break;
                case RecordKind.RemoveGroup:
                    Remove(item.Group);
                    break;
                default:
                    throw new CorruptionException(
                        segment.File.Path,
                        0,
                        "an index of entries, resets, compactions and removals",
                        $"an item of kind {item.Kind}"
                    );
            }
        }
    }

    // Applies the record at a position of a batch's body and advances the position. Returns the index item as the
    // writer creates it, so that an index can be compared with its segment; null for a record that is not indexed.
    private IndexItem? ApplyNext(Segment segment, int bodyOffset, ReadOnlySpan<byte> body, ref int position)
    {
        var offset = bodyOffset + position;
        if (!RecordHeader.TryRead(body[position..], out var record, out var problem))
        {
            throw new CorruptionException(segment.File.Path, offset, "a record", problem);
        }

        var (kind, type, group, term, index, length) = record;
        var item = new IndexItem(kind, type, 0, group, term, index, offset, length);
        Apply(segment, in item, body.Slice(position + RecordHeader.Size, length));
        position += record.RecordSize;
        if (kind is RecordKind.Entry or RecordKind.MovedEntry)
        {
            return item;
        }

        if (kind is RecordKind.Reset or RecordKind.Compact)
        {
            return item with { Offset = 0, PayloadLength = 0 };
        }

        return kind is RecordKind.RemoveGroup ? item with { Index = 0, Offset = 0, PayloadLength = 0 } : null;
    }

    private void Apply(Segment segment, in IndexItem record, ReadOnlySpan<byte> payload)
    {
        LastGroupNumber = Math.Max(LastGroupNumber, record.Group);
        switch (record.Kind)
        {
            case RecordKind.Entry or RecordKind.MovedEntry or RecordKind.Compact:
                // For these kinds the index item has everything; the payload is not needed.
                Apply(segment, [record]);
                break;
            case RecordKind.HardState:
                var vote = new ReplicaId(BinaryPrimitives.ReadInt64LittleEndian(payload));
                Find(record.Group).SetHardState(new HardState(record.Term, vote, record.Index));
                break;
            case RecordKind.ConfState:
                Find(record.Group).SetConfState(RecordPayload.ReadConfState(payload));
                break;
            case RecordKind.Reset:
                var (generation, confState) = RecordPayload.ReadReset(payload);
                Find(record.Group).Reset(new EntryId(record.Term, record.Index), confState, generation);
                break;
            case RecordKind.Metadata:
                Find(record.Group).SetMetadata(payload.ToArray());
                break;
            case RecordKind.CreateGroup:
                Create(record, RecordPayload.ReadGroup(payload));
                break;
            case RecordKind.Range:
                Find(record.Group)
                    .SetRange(new EntryId(record.Term, record.Index), BinaryPrimitives.ReadInt64LittleEndian(payload));
                break;
            case RecordKind.RemoveGroup:
                Remove(record.Group);
                AddTombstone(RecordPayload.ReadGroup(payload), record.Index);
                break;
            case RecordKind.Tombstone:
                AddTombstone(RecordPayload.ReadGroup(payload), record.Index);
                break;
            case RecordKind.None:
            default:
                throw new CorruptionException(
                    segment.File.Path,
                    record.Offset,
                    "a record of a known kind",
                    $"kind {(int)record.Kind}"
                );
        }
    }

    /// <summary>
    /// Finds a group by number, creating it unnamed if it is unknown. A later carried state supplies the name, or shows
    /// that the group was removed.
    /// </summary>
    private WalGroup Find(uint number)
    {
        if (!_groups.TryGetValue(number, out var group))
        {
            _groups.Add(number, group = new WalGroup(home, number, default, 0));
        }

        return group;
    }

    private void Create(in IndexItem record, RaftGroupId id)
    {
        var group = Find(record.Group);
        group.Id = id;
        group.Generation = record.Term;
        _named.Add(record.Group);
    }

    private void Remove(uint number)
    {
        if (_groups.Remove(number, out var group))
        {
            group.Clear();
        }
    }

    private void AddTombstone(RaftGroupId group, long replica)
    {
        if (replica != 0)
        {
            _removed.Add((group, new ReplicaId(replica)));
        }
    }
}

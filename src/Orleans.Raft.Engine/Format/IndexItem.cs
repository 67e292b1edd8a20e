using System.Runtime.InteropServices;
using Orleans.Raft.Core;

namespace Orleans.Raft.Storage.Engine;

/// <summary>
/// One 32-byte item of a segment's index file: an entry's location, or a reset, compaction or removal. Hard states,
/// configurations and the like are not indexed, because the next segment begins with all of them.
/// </summary>
[StructLayout(LayoutKind.Sequential, Pack = 1)]
internal readonly record struct IndexItem(
    RecordKind Kind,
    byte Type,
    ushort Reserved,
    uint Group,
    long Term,
    long Index,
    int Offset,
    int PayloadLength
)
{
    public const int Size = 32;

    public static IndexItem Entry(RecordKind kind, uint group, in LogEntryLocation slot, long index) =>
        new(kind, (byte)slot.Type, 0, group, slot.Term, index, slot.Offset, slot.PayloadLength);

    public static IndexItem State(RecordKind kind, uint group, EntryId position) =>
        new(kind, 0, 0, group, position.Term, position.Index, 0, 0);

    public LogEntryLocation ToSlot(Segment segment) => new(Term, (EntryType)Type, segment, Offset, PayloadLength);
}

using System.Buffers.Binary;
using Orleans.Raft.Storage.Rows;
using Orleans.Raft.Storage.States;

namespace Orleans.Raft.Storage.Indexes;

/// <summary>
/// The keys of the rows of indexes, which must never change. Numbers are big-endian. An entry's key is a prefix byte, the
/// index's id (8) and a <b>position</b>: the index key, the grain's key, the length of that key (4) and the state's
/// slot (2). Each zero in the grain's key is followed by 255, so that it sorts after the length of a shorter key. So
/// entries sort by index key and then by grain, and the positions of all groups form one order.
/// </summary>
internal static class IndexRowKeys
{
    /// <summary>The bytes before an entry's position.</summary>
    public const int HeaderSize = 1 + sizeof(ulong);

    private const byte EntryPrefix = StoredTags.StateRows.IndexEntry;
    private const byte DefinitionPrefix = StoredTags.StateRows.IndexDefinition;
    private const int TrailerSize = sizeof(int) + sizeof(ushort);

    public static RowKind[] RowKinds { get; } =
    [RowKind.Shared(DefinitionPrefix) with { IsDefinition = true }, new(EntryPrefix, SlotOf)];

    /// <summary>The definitions of all indexes.</summary>
    public static KeyRange Definitions { get; } = KeyRange.OfPrefix([DefinitionPrefix]);

    /// <summary>The positions of all entries.</summary>
    public static KeyRange All { get; } = Between(IndexKeyKind.Waiting, IndexKeyKind.Value);

    /// <summary>The positions of the states whose values the index lacks.</summary>
    public static KeyRange Pending { get; } = Between(IndexKeyKind.Waiting, IndexKeyKind.Failed);

    /// <summary>The positions of the index keys of some kinds, both included.</summary>
    public static KeyRange Between(IndexKeyKind first, IndexKeyKind last) =>
        new(new[] { (byte)first }, new[] { (byte)(last + 1) });

    /// <summary>The key of a <see cref="StoredIndex"/>.</summary>
    public static byte[] DefinitionOf(ulong index) => Create(DefinitionPrefix, index, []);

    /// <summary>The key at a position, or at a bound of positions.</summary>
    public static byte[] At(ulong index, ReadOnlySpan<byte> position) => Create(EntryPrefix, index, position);

    /// <summary>The key of an entry.</summary>
    public static byte[] EntryOf(ulong index, ReadOnlySpan<byte> indexKey, ReadOnlySpan<byte> grainKey, ushort slot)
    {
        grainKey = grainKey.Contains((byte)0) ? Escape(grainKey) : grainKey;
        var key = new byte[HeaderSize + indexKey.Length + grainKey.Length + TrailerSize];
        key[0] = EntryPrefix;
        BinaryPrimitives.WriteUInt64BigEndian(key.AsSpan(1), index);
        indexKey.CopyTo(key.AsSpan(HeaderSize));
        grainKey.CopyTo(key.AsSpan(HeaderSize + indexKey.Length));
        BinaryPrimitives.WriteInt32BigEndian(key.AsSpan(^TrailerSize), grainKey.Length);
        BinaryPrimitives.WriteUInt16BigEndian(key.AsSpan(^sizeof(ushort)), slot);
        return key;
    }

    /// <summary>The position that a state would have with another index key.</summary>
    public static byte[] WithIndexKey(ReadOnlyMemory<byte> position, ReadOnlySpan<byte> indexKey) =>
        [.. indexKey, .. position.Span[IndexKeyOf(position).Length..]];

    /// <summary>The first bytes that sort after a position or a key.</summary>
    public static byte[] After(ReadOnlySpan<byte> position) => [.. position, 0];

    /// <summary>The index key in a position.</summary>
    public static ReadOnlyMemory<byte> IndexKeyOf(ReadOnlyMemory<byte> position) =>
        position[..^(TrailerSize + GrainKeyLengthOf(position.Span))];

    /// <summary>The end of a position, which all entries of one state have in common.</summary>
    public static ReadOnlySpan<byte> OwnerOf(ReadOnlySpan<byte> position) =>
        position[^(TrailerSize + GrainKeyLengthOf(position))..];

    /// <summary>The grain's key in a position.</summary>
    public static ReadOnlyMemory<byte> GrainKeyOf(ReadOnlyMemory<byte> position)
    {
        var key = position[^(TrailerSize + GrainKeyLengthOf(position.Span))..^TrailerSize];
        return key.Span.Contains((byte)0) ? Unescape(key.ToArray()) : key;
    }

    /// <summary>The slot in the key of an entry.</summary>
    public static int SlotOf(ReadOnlySpan<byte> key) => BinaryPrimitives.ReadUInt16BigEndian(key[^sizeof(ushort)..]);

    private static int GrainKeyLengthOf(ReadOnlySpan<byte> position) =>
        BinaryPrimitives.ReadInt32BigEndian(position[^TrailerSize..]);

    private static byte[] Escape(ReadOnlySpan<byte> grainKey) =>
        [.. grainKey.ToArray().SelectMany(static one => one == 0 ? [one, byte.MaxValue] : new[] { one })];

    private static byte[] Unescape(byte[] escaped) => [.. escaped.Where((_, at) => at == 0 || escaped[at - 1] != 0)];

    private static byte[] Create(byte prefix, ulong index, ReadOnlySpan<byte> rest)
    {
        var key = new byte[HeaderSize + rest.Length];
        key[0] = prefix;
        BinaryPrimitives.WriteUInt64BigEndian(key.AsSpan(1), index);
        rest.CopyTo(key.AsSpan(HeaderSize));
        return key;
    }
}

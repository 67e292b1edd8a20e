using System.Buffers.Binary;
using System.IO.Hashing;
using Orleans.Raft.Storage.Indexes;
using Orleans.Raft.Storage.Rows;

namespace Orleans.Raft.Storage.Unique;

/// <summary>
/// The keys of the rows of a unique index, which must never change. They lie behind the index's entries, and end with a
/// slot as those do. So a split moves them, and a drop deletes them. Each is a kind, a value and the slot (2).
/// </summary>
internal static class UniqueKeys
{
    private const byte Reservation = StoredTags.IndexPositions.Reservation;
    private const byte Review = StoredTags.IndexPositions.Review;
    private const byte Fence = StoredTags.IndexPositions.Fence;

    /// <summary>The slot whose group keeps the reservation of a value.</summary>
    public static ushort SlotOf(ulong index, ReadOnlySpan<byte> value) =>
        (ushort)(XxHash64.HashToUInt64(value, unchecked((long)index)) % SlotMap.Count);

    public static byte[] ReservationOf(ulong index, ReadOnlySpan<byte> value) =>
        Create(index, Reservation, value, SlotOf(index, value));

    public static byte[] ReviewOf(ulong index, ReadOnlySpan<byte> value, ushort slot) =>
        Create(index, Review, value, slot);

    public static KeyRange ReviewsOf(ulong index) => KeyRange.OfPrefix(IndexRowKeys.At(index, [Review]));

    public static byte[] FenceOf(ulong index, ushort slot) => Create(index, Fence, [], slot);

    /// <summary>The value in the key of a reservation or review.</summary>
    public static ReadOnlySpan<byte> ValueOf(ReadOnlySpan<byte> key) =>
        key[(IndexRowKeys.HeaderSize + 1)..^sizeof(ushort)];

    private static byte[] Create(ulong index, byte kind, ReadOnlySpan<byte> value, ushort slot)
    {
        var key = IndexRowKeys.At(index, [kind, .. value, 0, 0]);
        BinaryPrimitives.WriteUInt16BigEndian(key.AsSpan(^sizeof(ushort)), slot);
        return key;
    }
}

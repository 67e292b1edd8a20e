using System.Buffers.Binary;

namespace Orleans.Raft.Storage.Rows;

/// <summary>
/// The keys of a <see cref="RowFamily"/>. The first byte, 1 to 254, is the number of a table. Each key also has a hash
/// (4, big-endian), whose highest 12 bits are the row's slot. In a table with an odd number the hash comes next, so
/// rows sort by slot. In a table with an even number it comes last, so rows sort by name and can be listed by prefix.
/// The format is on disk and must never change.
/// </summary>
internal static class RowKey
{
    /// <summary>Turns a hash into its slot.</summary>
    public const int SlotShift = 20;

    /// <summary>The length of a key without its name.</summary>
    public const int HashEnd = 1 + sizeof(uint);

    /// <summary>The table whose rows a <see cref="HashRing"/> finds by ranges of hashes.</summary>
    public const byte RingTable = StoredTags.ReminderRows.Ring;

    /// <summary>Whether a table's rows sort by slot.</summary>
    public static bool IsHashFirst(byte table) => table % 2 == 1;

    /// <summary>Builds a key. In a table that sorts by slot, a shorter name gives a prefix of it.</summary>
    public static byte[] Create(byte table, uint hash, ReadOnlySpan<byte> name)
    {
        var key = new byte[HashEnd + name.Length];
        key[0] = table;
        BinaryPrimitives.WriteUInt32BigEndian(key.AsSpan(IsHashFirst(table) ? 1 : 1 + name.Length), hash);
        name.CopyTo(key.AsSpan(IsHashFirst(table) ? HashEnd : 1));
        return key;
    }

    /// <summary>The hash in a key.</summary>
    public static uint HashOf(ReadOnlySpan<byte> key) =>
        BinaryPrimitives.ReadUInt32BigEndian(IsHashFirst(key[0]) ? key[1..] : key[^sizeof(uint)..]);

    /// <summary>The name in a key.</summary>
    public static ReadOnlySpan<byte> NameOf(ReadOnlySpan<byte> key) =>
        IsHashFirst(key[0]) ? key[HashEnd..] : key[1..^sizeof(uint)];

    /// <summary>The slot of a key; false if the bytes are no key, for example because the name is empty.</summary>
    public static bool TryGetSlot(ReadOnlySpan<byte> key, out ushort slot)
    {
        var isKey = key.Length > HashEnd && key[0] is not (0 or byte.MaxValue);
        slot = isKey ? (ushort)(HashOf(key) >> SlotShift) : (ushort)0;
        return isKey;
    }

    /// <summary>The first key after all those of a hash in <see cref="RingTable"/>.</summary>
    public static byte[] AfterHash(uint hash) =>
        hash == uint.MaxValue ? [RingTable + 1] : Create(RingTable, hash + 1, []);

    /// <summary>In a table that sorts by slot, the number of hashes whose keys all sort before some bytes.</summary>
    public static ulong HashesBefore(byte table, ReadOnlySpan<byte> key)
    {
        if (key.IsEmpty || key[0] != table)
        {
            return key.IsEmpty || key[0] < table ? 0 : 1ul << 32;
        }

        Span<byte> hash = stackalloc byte[sizeof(uint)];
        hash.Clear();
        key[1..Math.Min(key.Length, HashEnd)].CopyTo(hash);
        return BinaryPrimitives.ReadUInt32BigEndian(hash);
    }
}

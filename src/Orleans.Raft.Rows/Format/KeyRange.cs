namespace Orleans.Raft.Storage.Rows;

/// <summary>A contiguous range of keys (<see cref="RowKey"/>).</summary>
/// <param name="From">The first key, inclusive.</param>
/// <param name="To">The end, exclusive.</param>
internal readonly record struct KeyRange(ReadOnlyMemory<byte> From, ReadOnlyMemory<byte> To)
{
    /// <summary>The rows of all tables.</summary>
    public static KeyRange All { get; } = new(new byte[] { 1 }, new[] { byte.MaxValue });

    /// <summary>The range's only key, if it covers exactly one; otherwise empty.</summary>
    public ReadOnlyMemory<byte> Only =>
        To.Length == From.Length + 1 && To.Span[^1] == 0 && To.Span.StartsWith(From.Span) ? From : default;

    /// <summary>
    /// The slots in which the keys of a range within one table lie. Null if it covers no hash, or if it is a range of
    /// names, of which each group has a part.
    /// </summary>
    public SlotRange? Slots
    {
        get
        {
            var table = From.IsEmpty ? RowKey.RingTable : From.Span[0];
            if (!RowKey.IsHashFirst(table))
            {
                return RowKey.TryGetSlot(Only.Span, out var slot) ? new SlotRange(slot, slot) : null;
            }

            // If To extends beyond its hash, the range includes some keys of that hash.
            var first = RowKey.HashesBefore(table, From.Span);
            var next = RowKey.HashesBefore(table, To.Span) + (To.Length > RowKey.HashEnd ? 1ul : 0);
            return first < next
                ? new SlotRange((ushort)(first >> RowKey.SlotShift), (ushort)((next - 1) >> RowKey.SlotShift))
                : null;
        }
    }

    /// <summary>Whether it is a range of names, of which each group has a part.</summary>
    public bool IsOfNames => !From.IsEmpty && !RowKey.IsHashFirst(From.Span[0]) && Only.IsEmpty;

    /// <summary>One key.</summary>
    public static KeyRange OfKey(byte[] key) => new(key, (byte[])[.. key, 0]);

    /// <summary>The keys that begin with some bytes, of which the first is a table's number.</summary>
    public static KeyRange OfPrefix(byte[] prefix)
    {
        // The end is the prefix with its last byte below 0xFF incremented and the rest cut off.
        var last = prefix.AsSpan().LastIndexOfAnyExcept(byte.MaxValue);
        var to = prefix[..(last + 1)];
        to[last]++;
        return new KeyRange(prefix, to);
    }

    /// <summary>The keys of <see cref="RowKey.RingTable"/> between two hashes, both included.</summary>
    public static KeyRange OfHashes(uint first, uint last) =>
        new(first == 0 ? All.From : RowKey.AfterHash(first - 1), RowKey.AfterHash(last));

    /// <summary>
    /// The keys of <see cref="RowKey.RingTable"/> from the hash <paramref name="begin"/> (exclusive) to
    /// <paramref name="end"/> (inclusive), in ascending order. The range wraps around the ring unless the end is greater
    /// than the beginning.
    /// </summary>
    public static KeyRange[] Of(uint begin, uint end)
    {
        if (begin < end)
        {
            return [new KeyRange(RowKey.AfterHash(begin), RowKey.AfterHash(end))];
        }

        if (begin == end)
        {
            return [OfHashes(0, uint.MaxValue)];
        }

        return [OfHashes(0, end), new KeyRange(RowKey.AfterHash(begin), RowKey.AfterHash(uint.MaxValue))];
    }
}

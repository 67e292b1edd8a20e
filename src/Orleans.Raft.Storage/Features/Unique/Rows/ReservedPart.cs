using Orleans.Raft.Storage.Rows;
using Orleans.Raft.Storage.States;

namespace Orleans.Raft.Storage.Unique;

/// <summary>
/// What a write says of its reservations, in <see cref="GrainCommand.Reserved"/>. Little-endian: the stamp (8), and of
/// each unique index that the writer declares its id (8) and a bit mask (4 + n). The mask has a bit for each of the
/// write's index keys, which is set if the writer has reserved that value under the stamp, or if the value needs none.
/// </summary>
internal sealed record ReservedPart(long Stamp, IReadOnlyList<(ulong Index, ReadOnlyMemory<byte> Mask)> Masks)
{
    /// <summary>That of a state which a restore must store although it could not reserve its values.</summary>
    public static ReservedPart Unchecked { get; } = new(Stamp: 0, []);

    /// <summary>That of a write without the part.</summary>
    public static ReservedPart None { get; } = new(Stamp: -1, []);

    public bool IsUnchecked => Stamp == 0;

    /// <summary>Decodes the part. One that is malformed reserves nothing.</summary>
    public static ReservedPart Decode(ReadOnlyMemory<byte> bytes)
    {
        if (bytes.IsEmpty)
        {
            return None;
        }

        var reader = new ByteReader(bytes);
        var stamp = unchecked((long)reader.UInt64());
        var masks = new List<(ulong, ReadOnlyMemory<byte>)>();
        while (!reader.IsAtEnd && !reader.IsBroken)
        {
            masks.Add((reader.UInt64(), reader.Bytes()));
        }

        return reader.IsAtEnd ? new(stamp, masks) : None;
    }

    /// <summary>The mask of an index's keys.</summary>
    public static byte[] MaskOf(IReadOnlyList<bool> areReserved)
    {
        var mask = new byte[(areReserved.Count + 7) / 8];
        for (var place = 0; place < areReserved.Count; place++)
        {
            mask[place / 8] |= (byte)(areReserved[place] ? 1 << (place % 8) : 0);
        }

        return mask;
    }

    public static bool IsSet(ReadOnlySpan<byte> mask, int place) =>
        place / 8 < mask.Length && (mask[place / 8] & (1 << (place % 8))) != 0;

    public bool Names(ulong index) => Masks.Any(one => one.Index == index);

    public byte[] Encode()
    {
        var writer = new ByteWriter();
        writer.UInt64(unchecked((ulong)Stamp));
        foreach (var (index, mask) in Masks)
        {
            writer.UInt64(index);
            writer.Bytes(mask.Span);
        }

        return writer.ToArray();
    }
}

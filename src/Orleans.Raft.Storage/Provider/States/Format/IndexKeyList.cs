using System.Buffers.Binary;

namespace Orleans.Raft.Storage.States;

/// <summary>The first byte of a stored index key.</summary>
internal enum IndexKeyKind : byte
{
    /// <summary>The state was written without its values, and waits for a builder. Nothing follows.</summary>
    Waiting = 0,

    /// <summary>A builder could not compute the state's values. Nothing follows.</summary>
    Failed = 1,

    /// <summary>The encoded values of an entry follow.</summary>
    Value = 2,
}

/// <summary>
/// The index keys that one state has in one index, each of which has an entry. Little-endian: of each index key its
/// length (2), its
/// <see cref="IndexKeyKind"/> and its values. The values that the index includes come first, in the form of an index
/// key that begins with 255. No real one does, and replicas that know nothing of such values can store the list.
/// </summary>
internal readonly struct IndexKeyList(ReadOnlyMemory<byte> bytes)
{
    private const byte IncludedTag = byte.MaxValue;
    private const int IncludedStart = sizeof(ushort) + 2;

    /// <summary>The list of a state that waits for a builder.</summary>
    public static IndexKeyList Waiting { get; } = new(new byte[] { 1, 0, (byte)IndexKeyKind.Waiting });

    /// <summary>The list of a state whose values can't be computed.</summary>
    public static IndexKeyList Failed { get; } = new(new byte[] { 1, 0, (byte)IndexKeyKind.Failed });

    public ReadOnlyMemory<byte> Bytes => bytes;

    /// <summary>Whether it stands in for values that are not known.</summary>
    public bool IsPending => bytes.Span is [_, _, < (byte)IndexKeyKind.Value, ..];

    /// <summary>The encoded values that each of its entries carries; empty if the index includes none.</summary>
    public ReadOnlyMemory<byte> Included =>
        bytes.Span is [_, _, (byte)IndexKeyKind.Value, IncludedTag, ..]
            ? bytes[IncludedStart..(sizeof(ushort) + BinaryPrimitives.ReadUInt16LittleEndian(bytes.Span))]
            : default;

    /// <summary>The number of its index keys.</summary>
    public int Count
    {
        get
        {
            var count = 0;
            for (var indexKeys = GetEnumerator(); indexKeys.MoveNext(); )
            {
                count++;
            }

            return count;
        }
    }

    /// <summary>Whether the bytes are such a list.</summary>
    public bool IsWellFormed
    {
        get
        {
            var reader = new ByteReader(bytes);
            while (!reader.IsAtEnd)
            {
                if (reader.Bytes(reader.UInt16()).Span is not [(byte)IndexKeyKind.Value, ..])
                {
                    return Is(Waiting) || Is(Failed);
                }
            }

            return bytes.Length <= ushort.MaxValue;
        }
    }

    /// <summary>The list of some encoded values.</summary>
    public static IndexKeyList Of(IReadOnlyList<byte[]> values)
    {
        var size = 0;
        for (var i = 0; i < values.Count; i++)
        {
            size += sizeof(ushort) + 1 + values[i].Length;
        }

        var bytes = new byte[size];
        var writer = new ByteWriter(bytes);
        for (var i = 0; i < values.Count; i++)
        {
            writer.UInt16(checked((ushort)(1 + values[i].Length)));
            writer.Byte((byte)IndexKeyKind.Value);
            writer.Rest(values[i]);
        }

        return new IndexKeyList(bytes);
    }

    /// <summary>The same, with the values that each entry carries.</summary>
    public static IndexKeyList Of(IReadOnlyList<byte[]> values, byte[] included) =>
        Of([
            [IncludedTag, .. included],
            .. values,
        ]);

    /// <summary>Whether both have the same index keys in the same order, and the same included values.</summary>
    public bool Is(IndexKeyList other) => bytes.Span.SequenceEqual(other.Bytes.Span);

    /// <summary>Whether it has an index key.</summary>
    public bool Contains(ReadOnlySpan<byte> indexKey)
    {
        foreach (var own in this)
        {
            if (own.Span.SequenceEqual(indexKey))
            {
                return true;
            }
        }

        return false;
    }

    public Enumerator GetEnumerator() => new(Included.IsEmpty ? bytes : bytes[(IncludedStart + Included.Length)..]);

    /// <summary>Gives the index keys, each with its kind.</summary>
    internal struct Enumerator(ReadOnlyMemory<byte> bytes)
    {
        private ByteReader _reader = new(bytes);

        public ReadOnlyMemory<byte> Current { get; private set; }

        public bool MoveNext() => !(Current = _reader.Bytes(_reader.UInt16())).IsEmpty;
    }
}

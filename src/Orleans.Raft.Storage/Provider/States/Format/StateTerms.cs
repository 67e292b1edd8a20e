namespace Orleans.Raft.Storage.States;

/// <summary>
/// The terms of one state in all its indexes, as a command carries them and a record keeps them. Little-endian: of each
/// index its id (8), a length (2) and its <see cref="TermList"/>.
/// </summary>
internal static class StateTerms
{
    private const int HeaderSize = sizeof(ulong) + sizeof(ushort);

    /// <summary>The terms of an index; null if there is no list for it, which differs from an empty list.</summary>
    public static TermList? Find(ReadOnlyMemory<byte> terms, ulong index)
    {
        for (var reader = new ByteReader(terms); !reader.IsAtEnd && !reader.IsBroken; )
        {
            var id = reader.UInt64();
            var list = reader.Bytes(reader.UInt16());
            if (id == index)
            {
                return new TermList(list);
            }
        }

        return null;
    }

    /// <summary>The bytes that an index's list takes.</summary>
    public static int SizeOf(TermList list) => HeaderSize + list.Bytes.Length;

    /// <summary>The terms with another list for one index.</summary>
    public static byte[] With(ReadOnlyMemory<byte> terms, ulong index, TermList list)
    {
        var bytes = new byte[terms.Length - (Find(terms, index) is { } old ? SizeOf(old) : 0) + SizeOf(list)];
        var writer = new ByteWriter(bytes);
        for (var reader = new ByteReader(terms); !reader.IsAtEnd; )
        {
            var id = reader.UInt64();
            var other = reader.Bytes(reader.UInt16());
            if (id != index)
            {
                Write(ref writer, id, new TermList(other));
            }
        }

        Write(ref writer, index, list);
        return bytes;
    }

    /// <summary>Whether the bytes are such terms, with one list at most for each index.</summary>
    public static bool AreWellFormed(ReadOnlyMemory<byte> terms)
    {
        for (var (reader, read) = (new ByteReader(terms), 0); !reader.IsAtEnd; )
        {
            var id = reader.UInt64();
            var list = new TermList(reader.Bytes(reader.UInt16()));
            if (reader.IsBroken || !list.IsWellFormed || Find(terms[..read], id) is not null)
            {
                return false;
            }

            read += SizeOf(list);
        }

        return true;
    }

    private static void Write(ref ByteWriter writer, ulong index, TermList list)
    {
        writer.UInt64(index);
        writer.UInt16(checked((ushort)list.Bytes.Length));
        writer.Rest(list.Bytes.Span);
    }
}

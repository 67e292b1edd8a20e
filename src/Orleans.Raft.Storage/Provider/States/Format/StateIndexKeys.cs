namespace Orleans.Raft.Storage.States;

/// <summary>
/// The index keys of one state in all its indexes, as a command carries them and a record keeps them. Little-endian: of
/// each index its id (8), a length (2) and its <see cref="IndexKeyList"/>.
/// </summary>
internal static class StateIndexKeys
{
    private const int HeaderSize = sizeof(ulong) + sizeof(ushort);

    /// <summary>The index keys of an index; null if there is no list for it, which differs from an empty list.</summary>
    public static IndexKeyList? Find(ReadOnlyMemory<byte> indexKeys, ulong index)
    {
        for (var reader = new ByteReader(indexKeys); !reader.IsAtEnd && !reader.IsBroken; )
        {
            var id = reader.UInt64();
            var list = reader.Bytes(reader.UInt16());
            if (id == index)
            {
                return new IndexKeyList(list);
            }
        }

        return null;
    }

    /// <summary>The bytes that an index's list takes.</summary>
    public static int SizeOf(IndexKeyList list) => HeaderSize + list.Bytes.Length;

    /// <summary>The index keys with another list for one index.</summary>
    public static byte[] With(ReadOnlyMemory<byte> indexKeys, ulong index, IndexKeyList list)
    {
        var bytes = new byte[indexKeys.Length - (Find(indexKeys, index) is { } old ? SizeOf(old) : 0) + SizeOf(list)];
        var writer = new ByteWriter(bytes);
        for (var reader = new ByteReader(indexKeys); !reader.IsAtEnd; )
        {
            var id = reader.UInt64();
            var other = reader.Bytes(reader.UInt16());
            if (id != index)
            {
                Write(ref writer, id, new IndexKeyList(other));
            }
        }

        Write(ref writer, index, list);
        return bytes;
    }

    /// <summary>Whether the bytes are such index keys, with one list at most for each index.</summary>
    public static bool AreWellFormed(ReadOnlyMemory<byte> indexKeys)
    {
        for (var (reader, read) = (new ByteReader(indexKeys), 0); !reader.IsAtEnd; )
        {
            var id = reader.UInt64();
            var list = new IndexKeyList(reader.Bytes(reader.UInt16()));
            if (reader.IsBroken || !list.IsWellFormed || Find(indexKeys[..read], id) is not null)
            {
                return false;
            }

            read += SizeOf(list);
        }

        return true;
    }

    private static void Write(ref ByteWriter writer, ulong index, IndexKeyList list)
    {
        writer.UInt64(index);
        writer.UInt16(checked((ushort)list.Bytes.Length));
        writer.Rest(list.Bytes.Span);
    }
}

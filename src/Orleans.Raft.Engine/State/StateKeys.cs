using System.Buffers.Binary;

namespace Orleans.Raft.Storage.Engine;

/// <summary>
/// Keys in the database: a kind byte, the generation (big-endian, so that it sorts), then the row's own key.
/// </summary>
internal static class StateKeys
{
    /// <summary>Kind and generation before a row's key.</summary>
    public const int PrefixSize = 9;

    private const byte AppliedKind = 1;
    private const byte RowKind = 2;

    /// <summary>The key of the id of the store that owns the database.</summary>
    public static ReadOnlySpan<byte> Owner => [0];

    /// <summary>First key of the applied records.</summary>
    public static ReadOnlySpan<byte> FirstApplied => [AppliedKind];

    public static byte[] Applied(long generation) => Prefix(AppliedKind, generation);

    /// <summary>First key that a generation's rows can have.</summary>
    public static byte[] FirstRow(long generation) => Prefix(RowKind, generation);

    public static void WriteRow(Span<byte> into, long generation, ReadOnlySpan<byte> key)
    {
        Write(into, RowKind, generation);
        key.CopyTo(into[PrefixSize..]);
    }

    /// <summary>True and the generation, if the key is one of an applied record.</summary>
    public static bool TryReadApplied(ReadOnlySpan<byte> key, out long generation)
    {
        var isOne = key.Length == PrefixSize && key[0] == AppliedKind;
        generation = isOne ? BinaryPrimitives.ReadInt64BigEndian(key[1..]) : 0;
        return isOne;
    }

    /// <summary>True and the generation, if the key is one of a row.</summary>
    public static bool TryReadRow(ReadOnlySpan<byte> key, out long generation)
    {
        var isOne = key.Length >= PrefixSize && key[0] == RowKind;
        generation = isOne ? BinaryPrimitives.ReadInt64BigEndian(key[1..]) : 0;
        return isOne;
    }

    private static byte[] Prefix(byte kind, long generation)
    {
        var key = new byte[PrefixSize];
        Write(key, kind, generation);
        return key;
    }

    private static void Write(Span<byte> into, byte kind, long generation)
    {
        into[0] = kind;
        BinaryPrimitives.WriteInt64BigEndian(into[1..], generation);
    }
}

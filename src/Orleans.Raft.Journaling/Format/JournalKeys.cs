using System.Buffers.Binary;
using System.IO.Hashing;
using Orleans.Raft.Storage.Rows;

namespace Orleans.Raft.Journaling;

/// <summary>
/// The keys of journals' rows. A head's name is the journal's id in big-endian UTF-16 and two zero bytes, so heads sort
/// as Orleans compares ids. The XXH128 of that name gives the hash of all the journal's rows (4), and stands for the id
/// in the other keys (12). The format is on disk and must never change.
/// </summary>
internal static class JournalKeys
{
    /// <summary>The longest id, in characters. A backup takes keys of up to 65,535 bytes.</summary>
    public const int MaxIdLength = 32_000;

    /// <summary>One <see cref="JournalHead"/> for each journal. It sorts before the journal's parts.</summary>
    private const byte Heads = StoredTags.JournalRows.Heads;

    /// <summary>By journal, run (8) and number (4): a checksum (8) and bytes of the journal.</summary>
    private const byte Parts = StoredTags.JournalRows.Parts;

    /// <summary>By journal and run: a <see cref="LooseRun"/>.</summary>
    public const byte Loose = StoredTags.JournalRows.Loose;

    private const int DigestSize = 12;

    /// <summary>The loose rows of all loose runs.</summary>
    public static KeyRange AllLoose => KeyRange.OfPrefix([Loose]);

    /// <summary>The key of a journal's head.</summary>
    /// <exception cref="ArgumentException">The id is too long.</exception>
    public static byte[] HeadOf(string id)
    {
        if (id.Length > MaxIdLength)
        {
            throw new ArgumentException(
                $"The journal id '{id.AsSpan(0, 100)}…' has {id.Length} characters; it may have {MaxIdLength}.",
                nameof(id)
            );
        }

        byte[] name = [.. Encode(id), 0, 0];
        return RowKey.Create(Heads, BinaryPrimitives.ReadUInt32BigEndian(XxHash128.Hash(name)), name);
    }

    /// <summary>The id in a head's key.</summary>
    public static string IdOf(ReadOnlySpan<byte> head)
    {
        var name = RowKey.NameOf(head);
        var id = new char[(name.Length / 2) - 1];
        for (var i = 0; i < id.Length; i++)
        {
            id[i] = (char)BinaryPrimitives.ReadUInt16BigEndian(name[(2 * i)..]);
        }

        return new string(id);
    }

    /// <summary>A range with the heads of all ids that have a prefix and lie between two bounds. It may have more.</summary>
    public static KeyRange HeadsOf(string? prefix, string? first, string? last)
    {
        var range = KeyRange.OfPrefix([Heads, .. Encode(prefix)]);

        // Cut at a zero, which would sort like the end of a shorter id.
        byte[] from = [Heads, .. Encode(first?.Split('\0')[0])];
        byte[] to = last is null ? [Heads + 1] : [Heads, .. Encode(last.Split('\0')[0]), 0, 1];
        return new KeyRange(
            range.From.Span.SequenceCompareTo(from) < 0 ? from : range.From,
            range.To.Span.SequenceCompareTo(to) > 0 ? to : range.To
        );
    }

    /// <summary>All parts of a journal, including those of loose runs.</summary>
    public static KeyRange PartsOf(ReadOnlySpan<byte> head) => KeyRange.OfPrefix(Create(Parts, head, 0));

    /// <summary>The key of a part.</summary>
    public static byte[] PartOf(ReadOnlySpan<byte> head, ulong run, int number)
    {
        var key = Create(Parts, head, sizeof(ulong) + sizeof(int));
        BinaryPrimitives.WriteUInt64BigEndian(key.AsSpan(RowKey.HashEnd + DigestSize), run);
        BinaryPrimitives.WriteInt32BigEndian(key.AsSpan(^sizeof(int)..), number);
        return key;
    }

    /// <summary>The run and the number in a part's key.</summary>
    public static (ulong Run, int Number) PlaceOf(ReadOnlySpan<byte> part) =>
        (
            BinaryPrimitives.ReadUInt64BigEndian(part[(RowKey.HashEnd + DigestSize)..]),
            BinaryPrimitives.ReadInt32BigEndian(part[^sizeof(int)..])
        );

    /// <summary>The key of a run's loose row.</summary>
    public static byte[] LooseOf(ReadOnlySpan<byte> head, ulong run)
    {
        var key = Create(Loose, head, sizeof(ulong));
        BinaryPrimitives.WriteUInt64BigEndian(key.AsSpan(^sizeof(ulong)..), run);
        return key;
    }

    /// <summary>The parts of the run that a loose row is about.</summary>
    public static KeyRange PartsOfLoose(ReadOnlySpan<byte> looseRow) => KeyRange.OfPrefix([Parts, .. looseRow[1..]]);

    private static byte[] Create(byte table, ReadOnlySpan<byte> head, int more)
    {
        var key = new byte[RowKey.HashEnd + DigestSize + more];
        key[0] = table;
        XxHash128.Hash(RowKey.NameOf(head), key.AsSpan(1));
        return key;
    }

    private static byte[] Encode(ReadOnlySpan<char> text)
    {
        var bytes = new byte[2 * text.Length];
        for (var i = 0; i < text.Length; i++)
        {
            BinaryPrimitives.WriteUInt16BigEndian(bytes.AsSpan(2 * i), text[i]);
        }

        return bytes;
    }
}

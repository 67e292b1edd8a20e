using System.Buffers;
using System.Globalization;

namespace Orleans.Raft.Storage.Rows;

/// <summary>
/// Identifies the write that made a record: its command's position in the group's log, and the group's incarnation. Not
/// a counter: a counter depends on results, so equal numbers could come to mean different values
/// (docs/safety/commands.md#verdicts). Its text is the ETag: <c>500.3-00c0ffee00c0ffee</c>.
/// </summary>
/// <param name="Incarnation">The group's incarnation; a group that was created again, or one that took a slot over, has
/// another.</param>
/// <param name="Index">Index of the entry.</param>
/// <param name="Offset">Number of the command within the entry.</param>
internal readonly record struct RecordVersion(ulong Incarnation, long Index, int Offset)
{
    /// <summary>Bytes of <see cref="RecordVersionBytes"/>.</summary>
    public const int Size = sizeof(ulong) + sizeof(long) + sizeof(int);

    private static readonly SearchValues<char> Characters = SearchValues.Create("0123456789abcdef.-");

    /// <inheritdoc/>
    public override string ToString() =>
        string.Create(CultureInfo.InvariantCulture, $"{Index}.{Offset}-{Incarnation:x16}");

    /// <summary>True when the log has this version's command after the other one's.</summary>
    public bool IsAfter(RecordVersion other) => (Index, Offset).CompareTo((other.Index, other.Offset)) > 0;

    /// <summary>Parses exactly what <see cref="ToString"/> prints, and rejects any other text.</summary>
    public static bool TryParse(ReadOnlySpan<char> text, out RecordVersion version)
    {
        version = default;
        var dot = text.IndexOf('.');
        var dash = text.IndexOf('-');
        if (
            dot <= 0
            || dash <= dot + 1
            || text.Length - dash - 1 != 16
            || !long.TryParse(text[..dot], NumberStyles.None, CultureInfo.InvariantCulture, out var index)
            || !int.TryParse(text[(dot + 1)..dash], NumberStyles.None, CultureInfo.InvariantCulture, out var offset)
            || !ulong.TryParse(
                text[(dash + 1)..],
                NumberStyles.AllowHexSpecifier,
                CultureInfo.InvariantCulture,
                out var incarnation
            )
        )
        {
            return false;
        }

        version = new RecordVersion(incarnation, index, offset);

        // Leading zeros ("007.3-…") and upper-case digits are rejected, so each version has only one text.
        return (text[0] != '0' || dot == 1)
            && (text[dot + 1] != '0' || dash == dot + 2)
            && !text.ContainsAnyExcept(Characters);
    }
}

/// <summary>The encoding of a <see cref="RecordVersion"/>.</summary>
internal static class RecordVersionBytes
{
    public static RecordVersion Version(this ref ByteReader reader) =>
        new(reader.UInt64(), unchecked((long)reader.UInt64()), reader.Int32());

    public static void Version(this ref ByteWriter writer, RecordVersion value)
    {
        writer.UInt64(value.Incarnation);
        writer.UInt64(unchecked((ulong)value.Index));
        writer.Int32(value.Offset);
    }
}

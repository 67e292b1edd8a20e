using System.Buffers;
using System.Text;
using Google.Protobuf;
using Orleans.Journaling;
using Orleans.Raft.Storage.Rows;

namespace Orleans.Raft.Journaling;

/// <summary>Translates between Orleans' metadata and a journal's head.</summary>
internal static class JournalProperties
{
    /// <summary>Checks a caller's changes by Orleans' rules, and copies them.</summary>
    /// <exception cref="ArgumentException">A name is reserved or invalid, or the properties are too large.</exception>
    public static JournalUpdate ToUpdate(IReadOnlyDictionary<string, string>? set, IEnumerable<string>? remove)
    {
        var update = new JournalUpdate();
        var checkedSet = new JournalMetadata(null, null, set).Properties;
        foreach (var (name, value) in checkedSet)
        {
            update.Set.Add(new JournalProperty { Name = Whole(name, name), Value = Whole(value, name) });
        }

        foreach (var name in remove ?? [])
        {
            // Orleans' constructor is the only public check of a name.
            _ = new JournalMetadata(null, null, new Dictionary<string, string> { [name] = "" });
            update.Remove.Add(
                checkedSet.ContainsKey(name)
                    ? throw new ArgumentException(
                        $"The property '{name}' can't be both set and removed.",
                        nameof(remove)
                    )
                    : Whole(name, name)
            );
        }

        return update.CalculateSize() <= JournalMachine.MaxPropertyBytes ? update : throw TooLarge();
    }

    /// <summary>Whether a head has all changes of an update.</summary>
    public static bool Has(JournalHead head, JournalUpdate update) =>
        update.Set.All(head.Properties.Contains) && !head.Properties.Any(one => update.Remove.Contains(one.Name));

    /// <summary>The error for properties beyond the limit.</summary>
    public static ArgumentException TooLarge() =>
        new(
            $"A journal's properties may take {JournalMachine.MaxPropertyBytes} bytes together. Store large values in the "
                + "journal itself. Nothing was changed."
        );

    /// <summary>The metadata in a head.</summary>
    public static JournalMetadata ToMetadata(JournalHead head) =>
        new(
            head.FormatKey.Length == 0 ? null : head.FormatKey,
            TextOf(head.Etag),
            head.Properties.ToDictionary(static one => one.Name, static one => one.Value, StringComparer.Ordinal)
        );

    /// <summary>A version as an ETag; null for none.</summary>
    public static string? TextOf(ByteString version)
    {
        var reader = new ByteReader(version.Memory);
        return version.IsEmpty ? null : reader.Version().ToString();
    }

    /// <summary>An ETag as a version. A text that is no ETag gives bytes that match no journal.</summary>
    public static ByteString Parse(string etag)
    {
        var bytes = new byte[RecordVersion.Size];
        if (RecordVersion.TryParse(etag, out var version))
        {
            var writer = new ByteWriter(bytes);
            writer.Version(version);
        }

        return ByteString.CopyFrom(bytes);
    }

    // UTF-8 would replace half of a surrogate pair, and the caller would read back something else.
    private static string Whole(string text, string name)
    {
        for (var rest = text.AsSpan(); !rest.IsEmpty; )
        {
            rest =
                Rune.DecodeFromUtf16(rest, out _, out var length) is OperationStatus.Done
                    ? rest[length..]
                    : throw new ArgumentException(
                        $"The property '{name}' is not valid Unicode: it has half of a surrogate pair.",
                        nameof(text)
                    );
        }

        return text;
    }
}

using System.Buffers;
using System.IO.Pipelines;
using System.Text;
using System.Text.Unicode;

namespace KeyValueStore;

/// <summary>
/// Lines of <c>key TAB value</c> as editors and spreadsheets save them. What has one meaning is understood: a byte order
/// mark, UTF-16, the line ends of all systems, empty lines. What would be stored as something else than was meant is
/// refused before the first line is stored.
/// </summary>
internal sealed class SavedText
{
    /// <summary>How much of a text is looked at before its first line is taken.</summary>
    private const int HeadBytes = 64 * 1024;

    private const string ByteForByte = "If it is what you mean, send it to /import?raw=1.";

    /// <summary>A sender that waits for the answer to its first lines sends no more than them.</summary>
    private static readonly TimeSpan SendersPause = TimeSpan.FromMilliseconds(200);

    private static readonly string[] KeyTitles = ["key", "keys", "name", "id", "package"];
    private static readonly string[] ValueTitles = ["value", "values", "description", "text", "data"];

    private readonly List<string> _notes = [];

    private SavedText(PipeReader lines)
    {
        Lines = lines;
    }

    /// <summary>The lines, in UTF-8 where they were text, from the first one on.</summary>
    public PipeReader Lines { get; private set; }

    /// <summary>What ends a line.</summary>
    public byte LineEnd { get; private init; } = (byte)'\n';

    /// <summary>True for a text that is taken byte for byte.</summary>
    public bool IsRaw { get; private init; }

    /// <summary>How it differed from the plain form, for the answer.</summary>
    public IReadOnlyList<string> Notes => _notes;

    /// <summary>Lines of exactly the form that an export has; every other byte belongs to a key or value.</summary>
    public static SavedText Raw(PipeReader lines) => new(lines) { IsRaw = true };

    /// <summary>Finds out how a text was saved.</summary>
    /// <param name="codePage">The encoding that the sender names, such as windows-1252. A byte order mark goes first.</param>
    /// <exception cref="UsageException">It can't be meant as it is; nothing was taken from it.</exception>
    public static async Task<SavedText> OpenAsync(
        PipeReader lines,
        string? codePage,
        CancellationToken cancellationToken
    )
    {
        var notes = new List<string>();
        var head = await PeekAsync(lines, cancellationToken);
        var (encoding, mark) = EncodingOf(head);
        var named = encoding is null && mark == 0 && codePage is not null ? FindCodePage(codePage) : null;
        if ((encoding ?? named) is { } other)
        {
            await SkipAsync(lines, mark, cancellationToken);
            lines = PipeReader.Create(
                Encoding.CreateTranscodingStream(lines.AsStream(leaveOpen: true), other, new UTF8Encoding(false))
            );
            notes.Add($"read as {named?.WebName ?? "UTF-16"}");
            head = await PeekAsync(lines, cancellationToken);
        }
        else if (mark > 0)
        {
            await SkipAsync(lines, mark, cancellationToken);
            notes.Add("without its byte order mark");
            head = head[mark..];
        }

        var isOldMac = !head.Contains((byte)'\n') && head.AsSpan().TrimEnd((byte)'\r').Contains((byte)'\r');
        if (isOldMac)
        {
            notes.Add("a carriage return ends its lines");
        }

        var text = new SavedText(lines) { LineEnd = isOldMac ? (byte)'\r' : (byte)'\n' };
        text._notes.AddRange(notes);
        return (text.FindCodePageText(head) ?? text.FindObjection(head)) is { } objection
            ? throw new UsageException($"{objection} Nothing was stored.")
            : text;
    }

    /// <summary>What stands before a line end; false for a line that has nothing.</summary>
    public bool TryTrim(ref byte[] line, ref bool hadWindowsEnd)
    {
        if (IsRaw)
        {
            return true;
        }

        if (line is [.., (byte)'\r'])
        {
            line = line[..^1];
            hadWindowsEnd = true;
        }

        // Blanks alone have no tab, tabs alone have no key.
        return line.AsSpan().ContainsAnyExcept((byte)' ') && line.AsSpan().ContainsAnyExcept((byte)'\t');
    }

    /// <summary>
    /// Reads what is there already, which a further read would only give together with more: it was looked at.
    /// </summary>
    public static ValueTask<ReadResult> ReadFirstAsync(PipeReader lines, CancellationToken cancellationToken) =>
        lines.TryRead(out var result) ? ValueTask.FromResult(result) : lines.ReadAsync(cancellationToken);

    private static async Task<byte[]> PeekAsync(PipeReader lines, CancellationToken cancellationToken)
    {
        var isCut = false;
        var result = await lines.ReadAsync(cancellationToken);
        await using (
            var pause = new Timer(_ =>
            {
                Volatile.Write(ref isCut, true);
                lines.CancelPendingRead();
            })
        )
        {
            while (!result.IsCompleted && !result.IsCanceled && result.Buffer.Length < HeadBytes)
            {
                lines.AdvanceTo(result.Buffer.Start, result.Buffer.End);
                pause.Change(SendersPause, Timeout.InfiniteTimeSpan);
                result = await lines.ReadAsync(cancellationToken);
                pause.Change(Timeout.InfiniteTimeSpan, Timeout.InfiniteTimeSpan);
            }
        }

        if (Volatile.Read(ref isCut) && !result.IsCanceled)
        {
            // The pause ended when the read had; it would cancel the next one.
            lines.AdvanceTo(result.Buffer.Start);
            result = await lines.ReadAsync(cancellationToken);
        }

        var head = result.Buffer.Slice(0, Math.Min(result.Buffer.Length, HeadBytes)).ToArray();
        lines.AdvanceTo(result.Buffer.Start);
        return head;
    }

    private static async Task SkipAsync(PipeReader lines, int count, CancellationToken cancellationToken)
    {
        if (count > 0)
        {
            var result = await ReadFirstAsync(lines, cancellationToken);
            lines.AdvanceTo(result.Buffer.GetPosition(count));
        }
    }

    // Null for bytes that are taken as they are. Without a mark UTF-16 shows by the zeros beside the first tab.
    private static (Encoding? Encoding, int Mark) EncodingOf(ReadOnlySpan<byte> head)
    {
        if (head.StartsWith<byte>([0xff, 0xfe, 0, 0]) || head.StartsWith<byte>([0, 0, 0xfe, 0xff]))
        {
            throw new UsageException("This is UTF-32. Save it as UTF-8. Nothing was stored.");
        }

        if (head.StartsWith<byte>([0xef, 0xbb, 0xbf]))
        {
            return (null, 3);
        }

        var tab = head.IndexOf((byte)'\t');
        return head.StartsWith<byte>([0xff, 0xfe]) ? (Encoding.Unicode, 2)
            : head.StartsWith<byte>([0xfe, 0xff]) ? (Encoding.BigEndianUnicode, 2)
            : tab < 2 ? (null, 0)
            : tab % 2 == 0 && HasZeros(head[..(tab + 2)], at: 1) ? (Encoding.Unicode, 0)
            : tab % 2 == 1 && HasZeros(head[..(tab + 1)], at: 0) ? (Encoding.BigEndianUnicode, 0)
            : (null, 0);
    }

    // Null for UTF-8, whose bytes are taken as they are.
    private static Encoding? FindCodePage(string name)
    {
        try
        {
            var found = CodePagesEncodingProvider.Instance.GetEncoding(name) ?? Encoding.GetEncoding(name);
            return found is UTF8Encoding ? null : found;
        }
        catch (Exception exception) when (exception is ArgumentException or NotSupportedException)
        {
            throw new UsageException(
                $"'{name}' is no encoding that is known here; windows-1252 is one. Nothing was stored."
            );
        }
    }

    private static bool HasZeros(ReadOnlySpan<byte> bytes, int at)
    {
        for (var i = 0; i < bytes.Length; i++)
        {
            if ((bytes[i] == 0) != (i % 2 == at))
            {
                return false;
            }
        }

        return true;
    }

    // The bytes don't tell which code page a text has, so none is guessed. Control characters show an export with binary
    // values, which is no text and is taken as it is.
    private string? FindCodePageText(byte[] head)
    {
        var status = Utf8.ToUtf16(
            head,
            new char[head.Length],
            out var valid,
            out _,
            replaceInvalidSequences: false,
            isFinalBlock: false
        );
        return status is OperationStatus.InvalidData && !head.Any(each => each is < 0x20 and not (9 or 10 or 13))
            ? $"Line {head.AsSpan(0, valid).Count(LineEnd) + 1} has the byte 0x{head[valid]:X2}, which is not UTF-8; the text "
                + "may be in a code page such as Windows-1252. Save it as UTF-8, or send it to "
                + $"/import?encoding=windows-1252. {ByteForByte}"
            : null;
    }

    private string? FindObjection(byte[] head)
    {
        // The last line of a long head may be cut.
        var end = head.Length < HeadBytes ? head.Length : Array.LastIndexOf(head, LineEnd) + 1;
        var lines = Encoding
            .UTF8.GetString(head, 0, end)
            .Split((char)LineEnd)
            .Select((line, i) => (Number: i + 1, Text: line.TrimEnd('\r'), Fields: line.TrimEnd('\r').Split('\t')))
            .Where(line => line.Text.Trim(' ').Length > 0)
            .ToArray();
        var records = lines.Where(line => line.Fields.Length > 1 && line.Text.Trim('\t').Length > 0).ToArray();
        return lines.Length == 0 ? null
            : records.Length == 0 ? SeparatorOf([.. lines.Select(line => line.Text)])
            : FindTitle(lines, records) ?? FindQuotes(lines, records) ?? FindColumns(records);
    }

    private static string? SeparatorOf(string[] lines) =>
        new[] { (';', "semicolons"), (',', "commas") }
            .Where(each => lines.All(line => line.Contains(each.Item1)))
            .Select(each =>
                $"Its lines have {each.Item2} and no tabs. Key and value are separated by a tab: save it as text with tabs."
            )
            .FirstOrDefault();

    private static string? FindTitle(
        (int Number, string Text, string[] Fields)[] lines,
        (int Number, string Text, string[] Fields)[] records
    )
    {
        var first = lines[0];
        var rest = lines[1..];
        var isTitle =
            first.Fields.Length == 1
            || (first.Fields is [_, ""] && rest is [{ Text: var next }, ..] && next.Trim('\t').Length == 0)
            || (
                records.Length > 1
                && first.Fields is [var key, var value]
                && KeyTitles.Contains(key.Trim(), StringComparer.OrdinalIgnoreCase)
                && ValueTitles.Contains(value.Trim(), StringComparer.OrdinalIgnoreCase)
            );
        return isTitle
            ? $"Line {first.Number}, '{Shown(first.Text)}', looks like a title and no record. Remove it. {ByteForByte}"
            : null;
    }

    private static string? FindQuotes(
        (int Number, string Text, string[] Fields)[] lines,
        (int Number, string Text, string[] Fields)[] records
    )
    {
        var quoted = Array.TrueForAll(records, record => IsQuoted(record.Fields[0]))
            ? records[0]
            : Array.Find(records, record => HasQuoting(record.Fields, lines));
        return quoted.Fields is null
            ? null
            : $"Line {quoted.Number}, '{Shown(quoted.Text)}', has the quotes of a spreadsheet, which would be stored with "
                + $"the value. Save it without quotes, and write a tab or line end within a value as \\t or \\n. {ByteForByte}";
    }

    // Quotes that are doubled within, or that hold a tab or a line end together. A JSON text has none of these.
    private static bool HasQuoting(string[] fields, (int Number, string Text, string[] Fields)[] lines) =>
        fields.Skip(1).Any(field => IsQuoted(field) && IsDoubled(field[1..^1]))
        || (fields.Length > 2 && fields[1].StartsWith('"') && fields[^1].EndsWith('"') && !IsQuoted(fields[1]))
        || (
            fields is [_, ['"', .. var open]]
            && !open.Contains('"')
            && Array.Exists(lines, line => line.Fields.Length == 1 && line.Text.EndsWith('"'))
        );

    private static bool IsQuoted(string field) => field.Length > 1 && field[0] == '"' && field[^1] == '"';

    private static bool IsDoubled(string inner) =>
        inner.Contains("\"\"", StringComparison.Ordinal)
        && !inner.Replace("\"\"", "", StringComparison.Ordinal).Contains('"');

    private static string? FindColumns((int Number, string Text, string[] Fields)[] records) =>
        Array.TrueForAll(records, record => record.Fields.Length > 2)
            ? $"Its lines have {records[0].Fields.Length} columns. Keep two, key and value; a tab within a value is \\t."
            : null;

    private static string Shown(string text) =>
        (text.Length <= 60 ? text : text[..60] + "…").Replace("\t", "<TAB>", StringComparison.Ordinal);
}

using System.Buffers;
using System.CommandLine;
using System.Diagnostics;
using System.IO.Pipelines;
using System.Runtime.CompilerServices;
using System.Text;
using System.Text.Json.Nodes;
using static Orleans.Raft.Tool.RemoteCommands;

namespace Orleans.Raft.Tool;

/// <summary><c>orleans-raft state import</c>: sends a file of JSON Lines in parts, one after another.</summary>
internal sealed class StateImportCommand
{
    private const int PartBytes = 4 << 20;
    private const int PartLines = 20_000;

    // What a request takes, less a part.
    private const int MaxLineBytes = 60 << 20;

    private static readonly string[] Counts = ["read", "written", "kept", "cleared", "untraced", "erased", "refused"];

    private readonly Argument<string> _file = Word(
        "file",
        "JSON Lines as 'state export' writes them, or - for standard input."
    );
    private readonly Option<string> _provider = Text("--provider", "The storage provider. Default: each line's.");
    private readonly Option<string> _mode = Text(
            "--mode",
            "Default: add-missing, which keeps existing and cleared states."
        )
        .AcceptOnlyFromAmong("add-missing", "restore-cleared", "keep-cleared", "replace");
    private readonly Option<bool> _dryRun = Flag("--dry-run", "Check and count the lines, and write nothing.");
    private readonly Option<bool> _includeErased = Flag("--include-erased", "Also import grains that were erased.");
    private readonly Option<uint> _fromLine = new("--from-line") { Description = "Resume an import at this line." };

    public Command Create(RemoteCommands commands) =>
        commands.Make(
            "import",
            "Writes states from JSON Lines.",
            [_file, _provider, _mode, _dryRun, _includeErased, _fromLine, commands.Yes],
            session => RunAsync(session, commands)
        );

    private static string Describe(JsonNode row) =>
        $"Line {row["line"]}{(row["grain"] is null ? "" : $", {row["grain"]}")}: "
        + row.Text("reason") switch
        {
            "kept" => "skipped, because the state exists.",
            "cleared" => "skipped, because the state was cleared.",
            "untraced" => "skipped, because the state may have been cleared.",
            "erased" => "skipped, because the grain was erased.",
            _ => $"refused. {row["error"]}",
        };

    private static string Describe(Dictionary<string, long> totals) =>
        string.Join(
            ", ",
            Counts
                .Where(name => totals[name] > 0 || name is "read" or "written" or "refused")
                .Select(name => $"{NumericText.Of(totals[name])} {name}")
        );

    // Windows PowerShell saves the output of a command as UTF-16.
    private static async Task<PipeReader> AsUtf8Async(Stream input, CancellationToken interrupted)
    {
        var reader = PipeReader.Create(input, new(bufferSize: 64 << 10));
        var start = (await reader.ReadAtLeastAsync(2, interrupted)).Buffer;
        var encoding = start.Slice(0, Math.Min(2, start.Length)).ToArray() switch
        {
            [0xff, 0xfe] => Encoding.Unicode,
            [0xfe, 0xff] => Encoding.BigEndianUnicode,
            _ => null,
        };
        reader.AdvanceTo(start.Start);
        return encoding is null
            ? reader
            : PipeReader.Create(Encoding.CreateTranscodingStream(reader.AsStream(), encoding, Encoding.UTF8));
    }

    // Whole lines from one on, with the number of the line that follows them.
    private static async IAsyncEnumerable<(byte[] Lines, long Next)> PartsAsync(
        PipeReader reader,
        long first,
        [EnumeratorCancellation] CancellationToken interrupted
    )
    {
        var part = new ArrayBufferWriter<byte>();
        var next = 1L;
        for (var isAtEnd = false; !isAtEnd; )
        {
            var read = await reader.ReadAtLeastAsync(1, interrupted);
            var rest = read.Buffer;
            isAtEnd = read.IsCompleted;
            while (!rest.IsEmpty)
            {
                var end = rest.PositionOf((byte)'\n');
                if (end is null && !isAtEnd)
                {
                    break;
                }

                var cut = end is { } found ? rest.GetPosition(1, found) : rest.End;
                if (next++ >= first)
                {
                    part.Write(rest.Slice(0, cut).ToArray());
                }

                rest = rest.Slice(cut);
                if (part.WrittenCount >= PartBytes || (part.WrittenCount > 0 && next % PartLines == 1))
                {
                    yield return (part.WrittenSpan.ToArray(), next);
                    part.ResetWrittenCount();
                }
            }

            if (rest.Length > MaxLineBytes)
            {
                throw new CommandException(
                    ExitCode.Failed,
                    $"Line {next} is too long. Write one state on each line, and no JSON array."
                );
            }

            reader.AdvanceTo(rest.Start, rest.End);
        }

        yield return (part.WrittenSpan.ToArray(), next);
    }

    private async Task<int> RunAsync(Session session, RemoteCommands commands)
    {
        var path = session.Get(_file) is "-" ? null : OutputFile.RequireLocal(session.Get(_file)!);
        if (session.Get(_mode) is "replace" && !session.Get(_dryRun))
        {
            if (path is null && !session.Get(commands.Yes))
            {
                throw new CommandException(ExitCode.Misused, "add --yes to replace states from standard input.");
            }

            await session.ConfirmAsync("Existing states will be overwritten. Only a backup can bring them back.");
        }

        var totals = Counts.ToDictionary(static name => name, static _ => 0L);
        var line = Math.Max(1L, session.Get(_fromLine));
        var isDone = false;
        try
        {
            await using var input = path is null ? session.Terminal.OpenInput() : File.OpenRead(path);
            var reader = await AsUtf8Async(input, session.Interrupted);
            var quiet = Stopwatch.StartNew();
            await foreach (var (lines, next) in PartsAsync(reader, line, session.Interrupted))
            {
                var answer = await SendAsync(session, lines, line);
                Array.ForEach(answer.Items("skipped"), row => session.Note(Describe(row)));
                Array.ForEach(Counts, name => totals[name] += answer.Number(name) ?? 0);
                line = Math.Max(line, next);
                if (quiet.Elapsed >= JobMonitor.LineInterval)
                {
                    session.Note($"Before line {line}: {Describe(totals)}.");
                    quiet.Restart();
                }
            }

            isDone = true;
        }
        catch (Exception exception) when (exception is IOException or UnauthorizedAccessException)
        {
            throw new CommandException(ExitCode.Failed, $"The lines cannot be read: {exception.Message}");
        }
        finally
        {
            if (!isDone && totals["read"] > 0)
            {
                session.Note($"Before line {line}: {Describe(totals)}. To resume, add --from-line {line}.");
            }
        }

        var title = session.Get(_dryRun) ? "Nothing was written. An import would end with" : "States";
        session.Show(new JsonObject(totals.Select(one => KeyValuePair.Create(one.Key, (JsonNode?)one.Value))), _ =>
            session.Line($"{title}: {Describe(totals)}.")
        );
        return totals["refused"] == 0 ? ExitCode.Done : ExitCode.Failed;
    }

    private Task<JsonNode> SendAsync(Session session, byte[] lines, long firstLine) =>
        session.Client.PostAsync(
            "states/import",
            lines,
            ("firstLine", $"{firstLine}"),
            ("provider", session.Get(_provider)),
            ("mode", session.Get(_mode)),
            ("dryRun", session.Get(_dryRun) ? "true" : null),
            ("includeErased", session.Get(_includeErased) ? "true" : null)
        );
}

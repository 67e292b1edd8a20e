using System.Buffers;
using System.IO.Pipelines;
using System.Text;
using System.Text.Json;
using System.Text.Json.Nodes;

namespace Orleans.Raft.Tool;

/// <summary>
/// Copies an export from the silos to a writer. A silo sends all states in one answer, whose last line says whether
/// they are complete. If they are not, or the answer breaks off, the copy asks for the states after the last one that
/// it has written. Any silo can continue there. Each answer must bring a state, so a lasting failure ends the copy.
/// </summary>
/// <param name="session">The command.</param>
/// <param name="prefix">The prefix of the keys; null for all.</param>
/// <param name="filters">The route's other arguments.</param>
internal sealed class ExportCopy(Session session, string? prefix, (string Name, string? Value)[] filters)
{
    private const int BufferBytes = 64 << 10;

    private bool _hasExplainedPrefix = string.IsNullOrEmpty(prefix);
    private string? _lastId;

    public long States { get; private set; }

    /// <summary>The states that have only their bytes.</summary>
    public long WithoutJson { get; private set; }

    /// <exception cref="CommandException">No silo could continue the export.</exception>
    public async Task WriteAsync(TextWriter output)
    {
        JsonNode end;
        do
        {
            end = await session.Client.GetLinesAsync(
                "states/lines",
                answer => CopyAsync(answer, output),
                [.. filters, ("prefix", prefix), ("after", _lastId)]
            );
        } while (end["next"] is not null);
    }

    // Returns the last line, or one that stands for it if the answer has broken off.
    private async Task<JsonNode> CopyAsync(Stream answer, TextWriter output)
    {
        var before = States;
        var reader = PipeReader.Create(answer, new(bufferSize: BufferBytes));
        var lines = new StringBuilder();
        try
        {
            while (true)
            {
                var read = await ReadAsync(reader);
                var rest = read.Buffer;
                var end = TakeLines(ref rest, lines);
                reader.AdvanceTo(rest.Start, rest.End);
                await output.WriteAsync(lines.ToString());
                session.Terminal.HasResult |= output == session.Terminal.Output && lines.Length > 0;
                lines.Clear();
                if (end is not null)
                {
                    return end;
                }

                if (read.IsCompleted)
                {
                    throw new HttpRequestException("Its export has ended without the last line.");
                }
            }
        }
        catch (HttpRequestException) when (States > before)
        {
            return new JsonObject { ["next"] = _lastId };
        }
        finally
        {
            await reader.CompleteAsync();
        }
    }

    // An IOException from here would be taken for one of the output file.
    private async Task<ReadResult> ReadAsync(PipeReader reader)
    {
        using var limit = CancellationTokenSource.CreateLinkedTokenSource(session.Interrupted);
        limit.CancelAfter(AdminClient.ReadTimeout);
        try
        {
            return await reader.ReadAsync(limit.Token);
        }
        catch (Exception exception) when (exception is IOException or OperationCanceledException)
        {
            session.Interrupted.ThrowIfCancellationRequested();
            throw new HttpRequestException(limit.IsCancellationRequested ? "timed out" : exception.Message);
        }
    }

    // Moves the complete lines of states from the bytes to the text. Returns the last line if it is among them.
    private JsonNode? TakeLines(ref ReadOnlySequence<byte> bytes, StringBuilder lines)
    {
        while (bytes.PositionOf((byte)'\n') is { } end)
        {
            var line = bytes.Slice(0, end);
            bytes = bytes.Slice(line.Length + 1);
            var text = Encoding.UTF8.GetString(line);
            using var parsed = JsonDocument.Parse(line, new() { MaxDepth = JsonFields.MaxDepth });
            if (!parsed.RootElement.TryGetProperty("id"u8, out var id))
            {
                return JsonNode.Parse(text);
            }

            lines.Append(Terminal.Printable(text)).Append('\n');
            _lastId = id.GetString();
            Count(parsed.RootElement);
        }

        return null;
    }

    private void Count(JsonElement state)
    {
        States++;
        if (state.TryGetProperty("note"u8, out _))
        {
            WithoutJson++;
        }

        if (!_hasExplainedPrefix)
        {
            _hasExplainedPrefix = session.NotePrefix(prefix, [JsonObject.Create(state)!]);
        }
    }
}

using System.Buffers;
using System.Text.Json;
using System.Text.Json.Serialization;
using Microsoft.AspNetCore.Http;
using Orleans.Raft.Hosting;

namespace Orleans.Raft.Admin;

/// <summary>
/// Sends an export as one answer of JSON Lines.
/// <para>
/// An answer's status leaves with its first bytes, so it can't report a later failure, and a proxy may make a broken
/// answer look complete. So the last line is no state, and has <c>next</c> as a page does. It is null after all states.
/// After a failure it is the id of the last state, with which the caller asks again. A failure before the first state
/// is an ordinary error, so a lasting one reaches the caller with its status.
/// </para>
/// </summary>
/// <param name="states">The states, in the order of their ids.</param>
/// <param name="time">The clock.</param>
/// <param name="stopping">Ends the answer, for which the web server would otherwise wait when it stops.</param>
internal sealed class ExportStream(
    IAsyncEnumerable<StateValueView> states,
    TimeProvider time,
    CancellationToken stopping
) : IResult
{
    // Lines are sent when they have this size, or this age, so that a slow export does not look like a silent silo.
    private const int ChunkBytes = 64 << 10;
    private static readonly TimeSpan ChunkAge = TimeSpan.FromSeconds(1);

    private readonly ArrayBufferWriter<byte> _chunk = new(ChunkBytes);

    /// <inheritdoc/>
    public async Task ExecuteAsync(HttpContext httpContext)
    {
        var options = AdminJson.Options;
        await using var json = new Utf8JsonWriter(
            _chunk,
            new() { Encoder = options.Encoder, MaxDepth = options.MaxDepth }
        );
        httpContext.Response.ContentType = "application/jsonl; charset=utf-8";
        var sentAt = time.GetTimestamp();
        string? lastId = null;
        var end = new LastLine(Next: null, Reason: null);
        try
        {
            await foreach (var state in states)
            {
                Append(json, new StateLine(state));
                lastId = state.State.Id;
                if (_chunk.WrittenCount >= ChunkBytes || time.GetElapsedTime(sentAt) >= ChunkAge)
                {
                    await SendAsync(httpContext.Response);
                    sentAt = time.GetTimestamp();
                }
            }
        }
        catch (Exception exception) when (lastId is not null && IsExpected(exception))
        {
            end = new LastLine(lastId, AdminProblem.Of(exception, isChange: false).Detail);
        }

        // The caller takes an answer without a last line for broken, and asks another silo.
        if (stopping.IsCancellationRequested)
        {
            httpContext.Abort();
            return;
        }

        Append(json, end);
        await SendAsync(httpContext.Response);
    }

    // Any other exception breaks the answer off, and is logged.
    private static bool IsExpected(Exception exception) =>
        AdminProblem.Of(exception, isChange: false).Status != StatusCodes.Status500InternalServerError;

    private void Append<T>(Utf8JsonWriter json, T line)
    {
        JsonSerializer.Serialize(json, line, AdminJson.Options);
        json.Reset();
        _chunk.Write("\n"u8);
    }

    private async Task SendAsync(HttpResponse response)
    {
        await response.Body.WriteAsync(_chunk.WrittenMemory, stopping);
        _chunk.ResetWrittenCount();
    }

    private sealed record LastLine(string? Next, string? Reason);

    /// <summary>A state as one flat object, which tools for tables can take.</summary>
    private sealed class StateLine(StateValueView shown)
    {
        public string Id => shown.State.Id;

        public string Provider => shown.State.Provider;

        public string Type => shown.State.Type;

        public string Key => shown.State.Key;

        public string Name => shown.State.Name;

        public string? Etag => shown.State.Etag;

        public int Bytes => shown.State.Bytes;

        [JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingNull)]
        public string? ProgramKey => shown.State.ProgramKey;

        public KeyKind KeyKind => shown.State.KeyKind;

        public string Serializer => shown.Serializer;

        public uint SerializerId => shown.SerializerId;

        [JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingNull)]
        public string? ValueType => shown.ValueType;

        public JsonElement? Value => shown.Value;

        [JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingNull)]
        public string? Note => shown.Note;

        [JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingNull)]
        public ReadOnlyMemory<byte>? Payload => shown.Payload;

        [JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingNull)]
        public int? Version => shown.Version;
    }
}

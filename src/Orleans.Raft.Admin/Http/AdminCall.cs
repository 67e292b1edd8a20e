using System.Globalization;
using System.Text.Json;
using System.Text.Json.Nodes;
using Microsoft.AspNetCore.Http;

namespace Orleans.Raft.Admin;

/// <summary>An authorized request, with its arguments and the silo that answers it.</summary>
internal sealed class AdminCall(HttpContext context, Caller caller, AdminSilo silo, JsonObject body, AuditLog audit)
{
    private const int MaxBodyBytes = 256 * 1024;

    public Caller Caller => caller;

    public AdminSilo Silo => silo;

    public HttpContext Context => context;

    public CancellationToken Aborted => context.RequestAborted;

    /// <summary>Reads a request's body, which is empty or a JSON object.</summary>
    public static async Task<JsonObject> ReadBodyAsync(HttpRequest request)
    {
        var read = await request.BodyReader.ReadAtLeastAsync(MaxBodyBytes + 1, request.HttpContext.RequestAborted);
        try
        {
            var reader = new Utf8JsonReader(read.Buffer);
            if (read.Buffer.Length > MaxBodyBytes)
            {
                throw new AdminException(413, $"The body may have at most {MaxBodyBytes} bytes.");
            }

            if (read.Buffer.IsEmpty)
            {
                return [];
            }

            return JsonNode.Parse(ref reader) as JsonObject ?? throw new JsonException("It is another kind of value.");
        }
        catch (JsonException exception)
        {
            throw new AdminException(400, $"The body must be a JSON object. {exception.Message}");
        }
        finally
        {
            request.BodyReader.AdvanceTo(read.Buffer.End);
        }
    }

    /// <summary>An argument from the route, the body or the query string; null if it is missing or empty.</summary>
    public string? Optional(string name)
    {
        // ASP.NET Core decodes everything in a path except slashes.
        var value = (context.Request.RouteValues[name] as string)?.Replace(
            "%2F",
            "/",
            StringComparison.OrdinalIgnoreCase
        )
            ?? body[name]?.ToString()
            ?? context.Request.Query[name].FirstOrDefault();
        return string.IsNullOrEmpty(value) ? null : value;
    }

    public string Required(string name) =>
        Optional(name) ?? throw new AdminException(400, $"The argument '{name}' is missing.");

    /// <summary>An optional argument that is a text or a number.</summary>
    public string? OptionalText(string name) =>
        body[name] is JsonObject or JsonArray
            ? throw new AdminException(400, $"The argument '{name}' must be a text or a number.")
            : Optional(name);

    /// <summary>An optional argument that is true or false.</summary>
    public bool Flag(string name) =>
        Optional(name) switch
        {
            null or "false" => false,
            "true" => true,
            _ => throw new AdminException(400, $"The argument '{name}' must be true or false."),
        };

    /// <summary>An optional argument that is a JSON array, or a text with commas.</summary>
    public string[] Words(string name) =>
        body[name] is JsonArray array ? [.. array.Select(item => $"{item}")] : Optional(name)?.Split(',') ?? [];

    /// <summary>An optional argument that is a JSON array, or a text with one item on each line.</summary>
    public string[] Lines(string name) => body[name] is JsonArray ? Words(name) : Optional(name)?.Split('\n') ?? [];

    /// <summary>A whole number from <paramref name="least"/> to <paramref name="most"/>.</summary>
    public long Number(string name, long least, long most, long? fallback = null)
    {
        if (Optional(name) is null && fallback is { } given)
        {
            return given;
        }

        if (
            long.TryParse(Required(name), NumberStyles.None, CultureInfo.InvariantCulture, out var number)
            && number >= least
            && number <= most
        )
        {
            return number;
        }

        throw new AdminException(400, $"The argument '{name}' must be a whole number from {least} to {most}.");
    }

    /// <summary>Tells the audit log which grain's state the request is for.</summary>
    public void NameState(string type, string key) =>
        audit.NameState(caller, context.Request.Path.ToUriComponent(), type, key);

    /// <summary>Starts a job on behalf of the caller.</summary>
    /// <inheritdoc cref="JobRunner.Start" path="/param"/>
    public Job StartJob(string kind, string title, Func<Job, Task> work) =>
        silo.Jobs.Start(kind, title, caller.Name, work);
}

using System.Text;
using Microsoft.AspNetCore.Connections;
using Microsoft.AspNetCore.Http.Features;

namespace KeyValueStore;

/// <summary>
/// The HTTP surface. Requests are told apart by their raw target, since the decoded path no longer tells <c>a%2Fb</c>
/// from <c>a/b</c>.
/// </summary>
internal sealed partial class HttpApi(SiloCluster cluster, KeyValueClient client, ILogger<HttpApi> logger)
{
    public const int MaxValueBytes = 1024 * 1024;

    public const string ConsolePath = "/admin";

    private const string KeyPrefix = "/kv/";

    /// <summary>Whether a request is for the console or its API, which the library serves.</summary>
    public static bool IsForConsole(HttpContext context) =>
        $"{Target(context).Path}/".StartsWith($"{ConsolePath}/", StringComparison.Ordinal);

    public async Task HandleAsync(HttpContext context)
    {
        try
        {
            await RouteAsync(context);
        }
        catch (BadHttpRequestException exception)
        {
            await Problem.WriteAsync(context, exception.StatusCode, exception.Message);
        }
        catch (Exception exception)
            when (context.RequestAborted.IsCancellationRequested
                || exception is ConnectionResetException or ConnectionAbortedException
            )
        {
            // The caller no longer waits for the answer.
            LogAbandoned(logger, context.Request.Method, exception.Message);
        }
        catch (Exception exception)
        {
            if (!Failure.IsExpected(exception))
            {
                LogUnexpected(logger, exception, context.Request.Method);
            }

            var isRead = IsRead(context.Request.Method);
            await Problem.UnavailableAsync(
                context,
                Failure.Explain(exception),
                isRead ? Failure.Failed : Failure.OutcomeOf(exception)
            );
        }
    }

    [LoggerMessage(
        EventId = 1,
        Level = LogLevel.Error,
        Message = "{Method} has failed unexpectedly, so its outcome is unknown"
    )]
    private static partial void LogUnexpected(ILogger logger, Exception exception, string method);

    [LoggerMessage(EventId = 2, Level = LogLevel.Debug, Message = "{Method} was given up by its caller: {Reason}")]
    private static partial void LogAbandoned(ILogger logger, string method, string reason);

    private Task RouteAsync(HttpContext context)
    {
        var (path, query) = Target(context);
        if (path is "/health/live" or "/health/ready")
        {
            return ReadOnlyAsync(context, () => HealthAsync(context, path["/health/".Length..]));
        }

        if (cluster.IsStopping || !cluster.HasStarted)
        {
            return Problem.UnavailableAsync(
                context,
                cluster.IsStopping ? "This process is stopping." : "The silos are starting.",
                Failure.Failed
            );
        }

        return path switch
        {
            _ when path.StartsWith(KeyPrefix, StringComparison.Ordinal) => HandleKeyAsync(
                context,
                path[KeyPrefix.Length..],
                query
            ),
            "/export" => ReadOnlyAsync(context, () => ExportAsync(context)),
            "/raft/groups" => ReadOnlyAsync(context, () => GroupsAsync(context)),
            _ => Problem.WriteAsync(context, 404, $"Here are /kv/KEY, /export, /raft/groups and {ConsolePath}."),
        };
    }

    private async Task HealthAsync(HttpContext context, string tag)
    {
        var (isWell, text) = await cluster.CheckAsync(tag, context.RequestAborted);
        context.Response.StatusCode = isWell ? 200 : 503;
        context.Response.ContentType = "text/plain; charset=utf-8";
        await context.Response.WriteAsync(text + "\n");
    }

    private async Task GroupsAsync(HttpContext context)
    {
        var groups = await client.Management().GetGroupsAsync();
        await context.Response.WriteAsJsonAsync(
            groups.Select(group => new
            {
                group = $"{group.Name}/{group.Index}",
                leader = group.Leader,
                term = group.Term,
                commit = group.Committed,
                applied = group.Applied,
                replicas = group.Replicas.Select(replica => new
                {
                    silo = replica.Silo,
                    replica = replica.Replica,
                    role = $"{replica.Role}".ToLowerInvariant(),
                    match = replica.Match,
                    applied = replica.Applied,
                    state = replica.State,
                    lag = replica.Lag,
                }),
            })
        );
    }

    private async Task HandleKeyAsync(HttpContext context, string segment, string query)
    {
        var method = context.Request.Method;
        if (!IsRead(method) && !HttpMethods.IsPut(method) && !HttpMethods.IsDelete(method))
        {
            await MethodNotAllowedAsync(context, "GET, HEAD, PUT, DELETE");
        }
        else if (KeyCodec.FromTarget(segment) is not { } key)
        {
            await Problem.WriteAsync(
                context,
                400,
                $"A key is 1 to {KeyCodec.MaxKeyBytes} bytes, percent-escaped in one segment of the path."
            );
        }
        else if (!Condition.TryParse(context.Request.Headers, out var condition))
        {
            await Problem.WriteAsync(context, 400, "If-Match and If-None-Match take * or quoted ETags.");
        }
        else if (!RequestName.TryParse(context.Request.Headers, out var request))
        {
            await Problem.WriteAsync(
                context,
                400,
                $"{RequestName.Header} takes 1 to {RequestName.MaxLength} visible ASCII characters."
            );
        }
        else if (IsRead(method))
        {
            var isLocal = query is "?consistency=local";
            var reading = isLocal
                ? await client.GetLocalAsync(key, context.RequestAborted)
                : await client.GetAsync(key, context.RequestAborted);

            // Conditions count only where there is something that they could be about.
            var outcome =
                reading.Outcome is Outcome.Missing ? Outcome.Missing
                : !condition.IsMatched(reading.ETag) ? Outcome.PreconditionFailed
                : condition.IsNoneMatched(reading.ETag) ? Outcome.NotModified
                : reading.Outcome;
            await AnswerAsync(context, reading with { Outcome = outcome });
        }
        else if (HttpMethods.IsDelete(method))
        {
            await AnswerAsync(context, await client.Grain(key).Delete(condition, request));
        }
        else if (await ReadValueAsync(context) is { } value)
        {
            await AnswerAsync(context, await client.Grain(key).Put(value, condition, request));
        }
        else
        {
            await Problem.WriteAsync(context, 413, $"A value may have {MaxValueBytes} bytes.");
        }
    }

    private static async Task AnswerAsync(HttpContext context, Reading reading)
    {
        var response = context.Response;
        if (reading.ETag is { } etag)
        {
            response.Headers.ETag = $"\"{etag}\"";
        }

        switch (reading.Outcome)
        {
            case Outcome.Found:
                response.ContentType = "application/octet-stream";
                response.ContentLength = reading.Value.Length;
                await response.Body.WriteAsync(reading.Value, context.RequestAborted);
                break;
            case Outcome.Done:
                response.StatusCode = 204;
                break;
            case Outcome.NotModified:
                response.StatusCode = 304;
                break;
            case Outcome.Missing:
                await Problem.WriteAsync(context, 404, "There is no such key.");
                break;
            case Outcome.PreconditionFailed:
                await Problem.WriteAsync(
                    context,
                    412,
                    reading.ETag is null ? "There is no such key." : $"The key's ETag is \"{reading.ETag}\"."
                );
                break;
        }
    }

    /// <summary>The body, or null if it is too large.</summary>
    private static async Task<byte[]?> ReadValueAsync(HttpContext context)
    {
        if (context.Request.ContentLength > MaxValueBytes)
        {
            return null;
        }

        using var value = new MemoryStream((int)(context.Request.ContentLength ?? 0));
        var buffer = new byte[16 * 1024];
        int read;
        while ((read = await context.Request.Body.ReadAsync(buffer, context.RequestAborted)) > 0)
        {
            if (value.Length + read > MaxValueBytes)
            {
                return null;
            }

            value.Write(buffer, 0, read);
        }

        return value.ToArray();
    }

    private async Task ExportAsync(HttpContext context)
    {
        context.Response.ContentType = "text/plain";
        if (HttpMethods.IsHead(context.Request.Method))
        {
            return;
        }

        var output = context.Response.BodyWriter;
        await foreach (var (key, value) in client.ReadAllAsync(context.RequestAborted))
        {
            LineFormat.Escape(key, output);
            Encoding.UTF8.GetBytes("\t", output);
            LineFormat.Escape(value, output);
            Encoding.UTF8.GetBytes("\n", output);
            if (output.UnflushedBytes > 64 * 1024)
            {
                await output.FlushAsync(context.RequestAborted);
            }
        }

        await output.FlushAsync(context.RequestAborted);
    }

    private static (string Path, string Query) Target(HttpContext context)
    {
        var target = context.Features.Get<IHttpRequestFeature>()!.RawTarget;
        if (!target.StartsWith('/') && target.IndexOf("://", StringComparison.Ordinal) is var scheme and > 0)
        {
            var path = target.IndexOf('/', scheme + 3);
            target = path < 0 ? "/" : target[path..];
        }

        var query = target.IndexOf('?');
        return query < 0 ? (target, string.Empty) : (target[..query], target[query..]);
    }

    /// <summary>HEAD is GET whose body the server leaves out.</summary>
    private static bool IsRead(string method) => HttpMethods.IsGet(method) || HttpMethods.IsHead(method);

    private static Task ReadOnlyAsync(HttpContext context, Func<Task> handle) =>
        IsRead(context.Request.Method) ? handle() : MethodNotAllowedAsync(context, "GET, HEAD");

    private static Task MethodNotAllowedAsync(HttpContext context, string allowed)
    {
        context.Response.Headers.Allow = allowed;
        return Problem.WriteAsync(context, 405, $"Allowed here: {allowed}.");
    }
}

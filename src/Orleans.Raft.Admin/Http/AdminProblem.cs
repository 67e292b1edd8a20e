using System.Text.Json;
using Microsoft.AspNetCore.Http;
using Microsoft.AspNetCore.WebUtilities;
using Orleans.Storage;

namespace Orleans.Raft.Admin;

/// <summary>A request that is rejected before it has changed anything.</summary>
internal sealed class AdminException(int status, string message) : Exception(message)
{
    public int Status { get; } = status;
}

/// <summary>A request that has failed after a part of its change may have been stored.</summary>
/// <param name="stored">What may have been stored, and what to do.</param>
/// <param name="cause">The failure.</param>
internal sealed class PartialChangeException(string stored, Exception cause) : Exception(stored, cause);

/// <summary>An error as the HTTP API reports it: problem details of RFC 9457.</summary>
/// <param name="Status">The HTTP status.</param>
/// <param name="Detail">The cause and the remedy.</param>
/// <param name="Outcome"><c>failed</c> if nothing was changed, or <c>unknown</c> if the change may have happened.</param>
internal sealed record AdminProblem(int Status, string Detail, string Outcome = "failed")
{
    public string Type => "about:blank";

    public string Title => ReasonPhrases.GetReasonPhrase(Status);

    /// <summary>Describes an exception of a request, which either reads or changes.</summary>
    public static AdminProblem Of(Exception exception, bool isChange)
    {
        if (exception is PartialChangeException { InnerException: { } cause })
        {
            var problem = Of(cause, isChange);
            return new(problem.Status, $"{exception.Message} The cause: {problem.Detail}", "unknown");
        }

        var doubt = isChange ? "unknown" : "failed";
        return exception switch
        {
            AdminException rejection => new(rejection.Status, rejection.Message),
            BadHttpRequestException bad => new(bad.StatusCode, bad.Message),
            RaftUnavailableException or RaftBusyException or RaftIndexNotReadyException => new(503, exception.Message),
            RaftException or InconsistentStateException => new(409, exception.Message),
            ArgumentException => new(400, exception.Message),
            OutcomeUnknownException or TimeoutException => new(504, exception.Message, doubt),
            OperationCanceledException or ObjectDisposedException => new(503, "The silo is stopping.", doubt),
            OrleansException => new(503, exception.Message, doubt),
            _ => new(500, $"Unexpected {exception.GetType().Name}. The silo's log has the details.", doubt),
        };
    }

    public Task WriteAsync(HttpResponse response)
    {
        response.StatusCode = Status;
        response.ContentType = "application/problem+json";
        return response.WriteAsync(JsonSerializer.Serialize(this, AdminJson.Options));
    }
}

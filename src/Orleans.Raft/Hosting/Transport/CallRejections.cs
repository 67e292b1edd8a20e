using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Logging;
using Orleans.Raft.Replication;
using Orleans.Runtime;
using Orleans.Runtime.Messaging;

namespace Orleans.Raft.Hosting;

/// <summary>
/// Remembers that a grain call filter has rejected one of Raft's calls between silos. To Raft, such a call is a lost
/// message, and the caller of a write would only learn that no majority answers. So the latest rejection is logged, and
/// for a while it is added to the errors that callers get and to the health checks.
/// </summary>
internal sealed partial class CallRejections(IServiceProvider services) : IGroupErrors
{
    private const string Remedy = "Filters must let a call pass if context.IsRaftInternalCall() is true";
    private const int MaxCauseLength = 200;

    // Rejected calls are repeated at least once a second, so a rejection this old has stopped.
    private static readonly TimeSpan Lifetime = TimeSpan.FromSeconds(5);

    private readonly TimeProvider _time = SiloTime.Of(services);
    private readonly ILogger _logger = services.GetSummarizedLog<RaftHost>();
    private volatile Rejection? _latest;
    private volatile Rejection? _latestBatch;

    /// <summary>The latest rejection, here or on another silo, with its remedy; null if there was none lately.</summary>
    public string? Current => TextOf(_latest);

    /// <summary>The latest rejection of an arriving batch by this silo's filters; null if there was none lately.</summary>
    public string? OfBatches => TextOf(_latestBatch);

    /// <summary>
    /// False for the failures of Orleans' messaging and of a silo that starts or stops. The endpoint throws nothing
    /// else, so any other exception is a filter's.
    /// </summary>
    public static bool IsRejection(Exception failure) =>
        failure
            is not (
                OrleansMessageRejectionException
                or SiloUnavailableException
                or ConnectionFailedException
                or TimeoutException
                or OperationCanceledException
                or ObjectDisposedException
                or RaftUnavailableException
            );

    /// <summary>Takes the failure of a call that this silo made, and returns its cause in one line.</summary>
    public string OnFailed(Exception failure)
    {
        // Orleans' texts for these are addresses and internals, and the cause is the same.
        if (failure is SiloUnavailableException or OrleansMessageRejectionException or ConnectionFailedException)
        {
            return "it is down, restarting or out of reach";
        }

        if (!IsRejection(failure))
        {
            return Shorten(failure.Message);
        }

        // The called silo has described the rejection already.
        if (failure is RaftException)
        {
            return Record(failure.Message, null).Text;
        }

        return Record($"a grain call filter rejects Raft's calls ({Describe(failure)}). {Remedy}", failure).Text;
    }

    /// <summary>Takes what this silo's filters threw for an arriving call, and returns the description.</summary>
    public string OnRejectedHere(Exception failure, bool isBatch)
    {
        var silo = services.GetRequiredService<ILocalSiloDetails>().Name;
        var rejection = Record(
            $"a grain call filter on {silo} rejects Raft's calls ({Describe(failure)}). {Remedy}",
            failure
        );
        if (isBatch)
        {
            _latestBatch = rejection;
        }

        return rejection.Text;
    }

    /// <inheritdoc/>
    public Exception Refused(string message) => RaftErrors.Instance.Refused(message);

    /// <inheritdoc/>
    public Exception Unavailable(string message) => RaftErrors.Instance.Unavailable(WithCause(message));

    /// <inheritdoc/>
    public Exception Busy(string message) => RaftErrors.Instance.Busy(WithCause(message));

    /// <inheritdoc/>
    public Exception Unknown(string message) => RaftErrors.Instance.Unknown(WithCause(message));

    private static string Describe(Exception failure) => $"{failure.GetType().Name}: {Shorten(failure.Message)}";

    // Orleans puts whole stack traces into messages.
    private static string Shorten(string message)
    {
        var end = message.AsSpan().IndexOfAny('\r', '\n');
        var line = message.AsSpan(0, end >= 0 ? end : message.Length);
        return line.Length <= MaxCauseLength ? line.ToString() : $"{line[..MaxCauseLength]}…";
    }

    private string WithCause(string message) =>
        Current is { } cause && !message.Contains(Remedy, StringComparison.Ordinal)
            ? $"{message} Probable cause: {cause}."
            : message;

    private string? TextOf(Rejection? rejection) =>
        rejection is not null && _time.GetElapsedTime(rejection.At) < Lifetime ? rejection.Text : null;

    private Rejection Record(string text, Exception? failure)
    {
        LogRejected(_logger, text, failure);
        return _latest = new Rejection(text, _time.GetTimestamp());
    }

    [LoggerMessage(
        EventId = (int)RaftEvent.CallRejected,
        Level = LogLevel.Error,
        Message = "Silos can't replicate data: {Rejection}."
    )]
    private static partial void LogRejected(ILogger logger, string rejection, Exception? failure);

    private sealed record Rejection(string Text, long At);
}

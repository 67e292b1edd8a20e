using Orleans.Storage;

namespace Orleans.Raft.ClusterSimulation;

/// <summary>What a caller knows after a call.</summary>
internal enum Outcome
{
    Done,
    Conflict,

    /// <summary>It has had no effect, and never will.</summary>
    Failed,

    /// <summary>It may have taken effect, or take effect later.</summary>
    Unknown,
}

/// <summary>Reads errors as the manual tells callers to. An error that the manual does not name is a violation.</summary>
internal static class Outcomes
{
    public static bool IsExpected(Exception exception) => Of(exception) is not null;

    public static async Task<Outcome> OfAsync(Task call)
    {
        await call.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        return call.IsCompletedSuccessfully ? Outcome.Done
            : call.IsCanceled ? Outcome.Unknown
            : Of(call.Exception!.InnerException!)
                ?? throw new ViolationException($"a call has thrown {call.Exception.InnerException}");
    }

    /// <summary>Whether only a bug throws an exception. The product may well catch it, and pass on only its text.</summary>
    public static bool IsSlip(Exception exception) =>
        exception
            is NullReferenceException
                or IndexOutOfRangeException
                or InvalidCastException
                or KeyNotFoundException
                or DivideByZeroException
                or OverflowException
                or ArgumentNullException
                or ArgumentOutOfRangeException;

    // A caller cannot tell these from an outage. The selector of one index throws FormatException on purpose.
    private static bool ReportsInnerError(Exception exception) =>
        exception.Message.Contains("the state machine failed", StringComparison.Ordinal)
        || (
            exception.InnerException
                is { } inner
                    and not (TimeoutException or IOException or InvalidDataException or FormatException)
            && !IsExpected(inner)
        );

    private static Outcome? Of(Exception exception) =>
        exception switch
        {
            InconsistentStateException => Outcome.Conflict,
            RaftException or OutcomeUnknownException when ReportsInnerError(exception) => null,
            RaftException => Outcome.Failed,
            OutcomeUnknownException or OperationCanceledException or ProcessKilledException or SinkException =>
                Outcome.Unknown,
            _ => null,
        };
}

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

    private static Outcome? Of(Exception exception) =>
        exception switch
        {
            InconsistentStateException => Outcome.Conflict,
            RaftException => Outcome.Failed,
            OutcomeUnknownException or OperationCanceledException or ProcessKilledException or SinkException =>
                Outcome.Unknown,
            _ => null,
        };
}

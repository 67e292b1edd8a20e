using Orleans.Serialization;

namespace Orleans.Raft;

/// <summary>Tells the failures of a grain call that may pass from those that are final.</summary>
public static class RaftRetries
{
    // Its package is not among those that a client needs.
    private const string Transactions = "Orleans.Transactions";

    /// <summary>
    /// Whether the same call may succeed after a pause. That is so after a timeout, a lost silo, an unavailable or busy
    /// group, a conflict, an incomplete index, a lost lock and an unknown outcome. It is not so after a final refusal,
    /// such as a duplicate value or the application's own exception. An aborted transaction is judged by its cause.
    /// </summary>
    /// <remarks>
    /// The failed attempt may have been applied. Repeat only a call that is harmless twice, or that has an id for
    /// <see cref="RecentCalls"/>. A cancelled call counts as worth repeating, because Orleans cancels calls itself when a
    /// silo is lost. End the attempts when your own token is cancelled, as Polly does.
    /// </remarks>
    /// <param name="exception">What the call has thrown. Null gives false.</param>
    public static bool IsWorthRepeating(this Exception? exception) =>
        exception switch
        {
            RaftUnavailableException or RaftBusyException or RaftIndexNotReadyException or TimeoutException => true,
            RaftException => false,

            // An id that RecentCalls has forgotten never comes back.
            OutcomeUnknownException => exception.InnerException is not ArgumentOutOfRangeException,

            // Its token does not tell who has cancelled it: Orleans' directory cancels its look-ups on a lost silo.
            OperationCanceledException => true,
            AggregateException all => all.InnerExceptions.Count > 0 && all.InnerExceptions.All(IsWorthRepeating),
            OrleansException when exception.GetType().Namespace is Transactions => IsPassingInTransaction(exception),
            OrleansException => exception.InnerException is not SerializerException,
            _ => false,
        };

    private static bool IsPassingInTransaction(Exception exception)
    {
        for (var type = exception.GetType(); type is not null; type = type.BaseType)
        {
            if (
                type.Name
                is "OrleansTransactionTransientFailureException"
                    or "OrleansTransactionInDoubtException"
                    or "OrleansTransactionOverloadException"
            )
            {
                return true;
            }
        }

        return exception.InnerException.IsWorthRepeating();
    }
}

using Orleans.Transactions;

namespace Orleans.Raft.Storage.Transactions;

/// <summary>
/// Tells the caller of a transaction that it has aborted, and why, when the storage has refused one of its changes. A
/// manager can give a cause only by throwing, and Orleans' agent reports each exception as an unknown outcome.
/// </summary>
internal sealed class RefusalFilter : IIncomingGrainCallFilter
{
    /// <inheritdoc/>
    public Task Invoke(IIncomingGrainCallContext context) =>
        context.Request is TransactionRequestBase { IsTransactionRequired: true, TransactionInfo: null }
            ? InvokeAsync(context)
            : context.Invoke();

    private static async Task InvokeAsync(IIncomingGrainCallContext context)
    {
        await context.Invoke();
        if (
            context.Response is TransactionResponse response
            && response.GetException()
                is OrleansTransactionInDoubtException
                {
                    InnerException: OrleansTransactionAbortedException aborted
                } doubt
            && aborted.TransactionId == doubt.TransactionId
        )
        {
            response.Exception = aborted;
        }
    }
}

using Orleans.Transactions;

namespace Orleans.Raft.Storage.Transactions;

/// <summary>
/// Tells the caller of a transactional method why the storage has refused its commit. A manager answers Orleans' agent
/// only with a status, so this filter fetches the cause from the <see cref="RecentRefusals"/> of the manager's silo.
/// </summary>
internal sealed class TransactionFilter : IIncomingGrainCallFilter
{
    private static readonly TimeSpan Limit = TimeSpan.FromSeconds(2);

    /// <inheritdoc/>
    public Task Invoke(IIncomingGrainCallContext context) =>
        context.Request is TransactionRequestBase { IsTransactionRequired: true, TransactionInfo: null }
            ? InvokeAsync(context)
            : context.Invoke();

    private static async Task InvokeAsync(IIncomingGrainCallContext context)
    {
        await context.Invoke();
        if (
            context.Response is not TransactionResponse { TransactionInfo: { OriginalException: null } info } response
            || response.GetException() is not OrleansTransactionAbortedException { InnerException: null }
            || info.Participants.FirstOrDefault(static one => one.Value.Writes > 0).Key is var manager
                && !manager.IsOurs()
        )
        {
            return;
        }

        // Without an answer, the caller still learns that the transaction has aborted.
        var asking = manager.Reference.AsReference<ISettlingExtension>().FindRefusalAsync(info.Id);
        asking.Ignore();
        await asking.CompletesWithinAsync(Limit, SiloTime.Of(context.TargetContext.ActivationServices), default);
        if (asking is { IsCompletedSuccessfully: true, Result: { } refusal })
        {
            response.Exception = refusal;
        }
    }
}

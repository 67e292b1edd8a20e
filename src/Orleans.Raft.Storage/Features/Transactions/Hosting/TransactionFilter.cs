using Microsoft.Extensions.DependencyInjection;
using Orleans.Transactions;

namespace Orleans.Raft.Storage.Transactions;

/// <summary>
/// Surrounds each call that begins a transaction. It gives the call the <see cref="ShortcutAgent"/>, and tells the
/// caller why the storage has refused a commit. A manager answers the agent only with a status, so this filter fetches
/// the cause from the <see cref="RecentRefusals"/> of the manager's silo.
/// </summary>
internal sealed class TransactionFilter : IIncomingGrainCallFilter
{
    private static readonly TimeSpan Limit = TimeSpan.FromSeconds(2);

    private ShortcutAgent? _agent;

    /// <inheritdoc/>
    public Task Invoke(IIncomingGrainCallContext context)
    {
        if (
            context.Request is not TransactionRequestBase { IsTransactionRequired: true, TransactionInfo: null } request
        )
        {
            return context.Invoke();
        }

        _agent ??= context.TargetContext.ActivationServices.GetRequiredService<ShortcutAgent>();
        _agent.Serve(request);
        return InvokeAsync(context);
    }

    private static async Task InvokeAsync(IIncomingGrainCallContext context)
    {
        await context.Invoke();
        if (context.Response is not TransactionResponse { TransactionInfo: { OriginalException: null } info } response)
        {
            return;
        }

        if (response.GetException() is OrleansTransactionAbortedException { InnerException: null })
        {
            await ExplainAsync(response, info, SiloTime.Of(context.TargetContext.ActivationServices));
        }

        // Only a caller within the transaction needs its list of states, and this one has begun with the call.
        response.TransactionInfo = null;
    }

    private static async Task ExplainAsync(TransactionResponse response, TransactionInfo info, TimeProvider time)
    {
        var manager = info.Participants.FirstOrDefault(static one => one.Value.Writes > 0).Key;
        if (!manager.IsOurs())
        {
            return;
        }

        // Without an answer, the caller still learns that the transaction has aborted.
        var asking = manager.Reference.AsReference<ISettlingExtension>().FindRefusalAsync(info.Id);
        asking.Ignore();
        await asking.CompletesWithinAsync(Limit, time, default);
        if (asking is { IsCompletedSuccessfully: true, Result: { } refusal })
        {
            response.Exception = refusal;
        }
    }
}

using Microsoft.Extensions.DependencyInjection;
using Orleans.Serialization;
using Orleans.Transactions;
using Orleans.Transactions.Abstractions;

namespace Orleans.Raft.Storage.Transactions;

/// <summary>Prepares a transaction that a grain's method has begun, so that Orleans' agent commits it faster.</summary>
/// <remarks>
/// <para>
/// Orleans' agent makes the first changed state the manager. A manager commits all its waiting transactions with one
/// write, but any other state votes for one at a time. So this agent moves a busy state to the front. The protocol
/// holds for any manager.
/// </para>
/// <para>
/// Orleans' agent also calls each state through its grain. If a transaction has read only a state of the grain that
/// has begun it, this agent checks that read itself, and leaves Orleans a transaction without states.
/// </para>
/// <para>
/// <c>UseTransactions</c> overrides any agent that was registered before it. But a call takes its agent from the
/// services that it gets after its deserialization, so this class poses as those services.
/// </para>
/// </remarks>
/// <param name="services">The silo's services.</param>
/// <param name="contexts">Gives the activation that is running.</param>
internal sealed class ShortcutAgent(IServiceProvider services, IGrainContextAccessor contexts)
    : IServiceProvider,
        ITransactionAgent
{
    private ITransactionAgent Registered =>
        field ??= services.GetService<ITransactionAgent>() ?? throw new OrleansTransactionsDisabledException();

    private OnDeserializedCallbacks Callbacks => field ??= new(this);

    /// <summary>Becomes the agent of a call that is about to run.</summary>
    public void Serve(TransactionRequestBase request) => Callbacks.OnDeserialized(request);

    /// <inheritdoc/>
    public object? GetService(Type serviceType) =>
        serviceType == typeof(ITransactionAgent) ? this : services.GetService(serviceType);

    /// <inheritdoc/>
    public Task<TransactionInfo> StartTransaction(bool readOnly, TimeSpan timeout) =>
        Registered.StartTransaction(readOnly, timeout);

    /// <inheritdoc/>
    public Task Abort(TransactionInfo transactionInfo) => Registered.Abort(transactionInfo);

    /// <inheritdoc/>
    public async Task<(TransactionalStatus Status, Exception? exception)> Resolve(TransactionInfo transactionInfo)
    {
        if (await TryCheckOwnReadAsync(transactionInfo))
        {
            // A copy has no participants, so Orleans only counts it.
            return await Registered.Resolve(new(transactionInfo));
        }

        PutBusyWriterFirst(transactionInfo.Participants);
        return await Registered.Resolve(transactionInfo);
    }

    private static void PutBusyWriterFirst(Dictionary<ParticipantId, AccessCounter> participants)
    {
        if (!participants.Any(IsBusyWriter))
        {
            return;
        }

        var ordered = participants.OrderByDescending(IsBusyWriter).ToArray();
        participants.Clear();
        foreach (var (participant, accesses) in ordered)
        {
            participants.Add(participant, accesses);
        }

        static bool IsBusyWriter(KeyValuePair<ParticipantId, AccessCounter> one) =>
            one.Key.IsBusy() && one.Value.Writes > 0;
    }

    // After a failed check the lock is gone, so Orleans' own call fails too, and Orleans reports that.
    private async ValueTask<bool> TryCheckOwnReadAsync(TransactionInfo info)
    {
        if (info.Participants.Count != 1)
        {
            return false;
        }

        var (id, accesses) = info.Participants.First();
        var activation = contexts.GrainContext;
        if (accesses.Writes > 0 || activation is null || activation.GrainId != id.Reference.GrainId)
        {
            return false;
        }

        var state = TransactionEndpoint.Find(activation, id.Name);
        return state is not null
            && await state.CommitReadOnlyAsync(info.TransactionId, accesses, info.TimeStamp) is TransactionalStatus.Ok;
    }
}

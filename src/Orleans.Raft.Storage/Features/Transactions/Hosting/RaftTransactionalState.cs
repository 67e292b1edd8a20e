using Microsoft.Extensions.DependencyInjection;
using Orleans.Raft.Storage.Outbox;
using Orleans.Transactions;
using Orleans.Transactions.Abstractions;

namespace Orleans.Raft.Storage.Transactions;

/// <summary>What a grain gets for a transactional state in a Raft provider, and what its outbox stands on.</summary>
/// <param name="services">The activation's services.</param>
/// <param name="create">Creates the participant, when the activation begins.</param>
internal sealed class RaftTransactionalState<T>(IServiceProvider services, Func<Participant<T>> create)
    : ITransactionalState<T>,
        IEventHolder,
        ILifecycleObserver
    where T : class, new()
{
    private Participant<T>? _participant;
    private bool _isInOperation;

    /// <inheritdoc/>
    public int Count => Participant.EventsOf(TransactionContext.GetRequiredTransactionInfo())?.Count ?? 0;

    private Participant<T> Participant =>
        _participant
        ?? throw new InvalidOperationException("A transactional state can be used no earlier than in OnActivateAsync.");

    /// <inheritdoc/>
    public Task<TResult> PerformRead<TResult>(Func<T, TResult> readFunction)
    {
        ArgumentNullException.ThrowIfNull(readFunction);
        return Participant.ReadAsync(Begin(isUpdate: false), value => Run(readFunction, value));
    }

    /// <inheritdoc/>
    public Task<TResult> PerformUpdate<TResult>(Func<T, TResult> updateFunction)
    {
        ArgumentNullException.ThrowIfNull(updateFunction);
        return Participant.UpdateAsync(Begin(isUpdate: true), value => Run(updateFunction, value));
    }

    /// <inheritdoc cref="RaftTransactionalStateExtensions.PerformClear" path="/summary"/>
    public Task ClearAsync() => Participant.ClearAsync(Begin(isUpdate: true));

    /// <inheritdoc/>
    public void Add(StagedEvent added)
    {
        var info = TransactionContext.GetRequiredTransactionInfo();
        (Participant.EventsOf(info) ?? throw Unchanged(info)).Add(added);
    }

    /// <inheritdoc/>
    public void Discard() => Participant.EventsOf(TransactionContext.GetRequiredTransactionInfo())?.Clear();

    /// <inheritdoc/>
    public async Task CommitAsync(StagedEvent[] events, bool isClear)
    {
        if (isClear)
        {
            await ClearAsync();
        }
        else
        {
            await PerformUpdate(static _ => true);
        }

        Array.ForEach(events, Add);
    }

    /// <inheritdoc/>
    public Task OnStart(CancellationToken cancellationToken) =>
        cancellationToken.IsCancellationRequested ? Task.CompletedTask : (_participant = create()).LoadAsync();

    /// <inheritdoc/>
    public Task OnStop(CancellationToken cancellationToken) =>
        _participant?.StopAsync(cancellationToken) ?? Task.CompletedTask;

    private Exception Unchanged(TransactionInfo info) =>
        info.Participants.GetValueOrDefault(Participant.Self).Writes > 0
            ? new OrleansBrokenTransactionLockException(info.Id, "when adding an event")
            : new InvalidOperationException(
                "The event was not added, because this call has not changed the outbox's state. Call Add within or "
                    + "after PerformUpdate, or use WriteAsync."
            );

    private TransactionInfo Begin(bool isUpdate)
    {
        var info = TransactionContext.GetRequiredTransactionInfo();
        if (_isInOperation)
        {
            throw new LockRecursionException("A state cannot be used within its own operation.");
        }

        if (isUpdate && info.IsReadOnly)
        {
            throw new OrleansReadOnlyViolatedException(info.Id);
        }

        return info;
    }

    private TResult Run<TResult>(Func<T, TResult> operation, T value)
    {
        _isInOperation = true;
        try
        {
            return services.GetRequiredService<ITransactionDataCopier<TResult>>().DeepCopy(operation(value));
        }
        finally
        {
            _isInOperation = false;
        }
    }
}

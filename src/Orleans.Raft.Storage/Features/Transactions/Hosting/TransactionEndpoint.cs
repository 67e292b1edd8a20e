using Orleans.Transactions;
using Orleans.Transactions.Abstractions;

namespace Orleans.Raft.Storage.Transactions;

/// <summary>
/// Receives the messages of transactions for one activation. It passes on to Orleans those for the states that are in
/// other storages.
/// </summary>
internal sealed class TransactionEndpoint(
    Dictionary<string, IParticipant> participants,
    IGrainContextAccessor contexts,
    RecentRefusals refusals
) : ITransactionalResourceExtension, ITransactionManagerExtension, ISettlingExtension
{
    private TransactionalResourceExtension Resources => field ??= new(contexts);

    private TransactionManagerExtension Managers => field ??= new(contexts);

    /// <summary>Makes a participant receive the messages for its state.</summary>
    public static void Add(
        IGrainContextAccessor contexts,
        RecentRefusals refusals,
        string stateName,
        IParticipant participant
    )
    {
        var activation = contexts.GrainContext;
        if (activation.GetComponent<Dictionary<string, IParticipant>>() is not { } all)
        {
            activation.SetComponent(all = []);
            var endpoint = new TransactionEndpoint(all, contexts, refusals);
            activation.SetComponent<ISettlingExtension>(endpoint);
            activation.SetComponent<ITransactionalResourceExtension>(endpoint);
            activation.SetComponent<ITransactionManagerExtension>(endpoint);
        }

        all[stateName] = participant;
    }

    /// <summary>The participant of an activation's state; null if that is in another storage.</summary>
    public static IParticipant? Find(IGrainContext activation, string stateName) =>
        activation.GetComponent<Dictionary<string, IParticipant>>()?.GetValueOrDefault(stateName);

    /// <inheritdoc/>
    public Task SettleAsync(string stateName) =>
        Find(stateName)?.SettleAsync()
        ?? throw new RaftException($"The grain has no transactional state '{stateName}' in a Raft grain storage.");

    /// <inheritdoc/>
    public Task<Exception?> FindRefusalAsync(string transactionId) =>
        Task.FromResult<Exception?>(refusals.Find(transactionId));

    /// <inheritdoc/>
    public Task EndWaitAsync(string stateName, Guid id, Guid holder)
    {
        Find(stateName)?.EndWait(id, holder);
        return Task.CompletedTask;
    }

    /// <inheritdoc/>
    public Task<TransactionalStatus> CommitReadOnly(
        string resourceId,
        Guid transactionId,
        AccessCounter accessCount,
        DateTime timeStamp
    ) =>
        Find(resourceId)?.CommitReadOnlyAsync(transactionId, accessCount, timeStamp)
        ?? Resources.CommitReadOnly(resourceId, transactionId, accessCount, timeStamp);

    /// <inheritdoc/>
    public Task Abort(string resourceId, Guid transactionId)
    {
        var own = Find(resourceId);
        own?.Abort(transactionId);
        return own is null ? Resources.Abort(resourceId, transactionId) : Task.CompletedTask;
    }

    /// <inheritdoc/>
    public Task Cancel(string resourceId, Guid transactionId, DateTime timeStamp, TransactionalStatus status) =>
        Find(resourceId)?.CancelAsync(transactionId) ?? Resources.Cancel(resourceId, transactionId, timeStamp, status);

    /// <inheritdoc/>
    public Task Confirm(string resourceId, Guid transactionId, DateTime timeStamp) =>
        Find(resourceId)?.ConfirmAsync(transactionId) ?? Resources.Confirm(resourceId, transactionId, timeStamp);

    /// <inheritdoc/>
    public Task Prepare(
        string resourceId,
        Guid transactionId,
        AccessCounter accessCount,
        DateTime timeStamp,
        ParticipantId transactionManager
    )
    {
        if (Find(resourceId) is not { } own)
        {
            return Resources.Prepare(resourceId, transactionId, accessCount, timeStamp, transactionManager);
        }

        return accessCount.Equals(GrainPeers.Checking)
            ? own.CheckReadAsync(transactionId, timeStamp, transactionManager)
            : own.PrepareAsync(transactionId, accessCount, timeStamp, transactionManager);
    }

    /// <inheritdoc/>
    public Task<TransactionalStatus> PrepareAndCommit(
        string resourceId,
        Guid transactionId,
        AccessCounter accessCount,
        DateTime timeStamp,
        List<ParticipantId> writeResources,
        int totalParticipants
    ) =>
        Find(resourceId)?.ManageAsync(transactionId, accessCount, timeStamp, writeResources, totalParticipants)
        ?? Managers.PrepareAndCommit(
            resourceId,
            transactionId,
            accessCount,
            timeStamp,
            writeResources,
            totalParticipants
        );

    /// <inheritdoc/>
    public Task Prepared(
        string resourceId,
        Guid transactionId,
        DateTime timestamp,
        ParticipantId resource,
        TransactionalStatus status
    )
    {
        if (Find(resourceId) is not { } own)
        {
            return Managers.Prepared(resourceId, transactionId, timestamp, resource, status);
        }

        if (status is GrainPeers.Enlisting)
        {
            own.Enlist(transactionId, timestamp, resource);
        }
        else
        {
            own.CountVote(transactionId, resource, GrainPeers.RefusalOf(status));
        }

        return Task.CompletedTask;
    }

    /// <inheritdoc/>
    public Task Ping(string resourceId, Guid transactionId, DateTime timeStamp, ParticipantId resource) =>
        Find(resourceId)?.AnswerAsync(transactionId, timeStamp, resource)
        ?? Managers.Ping(resourceId, transactionId, timeStamp, resource);

    private IParticipant? Find(string stateName) => participants.GetValueOrDefault(stateName);
}

using Microsoft.Extensions.Logging;
using Orleans.Raft.Storage.States;
using Orleans.Transactions;
using Orleans.Transactions.Abstractions;

namespace Orleans.Raft.Storage.Transactions;

/// <summary>Sends a participant's messages as the grain calls that Orleans' own participants make.</summary>
internal sealed partial class GrainPeers(ParticipantId self, IGrainFactory grains, ILogger logger) : ITransactionPeers
{
    /// <summary>In the place of a vote's status: the sender enlists as a reader.</summary>
    public const TransactionalStatus Enlisting = (TransactionalStatus)0x40;

    /// <summary>In the place of the accesses in a message to prepare: the manager asks for the check of a read.</summary>
    public static readonly AccessCounter Checking = new() { Reads = -2 };

    // Orleans' message for a vote has no place for its cause.
    private const string CauseKey = "orleans-raft-refusal";

    private static readonly TransactionCall<ITransactionManagerExtension> Prepared = new(nameof(Prepared));
    private static readonly TransactionCall<ITransactionManagerExtension> Asking = new("Ping");
    private static readonly TransactionCall<ITransactionalResourceExtension> Preparing = new(nameof(Prepare));
    private static readonly TransactionCall<ITransactionalResourceExtension> Canceling = new(nameof(Cancel));
    private static readonly TransactionCall<ITransactionalResourceExtension> Confirm = new(nameof(Confirm));

    /// <summary>What the vote says whose call is running.</summary>
    public static Refusal? RefusalOf(TransactionalStatus status) =>
        status is TransactionalStatus.Ok ? null : new(status, RequestContext.Get(CauseKey) as Exception);

    /// <inheritdoc/>
    public void Vote(ParticipantId manager, Guid id, DateTime at, Refusal? refusal) =>
        TrySendAsync(Prepared, manager, [id, at, self, refusal?.Status ?? TransactionalStatus.Ok], refusal?.Cause)
            .Ignore();

    /// <inheritdoc/>
    public void Enlist(ParticipantId manager, Guid id, DateTime at) =>
        TrySendAsync(Prepared, manager, [id, at, self, Enlisting]).Ignore();

    /// <inheritdoc/>
    public void CheckRead(ParticipantId reader, Guid id, DateTime at) => Prepare(reader, id, at, Checking);

    /// <inheritdoc/>
    public void Ask(ParticipantId manager, Guid id, DateTime at) =>
        TrySendAsync(Asking, manager, [id, at, self]).Ignore();

    /// <inheritdoc/>
    public void Prepare(ParticipantId participant, Guid id, DateTime at, AccessCounter accesses) =>
        TrySendAsync(Preparing, participant, [id, accesses, at, self]).Ignore();

    /// <inheritdoc/>
    public void Cancel(ParticipantId participant, Guid id, DateTime at, TransactionalStatus status) =>
        TrySendAsync(Canceling, participant, [id, at, status]).Ignore();

    /// <inheritdoc/>
    public Task<bool> TryConfirmAsync(ParticipantId participant, Guid id, DateTime at) =>
        TrySendAsync(Confirm, participant, [id, at]);

    /// <inheritdoc/>
    public void Report(StalledLock stalled) => ReportAsync(stalled).Ignore();

    // A serializer's or a selector's own exception may not be one that the manager's silo can read.
    private static Exception AsReadable(Exception cause)
    {
        if (cause is RaftException { InnerException: null })
        {
            return cause;
        }

        return WriteOutcome.IsPassing(cause)
            ? new RaftUnavailableException(cause.Message)
            : new RaftException(cause.Message);
    }

    private async Task ReportAsync(StalledLock stalled)
    {
        try
        {
            RequestContext.Clear();
            await grains.GetGrain<IDeadlockGrain>(0).ReportAsync(self, stalled);
        }
        catch (Exception exception)
        {
            LogNotReported(self.Reference.GrainId.Type, exception.Message);
        }
    }

    private async Task<bool> TrySendAsync<TExtension>(
        TransactionCall<TExtension> call,
        ParticipantId target,
        object?[] arguments,
        Exception? cause = null
    )
        where TExtension : IAddressable
    {
        try
        {
            // The message does not belong to the call that has happened to set it off.
            RequestContext.Clear();
            if (cause is not null && target.IsOurs())
            {
                RequestContext.Set(CauseKey, AsReadable(cause));
            }

            await call.SendAsync(grains, target.Reference, [target.Name, .. arguments]);
            return true;
        }
        catch (Exception exception)
        {
            LogNotSent(target.Reference.GrainId.Type, target.Reference.GrainId, arguments[0], exception.Message);
            return false;
        }
    }

    [LoggerMessage(
        1,
        LogLevel.Warning,
        "Grain type {GrainType}: {Grain} has not taken a message of the transaction {Transaction}, and will "
            + "be told again. {Reason}"
    )]
    private partial void LogNotSent(GrainType grainType, GrainId grain, object? transaction, string reason);

    [LoggerMessage(
        3,
        LogLevel.Warning,
        "Grain type {GrainType}: a wait for a lock was not reported, so a deadlock may last until its timeout. {Reason}"
    )]
    private partial void LogNotReported(GrainType grainType, string reason);
}

using Orleans.Concurrency;
using Orleans.Raft.Storage.States;

namespace Orleans.Raft.Storage.Transactions;

/// <summary>The grain's side of <see cref="ITransactionSettler"/>.</summary>
[Alias("Orleans.Raft.ISettlingExtension")]
internal interface ISettlingExtension : IGrainExtension
{
    /// <summary>Settles one state of the grain.</summary>
    [AlwaysInterleave]
    [Alias("Settle")]
    Task SettleAsync(string stateName);

    /// <summary>Why the storage has just refused a commit that the grain has managed; null if it has not.</summary>
    [AlwaysInterleave]
    [Alias("FindRefusal")]
    Task<Exception?> FindRefusalAsync(string transactionId);
}

/// <inheritdoc/>
internal sealed class TransactionSettler(IGrainFactory grains) : ITransactionSettler
{
    /// <inheritdoc/>
    public async Task SettleAsync(RaftStateId id, CancellationToken cancellationToken)
    {
        try
        {
            await grains
                .GetGrain<ISettlingExtension>(id.GrainId)
                .SettleAsync(id.StateName)
                .WaitAsync(cancellationToken);
        }
        catch (Exception exception) when (exception is not RaftException && !cancellationToken.IsCancellationRequested)
        {
            throw new RaftUnavailableException(
                $"The state {id} has an open transaction, and its grain does not answer: {exception.Message}"
            );
        }
    }
}

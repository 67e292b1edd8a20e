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

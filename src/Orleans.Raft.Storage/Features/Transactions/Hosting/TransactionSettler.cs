using System.Collections.Concurrent;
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

    /// <summary>Passes <see cref="IParticipant.EndWait"/> to one state of the grain.</summary>
    [AlwaysInterleave]
    [OneWay]
    [Alias("EndWait")]
    Task EndWaitAsync(string stateName, Guid id, Guid holder);
}

/// <inheritdoc/>
/// <param name="grains">Calls the grains.</param>
/// <param name="serves">Whether our participants keep a provider's transactional states.</param>
internal sealed class TransactionSettler(Deferred<IGrainFactory> grains, Func<string, bool> serves)
    : ITransactionSettler
{
    private readonly ConcurrentDictionary<string, bool> _served = new();

    /// <inheritdoc/>
    public bool Serves(string provider) => _served.GetOrAdd(provider, serves);

    /// <inheritdoc/>
    public async Task SettleAsync(RaftStateId id, CancellationToken cancellationToken)
    {
        try
        {
            await grains
                .Value.GetGrain<ISettlingExtension>(id.GrainId)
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

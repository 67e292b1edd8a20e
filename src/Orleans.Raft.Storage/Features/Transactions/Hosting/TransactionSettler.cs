using System.Collections.Concurrent;
using Microsoft.Extensions.DependencyInjection;
using Orleans.Concurrency;
using Orleans.Providers;
using Orleans.Raft.Storage.States;
using Orleans.Transactions.Abstractions;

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
/// <param name="services">The silo's services.</param>
/// <param name="hasOwnFactory">Whether the application creates its transactional states itself.</param>
internal sealed class TransactionSettler(IServiceProvider services, bool hasOwnFactory) : ITransactionSettler
{
    private readonly ConcurrentDictionary<string, bool> _served = new();

    /// <inheritdoc/>
    public bool Serves(string provider) => !hasOwnFactory && _served.GetOrAdd(provider, IsStoredByProvider, services);

    /// <inheritdoc/>
    public async Task SettleAsync(RaftStateId id, CancellationToken cancellationToken)
    {
        try
        {
            await services
                .GetRequiredService<IGrainFactory>()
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

    private static bool IsStoredByProvider(string provider, IServiceProvider services) =>
        services.GetKeyedService<ITransactionalStateStorageFactory>(provider) is null
        && (
            provider != ProviderConstants.DEFAULT_STORAGE_PROVIDER_NAME
            || services.GetService<ITransactionalStateStorageFactory>() is null
        );
}

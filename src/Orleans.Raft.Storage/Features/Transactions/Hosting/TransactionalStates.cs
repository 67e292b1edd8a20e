using Microsoft.Extensions.DependencyInjection;
using Orleans.Providers;
using Orleans.Raft.Storage.Outbox;
using Orleans.Raft.Storage.States;
using Orleans.Storage;
using Orleans.Transactions;
using Orleans.Transactions.Abstractions;

namespace Orleans.Raft.Storage.Transactions;

/// <summary>Creates the transactional states of grains. It leaves those in other storages to Orleans.</summary>
internal sealed class TransactionalStates(
    IGrainContextAccessor contexts,
    PerProvider<GroupRouter> routers,
    Deferred<ParticipantFactory> participants
) : ITransactionalStateFactory
{
    /// <inheritdoc/>
    public ITransactionalState<TState> Create<TState>(TransactionalStateConfiguration config)
        where TState : class, new()
    {
        var activation = contexts.GrainContext;
        var services = activation.ActivationServices;
        var isDefault = string.IsNullOrEmpty(config.StorageName);
        var provider = isDefault ? ProviderConstants.DEFAULT_STORAGE_PROVIDER_NAME : config.StorageName!;
        var key = isDefault ? null : provider;
        if (
            routers.Find(provider) is null
            || services.GetKeyedService<ITransactionalStateStorageFactory>(key) is not null
            || services.GetKeyedService<IGrainStorage>(key) is not { } storage
        )
        {
            return new TransactionalStateFactory(contexts).Create<TState>(config);
        }

        var state = new RaftTransactionalState<TState>(services, CreateParticipant);
        HeldOutbox.Offer(activation, provider, config.StateName, state);
        activation.ObservableLifecycle.Subscribe(nameof(TransactionalStates), GrainLifecycleStage.SetupState, state);
        return state;

        Participant<TState> CreateParticipant()
        {
            var copier = services.GetRequiredService<ITransactionDataCopier<TState>>();
            return participants.Value.Create(activation, config, provider, storage, copier);
        }
    }
}

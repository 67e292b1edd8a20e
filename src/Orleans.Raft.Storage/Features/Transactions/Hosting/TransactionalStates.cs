using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Options;
using Orleans.Configuration;
using Orleans.Providers;
using Orleans.Raft.Hosting;
using Orleans.Raft.Storage.Indexes;
using Orleans.Raft.Storage.Outbox;
using Orleans.Raft.Storage.States;
using Orleans.Storage;
using Orleans.Transactions;
using Orleans.Transactions.Abstractions;

namespace Orleans.Raft.Storage.Transactions;

/// <summary>Creates the transactional states of grains. It leaves those in other storages to Orleans.</summary>
internal sealed class TransactionalStates(IGrainContextAccessor contexts) : ITransactionalStateFactory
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
            services.GetKeyedService<GroupRouter>(provider) is not { } router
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
            var indexes = services
                .GetRequiredKeyedService<LocalIndexes>(provider)
                .Of(activation.GrainId.Type, config.StateName)
                ?? [];
            var unique = Array.FindAll(indexes, static index => index.Stored.IsUnique);
            var record = new ParticipantRecord<TState>(new(activation.GrainId, config.StateName), storage, router)
            {
                DoWritesShow =
                    OutboxAttachments.OutboxOf(storage)?.Options.ChangeFeedProvider is not null
                    || Array.Exists(indexes, static index => index.Stored.IsOfWriteTime),
            };
            var roles = config.SupportedRoles | ParticipantRoles.Current;
            var self = new ParticipantId(config.StateName, activation.GrainReference, roles);
            var participant = new Participant<TState>(
                self,
                record,
                new GrainPeers(
                    self,
                    services.GetRequiredService<IGrainFactory>(),
                    services.GetSummarizedLog<GrainPeers>()
                ),
                services.GetRequiredService<IOptions<TransactionalStateOptions>>().Value,
                SiloTime.Of(services),
                new(services.GetRequiredService<IClock>()),
                services.GetRequiredService<ITransactionDataCopier<TState>>().DeepCopy
            )
            {
                IsLeaving = () => GrainCallerResolver.IsDeactivating(activation),
                OnCommitRefused = refusal =>
                    services.GetRequiredService<RecentRefusals>().Add(activation.GrainId, refusal),
                UniqueValuesOf = unique is [] ? null : value => UniqueValuesOf(unique, value),
            };
            TransactionEndpoint.Add(contexts, config.StateName, participant);
            return participant;
        }
    }

    private static string[] UniqueValuesOf(LocalIndex[] indexes, object value)
    {
        try
        {
            return
            [
                .. from index in indexes
                from indexKey in index.Declared.Declaration.IndexKeysOf(value)
                select $"{index.Id} {Convert.ToHexString(indexKey)}",
            ];
        }
        catch (Exception)
        {
            // A later update may still complete the value. If none does, its write reports the selector's error.
            return [];
        }
    }
}

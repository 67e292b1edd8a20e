using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.DependencyInjection.Extensions;
using Microsoft.Extensions.Options;
using Orleans.Configuration;
using Orleans.Providers;
using Orleans.Raft.Hosting;
using Orleans.Raft.Storage.Indexes;
using Orleans.Raft.Storage.States;
using Orleans.Serialization;
using Orleans.Storage;
using Orleans.Transactions;
using Orleans.Transactions.Abstractions;

namespace Orleans.Raft.Storage.Transactions;

/// <summary>Registers the parts of transactions, once for all providers of a silo.</summary>
internal static class TransactionRegistration
{
    /// <summary>Adds the feature. Orleans' <c>UseTransactions</c> may come before or after.</summary>
    public static void AddTransactions(this IServiceCollection services)
    {
        if (services.Any(static service => service.ServiceType == typeof(ITransactionSettler)))
        {
            return;
        }

        services.AddSingleton<ITransactionSettler>(provider =>
        {
            var factory = services.Last(static one => one.ServiceType == typeof(ITransactionalStateFactory));
            var isOurs = factory.ImplementationType == typeof(TransactionalStates);
            return new TransactionSettler(provider.GetRequiredService<Deferred<IGrainFactory>>(), name =>
                isOurs && IsStoredByProvider(name, provider)
            );
        });
        services.TryAddEnumerable(
            ServiceDescriptor.Transient<
                IPostConfigureOptions<SystemTextJsonGrainStorageSerializerOptions>,
                TransactionJson
            >()
        );
        services.AddSingleton(static silo => new RecentRefusals(silo.GetSummarizedLog<RecentRefusals>()));
        services.AddSingleton(CreateParticipantFactory);
        services.AddSingleton<ShortcutAgent>();
        services.AddSummarizedLog<RecentRefusals>(["GrainType"]);
        services.AddSummarizedLog<GrainPeers>(["GrainType"]);
        services.AddSummarizedLog<TransactionSweeper>([]);
        services.AddSingleton<ILifecycleParticipant<ISiloLifecycle>>(CreateSweeper);
        services.AddTransient<IConfigurationValidator, ReentrancyCheck>();

        // An application's own factory stays.
        if (
            services.LastOrDefault(static one => one.ServiceType == typeof(ITransactionalStateFactory))
                is not { } former
            || former.ImplementationType == typeof(TransactionalStateFactory)
        )
        {
            services.AddTransient<ITransactionalStateFactory, TransactionalStates>();
        }
    }

    private static ParticipantFactory CreateParticipantFactory(IServiceProvider silo) =>
        new(
            silo.GetRequiredService<IGrainContextAccessor>(),
            silo.GetRequiredService<PerProvider<GroupRouter>>(),
            silo.GetRequiredService<PerProvider<LocalIndexes>>(),
            silo.GetRequiredService<IGrainFactory>(),
            silo.GetRequiredService<IOptions<TransactionalStateOptions>>().Value,
            SiloTime.Of(silo),
            silo.GetRequiredService<IClock>(),
            silo.GetRequiredService<RecentRefusals>(),
            silo.GetSummarizedLog<GrainPeers>()
        );

    private static TransactionSweeper CreateSweeper(IServiceProvider silo)
    {
        return new(
            silo.GetRequiredService<IFeatureHost>(),
            silo.GetRequiredService<ITransactionSettler>(),
            silo.GetService<IClock>(),
            silo.GetRequiredService<GrainKeys>(),
            silo.GetRequiredService<PerProvider<LocalIndexes>>(),
            silo.GetRequiredService<PerProvider<StateRecords>>(),
            LacksIndex,
            silo.GetSummarizedLog<TransactionSweeper>()
        );

        // A provider that declares a move is no IStateOperations, and its groups may not have its states.
        bool LacksIndex(string provider) =>
            UnsettledIndex.IsLacking(provider, silo)
            && IStateOperations.Of(silo.GetKeyedService<IGrainStorage>(provider)) is not null;
    }

    private static bool IsStoredByProvider(string provider, IServiceProvider services) =>
        services.GetKeyedService<ITransactionalStateStorageFactory>(provider) is null
        && (
            provider != ProviderConstants.DEFAULT_STORAGE_PROVIDER_NAME
            || services.GetService<ITransactionalStateStorageFactory>() is null
        );
}

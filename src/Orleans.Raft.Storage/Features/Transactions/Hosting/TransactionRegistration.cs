using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.DependencyInjection.Extensions;
using Microsoft.Extensions.Options;
using Orleans.Raft.Hosting;
using Orleans.Raft.Storage.States;
using Orleans.Serialization;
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
            return new TransactionSettler(provider, factory.ImplementationType != typeof(TransactionalStates));
        });
        services.TryAddEnumerable(
            ServiceDescriptor.Transient<
                IPostConfigureOptions<SystemTextJsonGrainStorageSerializerOptions>,
                TransactionJson
            >()
        );
        services.AddSingleton(static silo => new RecentRefusals(silo.GetSummarizedLog<RecentRefusals>()));
        services.AddSingleton<ShortcutAgent>();
        services.AddSummarizedLog<RecentRefusals>(["GrainType"]);
        services.AddSummarizedLog<GrainPeers>(["GrainType"]);
        services.AddSummarizedLog<TransactionSweeper>([]);
        services.AddSingleton<ILifecycleParticipant<ISiloLifecycle>, TransactionSweeper>();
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
}

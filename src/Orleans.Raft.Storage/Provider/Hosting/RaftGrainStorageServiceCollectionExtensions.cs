using System.Diagnostics.Metrics;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.DependencyInjection.Extensions;
using Microsoft.Extensions.Logging;
using Microsoft.Extensions.Options;
using Orleans.Configuration;
using Orleans.Providers;
using Orleans.Raft;
using Orleans.Raft.Cluster;
using Orleans.Raft.Hosting;
using Orleans.Raft.Replication;
using Orleans.Raft.Storage.Erasure;
using Orleans.Raft.Storage.EventSourcing;
using Orleans.Raft.Storage.Expiry;
using Orleans.Raft.Storage.Import;
using Orleans.Raft.Storage.Indexes;
using Orleans.Raft.Storage.Metadata;
using Orleans.Raft.Storage.Migration;
using Orleans.Raft.Storage.Provider;
using Orleans.Raft.Storage.Releases;
using Orleans.Raft.Storage.SingleActivation;
using Orleans.Raft.Storage.States;
using Orleans.Raft.Storage.Transactions;
using Orleans.Raft.Storage.Unique;
using Orleans.Runtime.Hosting;
using Orleans.Runtime.Placement;

namespace Orleans.Hosting;

/// <summary>Registers Raft grain storage with a service collection.</summary>
public static class RaftGrainStorageServiceCollectionExtensions
{
    /// <summary>Makes Raft the default grain storage.</summary>
    public static IServiceCollection AddRaftGrainStorageAsDefault(
        this IServiceCollection services,
        Action<RaftGrainStorageOptions> configureOptions
    ) => services.AddRaftGrainStorage(ProviderConstants.DEFAULT_STORAGE_PROVIDER_NAME, configureOptions);

    /// <summary>Adds Raft grain storage under a name. May be called more than once; the options add up.</summary>
    public static IServiceCollection AddRaftGrainStorage(
        this IServiceCollection services,
        string name,
        Action<RaftGrainStorageOptions> configureOptions
    ) => services.AddRaftGrainStorage(name, options => options.Configure(configureOptions));

    /// <summary>Makes Raft the default grain storage.</summary>
    public static IServiceCollection AddRaftGrainStorageAsDefault(
        this IServiceCollection services,
        Action<OptionsBuilder<RaftGrainStorageOptions>>? configureOptions = null
    ) => services.AddRaftGrainStorage(ProviderConstants.DEFAULT_STORAGE_PROVIDER_NAME, configureOptions);

    /// <summary>Adds Raft grain storage under a name. May be called more than once; the options add up.</summary>
    public static IServiceCollection AddRaftGrainStorage(
        this IServiceCollection services,
        string name,
        Action<OptionsBuilder<RaftGrainStorageOptions>>? configureOptions = null
    )
    {
        ArgumentNullException.ThrowIfNull(services);
        ArgumentException.ThrowIfNullOrEmpty(name);
        configureOptions?.Invoke(services.AddOptions<RaftGrainStorageOptions>(name));
        var added = new Added(name);
        if (services.Any(service => !service.IsKeyedService && added.Equals(service.ImplementationInstance)))
        {
            return services;
        }

        services.AddSingleton(added);

        // Runs before the groups' validator, whose errors would name options that the user has not set.
        services.Insert(
            0,
            ServiceDescriptor.Transient<IConfigurationValidator>(provider => CreateValidator(new(provider, name)))
        );
        services.TryAddEnumerable(
            ServiceDescriptor.Transient<
                IPostConfigureOptions<RaftGrainStorageOptions>,
                RaftGrainStorageSerializerConfigurator
            >()
        );
        services.ConfigureNamedOptionForLogging<RaftGrainStorageOptions>(name);
        ProviderCheck.Add(services, name);

        services.AddSharedParts();
        services.AddStates(name);
        services.AddReleaseGuard(name);
        services.AddOutboxes(name);
        services.AddExpiry(name);
        services.AddTransactions();
        services.AddErasures(name, TombstonePurger.LongestLifeOf);
        services.AddRaftGroups(name);
        services.AddEventSourcing();
        services.AddIndexes(name);
        services.AddUniqueIndexes(name);
        services.AddImports(name);
        services.AddCatalog(name);
        services.AddMoves(name);
        return services.AddGrainStorage(name, RaftGrainStorageFactory.CreateForGrains);
    }

    /// <summary>
    /// The provider's groups. Their number is an option that is known only when the silo starts, so the family is built
    /// then.
    /// </summary>
    private static void AddRaftGroups(this IServiceCollection services, string name)
    {
        services.AddRaft();
        services.AddRaftEngine();

        // What all providers of a silo share.
        if (!services.Any(service => service.ServiceType == typeof(RaftPlacementDirector)))
        {
            services.AddErrorsOf(typeof(RaftGrainStorage).Assembly);
            services.AddSummarizedLog<RaftGrainStorage>(["Name", "GrainType"]);
            services.AddSummarizedLog<BackedStateMachine>(["Backing", "Group"]);
            services.AddSingleton<IConfigureGrainContextProvider>(new MigrationVeto());
            services.AddLease();
            services.AddSingleton(new LeaseFilter.Next(new FailedWriteFilter(new TransactionFilter())));
            services.AddSingleton<BackingStorageStartGate>();
            services.AddSingleton<ILifecycleParticipant<ISiloLifecycle>>(provider =>
                provider.GetRequiredService<BackingStorageStartGate>()
            );
            services.AddSingleton(provider => new BackingMetrics(
                provider.GetRequiredService<IMeterFactory>().Create(RaftMetrics.Name)
            ));
            services.AddSingleton<RaftPlacementDirector>();
            services.AddSingleton<IPlacementStrategyResolver, RaftPlacementResolver>();
            services.AddPlacementDirector<RaftPlacement>(provider =>
                provider.GetRequiredService<RaftPlacementDirector>()
            );
        }

        services.AddSingleton(provider =>
        {
            var monitor = provider.GetRequiredService<IOptionsMonitor<RaftGrainStorageOptions>>();
            var options = monitor.Get(name);
            var check = new BackingCheck(name, options.BackingStorageName, provider);
            provider.GetRequiredService<BackingStorageStartGate>().Require(check);
            bool? placesGrains = null;
            return new RaftGroupFamily(
                name,
                new RaftGroupOptions
                {
                    Groups = options.Groups,
                    ReplicationFactor = options.ReplicationFactor,
                    RequestTimeout = options.RequestTimeout,
                },
                (silo, origin) => BackingFactory.CreateMachine(silo, name, options, origin)
            )
            {
                Inspect = check.Inspect,
                MaxCommandBytes = RaftGrainStorageOptionsValidator.MaxCommandBytes(options),
                Splitting = new FamilySplitting(
                    () => monitor.Get(name).Groups,
                    options.BackingStorageName is null
                        ? null
                        : $"the provider has a backing storage ({nameof(options.BackingStorageName)}), which "
                            + "rules out splits"
                )
                {
                    IsRestoring = () => ClusterMetadataStore.IsRestoring(provider),
                    PlacesGrains = () => placesGrains ??= RaftPlacement.IsUsed(provider, name),
                },
            };
        });
    }

    private static RaftGrainStorageOptionsValidator CreateValidator(ProviderParts parts) =>
        new(
            parts.Options,
            parts.Name,
            parts.Shared<IOptions<RaftOptions>>().Value,
            parts.Shared<IOptions<SiloMessagingOptions>>().Value,
            parts.Shared<ILogger<RaftGrainStorage>>(),
            parts.Silo
        );

    private sealed record Added(string Name);
}

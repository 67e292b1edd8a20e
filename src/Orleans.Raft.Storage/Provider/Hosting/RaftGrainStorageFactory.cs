using System.Diagnostics.Metrics;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Logging;
using Microsoft.Extensions.Options;
using Orleans.Configuration;
using Orleans.Raft.Hosting;
using Orleans.Raft.Replication;
using Orleans.Raft.Storage.Backup;
using Orleans.Raft.Storage.Erasure;
using Orleans.Raft.Storage.EventSourcing;
using Orleans.Raft.Storage.Expiry;
using Orleans.Raft.Storage.Import;
using Orleans.Raft.Storage.Indexes;
using Orleans.Raft.Storage.Metadata;
using Orleans.Raft.Storage.Migration;
using Orleans.Raft.Storage.Outbox;
using Orleans.Raft.Storage.Releases;
using Orleans.Raft.Storage.States;
using Orleans.Raft.Storage.Unique;
using Orleans.Serialization.Serializers;
using Orleans.Storage;

namespace Orleans.Raft.Storage.Provider;

/// <summary>Puts a named provider together from the silo's services.</summary>
internal static class RaftGrainStorageFactory
{
    /// <summary>Creates the provider's one router, which its features share.</summary>
    public static GroupRouter CreateRouter(IServiceProvider services, string name)
    {
        var options = OptionsOf(services, name);
        var serviceId = services.GetRequiredService<IOptions<ClusterOptions>>().Value.ServiceId;
        return new GroupRouter(serviceId, name, services.GetRequiredService<IRaftGroupFactory>())
        {
            HotStates = services.GetService<HotStateTracker>(),
            Packing = options.BackingStorageName is null ? options.Packing : RaftStatePacking.None,
        };
    }

    /// <summary>Creates the provider's choice of serializers, which its features share.</summary>
    public static StateSerializers CreateSerializers(IServiceProvider services, string name)
    {
        var options = OptionsOf(services, name);
        var own = options.GrainStorageSerializer;
        return new StateSerializers(
            name,
            new ConfiguredSerializers(
                own,
                own == options.DefaultSerializer,
                options.SiloSerializer,
                options.Conversions
            ),
            services.GetRequiredKeyedService<GroupRouter>(name),
            services,
            services.GetRequiredService<ILogger<RaftGrainStorage>>()
        );
    }

    /// <summary>Creates the grain storage: the provider inside its wrappers.</summary>
    public static IGrainStorage CreateForGrains(IServiceProvider services, string name)
    {
        var provider = Create(services, name);
        IGrainStorage storage;
        if (MigrationHost.Find(services, name) is { } move)
        {
            storage = new MigratingGrainStorage(provider, move.Migration);
        }
        else
        {
            var router = services.GetRequiredKeyedService<GroupRouter>(name);
            storage = new OutboxStorage(provider, OutboxAttachments.OutboxOf(provider)!, router);
        }

        // Only a silo has grains.
        if (!services.GetRequiredService<IServiceProviderIsService>().IsService(typeof(Silo)))
        {
            return storage;
        }

        var contexts = services.GetRequiredService<IGrainContextAccessor>();
        var clusterId = services.GetRequiredService<IOptions<ClusterOptions>>().Value.ClusterId;
        storage = new EventSourcedStorage(storage, contexts, new StoredNames(services), clusterId);
        var activations = new CallingActivations(contexts, services.GetRequiredService<LocalActivations>());
        return new GuardedRaftGrainStorage(storage, activations, services.GetSummarizedLog<RaftGrainStorage>());
    }

    /// <summary>Creates what the parts of the provider's move share.</summary>
    public static ProviderMigration CreateMigration(IServiceProvider services, string name)
    {
        var (options, router, serializers) = PartsOf(services, name);
        return new ProviderMigration(
            name,
            options,
            (router, serializers, ForeignOf(services, name, options)),
            services
        );
    }

    /// <summary>Creates the provider.</summary>
    public static RaftGrainStorage Create(IServiceProvider services, string name)
    {
        var (options, router, serializers) = PartsOf(services, name);
        var activators = services.GetRequiredService<IActivatorProvider>();
        var logger = services.GetSummarizedLog<RaftGrainStorage>();
        var meter = services.GetService<IMeterFactory>()?.Create(RaftMetrics.Name);
        var outbox = new ProviderOutbox(name, options, services);
        var seams = new ProviderSeams(
            new OutboxAttachments(outbox),
            new IndexAnnotator(services.GetRequiredKeyedService<LocalIndexes>(name), serializers),
            new StatePacker(name, router, services.GetRequiredService<BaseCache>(), meter),
            ExpiryOf(services, name, options),
            services.GetService<IWriteInterceptor>(),
            services.GetRequiredKeyedService<PayloadGuard>(name)
        )
        {
            Coordinator = UniqueRegistration.IsDeclared(services, name)
                ? services.GetRequiredKeyedService<UniqueWrites>(name)
                : null,
        };
        var codec = new StateCodec(name, options, router, serializers, activators, seams, logger);
        var inDoubt = new InDoubtWrites(router);
        var proposer = new CommandProposer(router, inDoubt, seams, logger);
        services.GetKeyedService<ProviderCheck>(name)?.IsCreated = true;
        return new RaftGrainStorage(
            options,
            router,
            codec,
            proposer,
            inDoubt,
            seams,
            ClusterMetadataStore.Of(services)
        );
    }

    /// <summary>Creates what knows the provider's state classes.</summary>
    public static Release CreateRelease(IServiceProvider services, string name)
    {
        var (options, _, serializers) = PartsOf(services, name);
        return new Release(name, options, serializers, services);
    }

    /// <summary>Creates what enumerates the provider's states.</summary>
    public static IRaftStorageCatalog CreateCatalog(IServiceProvider services, string name)
    {
        var (options, router, serializers) = PartsOf(services, name);
        var texts = new GrainIdParseRepair(services.GetService<IClusterManifestProvider>());
        var time = SiloTime.Of(services);
        var declared = services.GetRequiredKeyedService<LocalIndexes>(name).Declared;
        var reader = services.GetRequiredKeyedService<IIndexReader>(name);
        var release = services.GetRequiredKeyedService<Release>(name);
        return new RaftStorageCatalog(name, router, serializers, texts, options.MaxStateSize, time, declared, reader)
        {
            Foreign = ForeignOf(services, name, options),
            Importer = services.GetRequiredKeyedService<StateImporter>(name),
            History = new(release, router),
            Access = new(name, services),
            Feed = new(router, new(name, services), options.ChangeRetention, time),
            Unique = services.GetRequiredKeyedService<UniqueImports>(name),
            Rewriter = new(release, router, services.GetRequiredKeyedService<PayloadGuard>(name), options.MaxStateSize),
            RequireWhole = () => MigrationHost.RequireWhole(services, name),
            Expiry = ExpiryOf(services, name, options),
        };
    }

    /// <summary>Creates what imports rows into the provider.</summary>
    public static StateImporter CreateImporter(IServiceProvider services, string name)
    {
        var (options, router, serializers) = PartsOf(services, name);
        var guard = services.GetRequiredKeyedService<PayloadGuard>(name);
        return new(name, options, (router, serializers, IndexesOf(services, name), guard), services);
    }

    /// <summary>Creates the provider's part in erasures.</summary>
    public static ErasedStates CreateErasure(IServiceProvider services, string name)
    {
        var options = OptionsOf(services, name);
        return new(name, services)
        {
            KeyRetention = options.Move is null ? TombstonePurger.LongestLifeOf(options.ClearedStateRetention) : null,
            FeedRetention = TombstonePurger.LongestLifeOf(options.ChangeRetention),
        };
    }

    /// <summary>Creates what reaches the groups for the provider's indexes.</summary>
    public static IndexGroups CreateIndexGroups(IServiceProvider services, string name)
    {
        var (_, router, serializers) = PartsOf(services, name);
        var catalog = IFamilyCatalog.Of(services.GetRequiredService<IRaftGroupFactory>());
        return new IndexGroups(name, router, new StateRecords(router, serializers), catalog)
        {
            Settler = services.GetRequiredService<ITransactionSettler>,
            Host = catalog.IsOfCluster ? services.GetRequiredService<IFeatureHost>() : null,
        };
    }

    /// <summary>Creates what deletes the provider's overdue states.</summary>
    public static StateExpiry CreateExpiry(IServiceProvider services, string name)
    {
        var (options, router, serializers) = PartsOf(services, name);
        return new StateExpiry(
            services.GetRequiredKeyedService<LocalIndexes>(name),
            router,
            new StateRecords(router, serializers),
            new ProviderOutbox(name, options, services),
            services.GetRequiredService<ExpiryServices>()
        );
    }

    /// <summary>Creates the provider's part in backups of the whole cluster.</summary>
    public static IBackupFamily CreateBackupFamily(IServiceProvider services, string name)
    {
        var (options, router, _) = PartsOf(services, name);
        var catalog = (RaftStorageCatalog)CreateCatalog(services, name);
        var time = SiloTime.Of(services);
        return new StateBackupFamily(name, catalog, router, options, IndexesOf(services, name), time);
    }

    private static RestoredIndexes IndexesOf(IServiceProvider services, string name) =>
        new(
            services.GetRequiredKeyedService<IndexGroups>(name),
            services.GetRequiredKeyedService<LocalIndexes>(name),
            services.GetRequiredKeyedService<StateSerializers>(name)
        );

    private static StateCopier ForeignOf(IServiceProvider services, string name, RaftGrainStorageOptions options) =>
        new(
            name,
            options,
            services.GetRequiredKeyedService<StateSerializers>(name),
            type => new GrainKeys(services).ClassOf($"{type}"),
            services.GetRequiredService<ILogger<RaftGrainStorage>>()
        );

    private static StateExpiry? ExpiryOf(IServiceProvider services, string name, RaftGrainStorageOptions options) =>
        options.Indexes.Any(static index => index is RaftExpiry)
            ? services.GetRequiredKeyedService<StateExpiry>(name)
            : null;

    private static RaftGrainStorageOptions OptionsOf(IServiceProvider services, string name) =>
        services.GetRequiredService<IOptionsMonitor<RaftGrainStorageOptions>>().Get(name);

    private static (RaftGrainStorageOptions, GroupRouter, StateSerializers) PartsOf(
        IServiceProvider services,
        string name
    ) =>
        (
            OptionsOf(services, name),
            services.GetRequiredKeyedService<GroupRouter>(name),
            services.GetRequiredKeyedService<StateSerializers>(name)
        );
}

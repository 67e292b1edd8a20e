using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.DependencyInjection.Extensions;
using Microsoft.Extensions.Logging;
using Microsoft.Extensions.Options;
using Orleans.Configuration;
using Orleans.Metadata;
using Orleans.Raft.Hosting;
using Orleans.Raft.Replication;
using Orleans.Raft.Storage.Backup;
using Orleans.Raft.Storage.Records;
using Orleans.Raft.Storage.Rows;
using Orleans.Raft.Storage.States;
using Orleans.Serialization.Configuration;
using Orleans.Storage;

namespace Orleans.Raft.Storage.Provider;

/// <summary>Registers the parts that all features of a provider use.</summary>
internal static class StateRegistration
{
    public static void AddStates(this IServiceCollection services, string name)
    {
        services.TryAddSingleton<HotStateTracker>();
        services.TryAddSingleton(static _ => BaseCache.ForMemory(Platform.Current.MemoryBytes));
        services.TryAddSingleton<SiloSerializers>();
        services.PostConfigure<TypeManifestOptions>(SharedStackCodec.ReplaceIn);
        services.AddPart(name, CreateRouter);
        services.AddPart(name, CreateSerializers);
        services.AddPart<ISerializersById>(name, static parts => parts.Serializers);
        services.AddPart(name, static parts => new StateRecords(parts.Router, parts.Serializers));
        services.AddPart(name, CreateAccess);
        ActiveGrains.AddTo(services);
        services.AddWork(name, static parts => new TombstonePurger(
            parts.Name,
            parts.Options,
            parts.Router,
            parts.Host,
            parts.Shared<ILogger<TombstonePurger>>()
        ));
        OrphanMonitor.AddTo(services);
        services.TryAddEnumerable(ServiceDescriptor.Singleton<IGrainPropertiesProvider, StateNamesProperty>());
    }

    private static GroupRouter CreateRouter(ProviderParts parts)
    {
        var options = parts.Options;
        var serviceId = parts.Shared<IOptions<ClusterOptions>>().Value.ServiceId;
        return new GroupRouter(serviceId, parts.Name, parts.Shared<IRaftGroupFactory>())
        {
            HotStates = parts.Shared<HotStateTracker>(),
            Packing = options.BackingStorageName is null ? options.Packing : RaftStatePacking.None,
        };
    }

    private static StateSerializers CreateSerializers(ProviderParts parts)
    {
        var options = parts.Options;
        var own = options.GrainStorageSerializer;
        var configured = new ConfiguredSerializers(
            own,
            own == options.DefaultSerializer,
            options.SiloSerializer,
            options.Conversions
        );
        return new(
            parts.Name,
            configured,
            parts.Router,
            parts.Shared<SiloSerializers>(),
            parts.Shared<StateWrappers>(),
            parts.Time,
            parts.Shared<ILogger<RaftGrainStorage>>()
        );
    }

    private static StateAccess CreateAccess(ProviderParts parts)
    {
        var active = parts.Shared<ActiveGrains>();
        return new(
            parts.Name,
            parts.Router,
            parts.Serializers,
            parts.Shared<ITransactionSettler>(),
            parts.Own<IGrainStorage>,
            active.IsInCluster ? active : null,
            parts.Time
        );
    }
}

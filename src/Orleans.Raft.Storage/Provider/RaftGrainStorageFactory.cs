using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Logging;
using Microsoft.Extensions.Options;
using Orleans.Configuration;
using Orleans.Serialization.Serializers;

namespace Orleans.Raft.Storage.Provider;

/// <summary>Puts a named provider together from the silo's services.</summary>
internal static class RaftGrainStorageFactory
{
    /// <summary>Creates the provider.</summary>
    public static RaftGrainStorage Create(IServiceProvider services, string name)
    {
        var (options, router, logger) = PartsOf(services, name);
        return new RaftGrainStorage(
            name,
            options,
            router,
            new StateSerializers(name, options, router, services, logger),
            services.GetRequiredService<IActivatorProvider>(),
            logger
        );
    }

    /// <summary>Creates what enumerates the provider's states.</summary>
    public static IRaftStorageCatalog CreateCatalog(IServiceProvider services, object? name)
    {
        var providerName = (string)name!;
        var (options, router, logger) = PartsOf(services, providerName);
        return new RaftStorageCatalog(
            providerName,
            router,
            new StateSerializers(providerName, options, router, services, logger),
            new GrainIdTexts(services.GetService<IClusterManifestProvider>()),
            options.MaxStateSize,
            services.GetRequiredService<TimeProvider>()
        );
    }

    private static (RaftGrainStorageOptions, GroupRouter, ILogger<RaftGrainStorage>) PartsOf(
        IServiceProvider services,
        string name
    ) =>
        (
            services.GetRequiredService<IOptionsMonitor<RaftGrainStorageOptions>>().Get(name),
            new GroupRouter(
                services.GetRequiredService<IOptions<ClusterOptions>>().Value.ServiceId,
                name,
                services.GetRequiredService<IRaftGroupFactory>()
            ),
            services.GetRequiredService<ILogger<RaftGrainStorage>>()
        );
}

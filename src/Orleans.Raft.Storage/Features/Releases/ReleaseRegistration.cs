using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using Microsoft.Extensions.Logging;
using Microsoft.Extensions.Options;
using Orleans.Raft.Hosting;
using Orleans.Raft.Storage.Indexes;

namespace Orleans.Raft.Storage.Releases;

/// <summary>How a guard ends its silo's start, or stops the silo. A silo need not have a host.</summary>
internal sealed class GuardedSilo(IServiceProvider services)
{
    /// <inheritdoc cref="InterruptedStart.Quiet"/>
    public Func<CancellationToken, Task> Quiet(Func<CancellationToken, Task> stage) =>
        InterruptedStart.Quiet(stage, services);

    public void Stop() => services.GetService<IHostApplicationLifetime>()?.StopApplication();
}

/// <summary>Registers the parts of a provider's guard on releases.</summary>
internal static class ReleaseRegistration
{
    public static void AddReleaseGuard(this IServiceCollection services, string name)
    {
        services.AddPart(name, static parts => new Release(parts.Name, parts.Options, parts.Serializers, parts.Silo));
        services.AddPart<DeclaredClassOf>(name, static parts => parts.Own<Release>().ClassOf);
        services.AddPart(name, static parts => new PayloadGuard(
            parts.Own<Release>(),
            parts.Router,
            parts.Time,
            parts.Shared<ILogger<ReleaseGuard>>()
        ));
        services.AddPart(name, CreateSelectorCheck);
        services.AddPart(name, CreateGuard);
        services.AddWork(name, static parts => parts.IsOfCluster ? parts.Own<ReleaseGuard>() : null);
        services.AddSingleton(new GuardedProvider(name));
        services.AddSingleton<IServiceGate>(silo => silo.GetRequiredKeyedService<ReleaseGuard>(name));
        services.AddStoredClasses();
    }

    /// <summary>Guards the classes in streams and journals, whether or not the silo gets a provider.</summary>
    public static void AddStoredClasses(this IServiceCollection services)
    {
        if (services.Any(static one => one.ServiceType == typeof(CatalogGuard)))
        {
            return;
        }

        services.AddSingleton(CreateCatalogGuard);
        services.AddWork(Options.DefaultName, static parts =>
            GuardedProvider.FirstOf(parts.Silo) is null && parts.IsOfCluster ? parts.Shared<CatalogGuard>() : null
        );
        services.AddSingleton<IStoredClasses>(static silo =>
        {
            if (GuardedProvider.FirstOf(silo) is { } provider)
            {
                return silo.GetRequiredKeyedService<PayloadGuard>(provider);
            }

            return silo.GetRequiredService<CatalogGuard>();
        });
    }

    /// <summary>The guard of a silo without a provider, which takes the options that have no name.</summary>
    public static CatalogGuard CreateCatalogGuard(IServiceProvider silo)
    {
        var parts = new ProviderParts(silo, Options.DefaultName);
        return new(
            new Release(parts.Name, parts.Options, serializers: null, silo),
            parts.Host,
            new GuardedSilo(silo),
            parts.Shared<ILogger<ReleaseGuard>>()
        );
    }

    private static SelectorCheck CreateSelectorCheck(ProviderParts parts) =>
        new(
            parts.Own<Release>(),
            parts.Own<LocalIndexes>(),
            parts.Own<IndexGroups>(),
            parts.Own<IRaftIndexManagement>(),
            new HistoryStore(parts.Router),
            parts.Host,
            parts.Shared<ILogger<ReleaseGuard>>()
        );

    private static ReleaseGuard CreateGuard(ProviderParts parts)
    {
        var release = parts.Own<Release>();
        var logger = parts.Shared<ILogger<ReleaseGuard>>();
        return new(
            release,
            new ClusterCheck(release, parts.Router, parts.Own<SelectorCheck>(), parts.Host, logger),
            parts.Own<PayloadGuard>(),
            new HistoryStore(parts.Router),
            parts.Host,
            new GuardedSilo(parts.Silo),
            logger
        );
    }
}

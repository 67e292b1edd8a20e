using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Logging;
using Microsoft.Extensions.Options;
using Orleans.Configuration;
using Orleans.Raft.Hosting;

namespace Orleans.Raft.Storage.Releases;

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
        services.AddPart(name, static parts => new SelectorCheck(parts.Name, parts.Silo));
        services.AddPart(name, static parts => new ReleaseGuard(parts.Name, parts.Silo));
        services.AddSingleton<ILifecycleParticipant<ISiloLifecycle>>(silo =>
            silo.GetRequiredKeyedService<ReleaseGuard>(name)
        );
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

        services.AddSingleton(static silo => new CatalogGuard(silo, () =>
            silo.GetRequiredService<IOptions<RaftGrainStorageOptions>>().Value
        ));
        services.AddSingleton<ILifecycleParticipant<ISiloLifecycle>>(static silo =>
            silo.GetRequiredService<CatalogGuard>()
        );
        services.AddSingleton<IStoredClasses>(static silo =>
        {
            if (GuardedProvider.FirstOf(silo) is not { } provider)
            {
                return silo.GetRequiredService<CatalogGuard>();
            }

            var parts = new ProviderParts(silo, provider);
            return new StoredClasses(parts.Own<Release>(), parts.Own<PayloadGuard>());
        });
    }
}

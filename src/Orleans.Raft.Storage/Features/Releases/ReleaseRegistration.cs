using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.DependencyInjection.Extensions;
using Microsoft.Extensions.Logging;
using Orleans.Raft.Hosting;

namespace Orleans.Raft.Storage.Releases;

/// <summary>Registers the parts of a provider's guard on releases.</summary>
internal static class ReleaseRegistration
{
    public static void AddReleaseGuard(this IServiceCollection services, string name)
    {
        services.AddPart(name, static parts => new Release(parts.Name, parts.Options, parts.Serializers, parts.Silo));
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
        services.TryAddSingleton<IStoredClasses>(static silo =>
        {
            var parts = new ProviderParts(silo, GuardedProvider.FirstOf(silo)!);
            return new StoredClasses(parts.Own<Release>(), parts.Own<PayloadGuard>());
        });
        services.AddSingleton<IServiceGate>(silo => silo.GetRequiredKeyedService<ReleaseGuard>(name));
    }
}

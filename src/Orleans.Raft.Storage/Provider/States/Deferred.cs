using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.DependencyInjection.Extensions;
using Orleans.Raft.Hosting;

namespace Orleans.Raft.Storage.States;

/// <summary>
/// A constructor's parameter for a service that is created at its first use, and not with the part that needs it. A
/// silo creates its lifecycle participants first of all, when some services can't be created yet, and some depend on
/// the part itself.
/// </summary>
internal sealed class Deferred<T>(IServiceProvider services)
    where T : class
{
    public T Value => field ??= services.GetRequiredService<T>();
}

/// <summary>
/// A constructor's parameter for one service of every provider. A part that all providers share learns the provider's
/// name only from a group or a request.
/// </summary>
internal sealed class PerProvider<T>(IServiceProvider services, IServiceProviderIsKeyedService registered)
    where T : class
{
    /// <summary>Whether a provider has the service. That does not create it.</summary>
    public bool Has(string provider) => registered.IsKeyedService(typeof(T), provider);

    public T? Find(string provider) => services.GetKeyedService<T>(provider);

    public T Get(string provider) => services.GetRequiredKeyedService<T>(provider);
}

/// <summary>Registers what the parts of all features may name in their constructors.</summary>
internal static class SharedPartRegistration
{
    public static void AddSharedParts(this IServiceCollection services)
    {
        services.TryAddSingleton(typeof(Deferred<>));
        services.TryAddSingleton(typeof(PerProvider<>));
        services.TryAddTransient<GrainKeys>();
        services.TryAddTransient<StateWrappers>();
    }
}

using Microsoft.Extensions.DependencyInjection;

namespace Orleans.Raft.Storage.Clustering;

/// <summary>Puts classes of this package in front of Orleans' services.</summary>
internal static class ServiceDecoration
{
    /// <summary>Wraps the registered service in a decorator.</summary>
    public static void Decorate<T>(this IServiceCollection services, Func<IServiceProvider, T, T> around)
        where T : class
    {
        var inner = services.Last(static service => service.ServiceType == typeof(T) && !service.IsKeyedService);
        services.Remove(inner);
        services.AddSingleton(provider =>
            around(
                provider,
                (T)(
                    inner.ImplementationInstance
                    ?? inner.ImplementationFactory?.Invoke(provider)
                    ?? ActivatorUtilities.CreateInstance(provider, inner.ImplementationType!)
                )
            )
        );
    }
}

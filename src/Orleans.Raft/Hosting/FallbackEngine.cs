using System.Reflection;
using Microsoft.Extensions.DependencyInjection;

namespace Orleans.Raft.Hosting;

/// <summary>
/// The storage engine of a silo whose last provider was removed, as after a move out. The provider had registered the
/// engine, and the silo must still open its data directory. The engine's package is loaded by its name.
/// </summary>
internal sealed class FallbackEngine(IServiceProvider services)
{
    private const string Factory = "Orleans.Hosting.RaftEngineHostingExtensions, Orleans.Raft.Storage";

    private readonly Lazy<object?> _engine = new(() =>
        services.GetService<ILogStoreFactory>() is null && !services.GetServices<RaftGroupFamily>().Any()
            ? Type.GetType(Factory)
                ?.GetMethod("CreateUnregistered", BindingFlags.Static | BindingFlags.NonPublic)
                ?.Invoke(null, BindingFlags.DoNotWrapExceptions, null, [services], null)
            : null
    );

    public bool Exists => _engine.Value is not null;

    /// <summary>The registered factory of a kind of store, or else this engine; null if there is neither.</summary>
    public static TFactory? Find<TFactory>(IServiceProvider services)
        where TFactory : class =>
        services.GetService<TFactory>() ?? (TFactory?)services.GetService<FallbackEngine>()?._engine.Value;
}

using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.DependencyInjection.Extensions;
using Microsoft.Extensions.Options;
using Orleans.Configuration;
using Orleans.Raft.Cluster;
using Orleans.Raft.Hosting;
using Orleans.Raft.Storage.States;

namespace Orleans.Raft;

/// <summary>
/// The services of one named provider, for the registration of a feature. Each <b>part</b> of a provider is a keyed
/// service under that name. Only registrations use this class, and they pass to each part what it needs.
/// </summary>
internal sealed class ProviderParts(IServiceProvider silo, string name)
{
    public string Name => name;

    public IServiceProvider Silo => silo;

    public RaftGrainStorageOptions Options => Shared<IOptionsMonitor<RaftGrainStorageOptions>>().Get(name);

    public GroupRouter Router => Own<GroupRouter>();

    public StateSerializers Serializers => Own<StateSerializers>();

    public IFeatureHost Host => Shared<IFeatureHost>();

    public TimeProvider Time => SiloTime.Of(silo);

    /// <summary>False if the application supplies the groups, which then belong to no cluster.</summary>
    public bool IsOfCluster => IFamilyCatalog.Of(Shared<IRaftGroupFactory>()).IsOfCluster;

    /// <summary>A part of this provider.</summary>
    public T Own<T>()
        where T : notnull => silo.GetRequiredKeyedService<T>(name);

    /// <summary>A service that all providers of the silo share.</summary>
    public T Shared<T>()
        where T : notnull => silo.GetRequiredService<T>();
}

/// <summary>Registers the parts of a provider.</summary>
internal static class ProviderPartRegistration
{
    /// <summary>Adds a part, which is created at its first use.</summary>
    public static void AddPart<T>(this IServiceCollection services, string name, Func<ProviderParts, T> create)
        where T : class => services.TryAddKeyedSingleton(name, (silo, _) => create(new(silo, name)));

    /// <summary>
    /// Adds work that takes part in the silo's lifecycle, and in its health if it has findings. It is created only when
    /// the options have been validated, and not at all if <paramref name="find"/> returns null.
    /// </summary>
    public static void AddWork(
        this IServiceCollection services,
        string name,
        Func<ProviderParts, ILifecycleParticipant<ISiloLifecycle>?> find
    )
    {
        var key = new object();
        services.AddKeyedSingleton(key, (silo, _) => new Work(new(() => find(new(silo, name)))));
        services.AddSingleton<ILifecycleParticipant<ISiloLifecycle>>(silo => silo.GetRequiredKeyedService<Work>(key));
        services.AddSingleton<IHealthFindings>(silo => silo.GetRequiredKeyedService<Work>(key));
    }

    private sealed class Work(Lazy<ILifecycleParticipant<ISiloLifecycle>?> work)
        : ILifecycleParticipant<ISiloLifecycle>,
            IHealthFindings
    {
        public void Participate(ISiloLifecycle observer) => work.Value?.Participate(observer);

        public IEnumerable<Finding> Find() => (work.Value as IHealthFindings)?.Find() ?? [];
    }
}

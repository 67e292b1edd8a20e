using System.Reflection;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.DependencyInjection.Extensions;
using Microsoft.Extensions.Options;
using Orleans.Configuration;
using Orleans.Raft;
using Orleans.Raft.Hosting;
using Orleans.Raft.Replication;
using Orleans.Runtime.Hosting;
using Orleans.Serialization;
using Orleans.Serialization.Configuration;

namespace Orleans.Hosting;

/// <summary>Registers Raft groups with the services of a silo.</summary>
public static class RaftServiceCollectionExtensions
{
    /// <summary>Lets this silo hold and use Raft groups. May be called more than once; the options add up.</summary>
    /// <example>
    /// <code>
    /// siloBuilder.AddRaft(raft =&gt; raft.DataDirectory = "/var/lib/orleans-raft");
    /// </code>
    /// </example>
    /// <param name="services">The silo's services.</param>
    /// <param name="configure">Sets options; the same in all silos at the cluster's bootstrap.</param>
    public static IServiceCollection AddRaft(this IServiceCollection services, Action<RaftOptions>? configure = null)
    {
        ArgumentNullException.ThrowIfNull(services);
        if (configure is not null)
        {
            services.Configure(configure);
        }

        if (services.Any(service => service.ServiceType == typeof(RaftHost)))
        {
            return services;
        }

        services.AddOptions<RaftOptions>();
        services.BindRaftOptions();
        services.AddMetrics();
        services.AddTransient<IConfigurationValidator, RaftOptionsValidator>();
        services.AddSingleton<IPostConfigureOptions<SiloOptions>, SingleSiloNameConfigurator>();
        services.AddSingleton(static provider =>
            RaftSettings.Of(provider.GetRequiredService<IOptions<RaftOptions>>().Value, provider)
        );
        services.AddTransient<ISiloLinks, EndpointPeers>();
        services.AddSingleton<LocalRaft>();
        services.AddFeatureHost();
        services.AddSingleton<RaftHost>();
        services.AddSingleton<IRaftGroupFactory>(provider => provider.GetRequiredService<LocalRaft>().Groups);
        services.AddSingleton<ILifecycleParticipant<ISiloLifecycle>>(provider =>
            provider.GetRequiredService<RaftHost>()
        );
        services.AddPortGuard();
        services.AddSingleton<ILifecycleParticipant<ISiloLifecycle>, StartReport>();
        AuditCategory.AddTo(services);
        OrleansLogs.AddTo(services);
        InterruptedStart.AddTo(services);
        MistypedSettings.AddTo(services);
        services.AddSiloPorts();
        services.AddSingleton(static provider => new CertificateMonitor(
            provider.GetRequiredService<TlsFiles>(),
            provider.GetService<CodedCertificate>(),
            Platform.Current.Time
        ));
        services.AddPlacementSource();
        services.AddSingleton<IConfigureOptions<SiloConnectionOptions>>(static provider =>
            ActivatorUtilities.CreateInstance<SilentConnections>(provider, SiloTime.Of(provider))
        );
        services.AddSingleton<SiloDirectory>();
        services.AddSingleton<RaftEndpointClient>();
        services.AddSingleton<CallRejections>();
        services.RelyOnOrleans("Raft", CallFilterAdapter.FindDifferences, CallFilterAdapter.Loss);
        services.RelyOnOrleans("Overload control", GrainCallerResolver.FindDifferences, GrainCallerResolver.Loss);
        services.AddGrainService<RaftEndpoint>();
        services.TryAddSingleton(Platform.Current);
        services.TryAddSingleton(Platform.Current.Time);
        services.AddPlacementDirector<PinnedPlacement, PinnedPlacementDirector>();
        services.AddGrainDirectory(PinnedGrainDirectory.Name, static (provider, _) =>
            new PinnedGrainDirectory(provider.GetRequiredService<SiloDirectory>())
        );
        return services;
    }

    /// <summary>
    /// Adds a family of groups whose state is a <typeparamref name="TStateMachine"/>, one instance a replica.
    /// </summary>
    /// <param name="services">The silo's services.</param>
    /// <param name="name">Name of the family, for <see cref="IRaftGroupFactory.GetGroup"/>.</param>
    /// <param name="configure">Number of groups and of their replicas.</param>
    public static IServiceCollection AddRaftGroup<TStateMachine>(
        this IServiceCollection services,
        string name,
        Action<RaftGroupOptions>? configure = null
    )
        where TStateMachine : class, IStateMachine => services.AddFamily(name, Make<TStateMachine>, configure);

    /// <summary>
    /// Adds a family of groups whose state is rows of a <typeparamref name="TStateMachine"/>, one instance a replica.
    /// </summary>
    /// <param name="services">The silo's services.</param>
    /// <param name="name">Name of the family, for <see cref="IRaftGroupFactory.GetGroup"/>.</param>
    /// <param name="configure">Number of groups and of their replicas.</param>
    public static IServiceCollection AddStoredRaftGroup<TStateMachine>(
        this IServiceCollection services,
        string name,
        Action<RaftGroupOptions>? configure = null
    )
        where TStateMachine : class, IStoredStateMachine => services.AddFamily(name, Make<TStateMachine>, configure);

    /// <summary>Adds a family of groups whose state machines a function makes.</summary>
    /// <param name="services">The silo's services.</param>
    /// <param name="name">Name of the family.</param>
    /// <param name="create">Makes the state machine of this silo's replica of one group.</param>
    /// <param name="configure">Number of groups and of their replicas.</param>
    public static IServiceCollection AddRaftGroup(
        this IServiceCollection services,
        string name,
        Func<IServiceProvider, RaftGroupId, IStateMachine> create,
        Action<RaftGroupOptions>? configure = null
    )
    {
        ArgumentNullException.ThrowIfNull(create);
        return services.AddFamily(name, (provider, origin) => create(provider, origin.Id), configure);
    }

    /// <summary>
    /// Lets the exceptions of an assembly reach callers in other processes, also as inner exceptions. Orleans has no
    /// codec for them. Their names must not load the assembly, which callers may lack: a reader only passes on a name
    /// that it does not know.
    /// </summary>
    internal static IServiceCollection AddErrorsOf(this IServiceCollection services, Assembly assembly)
    {
        var errors = assembly.GetTypes().Where(type => type.IsAssignableTo(typeof(Exception))).ToArray();
        services.Configure<ExceptionSerializationOptions>(options =>
            options.SupportedNamespacePrefixes.UnionWith(errors.Select(error => error.Namespace!))
        );
        return services.Configure<TypeManifestOptions>(options =>
        {
            foreach (var error in errors.Where(error => !error.IsDefined(typeof(AliasAttribute))))
            {
                options.WellKnownTypeAliases.TryAdd(error.FullName!, error);
            }
        });
    }

    private static void AddFeatureHost(this IServiceCollection services)
    {
        services.AddSingleton<FeatureHost>().AddSingleton<WorkMonitor>();
        services.AddSingleton<IFeatureHost>(static provider => provider.GetRequiredService<FeatureHost>());
        services.AddSingleton<IBackupHost>(static provider => provider.GetRequiredService<FeatureHost>());
        services.AddSingleton<OpenedHost>(static provider =>
            () => provider.GetRequiredService<IFeatureHost>() is { IsOpen: true } host ? host : null
        );
    }

    private static object Make<TStateMachine>(IServiceProvider provider, GroupOrigin origin) =>
        ActivatorUtilities.CreateInstance<TStateMachine>(provider)!;

    private static IServiceCollection AddFamily(
        this IServiceCollection services,
        string name,
        Func<IServiceProvider, GroupOrigin, object> create,
        Action<RaftGroupOptions>? configure
    )
    {
        ArgumentException.ThrowIfNullOrEmpty(name);
        var options = new RaftGroupOptions();
        configure?.Invoke(options);
        services.AddRaft();
        services.AddSingleton(new RaftGroupFamily(name, options, create) { IsCustom = true });
        return services;
    }
}

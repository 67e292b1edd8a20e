using System.Diagnostics.Metrics;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.DependencyInjection.Extensions;
using Microsoft.Extensions.Logging;
using Microsoft.Extensions.Options;
using Orleans.Configuration;
using Orleans.Raft;
using Orleans.Raft.Storage.Clustering;
using Orleans.Raft.Storage.SingleActivation;
using Orleans.Runtime;
using Orleans.Runtime.GrainDirectory;
using Orleans.Timers;

namespace Orleans.Hosting;

/// <summary>Registers single activation.</summary>
public static class RaftSingleActivationHostingExtensions
{
    /// <summary>
    /// Makes sure that no call of a grain begins on one silo after the grain may have been activated on another, even
    /// while silos are cut off or frozen. This costs availability: without a majority of the clustering voters no silo
    /// serves grain calls longer than <see cref="RaftSingleActivationOptions.Lease"/>, and the grains of a killed silo
    /// come back about one lease later. Stateless workers still have several activations. Call it on all silos, after
    /// <c>UseRaftClustering</c> and after adding call filters; the guarantee holds once every silo runs with it.
    /// </summary>
    /// <example>
    /// <code>
    /// siloBuilder
    ///     .UseRaftClustering(clustering =&gt; clustering.Voters["s1"] = "10.0.0.1:11311")
    ///     .UseRaftSingleActivation();
    /// </code>
    /// </example>
    /// <param name="builder">The silo.</param>
    /// <param name="configure">Sets the options; may be null.</param>
    /// <exception cref="InvalidOperationException"><c>UseRaftClustering</c> was not called before.</exception>
    public static ISiloBuilder UseRaftSingleActivation(
        this ISiloBuilder builder,
        Action<RaftSingleActivationOptions>? configure = null
    )
    {
        ArgumentNullException.ThrowIfNull(builder);
        var services = builder.Services;
        if (configure is not null)
        {
            services.Configure(configure);
        }

        if (services.Any(static service => service.ServiceType == typeof(SharedGrainDirectory)))
        {
            return builder;
        }

        if (services.Any(static service => service.ServiceType == typeof(SiloLease)))
        {
            // Already registered, as by configuration, which runs before all code. Moves the lease filter behind the
            // filters that were added since.
            services.Remove(services.Single(static service => service.ImplementationType == typeof(LeaseFilter)));
            return builder.AddIncomingGrainCallFilter<LeaseFilter>();
        }

        if (services.All(static service => service.ServiceType != typeof(ClusteringNode)))
        {
            throw new InvalidOperationException(
                "UseRaftSingleActivation needs the voters of UseRaftClustering. Call UseRaftClustering before it."
            );
        }

        services.AddOptions<RaftSingleActivationOptions>();
        services.ConfigureFormatter<RaftSingleActivationOptions>();
        services.RelyOnOrleans(OrleansInternals.Feature, OrleansInternals.FindDifferences);
        services.AddTransient<IConfigurationValidator, RaftSingleActivationOptionsValidator>();

        // A silo's status becomes Dead only after its lease is over, so the directory need not wait any longer.
        services.Configure<GrainDirectoryOptions>(static directory => directory.RangeLeaseDuration = TimeSpan.Zero);
#pragma warning disable ORLEANSEXP003 // The only directory of Orleans that keeps a grain's entry through changes of silos.
        builder.AddDistributedGrainDirectory();
#pragma warning restore ORLEANSEXP003
        services.TryAddSingleton<IGrainDirectoryCache>(DirectMappedCache.Create);
        return builder.AddLease();
    }

    private static ISiloBuilder AddLease(this ISiloBuilder builder)
    {
        var services = builder.Services;
        services.AddSingleton(static services => new LeaseMetrics(services.GetService<IMeterFactory>()));
        services.TryAddKeyedSingleton<TimeProvider>(typeof(SiloLease), BootClock.Instance);
        services.AddSingleton(static services => new SiloLease(
            services.GetRequiredService<IOptions<RaftSingleActivationOptions>>().Value.Lease,
            services.GetRequiredKeyedService<TimeProvider>(typeof(SiloLease)),
            services.GetRequiredService<LeaseMetrics>(),
            services.GetRequiredService<ILogger<SiloLease>>()
        ));
        services.AddSingleton(static services => new DeathDeclarations(
            services.GetRequiredKeyedService<TimeProvider>(typeof(SiloLease))
        ));
        services.AddSingleton<IMembershipReads>(static services => new MembershipQuorumReads(
            services.GetRequiredService<ClusteringNode>()
        ));
        services.AddSingleton(static services => new LeaseKeeper(
            services.GetRequiredService<IMembershipReads>(),
            services.GetRequiredService<SiloLease>(),
            services.GetRequiredService<DeathDeclarations>(),
            services.GetRequiredService<IClusterMembershipService>(),
            services.GetRequiredService<ILocalSiloDetails>().SiloAddress,
            SiloTime.Of(services),
            services.GetRequiredService<ILogger<LeaseKeeper>>()
        ));
        services.AddSingleton<ILifecycleParticipant<ISiloLifecycle>>(static services =>
            services.GetRequiredService<LeaseKeeper>()
        );
        services.AddSingleton(static services => new DirectoryRangeGuard(
            services.GetRequiredService<IClusterMembershipService>(),
            services.GetRequiredService<ILocalSiloDetails>().SiloAddress,
            services.GetRequiredService<Deactivations>()
        ));
        services.AddSingleton<IConfigureGrainContextProvider, LeasedActivations>();
        services.Decorate<IMembershipTable>(
            static (services, table) =>
                new LeasedMembershipTable(
                    table,
                    services.GetRequiredService<SiloLease>(),
                    services.GetRequiredService<DeathDeclarations>(),
                    services.GetRequiredService<ILocalSiloDetails>().SiloAddress,
                    SiloTime.Of(services),
                    services.GetRequiredService<ILogger<LeasedMembershipTable>>()
                )
                {
                    Admits = services.GetRequiredService<EvictionGate>().Admits,
                }
        );
        services.AddSingleton(static services => new Deactivations(OrleansInternals.ActivationLookup(services)));
        services.AddSingleton<IActivationWorkingSetObserver>(static services =>
            services.GetRequiredService<Deactivations>()
        );
        services.Decorate<ITimerRegistry>(
            static (services, timers) =>
                new LeasedTimerRegistry(
                    timers,
                    services.GetRequiredService<SiloLease>(),
                    services.GetRequiredService<Deactivations>()
                )
        );
        return builder.AddIncomingGrainCallFilter<LeaseFilter>();
    }
}

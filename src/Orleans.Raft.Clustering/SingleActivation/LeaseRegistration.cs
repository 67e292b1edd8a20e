using System.Diagnostics.Metrics;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.DependencyInjection.Extensions;
using Microsoft.Extensions.Logging;
using Microsoft.Extensions.Options;
using Orleans.Configuration;
using Orleans.Hosting;
using Orleans.Raft.Hosting;
using Orleans.Raft.Storage.Clustering;
using Orleans.Runtime;
using Orleans.Timers;

namespace Orleans.Raft.Storage.SingleActivation;

/// <summary>Registers the silo's lease, and all that waits for it.</summary>
internal static class LeaseRegistration
{
    /// <summary>Adds a lease that works with any clustering provider. Further calls add nothing.</summary>
    public static void AddLease(this IServiceCollection services)
    {
        AddTimers(services);
        if (services.Has<SiloLease>())
        {
            return;
        }

        services.AddSingleton(static provider => new LeaseMetrics(provider.GetService<IMeterFactory>()));
        services.TryAddKeyedSingleton<TimeProvider>(typeof(SiloLease), BootClock.Instance);
        services.AddSingleton(provider => new SiloLease(
            HasVoters(services, provider)
                ? provider.OptionsOf<RaftSingleActivationOptions>().Lease
                : ContactMonitor.LeaseFor(provider.OptionsOf<ClusterMembershipOptions>()),
            provider.OptionsOf<RaftClusteringOptions>().OperationTimeout,
            provider.GetRequiredKeyedService<TimeProvider>(typeof(SiloLease)),
            provider.GetRequiredService<LeaseMetrics>(),
            provider.GetRequiredService<ILogger<SiloLease>>()
        ));
        services.AddSingleton(static provider => new RunningActivations(LocalActivations.LookupOf(provider)));
        services.AddSingleton(provider => new LeasedGrains(
            provider.GetRequiredService<SiloLease>(),
            provider.GetRequiredService<RunningActivations>(),
            coversAll: services.Has<AllGrains>()
        ));
        services.AddSingleton<IGrainLeases>(static provider => provider.GetRequiredService<LeasedGrains>());
        services.AddSingleton<IConfigureGrainContextProvider>(static provider =>
            provider.GetRequiredService<LeasedGrains>()
        );
        services.AddSingleton<EvictedSenders>();
        services.AddSingleton<ILifecycleParticipant<ISiloLifecycle>>(static provider =>
            UsesLeasedTable(provider) ? provider.GetRequiredService<LeaseKeeper>() : NewContactMonitor(provider)
        );
        services.Insert(0, ServiceDescriptor.Singleton<IIncomingGrainCallFilter, LeaseFilter>());
        if (services.FirstOrDefault(IsGatewayFilter) is { } replaced)
        {
            services.Remove(replaced);
        }

        static bool IsGatewayFilter(ServiceDescriptor service) =>
            service.ServiceType == typeof(IIncomingGrainCallFilter)
            && service.ImplementationType == typeof(GatewayFilter);
    }

    /// <summary>Lets the voters grant the lease. Call it after each registration of Raft's membership table.</summary>
    public static void AddLeaseOfVoters(this IServiceCollection services)
    {
        services.AddLease();
        services.Decorate<IMembershipTable>(NewTable);
        if (services.Has<LeaseKeeper>())
        {
            return;
        }

        services.ConfigureFormatter<RaftSingleActivationOptions>();
        services.AddSingleton<TableUse>();
        services.AddTransient<IConfigurationValidator>(provider => new RaftSingleActivationOptionsValidator(
            provider,
            coversAll: services.Has<AllGrains>()
        ));
        services.RelyOnOrleans(
            "Single activation",
            provider => HasVoters(services, provider) ? OrleansInternals.FindDifferences(provider) : [],
            OrleansInternals.Loss
        );

        // A silo's status becomes Dead only after its lease is over, so the directory need not wait any longer.
        services
            .AddOptions<GrainDirectoryOptions>()
            .PostConfigure<IServiceProvider>(
                (directory, provider) =>
                {
                    if (
                        HasVoters(services, provider)
                        && directory.RangeLeaseDuration == new GrainDirectoryOptions().RangeLeaseDuration
                    )
                    {
                        directory.RangeLeaseDuration = TimeSpan.Zero;
                    }
                }
            );
        DefaultDirectory.AddTo(services, provider => HasVoters(services, provider));
        services.AddUnlessIdle(static provider => new DirectoryRangeGuard(
            provider.GetRequiredService<IClusterMembershipService>(),
            provider.Self(),
            provider.GetRequiredService<RunningActivations>()
        ));
        services.AddSingleton(static provider => new DeathDeclarations(
            provider.GetRequiredKeyedService<TimeProvider>(typeof(SiloLease))
        ));
        services.TryAddSingleton<IMembershipReads, MembershipQuorumReads>();
        services.AddSingleton(static provider => new LeaseKeeper(
            provider.GetRequiredService<IMembershipReads>(),
            provider.GetRequiredService<SiloLease>(),
            provider.GetRequiredService<DeathDeclarations>(),
            provider.GetRequiredService<EvictedSenders>(),
            provider.GetRequiredService<IClusterMembershipService>(),
            provider.Self(),
            SiloTime.Of(provider),
            provider.GetRequiredService<ILogger<LeaseKeeper>>()
        )
        {
            OnAllLeased = provider.GetRequiredService<LeasedGrains>().DeactivateAll,
        });
    }

    /// <summary>Whether Orleans uses Raft's membership table, perhaps through a decorator of the application.</summary>
    public static bool UsesLeasedTable(IServiceProvider provider) =>
        provider.GetService<IMembershipTable>() is not null && provider.GetService<TableUse>() is { IsCreated: true };

    /// <summary>Whether a service is registered.</summary>
    public static bool Has<TService>(this IServiceCollection services) =>
        services.Any(static service => service.ServiceType == typeof(TService));

    private static bool HasVoters(IServiceCollection services, IServiceProvider provider) =>
        services.Has<LeaseKeeper>() && !ClusteringChoice.IsIdle<IMembershipTable>(services, provider);

    // A storage may be added to the services before Orleans is.
    private static void AddTimers(IServiceCollection services)
    {
        if (services.Has<ITimerRegistry>() && !services.Has<LeasedTimers>())
        {
            services.AddSingleton<LeasedTimers>();
            services.Decorate<ITimerRegistry>(
                static (provider, timers) => ActivatorUtilities.CreateInstance<LeasedTimerRegistry>(provider, timers)
            );
        }
    }

    private static LeasedMembershipTable NewTable(IServiceProvider provider, IMembershipTable table)
    {
        provider.GetRequiredService<TableUse>().IsCreated = true;
        return new LeasedMembershipTable(
            table,
            provider.GetRequiredService<SiloLease>(),
            provider.GetRequiredService<DeathDeclarations>(),
            provider.Self(),
            SiloTime.Of(provider),
            provider.GetRequiredService<ILogger<LeasedMembershipTable>>()
        )
        {
            Admits = provider.GetRequiredService<EvictionGate>().Admits,
        };
    }

    private static ContactMonitor NewContactMonitor(IServiceProvider provider)
    {
        var connections = new OrleansConnections(provider);
        return new ContactMonitor(
            provider.GetRequiredService<SiloLease>(),
            provider.GetRequiredService<IMembershipTable>(),
            provider.GetRequiredService<IClusterMembershipService>(),
            provider.Self(),
            silo => connections.AreKnown ? connections.SilenceOf(silo) : TimeSpan.Zero,
            SiloTime.Of(provider),
            provider.GetRequiredService<ILogger<ContactMonitor>>()
        );
    }

    private static SiloAddress Self(this IServiceProvider provider) =>
        provider.GetRequiredService<ILocalSiloDetails>().SiloAddress;

    private static TOptions OptionsOf<TOptions>(this IServiceProvider provider)
        where TOptions : class => provider.GetRequiredService<IOptions<TOptions>>().Value;

    /// <summary>Is registered if grains without a Raft state need the lease too.</summary>
    internal sealed class AllGrains;

    private sealed class LeasedTimers;

    private sealed class TableUse
    {
        public bool IsCreated { get; set; }
    }
}

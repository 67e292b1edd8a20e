using System.Security.Cryptography.X509Certificates;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.DependencyInjection.Extensions;
using Microsoft.Extensions.Hosting;
using Microsoft.Extensions.Logging;
using Microsoft.Extensions.Options;
using Orleans.Configuration;
using Orleans.Raft;
using Orleans.Raft.Cluster;
using Orleans.Raft.Storage.Clustering;
using Orleans.Raft.Storage.Engine;
using Orleans.Raft.Storage.SingleActivation;

namespace Orleans.Hosting;

/// <summary>Registers clustering without a database in silos.</summary>
public static class RaftClusteringHostingExtensions
{
    /// <summary>
    /// Keeps the membership table in a Raft group among the silos that <see cref="RaftClusteringOptions.Voters"/>
    /// names.
    /// </summary>
    /// <example>
    /// <code>
    /// using Orleans.Configuration;
    ///
    /// siloBuilder
    ///     .Configure&lt;SiloOptions&gt;(silo =&gt; silo.SiloName = "s1")
    ///     .UseRaftClustering(clustering =&gt;
    ///     {
    ///         clustering.Voters["s1"] = "10.0.0.1:11311";
    ///         clustering.Voters["s2"] = "10.0.0.2:11311";
    ///         clustering.Voters["s3"] = "10.0.0.3:11311";
    ///     });
    /// </code>
    /// </example>
    /// <param name="builder">The silo.</param>
    /// <param name="configure">Sets the options.</param>
    public static ISiloBuilder UseRaftClustering(this ISiloBuilder builder, Action<RaftClusteringOptions> configure)
    {
        ArgumentNullException.ThrowIfNull(builder);
        ArgumentNullException.ThrowIfNull(configure);
        return builder.UseRaftClustering(options => options.Configure(configure));
    }

    /// <summary>
    /// Keeps the membership table in a Raft group among the silos that <see cref="RaftClusteringOptions.Voters"/>
    /// names.
    /// </summary>
    /// <param name="builder">The silo.</param>
    /// <param name="configure">Sets the options, for instance from services.</param>
    public static ISiloBuilder UseRaftClustering(
        this ISiloBuilder builder,
        Action<OptionsBuilder<RaftClusteringOptions>>? configure = null
    )
    {
        ArgumentNullException.ThrowIfNull(builder);
        return builder.ConfigureServices(services =>
        {
            configure?.Invoke(services.AddOptions<RaftClusteringOptions>());
            services.ConfigureFormatter<RaftClusteringOptions>();
            services.AddUnlessIdle<IConfigurationValidator>(
                static services => new RaftClusteringOptionsValidator(
                    Options(services),
                    NameOfSilo(services),
                    isSilo: true
                ),
                new IdleClustering()
            );
            services.TryAddSingleton(TimeProvider.System);
            services.AddRaftEngine();
            services.BindRaftOptions();
            services.AddPortGuard();
            InterruptedStart.AddTo(services);
            MistypedSettings.AddTo(services);
            services.AddSingleton<ILifecycleParticipant<ISiloLifecycle>, FirstStartCheck>();
            ClusteringTls.AddTo(services.AddSiloPorts());
            services.AddSingleton<CodedCertificate>(static services => () => CertificateOf(Options(services)));
            services.AddPlacementSource();
            services.AddUnlessIdle(static services => new ClusteringVoters(
                [.. Options(services).Voters.Keys],
                Options(services).SiloName
            )
            {
                Count = Options(services).VoterCount ?? VoterList.LargestCount(Options(services).Voters.Count),
                DataDirectory = Options(services).DataDirectory,
            });
            services.AddSingleton(static services => new VoterPort(
                ClusteringNodeSettings.OwnKey(Options(services), NameOfSilo(services)) is { } own
                    ? VoterSettings.Bind(Options(services).BindAddress, Options(services).Voters[own])
                    : null
            ));
            services.AddUnlessIdle(NewNode);
            services.AddUnlessIdle<IClusteringVote, ClusteringVote>();
            services.AddUnlessIdle<IHealthFindings, ClusteringVote>(IdleService.Instance);
            services.AddUnlessIdle<ILifecycleParticipant<ISiloLifecycle>, ClusteringLifecycle>(IdleService.Instance);
            services.AddUnlessIdle<IRaftClusteringManagement, RaftClusteringManagement>();
            AddEvictions(services);
            services.AddSingleton<IMembershipTable>(static services => new RaftMembershipTable(
                services.GetRequiredService<ClusteringNode>(),
                services.GetRequiredService<ILocalSiloDetails>().SiloAddress.ToParsableString(),
                services.GetRequiredService<IOptions<ClusterMembershipOptions>>().Value,
                services.GetRequiredService<ILogger<RaftMembershipTable>>()
            )
            {
                Lifetime = services.GetService<IHostApplicationLifetime>(),
                Admits = services.GetRequiredService<EvictionGate>().Admits,
            });
            services.AddLeaseOfVoters();
        });
    }

    private static void AddEvictions(IServiceCollection services)
    {
        // Configuration and code may both have asked for Raft clustering.
        if (services.Any(static service => service.ServiceType == typeof(EvictionGate)))
        {
            return;
        }

        services.RelyOnOrleans(OrleansConnections.Feature, OrleansConnections.FindDifferences, OrleansConnections.Loss);
        services.AddSingleton<OrleansConnections>();
        services.AddSingleton<ProbeSettings>();
        services.AddUnlessIdle<IValidateOptions<ClusterMembershipOptions>>(
            static services => services.GetRequiredService<ProbeSettings>(),
            IdleService.Instance
        );
        services.AddSingleton<EvictionGate>();
        services.Decorate<IClusterMembershipService>(
            (provider, orleans) =>
                ClusteringChoice.IsIdle<IMembershipTable>(services, provider)
                    ? orleans
                    : new RequestedKills(orleans, provider.GetRequiredService<EvictionGate>())
        );
        services.RelyOnOrleans(
            "A graceful stop",
            static _ => DirectoryCaches.FindDifferences(),
            "A few calls may fail when a silo stops."
        );
        services.AddSingleton<DirectoryCaches>();
        services.AddUnlessIdle<ILifecycleParticipant<ISiloLifecycle>, SiloMonitor>(IdleService.Instance);
    }

    // One object of settings serves the process and its voter.
    private static ClusteringNode NewNode(IServiceProvider services)
    {
        var cluster = services.GetRequiredService<IOptions<ClusterOptions>>().Value;
        var raft = services.GetRequiredService<IOptions<RaftOptions>>().Value;
        var loggers = services.GetRequiredService<ILoggerFactory>();
        var settings = ClusteringNodeSettings
            .From(
                Options(services),
                cluster,
                NameOfSilo(services),
                isSilo: true,
                services.GetRequiredService<ILocalSiloDetails>().SiloAddress.ToParsableString()
            )
            .Secured(services);
        MembershipReset.CarryOut(
            raft.DataDirectory ?? Path.Combine("raft-data", services.GetRequiredService<ILocalSiloDetails>().Name),
            VoterSettings.FolderOf(Options(services), settings.Name, raft.DataDirectory)
        );
        var voter = VoterSettings.From(
            Options(services),
            settings,
            cluster.ServiceId,
            raft.DataDirectory,
            raft.ReplacementDelay
        );
        var opener = Voter.Opener(
            voter is null
                ? null
                : voter with
                {
                    List = new VoterListReloader(Options(services), settings.Name, services).Read,
                    Placement = services.GetRequiredService<PlacementSource>().Read,
                },
            services.GetRequiredService<ILogStoreFactory>(),
            services.GetRequiredService<IStateStoreFactory>(),
            loggers
        );
        return new ClusteringNode(settings, opener, SiloTime.Of(services), loggers);
    }

    private static X509Certificate2? CertificateOf(RaftClusteringOptions options) =>
        options.ServerTls?.ServerCertificateContext?.TargetCertificate
        ?? options.ServerTls?.ServerCertificate as X509Certificate2
        ?? options.ClientTls?.ClientCertificateContext?.TargetCertificate
        ?? options.ClientTls?.ClientCertificates?.OfType<X509Certificate2>().FirstOrDefault();

    private static RaftClusteringOptions Options(IServiceProvider services) =>
        services.GetRequiredService<IOptions<RaftClusteringOptions>>().Value;

    private static string NameOfSilo(IServiceProvider services) =>
        Options(services).SiloName ?? services.GetRequiredService<IOptions<SiloOptions>>().Value.SiloName ?? "";
}

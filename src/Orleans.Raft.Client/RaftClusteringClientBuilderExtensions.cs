using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.DependencyInjection.Extensions;
using Microsoft.Extensions.Logging;
using Microsoft.Extensions.Options;
using Orleans.Configuration;
using Orleans.Messaging;
using Orleans.Raft;
using Orleans.Raft.Storage.Clustering;

namespace Orleans.Hosting;

/// <summary>Registers clustering without a database in clients.</summary>
public static class RaftClusteringClientBuilderExtensions
{
    /// <summary>
    /// Finds gateways through the voters that <see cref="RaftClusteringOptions.Voters"/> names, and through further
    /// voters that the membership table names.
    /// </summary>
    /// <example>
    /// <code>
    /// clientBuilder.UseRaftClustering(clustering =&gt;
    /// {
    ///     clustering.Voters["s1"] = "10.0.0.1:11311";
    ///     clustering.Voters["s2"] = "10.0.0.2:11311";
    /// });
    /// </code>
    /// </example>
    /// <param name="builder">The client.</param>
    /// <param name="configure">Sets the options.</param>
    public static IClientBuilder UseRaftClustering(this IClientBuilder builder, Action<RaftClusteringOptions> configure)
    {
        ArgumentNullException.ThrowIfNull(builder);
        ArgumentNullException.ThrowIfNull(configure);
        return builder.UseRaftClustering(options => options.Configure(configure));
    }

    /// <summary>
    /// Finds gateways through the voters that <see cref="RaftClusteringOptions.Voters"/> names, and through further
    /// voters that the membership table names.
    /// </summary>
    /// <param name="builder">The client.</param>
    /// <param name="configure">Sets the options, for instance from services.</param>
    public static IClientBuilder UseRaftClustering(
        this IClientBuilder builder,
        Action<OptionsBuilder<RaftClusteringOptions>>? configure = null
    )
    {
        ArgumentNullException.ThrowIfNull(builder);
        return builder.ConfigureServices(services =>
        {
            configure?.Invoke(services.AddOptions<RaftClusteringOptions>());
            services.ConfigureFormatter<RaftClusteringOptions>();
            services.AddTransient<IConfigurationValidator>(provider =>
                ClusteringChoice.IsIdle<IGatewayListProvider>(services, provider)
                    ? new IdleClustering()
                    : new RaftClusteringOptionsValidator(Options(provider), null, isSilo: false)
            );
            services.TryAddSingleton(TimeProvider.System);
            ClusteringTls.AddTo(services);
            services.RelyOnOrleans(
                OrleansConnections.Feature,
                OrleansConnections.FindDifferences,
                OrleansConnections.Loss
            );
            services.Configure<GatewayOptions>(gateways =>
            {
                if (ClusteringChoice.IsRaft<IGatewayListProvider>(services))
                {
                    RaftGatewayListProvider.RefreshOften(gateways);
                }
            });
            services.AddSingleton<IGatewayListProvider>(static services => new RaftGatewayListProvider(
                new ClusteringNode(
                    ClusteringNodeSettings
                        .From(
                            Options(services),
                            services.GetRequiredService<IOptions<ClusterOptions>>().Value,
                            Options(services).SiloName ?? "client",
                            isSilo: false,
                            ownSilo: ""
                        )
                        .Secured(services),
                    opener: null,
                    SiloTime.Of(services),
                    services.GetRequiredService<ILoggerFactory>()
                ),
                new OrleansConnections(services)
            ));
        });
    }

    private static RaftClusteringOptions Options(IServiceProvider services) =>
        services.GetRequiredService<IOptions<RaftClusteringOptions>>().Value;
}

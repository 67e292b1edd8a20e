using System.Net;
using System.Text;
using Microsoft.AspNetCore.Connections;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using Microsoft.Extensions.Logging;
using Orleans.Configuration;
using Orleans.Hosting;
using StackExchange.Redis;

namespace ClusteringSilo;

/// <summary>Builds the silos and clients of clustering tests, for this process and for the tests' own.</summary>
public static class SiloHost
{
    public const string ClusterId = "clustering-test";

    public static readonly TimeSpan ShortEviction = TimeSpan.FromSeconds(5);

    public static IHost Build(
        SiloArguments arguments,
        Action<ILoggingBuilder> configureLogging,
        Action<RaftClusteringOptions>? configure = null,
        Action<ISiloBuilder>? also = null
    )
    {
        var builder = Host.CreateEmptyApplicationBuilder(new HostApplicationBuilderSettings());
        configureLogging(builder.Logging);
        builder.UseOrleans(silo =>
        {
            UseMembership(silo, arguments, configure);
            silo.Configure<SiloOptions>(options => options.SiloName = arguments.Name);
            silo.Configure<ClusterOptions>(SetCluster);
            silo.ConfigureEndpoints(IPAddress.Loopback, arguments.SiloPort, arguments.GatewayPort);
            also?.Invoke(silo);
        });
        return builder.Build();
    }

    /// <summary>A client that knows some of the voters.</summary>
    public static IHost BuildClient(
        IReadOnlyDictionary<string, string> voters,
        Action<ILoggingBuilder> configureLogging,
        Action<RaftClusteringOptions>? configure = null
    )
    {
        var builder = Host.CreateEmptyApplicationBuilder(new HostApplicationBuilderSettings());
        configureLogging(builder.Logging);
        builder.UseOrleansClient(client =>
        {
            client.UseRaftClustering(clustering =>
            {
                clustering.Voters = new Dictionary<string, string>(voters);
                configure?.Invoke(clustering);
            });
            client.Configure<ClusterOptions>(SetCluster);
            client.Configure<GatewayOptions>(options => options.GatewayListRefreshPeriod = TimeSpan.FromSeconds(1));
        });
        return builder.Build();
    }

    /// <summary>For tests that wait for an eviction, or for a silo's last sign of life to become stale.</summary>
    public static void EvictSoon(ISiloBuilder silo) =>
        silo.Configure<RaftClusteringOptions>(static clustering => clustering.EvictAfter = ShortEviction)
            .Configure<ClusterMembershipOptions>(static membership =>
                membership.IAmAliveTablePublishTimeout = TimeSpan.FromSeconds(2)
            );

    /// <summary>Begins each connection to another silo with this silo's name, by which a test picks its cable.</summary>
    public static void SayNameToCables(ISiloBuilder silo, string name) =>
        silo.Configure<SiloConnectionOptions>(connections =>
            connections.ConfigureSiloOutboundConnection(connection =>
                connection.Use(next =>
                    async context =>
                    {
                        await context.Transport.Output.WriteAsync(Encoding.UTF8.GetBytes($"{name}\n"));
                        await next(context);
                    }
                )
            )
        );

    private static void UseMembership(
        ISiloBuilder silo,
        SiloArguments arguments,
        Action<RaftClusteringOptions>? configure
    )
    {
        var table = arguments.Membership.Split(':', 2);
        switch (table[0])
        {
            case "redis":
                silo.UseRedisClustering(redis => redis.ConfigurationOptions = ConfigurationOptions.Parse(table[1]));
                break;
            case "postgresql":
                silo.UseAdoNetClustering(database =>
                    (database.Invariant, database.ConnectionString) = ("Npgsql", table[1])
                );
                break;
            case "":
                silo.UseRaftClustering(clustering =>
                {
                    clustering.Voters = new Dictionary<string, string>(arguments.Voters);
                    clustering.DataDirectory = arguments.Data;
                    configure?.Invoke(clustering);
                });
                break;
            default:
                throw new ArgumentException($"'{table[0]}' is none of redis and postgresql.", nameof(arguments));
        }
    }

    private static void SetCluster(ClusterOptions options) =>
        (options.ClusterId, options.ServiceId) = (ClusterId, ClusterId);
}

using Orleans.Configuration;
using Orleans.Hosting;
using Orleans.Runtime;

namespace KeyValueStore;

/// <summary>
/// Builds one silo: membership and grain state in Raft, both on its own folder. Nothing else is needed.
/// </summary>
internal static class SiloHost
{
    public const string ClusterId = "key-value-store";

    /// <summary>The grain storage provider.</summary>
    public const string Provider = "raft";

    private static readonly TimeSpan StopTimeout = TimeSpan.FromSeconds(8);

    /// <summary>Builds a silo; <paramref name="onFatal"/> hears when the cluster has given it up.</summary>
    public static IHost Build(Node node, CommandLine options, Action<string> onFatal)
    {
        var builder = Host.CreateEmptyApplicationBuilder(
            new HostApplicationBuilderSettings { ApplicationName = node.Name }
        );
        Program.ConfigureLogging(builder.Logging);
        builder.Services.AddSingleton<IHostLifetime, NoLifetime>();
        builder.Services.AddSingleton<IFatalErrorHandler>(new FatalErrors(onFatal));
        builder.Services.Configure<HostOptions>(host => host.ShutdownTimeout = StopTimeout);
        builder.Services.AddHealthChecks().AddRaft().AddRaftClustering();
        var data = Path.Combine(options.Data, node.Name);
        builder.UseOrleans(orleans =>
        {
            orleans.Configure<ClusterOptions>(cluster =>
            {
                cluster.ClusterId = ClusterId;
                cluster.ServiceId = ClusterId;
            });
            orleans.Configure<SiloOptions>(silo => silo.SiloName = node.Name);
            orleans.ConfigureEndpoints(
                node.TryResolve() ?? throw new OrleansConfigurationException($"The host of {node} is not known here."),
                node.Port,
                node.GatewayPort,
                listenOnAnyHostAddress: !node.IsLoopback
            );
            orleans.UseRaftClustering(clustering =>
            {
                clustering.Voters = options.Voters.ToDictionary(
                    voter => voter.Name,
                    voter => $"{voter.Host}:{voter.ClusteringPort}"
                );
                clustering.DataDirectory = data;
                clustering.Secret = Environment.GetEnvironmentVariable("Orleans__Clustering__Secret") ?? "";

                // Shorter than the default, since an evicted silo is started again at once.
                clustering.EvictAfter = TimeSpan.FromSeconds(6);
            });
            orleans.AddRaft(raft =>
            {
                raft.InitialSilos = [.. options.Founders.Select(founder => founder.Name)];
                raft.DataDirectory = data;
                raft.HoldsReplicas ??= true;
            });
            orleans.AddRaftAdmin();

            // A deleted key leaves nothing behind.
            orleans.AddRaftGrainStorage(Provider, storage => storage.DeleteStateOnClear = true);
        });
        return builder.Build();
    }

    /// <summary>
    /// Orleans ends the process of a silo that was declared dead; here the silo alone is started anew.
    /// </summary>
    private sealed class FatalErrors(Action<string> onFatal) : IFatalErrorHandler
    {
        public bool IsUnexpected(Exception exception) => true;

        public void OnFatalException(object? sender = null, string? context = null, Exception? exception = null) =>
            onFatal(context ?? exception?.Message ?? "unknown");
    }
}

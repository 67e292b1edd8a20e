using System.Net;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using Microsoft.Extensions.Logging;
using Orleans.Configuration;
using Orleans.Hosting;
using Orleans.Raft.Benchmarks.Providers;

namespace Orleans.Raft.Benchmarks.SingleActivation;

/// <summary>Three silos in this process over loopback TCP, all of them clustering voters.</summary>
internal sealed class ActivationCluster : IAsyncDisposable
{
    private static readonly string[] Names = ["a1", "a2", "a3"];

    private readonly List<IHost> _hosts = [];

    public IGrainFactory[] Silos =>
        [.. _hosts.Select(static host => host.Services.GetRequiredService<IGrainFactory>())];

    public static async Task<ActivationCluster> StartAsync(string data, Action<ISiloBuilder> configure)
    {
        var cluster = new ActivationCluster();
        var voters = Names.ToDictionary(static name => name, static _ => $"127.0.0.1:{ServerProcess.FreePort()}");
        cluster._hosts.AddRange(Names.Select(name => Build(name, voters, Path.Combine(data, name), configure)));
        await Task.WhenAll(cluster._hosts.Select(static host => host.StartAsync()));
        return cluster;
    }

    public async ValueTask DisposeAsync()
    {
        await Task.WhenAll(_hosts.Select(static host => host.StopAsync()));
        _hosts.ForEach(static host => host.Dispose());
    }

    private static IHost Build(
        string name,
        Dictionary<string, string> voters,
        string data,
        Action<ISiloBuilder> configure
    )
    {
        var builder = Host.CreateEmptyApplicationBuilder(new HostApplicationBuilderSettings());
        builder.Logging.ClearProviders().AddConsole().SetMinimumLevel(LogLevel.Error);
        builder.UseOrleans(silo =>
        {
            silo.UseRaftClustering(options =>
            {
                options.Voters = new Dictionary<string, string>(voters);
                options.DataDirectory = data;
            });
            silo.Configure<SiloOptions>(options => options.SiloName = name);
            silo.Configure<ClusterOptions>(options => (options.ClusterId, options.ServiceId) = ("bench", "bench"));
            silo.ConfigureEndpoints(IPAddress.Loopback, ServerProcess.FreePort(), ServerProcess.FreePort());
            configure(silo);
        });
        return builder.Build();
    }
}

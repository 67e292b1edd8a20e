using System.Net;
using System.Net.Sockets;
using Microsoft.Extensions.Hosting;
using Orleans.Configuration;
using Orleans.Hosting;

namespace Orleans.Raft.Tests.Hosting;

/// <summary>Silos s1, s2 … in this process, the first of which keeps the membership.</summary>
internal sealed class LocalSilos(int count)
{
    private readonly int[] _ports = [.. Enumerable.Range(0, count).Select(static _ => FreePort())];

    /// <summary>A silo that is not started yet.</summary>
    public IHost Build(int number, Action<ISiloBuilder> configure)
    {
        var builder = Host.CreateApplicationBuilder(new HostApplicationBuilderSettings { DisableDefaults = true });
        builder.UseOrleans(silo =>
        {
            silo.UseLocalhostClustering(_ports[number], 0, new IPEndPoint(IPAddress.Loopback, _ports[0]));
            silo.Configure<SiloOptions>(options => options.SiloName = $"s{number + 1}");
            configure(silo);
        });
        return builder.Build();
    }

    private static int FreePort()
    {
        using var listener = new TcpListener(IPAddress.Loopback, 0);
        listener.Start();
        return ((IPEndPoint)listener.LocalEndpoint).Port;
    }
}

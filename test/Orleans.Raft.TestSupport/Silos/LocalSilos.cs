using System.Net;
using Microsoft.Extensions.Hosting;
using Orleans.Configuration;
using Orleans.Hosting;

namespace Orleans.Raft.Testing;

/// <summary>
/// Silos s1, s2 … as hosts in this process, which talk over TCP. They are numbered from 0, and keep their ports when
/// they restart. By default the first keeps the membership, and so must outlive the others.
/// </summary>
internal sealed class LocalSilos(int count) : IAsyncDisposable
{
    private static readonly TimeSpan StartLimit = TimeSpan.FromSeconds(90);

    private readonly IHost?[] _hosts = new IHost?[count];
    private readonly bool[] _hasStarted = new bool[count];
    private int[] _ports = LoopbackPorts.Take(2 * count);

    /// <summary>The service id and cluster id, unless <see cref="HasOwnClustering"/>.</summary>
    public string Service { get; init; } = "dev";

    public bool HasGateways { get; init; }

    /// <summary>True if the test adds a clustering provider itself.</summary>
    public bool HasOwnClustering { get; init; }

    /// <summary>Silos that have started and are not being stopped.</summary>
    public IEnumerable<int> Running =>
        Enumerable.Range(0, count).Where(silo => _hosts[silo] is not null && _hasStarted[silo]);

    public IServiceProvider this[int silo] =>
        _hosts[silo]?.Services ?? throw new InvalidOperationException($"{NameOf(silo)} does not run.");

    public static string NameOf(int silo) => $"s{silo + 1}";

    public IPEndPoint EndpointOf(int silo) => new(IPAddress.Loopback, _ports[silo]);

    public int GatewayPortOf(int silo) => HasGateways ? _ports[count + silo] : 0;

    /// <summary>Gives all silos other ports from their next start on.</summary>
    public void MoveAll() => _ports = LoopbackPorts.Take(2 * count);

    /// <summary>Gives one silo another port. Orleans keeps listening on that of a start which has failed late.</summary>
    public void Move(int silo) => _ports[silo] = LoopbackPorts.Take(1)[0];

    /// <summary>A silo that the caller starts, stops and disposes of.</summary>
    public IHost Build(int silo, Action<ISiloBuilder> configure)
    {
        var builder = Host.CreateApplicationBuilder(new HostApplicationBuilderSettings { DisableDefaults = true });
        builder.UseOrleans(orleans =>
        {
            if (HasOwnClustering)
            {
                orleans.ConfigureEndpoints(IPAddress.Loopback, _ports[silo], GatewayPortOf(silo));
            }
            else
            {
                orleans.UseLocalhostClustering(_ports[silo], GatewayPortOf(silo), EndpointOf(0), Service, Service);
            }

            configure(orleans.Configure<SiloOptions>(options => options.SiloName = NameOf(silo)));
        });
        return builder.Build();
    }

    /// <summary>Starts silos together: the first start of each needs the others.</summary>
    public async Task StartAsync(int[] silos, Action<ISiloBuilder, int> configure)
    {
        using var limit = new CancellationTokenSource(StartLimit);
        foreach (var silo in silos)
        {
            _hosts[silo] = Build(silo, orleans => configure(orleans, silo));
        }

        await Task.WhenAll(silos.Select(StartOneAsync)).WaitAsync(2 * StartLimit);

        async Task StartOneAsync(int silo)
        {
            await _hosts[silo]!.StartAsync(limit.Token);
            _hasStarted[silo] = true;
        }
    }

    /// <summary>Stops a silo, or cleans up after its failed start. Does nothing if it is stopped.</summary>
    public async Task StopAsync(int silo)
    {
        if (Interlocked.Exchange(ref _hosts[silo], null) is not { } host)
        {
            return;
        }

        await using ((IAsyncDisposable)host)
        {
            var hasStarted = Interlocked.Exchange(ref _hasStarted[silo], false);
            await (hasStarted ? host.StopAsync() : FailedStart.StopDirectoryAsync(host));
        }
    }

    public async ValueTask DisposeAsync()
    {
        for (var silo = count - 1; silo >= 0; silo--)
        {
            await StopAsync(silo);
        }
    }
}

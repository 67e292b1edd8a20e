using System.Globalization;
using System.Net;
using Microsoft.Extensions.Configuration;
using Microsoft.Extensions.Hosting;
using Microsoft.Extensions.Logging;
using Orleans.Hosting;
using Orleans.Raft.Tool;
using Orleans.Runtime;

namespace Orleans.Raft.Cluster.Tests.Security;

/// <summary>Three silos and their clients, which have TLS by their settings alone.</summary>
internal sealed class TlsSilos : IAsyncDisposable
{
    public const string Name = "silos.example.internal";
    public const string Token = "the-token-of-this-test";

    private readonly TemporaryDirectory _folder = new();
    private readonly int[] _ports = SiloSet.FreePorts(15);
    private readonly List<Tap> _taps = [];
    private readonly Dictionary<string, Dictionary<string, string?>> _files = [];
    private readonly Dictionary<string, (IHost Host, Task Start, CancellationTokenSource Limit)> _hosts = [];

    public static string[] All { get; } = ["s1", "s2", "s3"];

    public WarningLines Warnings { get; } = new();

    public (string Own, string Alternate) Secrets { get; set; } = (Ends.First, "");

    /// <summary>Whether the silos use Orleans' clustering for development, whose table is in the first silo.</summary>
    public bool HasOtherClustering { get; set; }

    /// <summary>Whether the silos use Raft only for clustering, and so have no console.</summary>
    public bool HasOnlyClustering { get; set; }

    /// <summary>Further settings of all silos and clients.</summary>
    public Dictionary<string, string?> Settings { get; } = [];

    public IServiceProvider this[string name] => _hosts[name].Host.Services;

    public static async Task<(int Code, string Text)> RunToolAsync(string line)
    {
        using var text = new StringWriter();
        return (await CommandLine.RunAsync(line.Split(' '), TextReader.Null, text, text), $"{text}");
    }

    public string PathOf(string name) => Path.Join(_folder.Path, name);

    /// <summary>A silo's ports: 0 is for silos, 1 the gateway, 2 for clustering, 3 the console and 4 is spare.</summary>
    public int PortOf(string silo, int kind) => _ports[(5 * Array.IndexOf(All, silo)) + kind];

    public void Mount(string name, Issuer own, params Issuer[] trusted) =>
        _files[name] = own.Mount(PathOf($"{name}-tls"), trusted);

    /// <summary>From the next start on, records what the silos send each other.</summary>
    public void TapSiloPorts() => _taps.AddRange(All.Select(silo => new Tap(PortOf(silo, 0), PortOf(silo, 4))));

    /// <inheritdoc cref="Tap.Take"/>
    public string TakeRecording() => string.Concat(_taps.Select(tap => tap.Take()));

    /// <summary>Runs the tool against a silo, whose authorities it trusts.</summary>
    public Task<(int Code, string Text)> RunToolAsync(string silo, string line) =>
        RunToolAsync(
            $"{line} --url {UrlOf(silo)} --token {Token}"
                + (_files.ContainsKey(silo) ? $" --server-name {Name} --ca-file {PathOf($"{silo}-tls/ca.crt")}" : "")
        );

    /// <summary>Repeats a command until it ends with a code and prints a text.</summary>
    public async Task<string> AwaitToolAsync(string silo, string line, int code, string text = "") =>
        (
            await Until.AsyncTrue(
                () => RunToolAsync(silo, line),
                run => run.Code == code && run.Text.Contains(text, StringComparison.Ordinal)
            )
        ).Text;

    /// <summary>Starts a silo, or a client if the name is not a silo's.</summary>
    /// <param name="name">Its name.</param>
    /// <param name="gatewayOf">For a client that does not ask the voters: the silo that it tries once.</param>
    public Task StartAsync(string name, string? gatewayOf = null)
    {
        var builder = Host.CreateEmptyApplicationBuilder(new HostApplicationBuilderSettings());
        builder.Logging.AddProvider(Warnings);
        builder
            .Configuration.AddInMemoryCollection(_files.GetValueOrDefault(name))
            .AddInMemoryCollection(Settings)
            .AddInMemoryCollection(gatewayOf is null ? SettingsOf(name) : []);
        var secret = Secrets.Own;
        var isSecured = secret != "" || _files.ContainsKey(name);
        var host = (All.Contains(name) ? builder.UseOrleans(Serve) : builder.UseOrleansClient(Connect)).Build();
        var limit = new CancellationTokenSource(TimeSpan.FromSeconds(90));
        return (_hosts[name] = (host, Task.Run(() => host.StartAsync(limit.Token)), limit)).Item2;

        void Serve(ISiloBuilder silo)
        {
            _ = HasOnlyClustering ? silo : silo.AddRaftAdmin();
            if (HasOtherClustering)
            {
                silo.UseDevelopmentClustering(new IPEndPoint(IPAddress.Loopback, PortOf("s1", 0)))
                    .AddRaft(raft => raft.InitialSilos = All);
                _ = isSecured ? silo.UseRaftTls(tls => tls.Secret = secret) : silo;
            }
        }

        void Connect(IClientBuilder client)
        {
            client.UseConnectionRetryFilter(
                (failure, _) => Task.FromResult(gatewayOf is null && failure is SiloUnavailableException)
            );
            if (gatewayOf is not null)
            {
                (isSecured ? client.UseRaftTls(tls => tls.Secret = secret) : client).UseStaticClustering(
                    new IPEndPoint(IPAddress.Loopback, PortOf(gatewayOf, 1))
                );
            }
        }
    }

    /// <summary>Stops a process, also one that is still waiting to join.</summary>
    public async Task StopAsync(string name)
    {
        _hosts.Remove(name, out var one);
        await one.Limit.CancelAsync();
        await one.Start.ConfigureAwait(
            ConfigureAwaitOptions.SuppressThrowing | ConfigureAwaitOptions.ContinueOnCapturedContext
        );
        await (one.Start.IsFaulted ? Task.CompletedTask : one.Host.StopAsync());
        await ((IAsyncDisposable)one.Host).DisposeAsync();
        one.Limit.Dispose();
    }

    public async ValueTask DisposeAsync()
    {
        await Task.WhenAll(_hosts.Keys.Except(All).ToArray().Select(StopAsync));
        await Task.WhenAll(_hosts.Keys.ToArray().Select(StopAsync));
        _taps.ForEach(tap => tap.Dispose());
        _folder.Dispose();
    }

    private string UrlOf(string silo) => $"http{(_files.ContainsKey(silo) ? "s" : "")}://127.0.0.1:{PortOf(silo, 3)}";

    private IEnumerable<KeyValuePair<string, string?>> SettingsOf(string name)
    {
        (string Key, object Value)[] shared =
        [
            ("Clustering:ProviderType", "Raft"),
            ("Clustering:Voters", string.Join(',', All.Select(silo => $"{silo}=127.0.0.1:{PortOf(silo, 2)}"))),
            ("Clustering:Secret", Secrets.Own),
            ("Clustering:AlternateSecret", Secrets.Alternate),
        ];
        (string Key, object Value)[] own = !All.Contains(name)
            ? []
            :
            [
                ("Name", name),
                ("Endpoints:AdvertisedIPAddress", "127.0.0.1"),
                ("Endpoints:SiloPort", PortOf(name, 0)),
                ("Endpoints:GatewayPort", PortOf(name, 1)),
                ("GrainStorage:Default:ProviderType", "Raft"),
                ("GrainStorage:Default:Groups", 2),
                ("Raft:DataDirectory", PathOf(name)),
                ("Raft:Admin:Url", UrlOf(name)),
                ("Raft:Admin:Token", Token),
                .. _taps
                    .Take(1)
                    .Select(_ => ("Endpoints:SiloListeningEndpoint", (object)$"127.0.0.1:{PortOf(name, 4)}")),
            ];
        return (HasOtherClustering ? [] : shared)
            .Concat(
                own.Where(one => !HasOnlyClustering || !one.Key.StartsWith("GrainStorage", StringComparison.Ordinal))
            )
            .Select(one =>
                KeyValuePair.Create($"Orleans:{one.Key}", Convert.ToString(one.Value, CultureInfo.InvariantCulture))
            );
    }
}

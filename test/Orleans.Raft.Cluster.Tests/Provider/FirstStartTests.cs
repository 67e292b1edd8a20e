using System.Net;
using Microsoft.Extensions.Hosting;
using Microsoft.Extensions.Logging;
using Orleans.Configuration;
using Orleans.Hosting;
using Xunit;

namespace Orleans.Raft.Cluster.Tests.Provider;

/// <summary>What a person reads who starts a silo.</summary>
[Trait("Pace", "Light")]
public sealed class FirstStartTests : IDisposable
{
    private readonly TemporaryDirectory _directory = new();
    private readonly WarningLines _log = new(LogLevel.Information, "Orleans.Raft");
    private readonly int[] _ports = SiloSet.FreePorts(2);

    public void Dispose() => _directory.Dispose();

    [Fact]
    public async Task A_silo_says_where_its_data_is_and_does_not_start_empty_under_another_name()
    {
        await RunAsync("silo");
        Assert.Contains(_log.Lines, line => Has(line, $"created {FolderOf("silo")}, and starts empty"));
        Assert.Equal("*\n", await File.ReadAllTextAsync(FolderOf(".gitignore")));

        await RunAsync("silo");
        Assert.Contains(_log.Lines, line => Has(line, $"opened {FolderOf("silo")}."));
        Assert.DoesNotContain(_log.Lines, static line => Has(line, "starts empty") || Has(line, "leader is"));

        var refusal = await Assert.ThrowsAsync<OrleansConfigurationException>(() => RunAsync("s1"));
        Assert.Contains($"no silo uses the data in {FolderOf("silo")}", refusal.Message, StringComparison.Ordinal);
        Assert.False(Directory.Exists(FolderOf("s1")));
    }

    [Fact]
    public async Task An_unnamed_silo_beside_one_voter_is_told_to_take_its_name()
    {
        using var silo = Build(name: null, orleans =>
            orleans.UseRaftClustering(clustering => clustering.Voters["s1"] = $"127.0.0.1:{_ports[1]}")
        );
        using var stop = new CancellationTokenSource();
        var starting = silo.StartAsync(stop.Token);
        await Until.TrueAsync(() =>
            _log.Lines.Any(static line => Has(line, "set SiloOptions.SiloName (Orleans:Name) to s1"))
        );
        await stop.CancelAsync();
        await Assert.ThrowsAnyAsync<OperationCanceledException>(() => starting);
        await FailedStart.StopDirectoryAsync(silo);
    }

    private static bool Has(string line, string text) => line.Contains(text, StringComparison.Ordinal);

    private string FolderOf(string name) => Path.Combine(_directory.Path, "raft-data", name);

    private async Task RunAsync(string name)
    {
        _log.Lines.Clear();
        using var silo = Build(name, orleans => orleans.UseLocalhostClustering(_ports[0], gatewayPort: 0));
        await silo.StartAsync();
        await Until.TrueAsync(() => _log.Lines.Any(line => Has(line, $"Raft on {name} is ready")));
        await silo.StopAsync();
    }

    private IHost Build(string? name, Action<ISiloBuilder> addClustering)
    {
        var builder = Host.CreateEmptyApplicationBuilder(new HostApplicationBuilderSettings());
        builder.Logging.AddProvider(_log);
        builder.UseOrleans(orleans =>
        {
            orleans.ConfigureEndpoints(IPAddress.Loopback, _ports[0], gatewayPort: 0);
            addClustering(orleans);
            orleans.Configure<SiloOptions>(options => options.SiloName = name ?? options.SiloName);
            orleans.AddRaft(raft => raft.DataDirectory = FolderOf(name ?? "silo"));
            orleans.AddRaftGrainStorage("raft", static storage => storage.Groups = 2);
        });
        return builder.Build();
    }
}

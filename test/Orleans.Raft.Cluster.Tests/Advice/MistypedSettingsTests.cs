using Microsoft.Extensions.DependencyInjection;
using Orleans.Configuration;
using Orleans.Raft.Hosting;
using Xunit;

namespace Orleans.Raft.Cluster.Tests.Advice;

/// <summary>Which silos start with a mistyped setting (docs/safety/history.md#mistyped-settings).</summary>
[Trait("Pace", "Light")]
public sealed class MistypedSettingsTests : IDisposable
{
    private readonly TemporaryDirectory _root = new();
    private readonly int[] _ports = LoopbackPorts.Take(3);

    public void Dispose() => _root.Dispose();

    [Fact]
    public async Task A_voter_of_a_new_cluster_names_all_mistakes_without_waiting_for_the_others_or_creating_a_file()
    {
        await using var silos = new LocalSilos(1) { HasOwnClustering = true };
        var refusal = await Assert.ThrowsAsync<OrleansConfigurationException>(() =>
            silos.StartAsync([0], (orleans, silo) => Configure(WithVoters(orleans), silo, isMistyped: true))
        );
        AssertAllNamed(refusal.Message);
        Assert.Empty(Directory.GetFileSystemEntries(_root.Path));
    }

    [Fact]
    public async Task With_another_clustering_a_founder_refuses_at_its_second_start_too()
    {
        for (var start = 0; start < 2; start++)
        {
            await using var silos = new LocalSilos(1);
            var refusal = await Assert.ThrowsAsync<OrleansConfigurationException>(() =>
                silos.StartAsync([0], (orleans, silo) => Configure(orleans, silo, isMistyped: true))
            );
            AssertAllNamed(refusal.Message);
        }
    }

    [Fact]
    public async Task An_existing_cluster_restarts_with_a_new_worker_and_replaces_a_disk_and_its_status_has_the_mistakes()
    {
        await using var silos = new LocalSilos(4) { HasOwnClustering = true };
        int[] voters = [0, 1, 2];
        await silos.StartAsync(voters, (orleans, silo) => Configure(WithVoters(orleans), silo, isMistyped: false));
        await Task.WhenAll(
            voters.Select(silo => UntilAsync(silo, static health => health is { Waits: null, Findings: [] }))
        );
        await Task.WhenAll(voters.Select(silos.StopAsync));
        Directory.Move(DataOf(0, isMistyped: false), DataOf(0, isMistyped: true));
        Directory.Move(DataOf(1, isMistyped: false), DataOf(1, isMistyped: true));

        await silos.StartAsync([0, 1, 3], (orleans, silo) => Configure(WithVoters(orleans), silo, isMistyped: true));
        await silos.StartAsync([2], (orleans, silo) => Configure(WithVoters(orleans), silo, isMistyped: true));

        await UntilAsync(0, static health =>
            health.Findings.Count(static one => one.Kind == "setting-mistyped") == 4 * 5
        );
        await Task.WhenAll(silos.Running.ToArray().Select(silos.StopAsync));

        Task UntilAsync(int silo, Func<RaftHealth, bool> condition) =>
            Until.AsyncTrue(
                () => silos[silo].GetRequiredService<LocalRaft>().GetHealthWithClusterAsync(default),
                condition
            );
    }

    [Fact]
    public async Task A_key_without_effect_stops_a_new_holder_and_a_silo_with_data_or_a_worker_reports_it()
    {
        await using var silos = new LocalSilos(3);
        await silos.StartAsync([0], (orleans, silo) => Configure(orleans, silo, isMistyped: false));
        await Until.TrueAsync(() => silos[0].GetRequiredService<LocalRaft>().GetHealth().IsReady);
        await silos.StopAsync(0);

        await silos.StartAsync([0], WithKeys);
        var refusal = await Assert.ThrowsAsync<OrleansConfigurationException>(() => silos.StartAsync([1], WithKeys));
        Assert.Contains("Did you mean Orleans:Raft:HoldsReplicas?", refusal.Message, StringComparison.Ordinal);
        Assert.False(Directory.Exists(DataOf(1, isMistyped: false)));

        await silos.StartAsync([2], (orleans, silo) =>
            WithKeys(orleans.AddRaft(static raft => raft.HoldsReplicas = false), silo)
        );
        await Until.AsyncTrue(
            async () =>
                string.Join(
                    '\n',
                    (await silos[0].GetRequiredService<LocalRaft>().GetHealthWithClusterAsync(default)).Findings.Select(
                        static one => one.Message
                    )
                ),
            static status => status.Split("is mistyped: Orleans:Raft:").Length - 1 == 2 * 4
        );

        void WithKeys(ISiloBuilder orleans, int silo)
        {
            Configure(orleans, silo, isMistyped: false);
            orleans.Configuration["Orleans:Raft:HoldReplicas"] = "true";
            orleans.Configuration["Orleans:Raft:Tls:OfANewerRelease"] = "1";
            orleans.Configuration["Orleans:Raft:RequestTimeout"] = null;
            orleans.Configuration["Orleans:Raft:Engine:OfANewerRelease"] = "1";
        }
    }

    private static void AssertAllNamed(string message) =>
        Assert.All(
            [
                "RaftOptions.DataDirectory",
                "RaftBackupOptions.Directory",
                "Backup:Interval",
                "AllowClientManagement",
                "JobTimeout",
            ],
            name => Assert.Contains($"{name} is '", message, StringComparison.Ordinal)
        );

    private ISiloBuilder WithVoters(ISiloBuilder orleans) =>
        orleans.UseRaftClustering(clustering =>
            clustering.Voters = _ports
                .Index()
                .ToDictionary(static one => LocalSilos.NameOf(one.Index), static one => $"127.0.0.1:{one.Item}")
        );

    private string DataOf(int silo, bool isMistyped) =>
        Path.Combine(_root.Path, (isMistyped ? "${NAME}" : "data") + silo);

    private void Configure(ISiloBuilder orleans, int silo, bool isMistyped)
    {
        orleans
            .AddRaft(raft => raft.DataDirectory = DataOf(silo, isMistyped))
            .AddRaftGrainStorage("raft", static options => options.Groups = 1);
        if (isMistyped)
        {
            var section = orleans.Configuration.GetSection("Orleans:Raft");
            (section["Backup:Directory"], section["Backup:Interval"]) = (
                Path.Combine(_root.Path, "'backups'"),
                "24:00:00"
            );
            (section["AllowClientManagement"], section["Admin:JobTimeout"]) = ("0", "10");
        }
    }
}

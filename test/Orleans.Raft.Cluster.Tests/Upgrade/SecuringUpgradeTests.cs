using Orleans.Raft.Cluster.Tests.History;
using Orleans.Raft.Cluster.Tests.Security;
using Xunit;
using Xunit.Abstractions;
using static Orleans.Raft.Cluster.Tests.Upgrade.ApplicationSilos;

namespace Orleans.Raft.Cluster.Tests.Upgrade;

/// <summary>A cluster of the latest release gets TLS with its upgrade, while a client of that release keeps it busy.</summary>
[Trait("Pace", "Alone")]
public sealed class SecuringUpgradeTests(ITestOutputHelper output)
{
    private const string Secret = "RELEASE_SILO_SECRET";

    [SkippableFact]
    public Task A_cluster_that_had_no_secret_gets_one_and_locks_its_old_client_out_only_on_request() =>
        UpgradeAsync("");

    [SkippableFact]
    [Trait("Suite", "Nightly")]
    public Task A_cluster_keeps_its_secret_and_locks_its_old_client_out_only_on_request() => UpgradeAsync(Ends.First);

    private async Task UpgradeAsync(string former)
    {
        var old = await Release.Latest.BuildApplicationAsync();
        await using var cluster = new HistoryScene(output, build: old);
        var (silos, client) = (cluster.Silos, cluster.NewSilo("client", old));
        Array.ForEach([.. silos, client], one => one.Variables[Secret] = former);
        client.Variables["RELEASE_SILO_CLIENT"] = "true";
        await cluster.RunAsync(stateClients: 1, reminderClients: 1, async () =>
        {
            await client.StartAsync();
            var load = new ApplicationLoad([client], "send", "chain");
            await load.DuringAsync(async () =>
            {
                foreach (var silo in silos)
                {
                    silo.Variables[Secret] = Ends.First;
                    await cluster.RestartAsync(silo, SiloPrograms.Application);
                    await load.AdvancesAsync(10);
                }
            });

            var sent = load.Counts.Single().Count;
            await ContinuesAsync(client, "chain", ++sent);
            await AnswersAsync(silos[0], "close", "-", "closed");
            await Until.TrueAsync(() =>
                Array.Exists(silos, silo => silo.Log.Contains("It speaks plainly", StringComparison.Ordinal))
            );
            await client.KillAsync();
            client.Assembly = SiloPrograms.Application;
            client.Variables[Secret] = await Ends.ForClientsAsync(Ends.First);
            await client.StartAsync();
            await ContinuesAsync(client, "chain", ++sent);
            await client.StopAsync();
        });
    }
}

using Microsoft.Extensions.DependencyInjection;
using Orleans.Configuration;
using Orleans.Hosting;
using Orleans.Raft.Cluster.Tests.Provider.Backing;
using StackExchange.Redis;
using Xunit;

namespace Orleans.Raft.Cluster.Tests.Admin;

/// <summary>The listing of Redis has each state once or fails, whatever the client knows of the servers.</summary>
[Trait("Pace", "Light")]
public sealed class RedisListingTests
{
    private const int States = 30;

    [SkippableFact]
    public async Task A_second_name_of_the_primary_and_a_replica_that_is_down_change_nothing()
    {
        await using var primary = await DatabaseServer.StartAsync("redis");
        var replica = await DatabaseServer.StartRedisAsync($"--replicaof 127.0.0.1 {PortOf(primary)}");
        await replica.DisposeAsync();
        await using var scene = await StartAsync(
            $"127.0.0.1:{PortOf(replica)},localhost:{PortOf(primary)},{primary.Connection},connectTimeout=1000"
        );
        await scene.RunAsync("move rehearse", 0, $"{States} states can be moved");
    }

    [SkippableFact]
    [Trait("Suite", "Nightly")]
    public async Task A_cluster_is_listed_once_by_host_name_and_not_at_all_without_a_shard()
    {
        var buses = SiloSet.FreePorts(3);
        await using var first = await StartShardAsync(buses[0]);
        await using var second = await StartShardAsync(buses[1]);
        await using var third = await StartShardAsync(buses[2]);
        DatabaseServer[] shards = [first, second, third];
        foreach (var (at, shard) in shards.Index())
        {
            await AskAsync(shard, "ADDSLOTSRANGE", at * 16384 / 3, ((at + 1) * 16384 / 3) - 1);
            await AskAsync(shard, "SET-CONFIG-EPOCH", at + 1);
            await AskAsync(shard, "MEET", "127.0.0.1", PortOf(first), buses[0]);
        }

        await Assert.AllAsync(shards, shard => AwaitAsync(shard, "cluster_state:ok", "cluster_slots_ok:16384"));
        await using var scene = await StartAsync($"localhost:{PortOf(first)},connectTimeout=1000");
        await scene.RunAsync("move rehearse", 0, $"{States} states can be moved");

        // The listing alone is asked, since the move's own rows may be on that shard too.
        await third.StopAsync();
        await AwaitAsync(first, "cluster_slots_fail:5462");
        var move = Storage.Migration.MoveHost.Find(scene.Services, "shop")!.Move;
        var failure = await Assert.ThrowsAsync<RaftException>(async () => await move.ListAsync(default).CountAsync());
        Assert.Contains("no primary answers for 5462", failure.Message, StringComparison.Ordinal);

        await third.CrashAsync();
        await Assert.AllAsync(shards, shard => AwaitAsync(shard, "cluster_state:ok", "cluster_slots_ok:16384"));
        await scene.DeployAsync();
        await scene.StartAsync();
        await scene.FinishAsync();
        Assert.Equal(
            States,
            (
                await scene
                    .Services.GetRequiredKeyedService<IRaftStorageCatalog>("shop")
                    .ReadAllAsync(RaftReadOptions.Linearizable, default)
                    .CountAsync()
            )
        );
    }

    private static string PortOf(DatabaseServer server) => server.Connection.Split(':', ',')[1];

    private static Task<DatabaseServer> StartShardAsync(int bus) =>
        DatabaseServer.StartRedisAsync(
            $"--cluster-enabled yes --cluster-port {bus} --cluster-node-timeout 2000 --cluster-require-full-coverage no "
                + "--appendonly yes --appendfsync always"
        );

    private static async Task<string> AskAsync(DatabaseServer shard, params object[] arguments)
    {
        await using var client = await ConnectionMultiplexer.ConnectAsync(
            $"{shard.Connection},allowAdmin=true,connectTimeout=1000,tiebreaker="
        );
        return $"{await client.GetServer($"127.0.0.1:{PortOf(shard)}").ExecuteAsync("CLUSTER", arguments)}";
    }

    private static Task AwaitAsync(DatabaseServer shard, params string[] lines) =>
        Until.AsyncTrue(() => AskAsync(shard, "INFO"), info => lines.All(info.Contains));

    private static async Task<MoveScene> StartAsync(string connection)
    {
        var scene = new MoveScene(orleans =>
            orleans.AddRedisGrainStorage("other", options =>
                options.ConfigurationOptions = ConfigurationOptions.Parse(
                    $"{connection},connectRetry=10,asyncTimeout=60000"
                )
            )
        );
        await scene.DeployAsync();
        await Task.WhenAll(
            Enumerable
                .Range(0, States)
                .Select(key => scene.PutAsync("other", $"moved-profile/user-{key}", "profile", "a"))
        );
        return scene;
    }
}

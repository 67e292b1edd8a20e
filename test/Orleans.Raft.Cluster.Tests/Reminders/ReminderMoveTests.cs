using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using Orleans.Configuration;
using Orleans.Hosting;
using Orleans.Raft.Cluster.Tests.Provider.Backing;
using StackExchange.Redis;
using Xunit;

namespace Orleans.Raft.Cluster.Tests.Reminders;

/// <summary>The steps in docs/migration.md move reminders and membership in one stop, and back in another.</summary>
[Trait("Pace", "Light")]
public sealed class ReminderMoveTests
{
    [SkippableFact]
    public async Task Reminders_and_membership_move_from_Redis_and_back_and_no_reminder_is_missing_or_returns()
    {
        await using var redis = await DatabaseServer.StartAsync("redis");
        using var data = new TemporaryDirectory();
        await using var silos = new LocalSilos(2) { HasOwnClustering = true };
        var (prefix, voterPorts) = ($"{Guid.NewGuid():N}-", LoopbackPorts.Take(2));

        await DeployAsync(inRaft: false, static _ => { });
        await Task.WhenAll(
            Alarm("kept").SetAsync(TimeSpan.FromSeconds(1)),
            Alarm("ended").SetAsync(TimeSpan.FromDays(1))
        );

        await DeployAsync(inRaft: true, static orleans => orleans.MoveRemindersToRaft());
        Assert.True(await Alarm("ended").EndAsync());
        await Alarm("new").SetAsync(TimeSpan.FromDays(1));
        await FiresAsync();

        // Redis still has the reminder that was ended.
        await DeployAsync(inRaft: true, static orleans => orleans.MoveRemindersToRaft());
        Assert.Equal(["kept", "new"], await ListAsync());

        await DeployAsync(inRaft: false, static orleans => orleans.MoveRemindersFromRaft());
        Assert.Equal(["kept", "new"], await ListAsync());
        await FiresAsync();
        await Task.WhenAll(silos.StopAsync(0), silos.StopAsync(1));

        IAlarmGrain Alarm(string key) =>
            silos[0].GetRequiredService<IGrainFactory>().GetGrain<IAlarmGrain>(prefix + key);

        async Task<IEnumerable<string>> ListAsync() =>
            (await silos[1].GetRequiredService<IReminderTable>().ReadRows(0, 0))
                .Reminders.Select(entry => $"{entry.GrainId.Key}"[prefix.Length..])
                .Order(StringComparer.Ordinal);

        // Long before Orleans reads the table again.
        Task FiresAsync()
        {
            AlarmGrain.Ticks.TryRemove(prefix + "kept", out _);
            return Until.TrueAsync(
                () => AlarmGrain.Ticks.ContainsKey(prefix + "kept"),
                () => "The reminder does not fire."
            );
        }

        async Task DeployAsync(bool inRaft, Action<ISiloBuilder> move)
        {
            await Task.WhenAll(silos.StopAsync(0), silos.StopAsync(1));
            await silos.StartAsync([0, 1], (orleans, silo) =>
                move(
                    Configure(orleans, Path.Combine(data.Path, $"{silo}"), redis.Connection, inRaft ? voterPorts : null)
                )
            );
        }
    }

    // Without ports for voters, the membership table is in Redis.
    private static ISiloBuilder Configure(ISiloBuilder orleans, string directory, string redis, int[]? voterPorts)
    {
        var connection = ConfigurationOptions.Parse(redis);
        orleans
            .Configure<ClusterOptions>(static cluster => (cluster.ClusterId, cluster.ServiceId) = ("move", "move"))
            .Configure<ReminderOptions>(static reminders => reminders.MinimumReminderPeriod = TimeSpan.FromSeconds(1))
            .AddRaft(raft => (raft.InitialSilos, raft.DataDirectory) = (SiloSet.Names(2), directory))
            .AddRaftGrainStorage("states", static (RaftGrainStorageOptions options) => options.Groups = 1)
            .UseRedisReminderService(options => options.ConfigurationOptions = connection);
        return voterPorts is null
            ? orleans.UseRedisClustering(options => options.ConfigurationOptions = connection)
            : orleans.UseRaftClustering(clustering =>
            {
                clustering.DataDirectory = directory;
                clustering.Voters["s1"] = $"127.0.0.1:{voterPorts[0]}";
                clustering.Voters["s2"] = $"127.0.0.1:{voterPorts[1]}";
            });
    }
}

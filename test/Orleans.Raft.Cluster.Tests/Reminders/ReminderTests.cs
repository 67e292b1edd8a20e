using System.Collections.Concurrent;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Diagnostics.HealthChecks;
using Orleans.Hosting;
using Orleans.Raft.Cluster.Tests.Provider.Backing;
using Orleans.Runtime;
using StackExchange.Redis;
using Xunit;

namespace Orleans.Raft.Cluster.Tests.Reminders;

/// <summary>Grains with reminders on silos that have nothing but each other.</summary>
[Trait("Pace", "Light")]
public sealed class ReminderTests : IDisposable
{
    private const string Groups = "orleans-reminders";
    private static readonly TimeSpan Period = TimeSpan.FromSeconds(1);
    private readonly TemporaryDirectory _directory = new();
    private readonly string _prefix = $"{Guid.NewGuid():N}-";

    public void Dispose() => _directory.Dispose();

    [Fact]
    [Trait("Suite", "Quick")]
    public async Task Reminders_tick_again_with_the_start_and_period_that_they_had_after_all_silos_were_away_and_started_at_once()
    {
        await using var silos = Silos(3, _ => true);
        await silos.StartAsync(0, 1, 2);
        var keys = await SetAsync(silos, 12);
        var before = await NextTicksAsync(keys);
        await silos.StopTogetherAsync(0, 1, 2);
        await silos.StartAsync(0, 1, 2);
        var after = await NextTicksAsync(keys);
        foreach (var key in keys)
        {
            Assert.Equal(
                (before[key].FirstTickTime, before[key].Period),
                (after[key].FirstTickTime, after[key].Period)
            );
        }

        Assert.True(await Alarm(silos, 1, keys[0]).EndAsync());
        Assert.False(await Alarm(silos, 2, keys[0]).EndAsync());
        Assert.Equal(keys.Length - 1, (await Table(silos, 0).ReadRows(0, 0)).Reminders.Count);

        // Management, health and the tool know the groups like all others.
        var status = await silos.Management(0).GetGroupAsync(Groups, 0);
        Assert.Equal(3, status.Replicas.Length);
        var checks = silos[0].GetRequiredService<HealthCheckService>();
        await Until.AsyncTrue(() => checks.CheckHealthAsync(), report => report.Status is HealthStatus.Healthy);
        await silos.StopTogetherAsync(0, 1, 2);
        using var dump = new StringWriter();
        Assert.Equal(0, Tool.Inspection.DumpDirectory(Path.Combine(_directory.Path, "s1"), dump));
        Assert.Contains($"{Groups}/3", dump.ToString(), StringComparison.Ordinal);
    }

    [SkippableFact]
    public async Task Reminders_are_copied_from_Redis_as_the_migration_page_says()
    {
        await using var redis = await DatabaseServer.StartAsync("redis");
        await using var silos = new SiloSet(1, (orleans, _) =>
            orleans
                .AddRaft(static options => options.InMemory = true)
                .UseRedisReminderService(options =>
                    options.ConfigurationOptions = ConfigurationOptions.Parse(redis.Connection)
                )
                .UseRaftReminderService()
        );
        await silos.StartAsync(0);
        var former = silos[0].GetServices<IReminderTable>().First();
        await former.StartAsync(CancellationToken.None);
        var entry = new ReminderEntry
        {
            GrainId = Alarm(silos, 0, _prefix).GetGrainId(),
            ReminderName = "wake: früh",
            StartAt = new DateTime(2100, 1, 2, 3, 4, 5, DateTimeKind.Utc).AddTicks(6),
            Period = TimeSpan.FromHours(25),
        };
        await former.UpsertRow(entry);
        Assert.Empty((await Table(silos, 0).ReadRows(0, 0)).Reminders);

        await silos[0].GetRequiredService<IRaftReminderCatalog>().ImportAsync(former, null, CancellationToken.None);
        var copy = Assert.Single((await Table(silos, 0).ReadRows(0, 0)).Reminders);
        Assert.Equal(
            (entry.GrainId, entry.ReminderName, entry.StartAt, entry.Period),
            (copy.GrainId, copy.ReminderName, copy.StartAt, copy.Period)
        );
    }

    [Fact]
    public async Task A_running_cluster_gets_reminders_by_a_restart_of_one_silo_after_the_other()
    {
        var has = new bool[3];
        await using var silos = Silos(3, silo => has[silo]);
        await silos.StartAsync(0, 1, 2);
        await SiloSet.SetAsync(silos.Group(0), "k", "1");
        for (var silo = 0; silo < has.Length; silo++)
        {
            has[silo] = true;
            await silos.StopAsync(silo);
            await silos.StartAsync(silo);
        }

        var keys = await SetAsync(silos, 3);
        await NextTicksAsync(keys);
        Assert.Equal("1", await SiloSet.GetAsync(silos.Group(0), "k"));
    }

    [Fact]
    public async Task Every_reminder_is_read_and_ticks_while_silos_join_and_leave()
    {
        await using var silos = Silos(5, _ => true);
        await silos.StartAsync(0, 1, 2);
        var keys = await SetAsync(silos, 100);
        using var stop = new CancellationTokenSource();
        var reading = Task.WhenAll(Enumerable.Range(0, 3).Select(silo => ReadAsync(Table(silos, silo), stop.Token)));
        await silos.StartAsync(3, 4);
        await NextTicksAsync(keys);
        await silos.StopAsync(3);
        await NextTicksAsync(keys);
        await stop.CancelAsync();
        await reading;

        async Task ReadAsync(IReminderTable table, CancellationToken ending)
        {
            while (!ending.IsCancellationRequested)
            {
                Assert.Equal(keys.Length, (await table.ReadRows(0, 0, CancellationToken.None)).Reminders.Count);
            }
        }
    }

    private static IReminderTable Table(SiloSet silos, int silo) => silos[silo].GetRequiredService<IReminderTable>();

    private static IAlarmGrain Alarm(SiloSet silos, int silo, string key) =>
        silos[silo].GetRequiredService<IGrainFactory>().GetGrain<IAlarmGrain>(key);

    private async Task<string[]> SetAsync(SiloSet silos, int count)
    {
        string[] keys = [.. Enumerable.Range(0, count).Select(number => $"{_prefix}{number}")];
        await Task.WhenAll(
            keys.Select(
                (key, number) =>
                    Until.AsyncTrue(
                        async () =>
                        {
                            await Alarm(silos, number % 3, key).SetAsync(Period);
                            return true;
                        },
                        isSet => isSet
                    )
            )
        );
        return keys;
    }

    // The next tick of each from now on.
    private static async Task<Dictionary<string, TickStatus>> NextTicksAsync(string[] keys)
    {
        foreach (var key in keys)
        {
            AlarmGrain.Ticks[key] = new ConcurrentQueue<TickStatus>();
        }

        await Until.AsyncTrue(
            () => Task.FromResult(keys.Where(key => AlarmGrain.Ticks[key].IsEmpty).ToArray()),
            silent => silent.Length == 0
        );
        return keys.ToDictionary(key => key, key => AlarmGrain.Ticks[key].First());
    }

    private SiloSet Silos(int count, Func<int, bool> hasReminders) =>
        new(
            count,
            (orleans, silo) =>
            {
                orleans
                    .AddRaft(options =>
                    {
                        options.InitialSilos = SiloSet.Names(3);
                        options.DataDirectory = Path.Combine(_directory.Path, $"s{silo + 1}");
                    })
                    .AddRaftEngine()
                    .AddRaftGroup<KeyValueMachine>(SiloSet.Family)
                    .ConfigureServices(services => services.AddHealthChecks().AddRaft());
                if (hasReminders(silo))
                {
                    orleans.UseRaftReminderService(options => options.Groups = 4);
                    orleans.Services.Configure<ReminderOptions>(options => options.MinimumReminderPeriod = Period);
                }
            },
            canRestartFirst: true
        );
}

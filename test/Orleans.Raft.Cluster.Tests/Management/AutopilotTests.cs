using System.Collections.Immutable;
using Microsoft.Extensions.Configuration;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Diagnostics.HealthChecks;
using Orleans.Configuration;
using Orleans.Hosting;
using Xunit;

namespace Orleans.Raft.Cluster.Tests.Management;

/// <summary>Silos on real disks that are run by their settings. Management calls only read.</summary>
[Trait("Pace", "Light")]
public sealed class AutopilotTests : IDisposable
{
    private const int Groups = 4;

    private readonly TemporaryDirectory _data = new();
    private readonly Dictionary<int, IConfigurationRoot> _configurations = [];
    private int _factor = 3;

    public void Dispose() => _data.Dispose();

    [Fact]
    public async Task Silos_join_drain_die_and_return_and_no_write_fails()
    {
        await using var silos = NewSilos(founders: 3, "a", "b", "c", "a", "b");
        await silos.StartAsync(0, 1, 2);
        await silos.BecomeWholeAsync();
        var management = silos.Management(2);
        using var end = new CancellationTokenSource();
        var writes = WriteAsync(silos, 2, end.Token);

        await silos.StartAsync(3, 4);
        await UntilLoadsAsync(management, "s1=2 s2=2 s3=4 s4=2 s5=2");
        Assert.Equal(HealthStatus.Unhealthy, (await CheckAsync(silos[0], "raft-removable")).Status);
        Reload(0, "HoldsReplicas", "false");
        await Until.AsyncTrue(
            () => CheckAsync(silos[0], "raft-removable"),
            static check => check.Status is HealthStatus.Healthy
        );
        await UntilLoadsAsync(management, "s2=2 s3=4 s4=4 s5=2");
        await Until.AsyncTrue(
            () => CheckAsync(silos[1], "raft-can-stop"),
            static check => check.Status is HealthStatus.Healthy
        );

        await silos.StopAsync(0, 1);
        Assert.Contains(
            "would have no majority",
            (await management.CheckCanStopAsync("s3")).Description,
            StringComparison.Ordinal
        );
        await UntilLoadsAsync(management, "s3=4 s4=4 s5=4");
        var dead = (await management.GetSilosAsync()).Single(static silo => silo.IsDead);
        Assert.Equal(("s2", "b", 0), (dead.Silo, dead.Zone, dead.Replicas));
        Assert.True((await management.CheckRemovableAsync("s2")).IsSafe);
        Assert.False((await management.CheckRemovableAsync("S2")).IsSafe);

        await silos.StartAsync(1);
        await UntilLoadsAsync(management, "s2=2 s3=4 s4=4 s5=2");
        await Until.AsyncTrue(management.GetPlanAsync, static plan =>
            plan is { Mode: RaftAutopilotMode.On, IsAtRest: true }
        );
        await end.CancelAsync();
        await writes;

        // Two of the founders have left the control group meanwhile.
        var events = await silos.Management(4).GetEventsAsync();
        Assert.Equal(
            [
                RaftPlanStepKind.Balance,
                RaftPlanStepKind.Drain,
                RaftPlanStepKind.Death,
                RaftPlanStepKind.Repair,
                RaftPlanStepKind.Return,
            ],
            events.Select(static step => step.Kind).Distinct()
        );
        Assert.Contains(events, static step => step.ToString() == "$meta/0 moves from s2 to s5: s2 is lost");
        Assert.All(await management.GetGroupsAsync(), static group => Assert.True(group.Bytes > 0));
        Assert.All((await management.GetSilosAsync()).Where(static silo => silo.IsAnswering), static silo =>
            Assert.InRange(silo.FreeBytes!.Value, 1, silo.DiskBytes!.Value)
        );
    }

    [Fact]
    public async Task One_silo_becomes_three_once_the_advice_is_turned_on_and_the_factor_follows_a_rolling_restart()
    {
        await using var silos = NewSilos(founders: 1, "", "", "");
        await silos.StartAsync(0);
        await SiloSet.SetAsync(silos.Group(0), "k", "v");
        Reload(0, "Autopilot", "Advise");
        await silos.StartAsync(1, 2);
        await Until.AsyncTrue(silos.Management(1).GetPlanAsync, static plan =>
            plan.Mode is RaftAutopilotMode.Advise
            && plan.Advised.Count(static step => step.Kind is RaftPlanStepKind.Grow) == 2
        );
        Reload(0, "DeadAfter", "10");
        Reload(0, "Autopilot", "On");
        Assert.Equal(RaftAutopilotMode.Advise, (await silos.Management(0).GetPlanAsync()).Mode);
        Assert.Empty(await silos.Management(0).GetEventsAsync());

        Reload(0, "DeadAfter", "00:10:00");
        await UntilLoadsAsync(silos.Management(0), "s1=4 s2=4 s3=4");
        _factor = 2;
        foreach (var silo in (int[])[0, 1, 2])
        {
            await Until.AsyncTrue(
                () => CheckAsync(silos[silo], "raft-can-stop"),
                static check => check.Status is HealthStatus.Healthy
            );
            await silos.StopAsync(silo);
            await silos.StartAsync(silo);
        }

        await Until.AsyncTrue(silos.Management(0).GetGroupsAsync, static groups =>
            groups.All(static group => group.IsWhole && group.Replicas.Length == (group.Name == SiloSet.Family ? 2 : 3))
        );
        Assert.Equal("v", await SiloSet.GetAsync(silos.Group(2), "k"));
    }

    [Fact]
    public async Task A_group_that_was_placed_by_hand_stays_as_it_is_until_it_is_unpinned()
    {
        await using var silos = NewSilos(founders: 3, "", "", "");
        await silos.StartAsync(0, 1, 2);
        await silos.BecomeWholeAsync();
        var management = silos.Management(0);
        await management.RemoveReplicaAsync(SiloSet.Family, 1, "s3");
        await Until.AsyncTrue(management.GetPlanAsync, static plan =>
            plan.Obstacles.Any(static obstacle =>
                obstacle.ToString().StartsWith("pairs/1: only 2 of 3", StringComparison.Ordinal)
            )
        );
        Assert.True((await management.GetGroupAsync(SiloSet.Family, 1)).IsPinned);
        await management.UnpinGroupAsync(SiloSet.Family, 1);
        await UntilLoadsAsync(management, "s1=4 s2=4 s3=4");
    }

    private static async Task WriteAsync(SiloSet silos, int silo, CancellationToken end)
    {
        using var timer = new PeriodicTimer(TimeSpan.FromMilliseconds(20));
        for (var i = 0; !end.IsCancellationRequested && await timer.WaitForNextTickAsync(CancellationToken.None); i++)
        {
            Assert.Equal(
                i < Groups ? "" : $"{i - Groups}",
                await SiloSet.SetAsync(silos.Group(silo, i % Groups), "k", $"{i}")
            );
        }
    }

    private static Task<ImmutableArray<RaftGroupStatus>> UntilLoadsAsync(
        IRaftManagementGrain management,
        string loads
    ) => Until.AsyncTrue(management.GetGroupsAsync, groups =>
        {
            var counts = groups
                .Where(static group => group.Name == SiloSet.Family)
                .SelectMany(static group => group.Replicas)
                .CountBy(static replica => replica.Silo)
                .Select(static silo => $"{silo.Key}={silo.Value}");
            return groups.All(static group => group.IsWhole)
                && string.Join(' ', counts.Order(StringComparer.Ordinal)) == loads;
        });

    private static async Task<HealthReportEntry> CheckAsync(IServiceProvider silo, string name) =>
        (await silo.GetRequiredService<HealthCheckService>().CheckHealthAsync(check => check.Name == name)).Entries[
            name
        ];

    private void Reload(int silo, string option, string value)
    {
        _configurations[silo][$"Orleans:Raft:{option}"] = value;
        _configurations[silo].Reload();
    }

    private SiloSet NewSilos(int founders, params string[] zones) =>
        new(
            zones.Length,
            (orleans, silo) =>
            {
                var settings = new Dictionary<string, string?>
                {
                    ["Orleans:Raft:InitialSilos"] = string.Join(',', SiloSet.Names(founders)),
                    ["Orleans:Raft:DataDirectory"] = Path.Combine(_data.Path, $"s{silo + 1}"),
                    ["Orleans:Raft:Zone"] = zones[silo],
                    ["Orleans:Raft:SettleTime"] = "00:00:01",
                    ["Orleans:Raft:DeadAfter"] = zones[silo].Length > 0 ? "00:00:05" : "00:10:00",
                };
                var configuration = _configurations[silo] = new ConfigurationBuilder()
                    .AddInMemoryCollection(settings)
                    .Build();
                orleans.Services.AddSingleton<IConfiguration>(configuration).BindRaftOptions();
                orleans
                    .AddRaftEngine()
                    .AddRaftGroup<KeyValueMachine>(SiloSet.Family, options =>
                        (options.Groups, options.ReplicationFactor) = (Groups, _factor)
                    )
                    .ConfigureServices(services => services.AddHealthChecks().AddRaft().AddRaftMaintenance());
            },
            canRestartFirst: true
        );
}

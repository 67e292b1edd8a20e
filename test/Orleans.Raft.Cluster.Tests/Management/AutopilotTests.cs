using System.Collections.Immutable;
using Microsoft.Extensions.Configuration;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Diagnostics.HealthChecks;
using Orleans.Configuration;
using Orleans.Hosting;
using Xunit;

namespace Orleans.Raft.Cluster.Tests.Management;

/// <summary>Silos on real disks that are run by their settings. Management calls only read.</summary>
[Trait("Pace", "Waiting")]
public sealed class AutopilotTests : IDisposable
{
    private const int Groups = 4;

    private readonly TemporaryDirectory _data = new();
    private readonly Dictionary<int, IConfigurationRoot> _configurations = [];

    public void Dispose() => _data.Dispose();

    [Fact]
    public async Task Silos_join_drain_die_and_return_and_no_write_fails()
    {
        await using var silos = NewSilos("a", "b", "c", "a", "b");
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

    private SiloSet NewSilos(params string[] zones) =>
        new(
            zones.Length,
            (orleans, silo) =>
            {
                var settings = new Dictionary<string, string?>
                {
                    ["Orleans:Raft:InitialSilos"] = string.Join(',', SiloSet.Names(3)),
                    ["Orleans:Raft:DataDirectory"] = Path.Combine(_data.Path, $"s{silo + 1}"),
                    ["Orleans:Raft:HoldsReplicas"] = "true",
                    ["Orleans:Raft:Zone"] = zones[silo],
                    ["Orleans:Raft:SettleTime"] = "00:00:01",
                    ["Orleans:Raft:DeadAfter"] = "00:00:05",
                };
                var configuration = _configurations[silo] = new ConfigurationBuilder()
                    .AddInMemoryCollection(settings)
                    .Build();
                orleans.Services.AddSingleton<IConfiguration>(configuration).BindRaftOptions();
                orleans
                    .AddRaftEngine()
                    .AddRaftGroup<KeyValueMachine>(SiloSet.Family, options => options.Groups = Groups)
                    .ConfigureServices(services => services.AddHealthChecks().AddRaft().AddRaftMaintenance());
            },
            canRestartFirst: true
        );
}

using System.Text;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Diagnostics.HealthChecks;
using Orleans.Hosting;
using Xunit;

namespace Orleans.Raft.Cluster.Tests.Failure;

[Trait("Pace", "Light")]
public sealed class HealthTests
{
    [Fact]
    public async Task A_silo_that_has_lost_its_replicas_is_not_ready_before_it_has_others()
    {
        await using var silos = new SiloSet(3, (orleans, _) => orleans
                .AddRaft(options =>
                {
                    options.InitialSilos = SiloSet.Names(3);
                    options.InMemory = true;
                    options.ReplacementDelay = TimeSpan.FromSeconds(5);
                })
                .AddRaftGroup<KeyValueMachine>(SiloSet.Family, options => options.Groups = 1)
                .ConfigureServices(services => services.AddHealthChecks().AddRaft()));
        await silos.StartAsync(0, 1, 2);
        await silos.BecomeWholeAsync();
        await SiloSet.SetAsync(silos.Group(0), "k", "v");
        await silos.StopAsync(2);
        await silos.StartAsync(2);
        var checks = silos[2].GetRequiredService<HealthCheckService>();
        await Until.AsyncTrue(() => checks.CheckHealthAsync(), report => report.Status == HealthStatus.Healthy);

        // Whoever restarts one silo after the other takes the next one down now.
        foreach (
            var status in new[]
            {
                await silos.Group(0).GetStatusAsync(CancellationToken.None),
                await silos.MetaStatusAsync(0),
            }
        )
        {
            Assert.Contains(status.Replicas, replica =>
                replica.Silo == "s3" && replica.Role is RaftReplicaRole.Leader or RaftReplicaRole.Follower
            );
        }
    }

    [Fact]
    public async Task No_check_during_the_first_start_reports_a_missing_majority()
    {
        await using var silos = new SiloSet(3, (orleans, _) =>
            orleans
                .AddRaft(SiloSet.InMemory(3))
                .AddRaftGroup<KeyValueMachine>(SiloSet.Family, options => options.Groups = 16)
                .ConfigureServices(services => services.AddHealthChecks().AddRaft())
        );
        await silos.StartAsync(0, 1, 2);
        var whole = silos.BecomeWholeAsync();
        await Until.AsyncTrue(
            async () =>
            {
                var checks = silos.Running.Select(silo => silos[silo].GetRequiredService<HealthCheckService>());
                var reports = await Task.WhenAll(
                    checks.Select(check => check.CheckHealthAsync(one => one.Name == "raft"))
                );
                Assert.All(reports, report =>
                    Assert.DoesNotContain("no majority", report.Entries["raft"].Description, StringComparison.Ordinal)
                );
                return whole.IsCompleted;
            },
            static isWhole => isWhole
        );
        await whole;
    }

    [Fact]
    public async Task A_cluster_that_keeps_one_copy_though_it_has_three_silos_says_so_until_they_are_taken_in()
    {
        await using var silos = new SiloSet(3, (orleans, _) =>
            orleans
                .AddRaft(options => options.InMemory = true)
                .AddRaft(options => options.InitialSilos = SiloSet.Names(1))
                .AddRaftGroup<KeyValueMachine>(SiloSet.Family, options => options.Groups = 2)
                .ConfigureServices(services => services.AddHealthChecks().AddRaft())
        );
        await silos.StartAsync(0);
        await SiloSet.SetAsync(silos.Group(0), "k", "v");

        // Alone it has as many copies as it can have.
        await CheckAsync(HealthStatus.Healthy, null);
        await silos.StartAsync(1, 2);
        await CheckAsync(HealthStatus.Degraded, "not holders: s2, s3");
        await silos.Management(0).AddSiloAsync("s2");
        await CheckAsync(HealthStatus.Degraded, "not holders: s3");
        await silos.Management(0).AddSiloAsync("s3");
        await CheckAsync(HealthStatus.Healthy, null);

        async Task CheckAsync(HealthStatus status, string? advice)
        {
            var checks = silos[0].GetRequiredService<HealthCheckService>();
            await Until.AsyncTrue(
                async () =>
                {
                    var report = (await checks.CheckHealthAsync()).Entries;
                    return (report["raft"].Status, report["raft"].Description, Ready: report["raft-ready"].Status);
                },
                found =>
                    found.Status == status
                    && found.Ready == HealthStatus.Healthy
                    && (advice is null || found.Description!.Contains($"{advice}.", StringComparison.Ordinal))
            );
        }
    }

    [Fact]
    public async Task An_upgrade_that_brings_a_new_family_of_groups_can_go_on_to_the_next_silo()
    {
        var isNew = false;
        await using var silos = new SiloSet(3, (orleans, _) =>
        {
            orleans
                .AddRaft(options =>
                {
                    options.InitialSilos = SiloSet.Names(3);
                    options.InMemory = true;
                    options.ReplacementDelay = TimeSpan.Zero;
                })
                .AddRaftGroup<KeyValueMachine>(SiloSet.Family, options => options.Groups = 1)
                .ConfigureServices(services => services.AddHealthChecks().AddRaft());
            if (isNew)
            {
                orleans.AddRaftGroup<KeyValueMachine>("orders", options => options.Groups = 1);
            }
        });
        await silos.StartAsync(0, 1, 2);
        await silos.BecomeWholeAsync();
        await SiloSet.SetAsync(silos.Group(0), "k", "v");

        // With each silo its memory goes, and with that its replicas of groups that have no leader yet.
        isNew = true;
        foreach (var silo in (int[])[2, 1])
        {
            await silos.StopAsync(silo);
            await silos.StartAsync(silo);
            var checks = silos[silo].GetRequiredService<HealthCheckService>();
            await Until.AsyncTrue(
                () => checks.CheckHealthAsync(check => check.Tags.Contains("ready")),
                report => report.Status == HealthStatus.Healthy
            );
        }

        var orders = silos[1].GetRequiredService<IRaftGroupFactory>().GetGroup("orders", 0);
        await SiloSet.SetAsync(orders, "k", "v");
    }

    [Fact]
    public async Task A_faulted_replica_is_visible_and_takes_no_other_down()
    {
        await using var silos = new SiloSet(1, (orleans, _) => orleans
                .AddRaft(options =>
                {
                    options.InMemory = true;
                    options.RequestTimeout = TimeSpan.FromSeconds(2);
                })
                .AddRaftGroup<KeyValueMachine>(SiloSet.Family, options => options.Groups = 2)
                .ConfigureServices(services => services.AddHealthChecks().AddRaft()));
        await silos.StartAsync(0);
        var checks = silos[0].GetRequiredService<HealthCheckService>();
        await Until.AsyncTrue(() => checks.CheckHealthAsync(), report => report.Status == HealthStatus.Healthy);

        // Without a '=' the state machine throws.
        var poison = silos.Group(0).ProposeAsync(Encoding.UTF8.GetBytes("poison"), CancellationToken.None);
        await Assert.ThrowsAsync<OutcomeUnknownException>(poison.AsTask);
        var sick = await checks.CheckHealthAsync();
        Assert.Equal(HealthStatus.Unhealthy, sick.Entries["raft-ready"].Status);

        // Whoever restarts what is not live would restart all silos for ever: they stop at the same command again.
        Assert.Equal(HealthStatus.Degraded, sick.Entries["raft"].Status);
        Assert.Contains("pairs/0", sick.Entries["raft"].Description, StringComparison.Ordinal);
        Assert.Contains(
            "IndexOutOfRange",
            sick.Entries["raft"].Data["faulted pairs/0"].ToString(),
            StringComparison.Ordinal
        );

        Assert.Equal("", await SiloSet.SetAsync(silos.Group(0, 1), "k", "v"));
        Assert.Equal("v", await SiloSet.GetAsync(silos.Group(0, 1), "k"));
    }
}

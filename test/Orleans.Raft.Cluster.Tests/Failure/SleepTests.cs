using Microsoft.Extensions.DependencyInjection;
using Orleans.Hosting;
using Orleans.Raft.Hosting;
using Orleans.Raft.Replication;
using Xunit;

namespace Orleans.Raft.Cluster.Tests.Failure;

[Trait("Pace", "Light")]
public sealed class SleepTests : IDisposable
{
    private readonly TemporaryDirectory _directory = new();

    public void Dispose() => _directory.Dispose();

    [Fact]
    public async Task Idle_groups_of_three_silos_sleep_wake_for_every_write_and_outlive_a_silo()
    {
        await using var silos = new SiloSet(3, (orleans, _) =>
            orleans
                .AddRaft(SiloSet.InMemory(3))
                .AddRaftGroup<KeyValueMachine>(SiloSet.Family, options => options.Groups = 6)
        );
        await silos.StartAsync(0, 1, 2);
        await Task.WhenAll(
            Enumerable.Range(0, 6).Select(index => SiloSet.SetAsync(silos.Group(index % 3, index), "k", "1"))
        );
        await AsleepAsync(silos, 0, 1, 2);

        for (var index = 0; index < 6; index++)
        {
            Assert.Equal("1", await SiloSet.SetAsync(silos.Group((index + 1) % 3, index), "k", "2"));
        }

        await AsleepAsync(silos, 0, 1, 2);
        await silos.StopAsync(2);
        for (var index = 0; index < 6; index++)
        {
            Assert.Equal("2", await SiloSet.SetAsync(silos.Group(index % 2, index), "k", "3"));
        }

        // The silo that is gone doesn't count.
        await AsleepAsync(silos, 0, 1);
    }

    [Fact]
    public async Task A_silo_wiped_while_its_groups_sleep_is_noticed_and_given_new_replicas_though_nobody_writes()
    {
        await using var silos = new SiloSet(3, (orleans, silo) => orleans
                .AddRaft(options =>
                {
                    options.InitialSilos = SiloSet.Names(3);
                    options.DataDirectory = DirectoryOf(silo);
                    options.ReplacementDelay = TimeSpan.FromMilliseconds(500);
                })
                .AddRaftEngine()
                .AddRaftGroup<KeyValueMachine>(SiloSet.Family, options => options.Groups = 6));
        await silos.StartAsync(0, 1, 2);
        await Task.WhenAll(Enumerable.Range(0, 6).Select(index => SiloSet.SetAsync(silos.Group(0, index), "k", "1")));
        await AsleepAsync(silos, 0, 1, 2);
        await silos.StopAsync(2);
        await AsleepAsync(silos, 0, 1);

        Directory.Delete(DirectoryOf(2), recursive: true);
        await silos.StartAsync(2);
        for (var index = 0; index < 6; index++)
        {
            var status = await Until.AsyncTrue(
                () => silos.Group(0, index).GetStatusAsync(CancellationToken.None),
                status => status.IsWhole && status.Replicas.Length == 3
            );
            Assert.Equal(
                ["1@s1", "2@s2", "4@s3"],
                status.Replicas.Select(replica => $"{replica.Replica}@{replica.Silo}").Order()
            );
        }

        // They hold what was written before, and sleep like the others.
        await AsleepAsync(silos, 0, 1, 2);
        await silos.StopAsync(1);
        Assert.Equal("1", await SiloSet.GetAsync(silos.Group(2, 5), "k"));
    }

    private string DirectoryOf(int silo) => Path.Combine(_directory.Path, $"s{silo + 1}");

    private static async Task AsleepAsync(SiloSet silos, params int[] which)
    {
        foreach (var silo in which)
        {
            var host = silos[silo].GetRequiredService<LocalRaft>();
            await Until.AsyncTrue(
                () =>
                    Task.FromResult(
                        Enumerable
                            .Range(0, 6)
                            .Count(index =>
                                host.TryFind(new RaftGroupId(SiloSet.Family, index), out var group)
                                && group.Replica is { IsAsleep: true }
                            )
                    ),
                count => count == 6
            );
        }
    }
}

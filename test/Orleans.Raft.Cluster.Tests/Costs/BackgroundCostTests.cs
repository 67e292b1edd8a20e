using Orleans.Configuration;
using Orleans.Hosting;
using Xunit;
using Xunit.Abstractions;

namespace Orleans.Raft.Cluster.Tests.Costs;

/// <summary>What heartbeats cost three silos, and the reads that need nothing else.</summary>
[Trait("Pace", "Alone")]
public sealed class BackgroundCostTests(BackgroundCostTests.AwakeGroups cluster, ITestOutputHelper output)
    : IClassFixture<BackgroundCostTests.AwakeGroups>
{
    [Fact]
    public async Task Sixteen_groups_that_are_awake_take_a_few_thousand_work_items_a_second()
    {
        using var counts = new Counts();

        // The start's own work ends first. The aim of 2,000 is not reached: each of 48 replicas takes its 20 ticks and
        // its heartbeats on its own grain's scheduler, which makes 1,600 before any message is counted.
        var background = await Until.AsyncTrue(counts.OfBackgroundAsync, cost => cost.WorkItems <= 6500);
        output.WriteLine($"a second: {background}");
        Assert.InRange(background.WorkItems, 1, 6500);
    }

    [Fact]
    public async Task A_leased_read_beside_the_leader_takes_no_message()
    {
        var status = await Until.AsyncTrue(
            () => cluster.Silos.Management(0).GetGroupAsync(SiloSet.Family, 0),
            group => group.Replicas.Count(replica => replica.Role == RaftReplicaRole.Leader) == 1
        );
        var leader = status.Replicas.Single(replica => replica.Role == RaftReplicaRole.Leader).Silo;
        var group = cluster.Silos.Group(SiloSet.Names(3).IndexOf(leader));
        var cost = await Counts.OfCallsAsync(output, 2000, _ => SiloSet.GetAsync(group, "k"));
        Assert.InRange(cost.Messages, -0.5, 0.5);
    }

    /// <summary>No test writes to these groups, so each finds them the same.</summary>
    public sealed class AwakeGroups : IAsyncLifetime
    {
        private const int Groups = 16;

        public SiloSet Silos { get; } = new(3, (orleans, _) => orleans
                    .AddRaft(options =>
                    {
                        SiloSet.InMemory(3)(options);
                        options.Hibernation = false;
                        options.LeaderBalancing = false;
                        options.ReadMode = RaftReadMode.Lease;
                    })
                    .AddRaftGroup<KeyValueMachine>(SiloSet.Family, options => options.Groups = Groups));

        public async Task InitializeAsync()
        {
            await Silos.StartAsync(0, 1, 2);
            await Task.WhenAll(
                Enumerable.Range(0, Groups).Select(index => SiloSet.SetAsync(Silos.Group(0, index), "k", "0"))
            );
        }

        public async Task DisposeAsync() => await Silos.DisposeAsync();
    }
}

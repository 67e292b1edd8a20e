using Orleans.Hosting;
using Xunit;
using Xunit.Abstractions;

namespace Orleans.Raft.Cluster.Tests.Costs;

/// <summary>
/// What one write and one read cost three silos, counted on a cluster that does nothing else: so that no change doubles
/// it unseen. The limits have room for what a busy machine adds. The aim of 32 and 45 work items a write is not
/// reached: Orleans takes seven for each of its four or six messages; four bursts, the flushes and the answer add to it.
/// </summary>
[Trait("Pace", "Alone")]
public sealed class CostTests(CostTests.OneGroup cluster, ITestOutputHelper output) : IClassFixture<CostTests.OneGroup>
{
    private const int Calls = 1000;

    [Fact]
    public async Task A_write_beside_the_leader_takes_two_or_three_log_writes_and_four_messages()
    {
        var group = await cluster.BesideLeaderAsync();
        var cost = await Counts.OfCallsAsync(output, Calls, call => SiloSet.SetAsync(group, "k", $"{call}"));
        Assert.InRange(cost.LogWrites, 2, 3.3);
        Assert.InRange(cost.Messages, 1, 4.6);
        Assert.InRange(cost.WorkItems, 1, 42);
        Assert.InRange(cost.Kilobytes, 1, 17);
    }

    [Fact]
    public async Task A_write_beside_a_follower_takes_two_messages_more()
    {
        var group = await cluster.BesideFollowerAsync();
        var cost = await Counts.OfCallsAsync(output, Calls, call => SiloSet.SetAsync(group, "k", $"{call}"));
        Assert.InRange(cost.LogWrites, 2, 3.3);
        Assert.InRange(cost.Messages, 1, 6.7);
        Assert.InRange(cost.WorkItems, 1, 57);
        Assert.InRange(cost.Kilobytes, 1, 20);
    }

    [Fact]
    public async Task A_linearizable_read_beside_the_leader_takes_no_log_write_and_four_messages()
    {
        var group = await cluster.BesideLeaderAsync();
        var cost = await Counts.OfCallsAsync(output, Calls, _ => SiloSet.GetAsync(group, "k"));
        Assert.InRange(cost.LogWrites, -0.1, 0.1);
        Assert.InRange(cost.Messages, 1, 4.6);
        Assert.InRange(cost.WorkItems, 1, 42);
        Assert.InRange(cost.Kilobytes, 1, 12);
    }

    [Fact]
    public async Task A_linearizable_read_beside_a_follower_takes_no_log_write_and_two_messages()
    {
        var group = await cluster.BesideFollowerAsync();
        var cost = await Counts.OfCallsAsync(output, Calls, _ => SiloSet.GetAsync(group, "k"));
        Assert.InRange(cost.LogWrites, -0.1, 0.1);
        Assert.InRange(cost.Messages, 1, 2.7);
        Assert.InRange(cost.WorkItems, 1, 30);
        Assert.InRange(cost.Kilobytes, 1, 10);
    }

    [Fact]
    public async Task A_write_among_256_takes_at_most_five_work_items()
    {
        const int Writers = 256;
        var group = await cluster.BesideFollowerAsync();
        var cost = await Counts.OfCallsAsync(output, 20, call =>
            Task.WhenAll(Enumerable.Range(0, Writers).Select(key => SiloSet.SetAsync(group, $"k{key}", $"{call}")))
        );
        Assert.InRange(cost.LogWrites / Writers, 0, 1);
        Assert.InRange(cost.WorkItems / Writers, 0, 5);
        Assert.InRange(cost.Kilobytes / Writers, 0, 12);
    }

    /// <summary>Three silos with one group, whose leader stays where it is.</summary>
    public sealed class OneGroup : IAsyncLifetime
    {
        private readonly TemporaryDirectory _data = new();
        private SiloSet _silos = null!;

        public async Task InitializeAsync()
        {
            _silos = new SiloSet(3, (orleans, silo) => orleans
                    .AddRaft(options =>
                    {
                        options.DataDirectory = Path.Combine(_data.Path, $"s{silo}");
                        options.InitialSilos = SiloSet.Names(3);
                        options.LeaderBalancing = false;
                    })
                    .AddRaftEngine()
                    .AddRaftGroup<KeyValueMachine>(SiloSet.Family, options => options.Groups = 1));
            await _silos.StartAsync(0, 1, 2);
            await SiloSet.SetAsync(_silos.Group(0), "k", "0");
        }

        public async Task<IRaftGroup> BesideLeaderAsync() => _silos.Group(await FindLeaderAsync());

        public async Task<IRaftGroup> BesideFollowerAsync() => _silos.Group((await FindLeaderAsync() + 1) % 3);

        public async Task DisposeAsync()
        {
            await _silos.DisposeAsync();
            _data.Dispose();
        }

        private async Task<int> FindLeaderAsync()
        {
            var status = await Until.AsyncTrue(
                () => _silos.Management(0).GetGroupAsync(SiloSet.Family, 0),
                group => group.Replicas.Any(replica => replica.Role == RaftReplicaRole.Leader)
            );
            return SiloSet
                .Names(3)
                .IndexOf(status.Replicas.Single(replica => replica.Role == RaftReplicaRole.Leader).Silo);
        }
    }
}

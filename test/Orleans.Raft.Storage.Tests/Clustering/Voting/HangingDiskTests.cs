using Orleans.Raft.Storage.Clustering;
using Xunit;
using Xunit.Abstractions;

namespace Orleans.Raft.Storage.Tests.Clustering;

/// <summary>
/// A voter whose disk takes a write and does not answer: it is alive for the others, and of no use to them
/// (docs/safety/liveness.md#back-pressure).
/// </summary>
public sealed class HangingDiskTests(ITestOutputHelper output) : IAsyncLifetime
{
    private readonly VoterCluster _cluster = new(3);
    private readonly CancellationTokenSource _limit = new(Until.Limit);

    public async Task InitializeAsync()
    {
        await _cluster.StartAllAsync();
        await _cluster["s1"].Client.ReadAsync(true, _limit.Token);
        await Until.TrueAsync(
            () => _cluster.Names.All(name => _cluster[name].Voter!.HasLeader),
            "somebody leads, and all know it"
        );
    }

    public async Task DisposeAsync()
    {
        await _cluster.DisposeAsync();
        output.WriteLine(_cluster.Log.ToString());
        _limit.Dispose();
    }

    [Fact]
    public async Task A_leader_whose_disk_hangs_lets_another_one_lead_so_that_the_table_can_be_changed()
    {
        var leader = _cluster.Leader.Name;
        _cluster.Stores.Hang(leader);
        var client = _cluster[_cluster.Names.First(name => name != leader)].Client;
        Assert.Equal(
            TableResult.Done,
            await client.ChangeAsync(new TableCommand { Kind = TableCommandKind.DeleteAll }, _limit.Token)
        );
        await Until.TrueAsync(() => _cluster[leader].Voter is Voter { IsLeader: false }, "another one leads");
    }

    [Fact]
    public async Task A_voter_whose_disk_hangs_can_be_stopped()
    {
        var leader = _cluster.Leader.Name;
        var follower = _cluster.Names.First(name => name != leader);
        _cluster.Stores.Hang(follower);
        await _cluster[leader].Client.ChangeAsync(new TableCommand { Kind = TableCommandKind.DeleteAll }, _limit.Token);
        await Until.TrueAsync(() => _cluster.Stores.IsWaiting(follower), "a write of the follower waits");
        await _cluster.StopAsync(follower).WaitAsync(_limit.Token);
    }
}

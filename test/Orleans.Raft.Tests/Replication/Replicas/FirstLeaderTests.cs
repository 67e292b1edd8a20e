using Orleans.Raft.Core;
using Xunit;

namespace Orleans.Raft.Tests.Hosting;

/// <summary>
/// Who leads a group after a start of all its silos: the first of its replicas, so that nothing needs to be moved.
/// </summary>
public sealed class FirstLeaderTests
{
    private const int ElectionTicks = 10;

    [Fact]
    public void After_a_start_of_all_silos_the_first_replica_leads_before_anybody_else_has_lost_patience()
    {
        for (var seed = 0; seed < 30; seed++)
        {
            var cluster = new MiniCluster(seed: seed);
            cluster.TickUntil(() => cluster.Leader is not null, ElectionTicks);
            Assert.Equal(1, cluster.Leader);
        }
    }

    [Fact]
    public void A_first_replica_that_starts_again_deposes_nobody()
    {
        var cluster = new MiniCluster();
        cluster.Finish(cluster.AddAsync(1, 1));
        cluster.Silos[1].Replica!.TransferAsync(new ReplicaId(2));
        cluster.TickUntil(() => cluster.Leader == 2, ElectionTicks);
        var term = cluster.Ask(2, node => node.Term);

        cluster.Restart(1);
        for (var tick = 0; tick < 4 * ElectionTicks; tick++)
        {
            cluster.Tick();
        }

        Assert.Equal((2, term), (cluster.Leader, cluster.Ask(1, node => node.Term)));
    }
}

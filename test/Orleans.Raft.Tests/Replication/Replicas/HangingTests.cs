using Xunit;

namespace Orleans.Raft.Tests.Hosting;

/// <summary>A replica whose state machine does not return.</summary>
public sealed class HangingTests
{
    [Fact]
    public void What_a_replica_is_sent_while_it_hangs_does_not_gather()
    {
        var cluster = new MiniCluster();
        cluster.TickUntil(() => cluster.Leader is not null);
        var leader = cluster.Leader!.Value;
        var other = (leader % 3) + 1;
        var replica = cluster.Silos[other].Replica!;
        var hanging = new ManualScheduler();
        replica.MoveTo(hanging);
        Pass(1_000);
        var count = replica.InboxCount;
        Pass(1_000);
        Assert.Equal(count, replica.InboxCount);
        Assert.Contains("hangs", replica.WhyNotReady(1_000), StringComparison.Ordinal);

        // Whoever asks it can ask another one at once.
        Assert.IsType<RaftException>(replica.QueryAsync(default).Exception?.InnerException);

        // It goes on where it was.
        Assert.Equal(5, cluster.Finish(cluster.AddAsync(leader, 5)));
        replica.MoveTo(cluster.Endpoint);
        hanging.Run();
        cluster.TickUntil(() => cluster.Machines[other].Sum == 5);
        Assert.Null(replica.WhyNotReady(1_000));

        void Pass(int ticks)
        {
            for (var tick = 0; tick < ticks; tick++)
            {
                cluster.Tick();
            }
        }
    }

    [Fact]
    public void A_replica_that_hangs_in_a_query_while_its_group_sleeps_is_seen_to_hang()
    {
        var cluster = new MiniCluster(sleepAfterTicks: 50);
        Assert.Equal(1, cluster.Finish(cluster.AddAsync(1, 1)));
        cluster.TickUntil(() => cluster.IsAsleep && cluster.TickedCount == 0);
        var replica = cluster.Silos[1].Replica!;
        replica.MoveTo(new ManualScheduler());
        _ = replica.QueryAsync(default);
        cluster.TickUntil(() => replica.WhyNotReady(1_000) is not null);
        Assert.Contains("hangs", replica.WhyNotReady(1_000), StringComparison.Ordinal);
        Assert.IsType<RaftException>(replica.QueryAsync(default).Exception?.InnerException);

        // One that returns costs no ticks.
        _ = cluster.Silos[2].Replica!.QueryAsync(default);
        cluster.Tick();
        cluster.Tick();
        Assert.Equal((true, 1), (cluster.Silos[2].Replica!.IsAsleep, cluster.TickedCount));
    }
}

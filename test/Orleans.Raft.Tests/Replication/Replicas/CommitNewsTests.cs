using Orleans.Raft.Core;
using Orleans.Raft.Wire;
using Xunit;

namespace Orleans.Raft.Tests.Hosting;

/// <summary>What followers learn of a commit whose news waits for the next append or heartbeat.</summary>
public sealed class CommitNewsTests
{
    private const int HeartbeatTicks = 3;

    private static readonly TimeSpan Promise = TimeSpan.FromMilliseconds(400);

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public void A_follower_reads_a_write_at_once_that_was_answered_just_before(bool byLease)
    {
        var cluster = NewCluster(byLease ? Promise : default);
        Assert.Equal(1, cluster.Finish(cluster.AddAsync(1, 1)));
        for (var sum = 2; sum <= 10; sum++)
        {
            Assert.Equal(sum, AtOnce(cluster, cluster.AddAsync(1 + (sum % 3), 1)));
            var follower = Enumerable.Range(1, 3).First(silo => cluster.Machines[silo].Sum < sum);
            Assert.Equal(sum, AtOnce(cluster, cluster.ReadAsync(follower)));
            Assert.Equal(sum, cluster.Machines[follower].Sum);
        }
    }

    [Fact]
    public void A_follower_applies_a_stream_of_writes_in_pieces_and_all_that_it_knows_with_the_next_tick()
    {
        var cluster = NewCluster();
        Assert.Equal(1, cluster.Finish(cluster.AddAsync(1, 1)));
        var leader = cluster.Leader!.Value;
        var follower = cluster.Machines[(leader % 3) + 1];
        var sums = new HashSet<long>();
        for (var sum = 2; sum <= 90; sum++)
        {
            Assert.Equal(sum, AtOnce(cluster, cluster.AddAsync(leader, 1)));
            Assert.InRange(sum - follower.Sum, 1, 33);
            sums.Add(follower.Sum);
        }

        Assert.InRange(sums.Count, 3, 5);
        cluster.Tick();
        Assert.InRange(follower.Sum, 89, 90);
    }

    [Fact]
    public void A_follower_applies_a_change_of_members_at_once_among_writes()
    {
        var cluster = NewCluster();
        Assert.Equal(1, cluster.Finish(cluster.AddAsync(1, 1)));
        var leader = cluster.Leader!.Value;
        var (stays, leaves) = ((leader % 3) + 1, ((leader + 1) % 3) + 1);

        var change = cluster.Ask(leader, node =>
        {
            node.ProposeConfChange(Removal(leaves), default);
            cluster.Passes = (_, to, item) => to != stays || item.ReadMessage().Entries.Count > 0;
            return node.LastIndex;
        });
        Assert.Equal(2, AtOnce(cluster, cluster.AddAsync(leader, 1)));

        Assert.Equal(change, cluster.Ask(stays, node => node.Committed));
        Assert.Equal(2, cluster.Ask(stays, node => node.Status().ConfState.Voters.Length));
    }

    [Fact]
    public void A_former_leader_applies_its_own_change_of_members_at_once_and_can_take_over_again()
    {
        var cluster = NewCluster();
        Assert.Equal(1, cluster.Finish(cluster.AddAsync(1, 1)));
        var former = cluster.Leader!.Value;
        var (next, leaves) = ((former % 3) + 1, ((former + 1) % 3) + 1);

        // It hears of no acknowledgement, and of commits only with entries.
        cluster.Passes = (_, to, item) =>
            to != former
            || item.Kind != ChannelItemKind.Message
            || item.ReadMessage() is not { Type: MessageType.MsgAppResp or MessageType.MsgApp, Entries.Count: 0 };
        Assert.True(cluster.Ask(former, node => node.ProposeConfChange(Removal(leaves), default)).IsAccepted);
        cluster.Ask(next, node => node.Step(Message.TimeoutNow(new(former), node.Id, node.Term), default));
        Assert.Equal(2, AtOnce(cluster, cluster.AddAsync(next, 1)));

        Assert.True(cluster.Ask(next, node => node.TransferLeadership(new ReplicaId(former), default)).IsAccepted);
        Assert.Equal(RaftRole.Leader, cluster.Ask(former, node => node.Role));
    }

    [Fact]
    public void The_next_entries_take_the_commit_index_to_the_leaders_disk()
    {
        var cluster = NewCluster();
        Assert.Equal(1, cluster.Finish(cluster.AddAsync(1, 1)));
        var leader = cluster.Leader!.Value;
        Assert.Equal(2, AtOnce(cluster, cluster.AddAsync(leader, 1)));
        var committed = cluster.Ask(leader, node => node.Committed);

        Assert.Equal(3, AtOnce(cluster, cluster.AddAsync(leader, 1)));
        Assert.Equal(committed, cluster.Logs[leader].InitialState.HardState.Commit);
    }

    [Fact]
    public void The_last_voter_leads_after_a_crash_right_behind_the_removal_of_the_others()
    {
        var cluster = NewCluster();
        Assert.Equal(1, cluster.Finish(cluster.AddAsync(1, 1)));
        var last = cluster.Leader!.Value;
        foreach (var other in Enumerable.Range(1, 3).Where(silo => silo != last))
        {
            Assert.True(cluster.Ask(last, node => node.ProposeConfChange(Removal(other), default)).IsAccepted);
        }

        cluster.Cut(last);
        cluster.LateStates[last].Lose();
        cluster.Start(last);

        Assert.Equal(2, cluster.Finish(cluster.AddAsync(last, 1)));
    }

    [Fact]
    public void The_last_write_before_silence_reaches_all_replicas_with_the_next_heartbeat()
    {
        var cluster = NewCluster();
        Assert.Equal(1, cluster.Finish(cluster.AddAsync(1, 1)));
        for (var sum = 2; sum <= 10; sum++)
        {
            Assert.Equal(sum, AtOnce(cluster, cluster.AddAsync(1, 1)));
            Assert.Contains(Enumerable.Range(1, 3), silo => cluster.Machines[silo].Sum < sum);
            for (var tick = 0; tick < HeartbeatTicks; tick++)
            {
                cluster.Tick();
            }

            Assert.All(Enumerable.Range(1, 3), silo => Assert.Equal(sum, cluster.Machines[silo].Sum));
        }
    }

    [Fact]
    public void A_group_whose_followers_lack_news_of_the_last_commit_falls_asleep_with_all_of_it_applied()
    {
        var cluster = NewCluster(sleepAfterTicks: 20);
        Assert.Equal(1, cluster.Finish(cluster.AddAsync(1, 1)));
        var leader = cluster.Leader!.Value;

        // Heartbeats are lost for as long as followers stay with their leader.
        Assert.Equal(3, AtOnce(cluster, cluster.AddAsync(1, 2)));
        cluster.Passes = (from, _, item) =>
            from != leader
            || item.Kind != ChannelItemKind.Message
            || item.ReadMessage().Type != MessageType.MsgHeartbeat;
        for (var tick = 0; tick < 8; tick++)
        {
            cluster.Tick();
        }

        cluster.Passes = (_, _, _) => true;
        cluster.TickUntil(() => cluster.IsAsleep);
        Assert.All(Enumerable.Range(1, 3), silo => Assert.Equal(3, cluster.Machines[silo].Sum));
    }

    private static ConfChangeV2 Removal(int replica) =>
        new() { Changes = [new(ConfChangeType.RemoveNode, new ReplicaId(replica))] };

    private static MiniCluster NewCluster(TimeSpan votePromise = default, int sleepAfterTicks = 0) =>
        new(votePromise: votePromise, sleepAfterTicks: sleepAfterTicks, node: static config =>
            config with
            {
                HeartbeatTicks = HeartbeatTicks,
                CoalesceAppends = true,
                DeferCommitNews = true,
            }
        );

    // Without time that passes: messages alone bring the answer.
    private static long AtOnce(MiniCluster cluster, Task<long> answer)
    {
        SpinWait.SpinUntil(
            () =>
            {
                cluster.Settle();
                return answer.IsCompleted;
            },
            TimeSpan.FromSeconds(10)
        );
        Assert.True(answer.IsCompletedSuccessfully, "there is no answer before the next tick");
        return answer.Result;
    }
}

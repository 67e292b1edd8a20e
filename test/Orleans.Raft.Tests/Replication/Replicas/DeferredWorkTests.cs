using Orleans.Raft.Core;
using Orleans.Raft.Wire;
using Xunit;

namespace Orleans.Raft.Tests.Hosting;

/// <summary>Completed writes and acknowledgements take a turn of the replica only where a call waits.</summary>
public sealed class DeferredWorkTests
{
    private readonly MiniCluster _cluster = new(node: AsInSilos);

    // What was sent and is not delivered yet, in order.
    private readonly List<(int From, int To, ChannelItem Item)> _sent = [];
    private readonly int _leader;
    private readonly int _first;
    private readonly int _second;

    public DeferredWorkTests()
    {
        for (var silo = 1; silo <= 3; silo++)
        {
            _cluster.Finish(_cluster.AddAsync(silo, 0));
        }

        _cluster.Tick();
        _leader = _cluster.Leader!.Value;
        (_first, _second) = ((_leader % 3) + 1, ((_leader + 1) % 3) + 1);
        _cluster.Passes = (from, to, item) =>
        {
            _sent.Add((from, to, item));
            return false;
        };
        foreach (var disk in _cluster.Disks.Skip(1))
        {
            disk.ContinuesAtOnce = true;
            disk.Hang();
        }
    }

    [Fact]
    public void Of_three_writes_and_two_acknowledgements_only_the_one_that_commits_takes_a_turn()
    {
        Propose(_leader);
        DeliverAll();

        Assert.Equal(0, Turns(() => Sync(_leader)));
        Assert.Equal(0, Turns(() => Sync(_first)));
        Assert.Equal(0, Turns(() => Sync(_second)));
        Assert.Equal(1, Turns(() => Deliver(0)));
        Assert.Equal(1, _cluster.Machines[_leader].Sum);
        Assert.Equal(0, Turns(() => Deliver(0)));
    }

    [Fact]
    public void A_leader_whose_own_write_completes_last_applies_at_once()
    {
        Propose(_leader);
        DeliverAll();
        Sync(_first);
        DeliverAll();
        Assert.Equal(0, _cluster.Machines[_leader].Sum);

        Assert.Equal(1, Turns(() => Sync(_leader)));

        Assert.Equal(1, _cluster.Machines[_leader].Sum);
    }

    [Fact]
    public void The_next_heartbeat_brings_the_commit_to_the_follower_that_acknowledged_last()
    {
        Propose(_leader);
        DeliverAll();
        foreach (var silo in new[] { _leader, _first, _second })
        {
            Sync(silo);
            DeliverAll();
        }

        _cluster.Tick();
        DeliverAll();

        Assert.Equal(1, _cluster.Machines[_second].Sum);
    }

    [Fact]
    public void An_append_that_comes_twice_is_acknowledged_only_after_its_first_write()
    {
        Propose(_leader);
        var append = _sent.Single(sent => sent.To == _first);
        _sent.Clear();
        _sent.AddRange([append, append]);
        Deliver(0);
        _cluster.Settle();
        Deliver(0);
        _cluster.Settle();
        Assert.Empty(_sent);

        Sync(_first);
        _cluster.Settle();

        Assert.Equal(2, _sent.Count(sent => sent.Item.ReadMessage().Type == MessageType.MsgAppResp));
    }

    [Fact]
    public void A_read_beside_a_follower_that_missed_an_append_waits_for_no_tick()
    {
        Propose(_leader);
        _sent.RemoveAll(sent => sent.To == _second);
        SyncAndDeliverAll();
        Assert.Equal(1, _cluster.Machines[_leader].Sum);

        var read = _cluster.Silos[_second].Client.ReadAsync(default, CancellationToken.None);
        SyncAndDeliverAll();

        Assert.True(read.IsCompletedSuccessfully);
        Assert.Equal(1, _cluster.Machines[_second].Sum);
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public void The_only_voter_commits_without_a_tick(bool hasLearner)
    {
        var members = new ConfState { Voters = [new ReplicaId(1)], Learners = hasLearner ? [new ReplicaId(2)] : [] };
        var cluster = new MiniCluster(node: AsInSilos, members: members);
        cluster.Finish(cluster.AddAsync(1, 0));
        cluster.Tick();

        // The learner's acknowledgement would give the voter a turn.
        cluster.Cut(2);
        cluster.Disks[1].ContinuesAtOnce = true;
        cluster.Disks[1].Hang();
        for (var sum = 1; sum <= 3; sum++)
        {
            var write = cluster.Silos[1].Client.ProposeAsync(SumMachine.Bytes(1), CancellationToken.None);
            cluster.Settle();
            Assert.False(write.IsCompleted);

            Sync(cluster.Disks[1]);
            cluster.Settle();

            Assert.True(write.IsCompletedSuccessfully);
            Assert.Equal(sum, cluster.Machines[1].Sum);
        }
    }

    [Theory]
    [InlineData(1)]
    [InlineData(2)]
    [InlineData(3)]
    public void In_any_order_of_disks_and_messages_no_write_and_no_read_waits_for_a_tick(int seed)
    {
        var random = new Random(seed);
        for (var round = 0; round < 300; round++)
        {
            var calls = new List<Task>();
            for (var left = random.Next(1, 6); left > 0 || IsAnyUnderWay(); _cluster.Settle())
            {
                var (silo, step) = (random.Next(1, 4), random.Next(5));
                if (step == 0 && left > 0)
                {
                    left--;
                    var client = _cluster.Silos[silo].Client;
                    calls.Add(
                        random.Next(3) == 0
                            ? client.ReadAsync(default, CancellationToken.None)
                            : client.ProposeAsync(SumMachine.Bytes(1), CancellationToken.None)
                    );
                }
                else if (step == 1)
                {
                    Sync(silo);
                }
                else if (_sent.FindIndex(sent => sent.From == silo && sent.To == (step % 3) + 1) is >= 0 and var index)
                {
                    Deliver(index);
                }
            }

            Assert.All(calls, call => Assert.True(call.IsCompletedSuccessfully, $"seed {seed}, round {round}"));
        }
    }

    private static RaftConfig AsInSilos(RaftConfig config) =>
        config with
        {
            CoalesceAppends = true,
            DeferCommitNews = true,
        };

    // Without the test's context the replica's continuation runs within the call, as on the log's own thread.
    private static void Sync(GatedLogStore disk)
    {
        var context = SynchronizationContext.Current;
        SynchronizationContext.SetSynchronizationContext(null);
        disk.LetGo();
        disk.Hang();
        SynchronizationContext.SetSynchronizationContext(context);
    }

    private bool IsAnyUnderWay() => _sent.Count > 0 || _cluster.Disks.Skip(1).Any(disk => disk.HeldCount > 0);

    private void Propose(int silo)
    {
        _ = _cluster.AddAsync(silo, 1);
        _cluster.Settle();
    }

    private void Sync(int silo) => Sync(_cluster.Disks[silo]);

    private void SyncAndDeliverAll()
    {
        for (DeliverAll(); IsAnyUnderWay(); DeliverAll())
        {
            for (var silo = 1; silo <= 3; silo++)
            {
                Sync(silo);
            }
        }
    }

    private void Deliver(int index)
    {
        var (from, to, item) = _sent[index];
        _sent.RemoveAt(index);
        _cluster.Receive(from, to, item);
    }

    private void DeliverAll()
    {
        for (_cluster.Settle(); _sent.Count > 0; _cluster.Settle())
        {
            Deliver(0);
        }
    }

    private int Turns(Action happen)
    {
        happen();
        var turns = _cluster.Endpoint.Count;
        _cluster.Settle();
        return turns;
    }
}

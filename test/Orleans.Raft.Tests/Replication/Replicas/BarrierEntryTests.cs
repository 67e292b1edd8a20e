using Orleans.Raft.Core;
using Orleans.Raft.Replication;
using Xunit;

namespace Orleans.Raft.Tests.Hosting;

/// <summary>A leader's hold, its barrier entry, and the views at it (docs/safety/backups.md#backup-barrier).</summary>
public sealed class BarrierEntryTests
{
    private static readonly TimeSpan Limit = TimeSpan.FromMilliseconds(50);

    private readonly MiniCluster _cluster = new(sleepAfterTicks: 10, machine: static _ => new ViewedSumMachine());
    private readonly ManualClock _clock = new();
    private readonly ProposalPause _hold;
    private readonly int _leader;

    public BarrierEntryTests()
    {
        _cluster.Finish(_cluster.AddAsync(1, 1));
        (_hold, _leader) = (new ProposalPause(Guid.NewGuid(), _clock), _cluster.Leader!.Value);
    }

    private Replica Leader => _cluster.Silos[_leader].Replica!;

    private int Follower => (_leader % 3) + 1;

    [Fact]
    public void Commands_that_arrive_during_the_hold_follow_the_barrier_entry_and_are_in_no_replicas_view()
    {
        Assert.True(_cluster.Finish(Leader.JoinAsync(_hold)));
        Assert.Equal(3, _cluster.Finish(_cluster.AddAsync(1, 2)));
        Assert.True(_hold.TryBegin(Limit));
        var held = _cluster.AddAsync(1, 40);
        Assert.Equal(3, _cluster.Finish(_cluster.ReadAsync(Follower)));
        Assert.True(_hold.TryRelease());
        var later = _cluster.AddAsync(1, 500);
        _cluster.Settle();

        Assert.NotEqual(0, _cluster.Finish(Leader.LeaveAsync(_hold)));

        _cluster.Finish(Task.WhenAll(held, later));
        Assert.All([1, 2, 3], silo =>
        {
            Assert.Equal(543, _cluster.Finish(_cluster.ReadAsync(silo)));
            Assert.Equal(3, SumInView(silo));
        });
    }

    [Fact]
    public void A_hold_that_is_not_released_in_time_ends_by_itself_and_leaves_no_barrier_entry()
    {
        Assert.True(_cluster.Finish(Leader.JoinAsync(_hold)) && _hold.TryBegin(Limit));
        var held = _cluster.AddAsync(1, 2);
        _cluster.Settle();

        _clock.Advance(Limit.TotalMilliseconds);

        Assert.Equal(3, _cluster.Finish(held));
        Assert.False(_hold.TryRelease());
        Assert.Equal(0, _cluster.Finish(Leader.LeaveAsync(_hold)));
    }

    [Fact]
    public void A_replica_that_led_in_another_term_when_it_joined_appends_no_barrier_entry()
    {
        Assert.True(_cluster.Finish(Leader.JoinAsync(_hold)) && _hold.TryBegin(Limit));
        Transfer(_leader, Follower);
        Assert.Equal(3, _cluster.Finish(_cluster.AddAsync(Follower, 2)));
        Transfer(Follower, _leader);

        Assert.True(_hold.TryRelease());

        Assert.Equal(0, _cluster.Finish(Leader.LeaveAsync(_hold)));
    }

    [Fact]
    public void The_barrier_entry_of_a_leader_that_was_deposed_unawares_opens_no_view()
    {
        Assert.True(_cluster.Finish(Leader.JoinAsync(_hold)) && _hold.TryBegin(Limit) && _hold.TryRelease());
        _cluster.Cut(_leader);
        var index = _cluster.Finish(Leader.LeaveAsync(_hold));
        Assert.Equal(3, _cluster.Finish(_cluster.AddAsync(Follower, 2)));

        _cluster.Find(_leader);

        _cluster.TickUntil(() => Leader.HasApplied(index));
        Assert.All([1, 2, 3], silo => Assert.False(HasView(silo)));
    }

    [Fact]
    public void Only_a_leader_joins_and_only_before_the_hold_begins()
    {
        Assert.False(_cluster.Finish(_cluster.Silos[Follower].Replica!.JoinAsync(_hold)));
        Assert.True(_hold.TryBegin(Limit));
        Assert.False(_cluster.Finish(Leader.JoinAsync(_hold)));
        Assert.Equal(3, _cluster.Finish(_cluster.AddAsync(1, 2)));
    }

    [Fact]
    public void A_sleeping_group_sleeps_through_the_hold_and_wakes_for_the_barrier_entry()
    {
        _cluster.TickUntil(() => _cluster.IsAsleep);
        Assert.True(_cluster.Finish(Leader.JoinAsync(_hold)) && _hold.TryBegin(Limit) && _hold.TryRelease());
        Assert.True(_cluster.IsAsleep);

        var index = _cluster.Finish(Leader.LeaveAsync(_hold));

        _cluster.TickUntil(() => _cluster.Silos.Skip(1).All(silo => silo.Replica!.HasApplied(index)));
        Assert.All([1, 2, 3], silo => Assert.Equal(1, SumInView(silo)));
    }

    [Fact]
    public void The_views_of_failed_attempts_do_not_displace_one_that_is_in_use()
    {
        Mark(_hold);
        Leader.KeepView(_hold.BarrierId, isNeeded: true);
        var failed = Enumerable.Range(0, 20).Select(_ => new ProposalPause(Guid.NewGuid(), _clock)).ToList();

        failed.ForEach(Mark);

        Assert.True(HasView(_leader));
        Assert.Equal(
            OpenViews.MaxBarrierViews - 1,
            failed.Count(one => _cluster.Finish(Leader.HasViewAsync(one.BarrierId)))
        );
        Leader.KeepView(_hold.BarrierId, isNeeded: false);
        Assert.False(HasView(_leader));
    }

    private void Mark(ProposalPause hold)
    {
        Assert.True(_cluster.Finish(Leader.JoinAsync(hold)) && hold.TryBegin(Limit) && hold.TryRelease());
        var index = _cluster.Finish(Leader.LeaveAsync(hold));
        _cluster.TickUntil(() => Leader.HasApplied(index));
    }

    private void Transfer(int from, int to)
    {
        Assert.True(_cluster.Finish(_cluster.Silos[from].Replica!.TransferAsync(new ReplicaId(to))).IsAccepted);
        _cluster.TickUntil(() => _cluster.Leader == to);
    }

    private bool HasView(int silo) => _cluster.Finish(_cluster.Silos[silo].Replica!.HasViewAsync(_hold.BarrierId));

    private long SumInView(int silo) =>
        SumMachine.Number(_cluster.Finish(_cluster.Silos[silo].Replica!.QueryAsync(_hold.BarrierId.ToByteArray())));

    /// <summary>A sum in a row; a query that names a view is answered from it.</summary>
    private sealed class ViewedSumMachine : IStoredStateMachine
    {
        private readonly StoredSumMachine _sum = new();

        public ReadOnlyMemory<byte> Apply(IStateRows rows, CommandPosition position, ReadOnlyMemory<byte> command) =>
            _sum.Apply(rows, position, command);

        public ReadOnlyMemory<byte> Query(IStateReader rows, ReadOnlyMemory<byte> query)
        {
            if (query.IsEmpty)
            {
                return _sum.Query(rows, query);
            }

            byte[] found = [];
            ((GenerationRows)rows).Views.Find(new Guid(query.Span)).Scan(default, row => (found = row.Value) is null);
            return found;
        }
    }
}

using Orleans.Raft.Wire;
using Xunit;

namespace Orleans.Raft.Tests.Hosting;

/// <summary>A log keeps what a member of its group lacks, within its budget, and drops old entries.</summary>
public sealed class LogRetentionTests
{
    private const int Budget = 100;

    private readonly MiniCluster _cluster = new(isStored: true) { MaxHeldEntries = Budget };
    private readonly int _leader;
    private readonly int _follower;
    private readonly int _absent;
    private int _snapshotParts;

    public LogRetentionTests()
    {
        Add(1, count: 1);
        _cluster.TickUntil(() => _cluster.Leader is not null);
        _leader = _cluster.Leader!.Value;
        _follower = (_leader % 3) + 1;
        _absent = (_follower % 3) + 1;
        _cluster.TickUntil(() => _cluster.Logs[_absent].LastIndex == _cluster.Logs[_leader].LastIndex);
        _cluster.Changes = item =>
        {
            _snapshotParts += item.Kind is ChannelItemKind.SnapshotPart ? 1 : 0;
            return item;
        };
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public void A_member_that_was_away_catches_up_from_the_log_of_whichever_replica_leads(bool leaderChanges)
    {
        _cluster.Lose(_absent);
        Add(_leader, Budget / 2);
        SweepAndCut(_leader);
        SweepAndCut(_follower);
        Assert.False(_cluster.Silos[_leader].Replica!.IsCutDue(10));
        if (leaderChanges)
        {
            _cluster.Silos[_leader].Replica!.PostHandOver(silo => silo == $"s{_follower}", "a test asks for it");
            _cluster.TickUntil(() => _cluster.Ask(_follower, node => node.Leader).Value == _follower);
            SweepAndCut(_follower);
        }

        CatchUp();
        Assert.Equal(0, _snapshotParts);
    }

    [Fact]
    public void A_follower_keeps_the_entries_for_a_while_after_the_member_is_back()
    {
        _cluster.Lose(_absent);
        Add(_leader, Budget / 2);
        SweepAndCut(_follower);
        CatchUp();
        SweepAndCut(_follower);
        Assert.InRange(_cluster.Silos[_follower].Replica!.CompactableEntries, Budget / 4, Budget);

        _cluster.Advance(TimeSpan.FromMinutes(2));
        Assert.InRange(_cluster.Compact(_follower), -2, 0);
    }

    [Fact]
    public void A_log_that_outgrows_its_budget_is_cut_and_not_held_again_for_the_same_absence()
    {
        _cluster.Lose(_absent);
        foreach (var count in new[] { Budget + 1, 10 })
        {
            Add(_leader, count);
            Assert.Equal(0, _cluster.Compact(_leader));
            Assert.InRange(_cluster.Compact(_follower), -2, 0);
        }

        CatchUp();
        Assert.NotEqual(0, _snapshotParts);
    }

    [Fact]
    public void Entries_from_before_the_previous_sweep_are_cut_with_their_tail_and_later_ones_stay()
    {
        var (replica, log) = (_cluster.Silos[_leader].Replica!, _cluster.Logs[_leader]);
        Add(_leader, 5);
        Assert.False(replica.Sweep(cutsOld: true));
        var old = log.LastIndex;
        Add(_leader, 1);
        Assert.True(replica.Sweep(cutsOld: true));
        replica.PostCompact();
        _cluster.TickUntil(() => log.FirstIndex == old + 1);
        Assert.False(replica.Sweep(cutsOld: false));
    }

    [Fact]
    public void A_large_log_is_cut_with_its_tail_once_its_group_is_idle()
    {
        var (replica, log) = (_cluster.Silos[_leader].Replica!, _cluster.Logs[_leader]);
        var idle = TimeSpan.FromMinutes(1);
        Add(_leader, 5);
        Assert.False(replica.SweepIfIdle(idle, leastBytes: 1));
        _cluster.Advance(idle);
        Assert.False(replica.SweepIfIdle(idle, leastBytes: 1 << 20));
        Assert.True(replica.SweepIfIdle(idle, leastBytes: 1));
        replica.PostCompact();
        _cluster.TickUntil(() => log.FirstIndex > log.LastIndex);
    }

    private void Add(int silo, int count)
    {
        for (var i = 0; i < count; i++)
        {
            _cluster.Finish(_cluster.AddAsync(silo, 1));
        }
    }

    private void SweepAndCut(int silo)
    {
        var replica = _cluster.Silos[silo].Replica!;
        replica.Sweep(cutsOld: true);
        replica.Sweep(cutsOld: true);
        replica.PostCompact();
        _cluster.Settle();
    }

    private void CatchUp()
    {
        _cluster.Find(_absent);
        var last = _cluster.Logs[_leader].LastIndex;
        _cluster.TickUntil(() => _cluster.Ask(_absent, node => node.Applied) >= last);
    }
}

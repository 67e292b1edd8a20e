using Orleans.Raft.Replication;
using Orleans.Raft.Wire;
using Xunit;

namespace Orleans.Raft.Tests.Hosting;

/// <summary>A replica that is known to be damaged, and its part in an audit (docs/safety/damage.md#audits).</summary>
public sealed class QuarantineTests
{
    private readonly MiniCluster _cluster = new();

    public QuarantineTests()
    {
        _cluster.Finish(_cluster.AddAsync(1, 5));
        _cluster.TickUntil(() => _cluster.Leader is not null && _cluster.Machines.Skip(1).All(one => one.Sum == 5));
    }

    private int Leader => _cluster.Leader!.Value;

    [Fact]
    public void A_damaged_leader_gives_way_and_no_answer_comes_from_its_state()
    {
        var damaged = Damage(Leader);
        Assert.Equal(5, _cluster.Finish(_cluster.ReadAsync(damaged)));
        Assert.Equal(6, _cluster.Finish(_cluster.AddAsync(damaged, 1)));
        Assert.NotEqual(damaged, Leader);
        var local = ReplicaOn(damaged).QueryAsync(default);
        _cluster.Settle();
        Assert.Throws<StateElsewhereException>(() => _cluster.Finish(local));
        Assert.Contains("is damaged", ReplicaOn(damaged).WhyNotReady(long.MaxValue));
    }

    [Fact]
    public void Its_own_silo_waits_for_the_result_of_the_leader()
    {
        var damaged = Damage((Leader % 3) + 1);
        _cluster.Finish(_cluster.AddAsync(damaged, 0));
        _cluster.Passes = (_, to, item) => to != damaged || item.Kind is ChannelItemKind.Message;
        var adding = _cluster.AddAsync(damaged, 1);
        _cluster.TickUntil(() => _cluster.Machines[damaged].Sum == 1006);
        _cluster.Passes = (_, _, _) => true;
        Assert.Equal(6, _cluster.Finish(adding));
    }

    [Fact]
    public void It_still_votes_and_stores_entries_for_a_group_that_needs_it()
    {
        var (lost, damaged) = (Leader, Damage((Leader % 3) + 1));
        _cluster.Lose(lost);
        Assert.Equal(7, _cluster.Finish(_cluster.AddAsync(damaged, 2)));
        Assert.Equal(7, _cluster.Finish(_cluster.ReadAsync(damaged)));
    }

    [Fact]
    public void It_offers_no_snapshot_until_the_damage_flag_is_lifted()
    {
        var damaged = Damage((Leader % 3) + 1);
        _cluster.Compact(damaged);
        Assert.Null(ReplicaOn(damaged).OfferSnapshot());
        ReplicaOn(damaged).SetDamaged(false);
        Assert.NotNull(ReplicaOn(damaged).OfferSnapshot());
    }

    [Fact]
    public void A_replica_that_gets_a_snapshot_past_the_checksum_entry_or_replays_the_checksum_entry_has_no_digest()
    {
        var (leader, behind, mark) = (Leader, (Leader % 3) + 1, ChecksumEntries.NewExpectedId());
        var looks = new List<(int Silo, long Index)>();
        foreach (var silo in (int[])[1, 2, 3])
        {
            ReplicaOn(silo).ExpectChecksumEntry(mark, (_, index) => looks.Add((silo, index)));
        }

        _cluster.Cut(behind);
        Assert.True(_cluster.Finish(ReplicaOn(leader).ProposeChecksumAsync(mark)).IsAccepted);
        for (var i = 0; i < 10; i++)
        {
            _cluster.Finish(_cluster.AddAsync(leader, 1));
        }

        _cluster.Compact(leader);
        _cluster.Passes = (_, _, _) => true;
        var third = 6 - leader - behind;
        _cluster.Restart(third);
        _cluster.TickUntil(() => _cluster.Machines.Skip(1).All(static one => one.Sum == 15));
        Assert.Equal(((int[])[leader, third]).Order(), looks.Select(static look => look.Silo).Order());
        Assert.Equal(looks[0].Index, looks[1].Index);
        Assert.False(ReplicaOn(third).ChecksumAsync(mark).IsCompleted);
    }

    private Replica ReplicaOn(int silo) => _cluster.Silos[silo].Replica!;

    private int Damage(int silo)
    {
        _cluster.Machines[silo].Apply(default, SumMachine.Bytes(1000));
        ReplicaOn(silo).SetDamaged(true);
        _cluster.Settle();
        return silo;
    }
}

using Xunit;

namespace Orleans.Raft.Tests.Hosting;

/// <summary>What callers see while disks are full (docs/safety/liveness.md#back-pressure).</summary>
public sealed class FullDiskPolicyTests
{
    private const string Shortage = "the volume has 5 MiB left";

    private readonly MiniCluster _cluster = new();
    private readonly int _leader;
    private readonly int _second;
    private readonly int _third;

    public FullDiskPolicyTests()
    {
        _cluster.Finish(_cluster.AddAsync(1, 1));
        _cluster.TickUntil(() => _cluster.Leader is not null);
        _leader = _cluster.Leader!.Value;
        _second = (_leader % 3) + 1;
        _third = (_second % 3) + 1;
    }

    [Fact]
    public void A_caller_on_any_silo_is_told_that_the_leaders_disk_is_full()
    {
        _cluster.Disks[_leader].Shortage = Shortage;
        for (var silo = 1; silo <= 3; silo++)
        {
            var failure = Assert.Throws<RaftUnavailableException>(() => _cluster.Finish(_cluster.AddAsync(silo, 1)));
            Assert.Contains($"not done, because the disk is full on silo s{_leader}: {Shortage}", failure.Message);
        }

        _cluster.Disks[_leader].Shortage = null;
        Assert.Equal(2, _cluster.Finish(_cluster.AddAsync(_second, 1)));
    }

    [Fact]
    public void One_full_follower_stops_nothing_and_two_make_the_leader_reject_writes_and_name_both()
    {
        _cluster.Disks[_second].Shortage = Shortage;
        Assert.Equal(2, _cluster.Finish(_cluster.AddAsync(_leader, 1)));
        Assert.Equal(3, _cluster.Finish(_cluster.AddAsync(_leader, 1)));

        // The leader learns of it only from the answer to this entry.
        _cluster.Disks[_third].Shortage = Shortage;
        var first = Assert.Throws<OutcomeUnknownException>(() => _cluster.Finish(_cluster.AddAsync(_leader, 10)));
        var later = Assert.Throws<RaftUnavailableException>(() => _cluster.Finish(_cluster.AddAsync(_leader, 100)));
        Assert.All([first.Message, later.Message], message =>
        {
            Assert.Contains($"the disk is full on silo s{_second}", message);
            Assert.Contains($"the disk is full on silo s{_third}", message);
        });

        _cluster.Disks[_third].Shortage = null;
        Assert.Equal(14, _cluster.Finish(_cluster.AddAsync(_leader, 1)));
    }

    [Fact]
    public void A_leader_that_is_elected_while_all_disks_are_full_answers_reads()
    {
        for (var silo = 1; silo <= 3; silo++)
        {
            _cluster.Disks[silo].Shortage = Shortage;
        }

        _cluster.Silos[_leader].Replica!.PostHandOver(_ => true, "its silo's disk is full");
        _cluster.TickUntil(() => _cluster.Leader is { } next && next != _leader);
        Assert.Equal(1, _cluster.Finish(_cluster.ReadAsync(_leader)));
    }
}

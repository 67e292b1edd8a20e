using System.Collections.Immutable;
using Orleans.Raft.Cluster;
using Orleans.Raft.Core;
using Orleans.Raft.Hosting;
using Orleans.Raft.Replication;
using Orleans.Raft.Wire;
using Xunit;

namespace Orleans.Raft.Tests.Hosting;

public sealed class SiloPlannerTests
{
    private MetaMachine _meta = Born(3);

    private long _index;

    public SiloPlannerTests()
    {
        Apply(new MetaCommand.Create(new CatalogFamily("orders", 8, 3, 0, [])));
        var holder = new SiloBinding(default, "s4", Guid.NewGuid(), 1, Guid.NewGuid())
        {
            HolderSetting = HolderSetting.Holds,
        };
        _meta.Change(_meta.Catalog with { Silos = _meta.Catalog.Silos.Add(holder) });
    }

    [Fact]
    public void A_new_silo_takes_its_share_from_each_of_the_others_and_leaves_the_meta_group_alone()
    {
        var changes = Admit("s4");
        Assert.Equal(6, changes.Length);
        Assert.All(changes, change =>
            Assert.Equal(("orders", 1, 1), (change.Group.Name, change.Add.Length, change.Leave.Length))
        );
        Assert.Equal([2, 2, 2], changes.GroupBy(change => change.Leave[0]).Select(same => same.Count()));
        Apply(new MetaCommand.Move { Changes = changes, Admit = "s4" });
        Assert.Empty(Admit("s4"));
    }

    [Fact]
    public void A_cluster_that_began_with_one_silo_has_all_its_replicas_once_there_are_three()
    {
        _meta = Born(1);
        Apply(new MetaCommand.Create(new CatalogFamily("orders", 8, 3, 0, [])));
        foreach (var silo in (string[])["s2", "s3", "s4"])
        {
            Apply(new MetaCommand.Announce(new SiloBinding(default, silo, Guid.NewGuid(), 1, Guid.NewGuid())));
            Apply(new MetaCommand.Move { Changes = Admit(silo), Admit = silo });
            LetGo();
        }

        Assert.Equal(9, _meta.Catalog.Placements.Count);
        Assert.All(_meta.Catalog.Placements.Values, placement => Assert.Equal(3, Staying(placement).Count()));
        Assert.Equal(["s1", "s2", "s3"], Staying(_meta.Catalog.Placements[CatalogGroups.MetaId]));
    }

    // A group of them would have no leader, and could never get rid of who is lost.
    [Theory]
    [InlineData("s2 s7", "")]
    [InlineData("s2 s3", "s2 s3")]
    [InlineData("s1 s10", "s1 s10")]
    public void A_new_family_waits_for_those_without_whom_one_of_its_groups_has_no_majority(
        string away,
        string waitsFor
    )
    {
        var born = CatalogGroups.Create(Born(10).Catalog, new CatalogFamily("orders", 20, 3, 0, []));
        var unaware = CatalogGroups.FindLeaderless(born, silo => !away.Split(' ').Contains(silo));
        Assert.Equal(waitsFor, string.Join(' ', unaware.Order()));
    }

    [Fact]
    public void Who_goes_leaves_its_replicas_to_others_and_gets_back_what_is_lacking_when_it_returns()
    {
        // To s4 while that is there; after it there is nobody who could take a replica over.
        Assert.Equal(9, Retire("s3", "s1", "s2", "s4"));
        Assert.All(_meta.Catalog.Placements.Values, placement => Assert.Equal(["s1", "s2", "s4"], Staying(placement)));
        LetGo();
        Assert.Equal(9, Retire("s4", "s1", "s2"));
        LetGo();
        Assert.All(_meta.Catalog.Placements.Values, placement => Assert.Equal(["s1", "s2"], Staying(placement)));

        Assert.Equal(9, Admit("s3").Length);
        Apply(new MetaCommand.Move { Changes = Admit("s3"), Admit = "s3" });
        Assert.All(_meta.Catalog.Placements.Values, placement => Assert.Equal(["s1", "s2", "s3"], Staying(placement)));
    }

    [Fact]
    public void A_move_that_would_leave_groups_with_fewer_replicas_waits_for_the_one_before()
    {
        // s4 takes replicas over from others, which are still leaving when s3 is to go: they are the only ones who
        // could take its replicas.
        Apply(new MetaCommand.Move { Changes = Admit("s4"), Admit = "s4" });
        Assert.Throws<RaftBusyException>(() => Retire("s3", "s1", "s2", "s4"));
        LetGo();
        Retire("s3", "s1", "s2", "s4");
        Assert.All(_meta.Catalog.Placements.Values, placement => Assert.Equal(["s1", "s2", "s4"], Staying(placement)));
    }

    [Fact]
    public void Who_returns_before_its_replicas_have_left_waits_for_that()
    {
        Retire("s4", "s1", "s2", "s3");
        Retire("s3", "s1", "s2");
        Assert.Throws<RaftBusyException>(() => Admit("s3"));
        LetGo();
        Assert.Equal(9, Admit("s3").Length);
    }

    [Fact]
    public void No_replica_is_given_up_while_the_silo_that_could_take_it_is_only_away()
    {
        var refusal = Assert.Throws<RaftBusyException>(() => Retire("s3", "s1", "s2", "s3"));
        Assert.Contains("no silo that could take it runs: s4", refusal.Message, StringComparison.Ordinal);
        Retire("s4", "s1", "s2", "s3");
        Assert.Equal(9, Retire("s3", "s1", "s2", "s3"));
    }

    [Fact]
    public void Two_silos_that_are_gone_for_good_do_not_keep_each_other_in_service()
    {
        // Each of s3 and s4 could take what the other has.
        Apply(new MetaCommand.Move { Changes = Admit("s4"), Admit = "s4" });
        LetGo();
        Retire("s3", "s1", "s2");
        Retire("s4", "s1", "s2");
        LetGo();
        Assert.All(_meta.Catalog.Placements.Values, placement => Assert.Equal(["s1", "s2"], Staying(placement)));
    }

    [Fact]
    public void The_last_replica_of_a_group_stays()
    {
        Retire("s4", "s1", "s2", "s3");
        Retire("s3", "s1", "s2");
        LetGo();
        Retire("s2", "s1");
        LetGo();
        var refusal = Assert.Throws<RaftException>(() => Retire("s1"));
        Assert.Contains("only replica", refusal.Message, StringComparison.Ordinal);
    }

    private static MetaMachine Born(int silos) =>
        new(
            new Genesis(
                Guid.NewGuid(),
                [
                    .. Enumerable
                        .Range(1, silos)
                        .Select(i => new SiloBinding(new ReplicaId(i), $"s{i}", Guid.NewGuid(), 0, default)),
                ]
            )
        );

    private static IEnumerable<string> Staying(GroupPlacement placement) =>
        placement.Replicas.Where(replica => !replica.IsLeaving).Select(replica => replica.Silo).Order();

    private ImmutableArray<PlacementChange> Admit(string silo) =>
        ClusterPlanner.Admit(_meta.Catalog, silo, static _ => 3, RaftErrors.Instance);

    private int Retire(string silo, params string[] alive)
    {
        var changes = ClusterPlanner.Retire(_meta.Catalog, silo, alive.Contains, RaftErrors.Instance);
        Assert.Null(MetaMachine.RefusalOf(Apply(new MetaCommand.Move { Changes = changes, Retire = silo })));
        return changes.Length;
    }

    private void LetGo()
    {
        foreach (var placement in _meta.Catalog.Placements.Values)
        {
            foreach (var leaving in placement.Replicas.Where(replica => replica.IsLeaving))
            {
                Apply(new MetaCommand.Forget(placement.Group, leaving.Replica));
            }
        }
    }

    private ReadOnlyMemory<byte> Apply(MetaCommand command) =>
        _meta.Apply(new CommandPosition(1, ++_index, 0), MetaCodec.Encode(command));
}

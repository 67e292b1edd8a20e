using Orleans.Raft.Core;
using Orleans.Raft.Replication;
using Orleans.Raft.Wire;
using Xunit;

namespace Orleans.Raft.Tests.Hosting;

/// <summary>A replica that has left is erased as soon as the leader says that it has left.</summary>
public sealed class LeavingTests
{
    private readonly MiniCluster _cluster = new();

    [Fact]
    public void Who_leaves_is_kept_until_a_majority_of_the_others_has_all_that_it_had()
    {
        _cluster.Finish(_cluster.AddAsync(1, 1));
        _cluster.TickUntil(() => _cluster.Leader is not null);
        var leader = _cluster.Leader!.Value;
        var (leaving, behind) = ((leader % 3) + 1, ((leader + 1) % 3) + 1);
        PlacedReplica[] replicas =
        [
            .. Enumerable
                .Range(1, 3)
                .Select(silo => new PlacedReplica(
                    new ReplicaId(silo),
                    $"s{silo}",
                    new Guid(silo, 0, 0, new byte[8]),
                    silo == leaving
                )),
        ];
        var placement = new GroupPlacement(_cluster.Silos[leader].Descriptor.Id, 5, [.. replicas], []);

        // The write and the change are committed by the leader and by who leaves: without those two nobody would have
        // the write.
        _cluster.Cut(behind);
        _cluster.Finish(_cluster.AddAsync(leader, 1));
        Approach();
        Assert.DoesNotContain(new ReplicaId(leaving), Voters(leader));
        Assert.Empty(Approach().Left);
        Assert.Empty(Approach().Left);

        _cluster.Passes = (_, _, _) => true;
        MembershipStep step = null!;
        _cluster.TickUntil(() => (step = Approach()).Left.Length > 0);
        Assert.Equal(new ReplicaId(leaving), Assert.Single(step.Left));
        Assert.DoesNotContain(new ReplicaId(leaving), Voters(behind));
        Assert.Equal(2, _cluster.Machines[behind].Sum);

        MembershipStep Approach() => this.Approach(leader, placement);
    }

    [Fact]
    public void A_new_leader_lets_nobody_go_whom_its_log_may_be_about_to_add()
    {
        _cluster.Finish(_cluster.AddAsync(1, 1));
        _cluster.TickUntil(() => _cluster.Leader is not null);
        var former = _cluster.Leader!.Value;
        var newcomer = new ReplicaId(4);
        PlacedReplica[] members =
        [
            .. Enumerable
                .Range(1, 3)
                .Select(silo => new PlacedReplica(
                    new ReplicaId(silo),
                    $"s{silo}",
                    new Guid(silo, 0, 0, new byte[8]),
                    false
                )),
        ];
        var added = new PlacedReplica(newcomer, "s4", new Guid(4, 0, 0, new byte[8]), false);
        var wish = new GroupPlacement(_cluster.Silos[former].Descriptor.Id, 5, [.. members, added], []);

        // The others have the entry that adds it, and do not know that it is committed; nor can the next leader commit
        // anything yet.
        _cluster.Passes = (from, _, _) => from == former;
        Assert.NotNull(Approach(former, wish).Change);
        _cluster.Passes = (from, to, item) =>
            from != former && to != former && item.ReadMessage().Type != MessageType.MsgAppResp;
        var leader = 0;
        _cluster.TickUntil(() =>
            (
                leader = Enumerable
                    .Range(1, 3)
                    .FirstOrDefault(silo => silo != former && _cluster.Ask(silo, node => node.Role) == RaftRole.Leader)
            ) > 0
        );
        var withdrawn = wish with { Replicas = [.. members, added with { IsLeaving = true }] };
        var gone = wish with { Replicas = [.. members], Removed = [newcomer] };
        Assert.Empty(Approach(leader, withdrawn).Left);
        Assert.False(Approach(leader, gone).IsDone);

        _cluster.Passes = (_, _, _) => true;
        _cluster.TickUntil(() => Approach(leader, withdrawn).Left.Length > 0);
        Assert.DoesNotContain(newcomer, _cluster.Ask(leader, node => node.Status().ConfState.Learners));
        _cluster.TickUntil(() => Approach(leader, gone).IsDone);
    }

    [Fact]
    public void A_leader_whose_log_was_longer_once_waits_for_no_more_than_its_own_first_entry()
    {
        _cluster.Finish(_cluster.AddAsync(1, 1));
        _cluster.TickUntil(() => _cluster.Leader is not null);
        var leader = _cluster.Leader!.Value;
        PlacedReplica[] members =
        [
            .. Enumerable
                .Range(1, 3)
                .Select(silo => new PlacedReplica(
                    new ReplicaId(silo),
                    $"s{silo}",
                    new Guid(silo, 0, 0, new byte[8]),
                    false
                )),
        ];
        var wish = new GroupPlacement(_cluster.Silos[leader].Descriptor.Id, 4, [.. members], []);

        // It starts again with entries that nobody else has, and the next leader replaces them.
        _cluster.Cut(leader);
        for (var i = 0; i < 50; i++)
        {
            _cluster.Ask(leader, node => node.Propose(ReadOnlyMemory<byte>.Empty, TimeSpan.Zero));
        }

        _cluster.Restart(leader);
        _cluster.TickUntil(() => _cluster.Leader is not null);
        var next = _cluster.Leader!.Value;
        _cluster.Passes = (_, _, _) => true;
        _cluster.TickUntil(() =>
            _cluster.Ask(leader, node => node.LastIndex) == _cluster.Ask(next, node => node.Applied)
        );
        _cluster.Silos[next].Replica!.TransferAsync(new ReplicaId(leader));
        _cluster.TickUntil(() => _cluster.Leader == leader);
        _cluster.TickUntil(() => Approach(leader, wish).IsDone, maxTicks: 5);
    }

    [Fact]
    public void While_a_lost_replica_is_replaced_the_others_are_a_majority_without_its_silo()
    {
        GroupMember[] members =
        [
            new(new ReplicaId(1), "s1"),
            new(new ReplicaId(2), "s2"),
            new(new ReplicaId(3), "s3") { IsLeaving = true },
            new(new ReplicaId(4), "s3"),
        ];
        var group = new GroupDescriptor(new RaftGroupId("sum", 0), 1, members);
        Assert.True(group.MayDecide(silo => silo != "s3"), "a silo that stops would refuse its grains' last writes");
        Assert.False(group.MayDecide(silo => silo == "s1"));
    }

    private MembershipStep Approach(int silo, GroupPlacement placement)
    {
        var answer = _cluster.Silos[silo].Replica!.ApproachAsync(placement, []);
        _cluster.Settle();
        return answer.GetAwaiter().GetResult();
    }

    private IReadOnlyList<ReplicaId> Voters(int silo) => _cluster.Ask(silo, node => node.Status().ConfState.Voters);
}

using Orleans.Raft.Core;
using Orleans.Raft.Hosting;
using Orleans.Raft.Replication;
using Orleans.Raft.Wire;
using Xunit;

namespace Orleans.Raft.Tests.Hosting;

/// <summary>What people act on: a group that is called whole can lose any one of its replicas.</summary>
public sealed class StatusTests
{
    private static readonly GroupDescriptor Group = new(
        new RaftGroupId("orders", 0),
        1,
        [.. Enumerable.Range(1, 3).Select(i => new GroupMember(new ReplicaId(i), $"s{i}"))]
    );

    [Theory]
    [InlineData(1_000_000, null, false, true)]
    [InlineData(999_500, null, false, true)]
    [InlineData(10, null, false, false)]
    [InlineData(1_000_000, "its backing storage does not take a row", false, false)]
    [InlineData(1_000_000, null, true, false)]
    public void A_group_with_a_replica_that_has_not_caught_up_is_not_whole(
        long applied,
        string? heldUp,
        bool isPartial,
        bool isWhole
    )
    {
        var status = StatusMerge.Of(
            Group,
            [
                Report(1, RaftRole.Leader, 1_000_000),
                Report(2, RaftRole.Follower, 1_000_000),
                Report(3, RaftRole.Follower, applied, heldUp, isPartial),
            ]
        );
        Assert.Equal((isWhole, isWhole), (status.IsWhole, status.Replicas[2].IsCaughtUp));
    }

    private static ReplicaReport Report(
        long replica,
        RaftRole role,
        long applied,
        string? heldUp = null,
        bool isPartial = false
    ) =>
        new()
        {
            Group = "orders/0",
            Replica = replica,
            Role = (int)role,
            Term = 2,
            Committed = applied,
            Applied = applied,
            Voters = { 1, 2, 3 },
            HeldUp = heldUp ?? "",
            IsPartial = isPartial,
        };
}

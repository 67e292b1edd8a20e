using Orleans.Raft.Core;

namespace Orleans.Raft.Tests.Core;

/// <summary>Configurations that are none, wherever they come from (Raft §6; thesis 4.3).</summary>
public sealed class ConfigurationTests
{
    private static readonly ReplicaId One = new(1);
    private static readonly ReplicaId Two = new(2);

    public static TheoryData<string, ConfState> Nonsense() =>
        new()
        {
            {
                "votes and learns",
                new ConfState { Voters = [One, Two], Learners = [Two] }
            },
            {
                "is to be demoted, and does not vote",
                new ConfState
                {
                    Voters = [One],
                    VotersOutgoing = [One],
                    LearnersNext = [Two],
                    Learners = [Two],
                }
            },
            {
                "is to be demoted, and stays a voter",
                new ConfState
                {
                    Voters = [One, Two],
                    VotersOutgoing = [One, Two],
                    LearnersNext = [Two],
                }
            },
            {
                "is to be demoted, and nothing is left",
                new ConfState { Voters = [One], LearnersNext = [One] }
            },
            {
                "is left by itself, and is not joint",
                new ConfState { Voters = [One], AutoLeave = true }
            },
            {
                "has a negative number",
                new ConfState { Voters = [One, new(-2)] }
            },
            {
                "has a number of a local thread",
                new ConfState { Voters = [One, ReplicaId.ApplyThread] }
            },
            {
                "has nobody's number",
                new ConfState { Voters = [One], Learners = [ReplicaId.None] }
            },
        };

    [Theory]
    [MemberData(nameof(Nonsense))]
    public void A_replica_does_not_start_with_a_configuration_that_is_none(string what, ConfState stored)
    {
        var node = new RaftNode(new RaftConfig { Id = One }, new MemoryLogStorage(stored));
        Assert.True(node.IsFaulted, what);
        Assert.Contains("stored configuration", node.Fault!.Message, StringComparison.Ordinal);
    }

    [Theory]
    [InlineData(-2)]
    [InlineData(long.MaxValue)]
    public void A_change_to_one_changes_nothing(long id)
    {
        var node = new RaftNode(new RaftConfig { Id = One }, new MemoryLogStorage(ConfState.Of([One])));
        var applied = node.ApplyConfChange(
            new ConfChangeV2 { Changes = [new(ConfChangeType.AddLearnerNode, new(id))] }
        );
        Assert.Equal(ConfState.Of([One]), applied);
        Assert.Null(node.Fault);
    }

    [Fact]
    public void A_joint_configuration_is_left_by_the_change_that_says_nothing_at_all()
    {
        var joint = new ConfState { Voters = [One, Two], VotersOutgoing = [One] };
        var node = new RaftNode(new RaftConfig { Id = One }, new MemoryLogStorage(joint));
        Assert.Equal(joint, node.ApplyConfChange(new ConfChangeV2 { Transition = ConfChangeTransition.JointExplicit }));
        Assert.Equal(ConfState.Of([One, Two]), node.ApplyConfChange(new ConfChangeV2()));
    }

    [Fact]
    public void Configurations_are_equal_if_all_their_parts_are()
    {
        ConfState[] different =
        [
            ConfState.Empty,
            new() { Voters = [One] },
            new() { VotersOutgoing = [One] },
            new() { Learners = [One] },
            new() { LearnersNext = [One] },
            new() { AutoLeave = true },
        ];
        Assert.All(different, (left, i) =>
            Assert.All(different, (right, j) => Assert.Equal(i == j, left.Equals(right)))
        );
        Assert.Equal(
            new ConfState { Voters = [One], Learners = [Two] },
            new ConfState { Voters = [One], Learners = [Two] }
        );
    }

    [Fact]
    public void A_configuration_without_voters_does_not_become_joint()
    {
        var tracker = new ProgressTracker(maxInflightMessages: 1, maxInflightBytes: 0);
        Assert.NotNull(
            ConfChanger.TryApply(
                tracker,
                1,
                new() { Transition = ConfChangeTransition.JointExplicit, Changes = [new(ConfChangeType.AddNode, One)] }
            )
        );
        Assert.Empty(tracker.ConfState().Voters);
    }

    /// <summary>Else one replica would take for a change what another takes for none.</summary>
    [Theory]
    [InlineData("0800 1001 18FFFFFFFFFFFFFFFF7F", false)] // the append thread's number
    [InlineData("0800 1001 18FEFFFFFFFFFFFFFF7F", false)] // the apply thread's number
    [InlineData("0800 1001 18FDFFFFFFFFFFFFFF7F", true)]
    [InlineData("0800 1001 188180808080808080 8002", false)] // ten bytes of which the last has more than one bit: 65 bits
    [InlineData("0800 1001 1801 8880808010 01", false)] // an unknown field whose tag has 33 bits
    [InlineData("0800 1001 1801 F8FFFFFF0F 01", true)] // the last one that there can be
    [InlineData("0800 1001 1801", true)]
    public void Bytes_are_a_change_only_if_they_name_a_replica(string hex, bool isChange)
    {
        var entry = new Entry(
            1,
            1,
            EntryType.EntryConfChange,
            Convert.FromHexString(hex.Replace(" ", "", StringComparison.Ordinal))
        );
        Assert.Equal(isChange, ConfChangeCodec.TryDecode(entry, out _));
    }
}

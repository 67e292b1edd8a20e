using System.Collections.Immutable;
using Orleans.Raft.Core;
using Orleans.Raft.Hosting;
using Orleans.Raft.Replication;
using Orleans.Raft.Wire;
using Xunit;

namespace Orleans.Raft.Tests.Hosting;

/// <summary>
/// The planner's steps from one configuration to another; a change is written <c>+voter ~learner -removed</c>.
/// </summary>
public sealed class MembershipPlannerTests
{
    [Fact]
    public void A_newcomer_learns_first_then_votes_in_the_place_of_who_leaves_then_that_one_is_let_go()
    {
        var placement = Placement("1- 2 3 4");
        Assert.Equal("~4", Step("2* 1! 3", placement));
        Assert.Equal("waits for the learner 4 to catch up", Step("2* 1! 3 ~4!", placement));
        Assert.Equal("+4 -1", Step("2* 1! 3 ~4", placement));
        Assert.Equal("left 1", Step("2* 3 4", placement));
        Assert.Equal("is as desired", Step("2* 3 4", Placement("2 3 4", 1)));
    }

    [Fact]
    public void A_single_voter_gets_two_more_in_one_change_unless_one_of_them_is_silent()
    {
        var placement = Placement("1 2 3");
        Assert.Equal("~3", Step("1* ~2", placement));
        Assert.Equal("waits for 3 to fetch what its snapshot did not bring", Step("1* ~2 ~3", placement, 3));
        Assert.Equal("+2 +3", Step("1* ~2 ~3", placement));
        Assert.Equal("+2", Step("1* ~2 ~3!", placement));
    }

    [Fact]
    public void Nobody_is_replaced_while_one_that_stays_fetches_payloads_which_log_and_snapshot_do_not_bring()
    {
        // 1, 2 and 3 go one after the other: 4 and 5 would vote with nothing to show, and the payloads would go with 3.
        var placement = Placement("1- 2- 3- 4 5 6");
        Assert.Equal("waits for 4 to fetch what its snapshot did not bring", Step("3* 1 2 ~4", placement, 4));
        Assert.Equal("+4 -1", Step("3* 1 2 ~4", placement));
        Assert.Equal("waits for 4 to fetch what its snapshot did not bring", Step("3* 2 4 ~5", placement, 4));
        Assert.Equal("+5 -2", Step("3* 2 4 ~5", placement, 2));
    }

    [Fact]
    public void A_learner_whose_silo_does_not_report_is_not_taken_for_a_full_copy()
    {
        var placement = Placement("1 2 3 4");
        var leader = new ReplicaReport
        {
            Group = "g/0",
            Replica = 3,
            Role = (int)RaftRole.Leader,
            Applied = 1000,
            Learners = { 4 },
        };
        var learner = new ReplicaReport
        {
            Group = "g/0",
            Replica = 4,
            Role = (int)RaftRole.Follower,
            Applied = 1000,
        };
        Assert.Equal(new ReplicaId(4), Assert.Single(MembershipPlanner.FindPartial([Silo(leader)], placement)));
        Assert.Empty(MembershipPlanner.FindPartial([Silo(leader), Silo(learner)], placement));
        Assert.Equal(
            [new ReplicaId(1), new ReplicaId(2), new ReplicaId(3), new ReplicaId(4)],
            MembershipPlanner.FindPartial([], placement).AsEnumerable()
        );
    }

    private static SiloReport Silo(ReplicaReport replica) => new() { Replicas = { replica } };

    [Fact]
    public void Nobody_goes_without_a_successor_while_one_that_stays_fetches_payloads()
    {
        var placement = Placement("1 2 3-");
        Assert.Equal("waits for 2 to fetch what its snapshot did not bring", Step("1* 2 3", placement, 2));
        Assert.Equal("waits for 1 to fetch what its snapshot did not bring", Step("3* 1 2", placement, 1));
        Assert.Equal("-3", Step("1* 2 3", placement, 3));
    }

    [Fact]
    public void A_newcomer_whose_silo_does_not_come_holds_nobody_else_up()
    {
        // 1 was recovered, and of the two lost silos only that of 3 has come back. 2 is a member by the catalog.
        var placement = Placement("1 2 3- 4");
        Assert.Equal("~2", Step("1*", placement));
        Assert.Equal("~4", Step("1* ~2!", placement));
        Assert.Equal("+4", Step("1* ~2! ~4", placement));
        Assert.Equal("left 3", Step("1* 4 ~2!", placement));
        Assert.Equal("waits for the learner 2 to catch up", Step("1* 4 ~2!", Placement("1 2 4")));
        Assert.Equal("waits for the learner 2 to catch up", Step("1* 4 ~2!", placement, 4));

        // Nor does it cost a replica that is well: the one that is lost goes first.
        Assert.Equal("+5 -3", Step("2* 1 3! ~4! ~5", Placement("1- 2 3- 4 5")));
    }

    [Fact]
    public void Newcomers_come_one_at_a_time()
    {
        var placement = Placement("1 2 3 4 5");
        Assert.Equal("~4", Step("1* 2 3", placement));
        Assert.Equal("+4", Step("1* 2 3 ~4", placement));
        Assert.Equal("~5", Step("1* 2 3 4", placement));
    }

    [Fact]
    public void A_leader_that_leaves_hands_over_first_and_the_next_one_removes_it()
    {
        var placement = Placement("1- 2 3");
        Assert.Equal("to 2", Step("1* 2 3!", placement));
        Assert.Equal("leaves, and no other voter can lead", Step("1* 2! 3!", placement));
        Assert.Equal("-1", Step("2* 1 3", placement));
    }

    [Fact]
    public void Several_that_leave_go_in_one_joint_change_and_only_if_the_rest_is_alive()
    {
        var placement = Placement("1 2 3 4- 5-");
        Assert.Equal("-4 -5", Step("1* 2 3! 4! 5!", placement));
        Assert.Equal("can't let 4, 5 go: of the others only 1 of 3 answer", Step("1* 2! 3! 4 5", placement));
    }

    [Fact]
    public void A_learner_that_was_wiped_again_is_removed_before_its_successor_is_added()
    {
        var placement = Placement("1 2 3- 4- 5");
        Assert.Equal("-4", Step("1* 2 3! ~4!", placement));
        Assert.Equal("~5", Step("1* 2 3!", placement));
    }

    [Fact]
    public void Nothing_is_done_by_who_does_not_lead_nor_to_members_that_the_wish_does_not_know()
    {
        Assert.Equal("does not lead", Step("1 2 3", Placement("1- 2 3 4")));

        // The catalog at hand may be older than the configuration.
        Assert.Equal("is as desired", Step("1* 2 3 4", Placement("1 2 3")));
        Assert.Equal("-4", Step("1* 2 3 4!", Placement("1 2 3", 4)));
    }

    private static string Step(string replicas, GroupPlacement placement, params long[] partial)
    {
        var step = MembershipPlanner.Next(
            Status(replicas),
            placement,
            [.. partial.Select(number => new ReplicaId(number))]
        );
        return step.Change is { } change ? string.Join(' ', change.Changes.Select(Text))
            : !step.TransferTo.IsNone ? $"to {step.TransferTo}"
            : step.Left.IsEmpty ? step.Description
            : $"left {string.Join(' ', step.Left)}";
    }

    private static string Text(ConfChangeSingle change) =>
        change.Type switch
        {
            ConfChangeType.AddNode => $"+{change.Replica}",
            ConfChangeType.RemoveNode => $"-{change.Replica}",
            ConfChangeType.AddLearnerNode => $"~{change.Replica}",
            ConfChangeType.UpdateNode => throw new InvalidOperationException("never planned"),
        };

    // "1* 2 3! ~4": 1 leads, 3 does not answer, 4 learns.
    private static RaftStatus Status(string replicas)
    {
        var all = replicas
            .Split(' ')
            .Select(text =>
                (
                    Id: new ReplicaId(
                        long.Parse(text.Trim('*', '!', '~'), System.Globalization.CultureInfo.InvariantCulture)
                    ),
                    text
                )
            )
            .ToArray();
        var leader = all.FirstOrDefault(replica => replica.text.Contains('*', StringComparison.Ordinal)).Id;
        var conf = new ConfState
        {
            Voters = [.. all.Where(replica => !replica.text.StartsWith('~')).Select(replica => replica.Id).Order()],
            Learners = [.. all.Where(replica => replica.text.StartsWith('~')).Select(replica => replica.Id).Order()],
        };
        var peers = all.Select(replica =>
        {
            var isAlive = !replica.text.EndsWith('!');
            return new PeerStatus(
                replica.Id,
                isAlive ? ProgressState.Replicate : ProgressState.Probe,
                isAlive ? 990 : 3,
                991,
                replica.text.StartsWith('~'),
                false,
                0,
                isAlive,
                0,
                0,
                false
            );
        });
        return new RaftStatus(
            all[0].Id,
            new HardState(7, default, 1000),
            new SoftState(leader, leader.IsNone ? RaftRole.Follower : RaftRole.Leader),
            1000,
            1000,
            default,
            conf,
            [.. peers],
            null
        );
    }

    // "1- 2 3": 1 leaves. What was removed before is given by number.
    private static GroupPlacement Placement(string replicas, params long[] removed) =>
        new(
            new RaftGroupId("g", 0),
            99,
            [
                .. replicas
                    .Split(' ')
                    .Select(text => new PlacedReplica(
                        new ReplicaId(long.Parse(text.TrimEnd('-'), System.Globalization.CultureInfo.InvariantCulture)),
                        $"s{text}",
                        Guid.Empty,
                        text.EndsWith('-')
                    )),
            ],
            [.. removed.Select(number => new ReplicaId(number))]
        );
}

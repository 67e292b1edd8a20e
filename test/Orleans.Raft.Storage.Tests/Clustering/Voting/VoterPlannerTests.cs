using Orleans.Raft.Cluster;
using Orleans.Raft.Wire;
using Xunit;
using Xunit.Abstractions;
using static Orleans.Raft.Storage.Tests.Clustering.ModelVoters;

namespace Orleans.Raft.Storage.Tests.Clustering;

/// <summary>Which silos vote, against a model of their group (docs/safety/voters.md#moving-votes).</summary>
public sealed class VoterPlannerTests(ITestOutputHelper output)
{
    private const int Long = 3 * DeadAfter;

    [Fact]
    public void Voters_go_from_one_to_three_to_five_and_back_with_one_move_each()
    {
        var group = new ModelVoters(1, 1);
        group.Start("bc", "abc");
        group.Run(Long);
        Assert.Equal("a", group.Voters);
        Assert.Contains("1 of [a] on a", group.Plan.Obstacle, StringComparison.Ordinal);
        group.Roll("a", "abc");
        Assert.Equal("abc", group.Voters);

        group.Start("de", "abcde");
        group.Roll("abc", "abcde");
        Assert.Equal("abcde", group.Voters);
        group.Roll("abcde", "cde");
        Assert.Equal("cde", group.Voters);
        group.Roll("cde", "cde", count: 1);
        Assert.Equal((1, 4), (group.Voters.Length, group.Moves.Count));
        Assert.Null(group.Plan.Obstacle);
    }

    [Theory]
    [InlineData("abcd", "abc", 3)]
    [InlineData("abcd", "abcde", 1)]
    [InlineData("abcd", "abcde", 5)]
    [InlineData("edcb", "cde", 3)]
    public void A_change_that_is_rolled_back_before_the_last_silo_moves_nothing(string silos, string list, int count)
    {
        var group = new ModelVoters(5, list == "abc" ? 5 : 3);
        var before = group.Voters;
        group.Roll(silos, list, count);
        group.Run(Long);
        group.Roll(silos, "abcde", before.Length);
        Assert.Empty(group.Moves);
    }

    [Fact]
    public void A_change_that_is_rolled_back_within_the_settle_time_of_the_last_silo_moves_nothing()
    {
        var group = new ModelVoters(3, 3);
        group.Roll("ab", "a");
        group.Start("c", "a");
        group.Run(SettleTime - 1);
        group.Roll("cba", "abc");
        Assert.Empty(group.Moves);
    }

    [Fact]
    public void One_voter_gets_no_second_without_a_third()
    {
        var group = new ModelVoters(1, 1);
        group.Start("ab", "abc");
        group.Run(Long);
        Assert.Equal("a", group.Voters);
        Assert.EndsWith("Start c", group.Plan.Obstacle, StringComparison.Ordinal);
    }

    [Fact]
    public void A_spare_takes_a_vote_after_the_dead_time_and_the_voter_that_returns_is_a_spare()
    {
        var group = new ModelVoters(4, 3);
        group.Stop('b');
        group.Run(DeadAfter);
        Assert.Empty(group.Moves);
        group.Run(3);
        Assert.Equal("acd", group.Voters);

        group.Start("b", "abcd");
        group.Run(Long);
        Assert.Equal(["the membership table moves from b to d: b is lost"], group.Moves);
        group['c'].HasFaulted = true;
        group.Run(Long);
        Assert.Equal("abd", group.Voters);
    }

    [Fact]
    public void A_voter_that_keeps_restarting_is_not_dead()
    {
        var group = new ModelVoters(4, 3);
        for (var i = 0; i < 10; i++)
        {
            group.Stop('b');
            group.Run(DeadAfter / 2);
            group.Start("b", "abcd");
            group.Run(1);
        }

        Assert.Empty(group.Moves);
    }

    [Fact]
    public void A_dead_voter_keeps_its_place_until_a_silo_starts_that_only_its_own_list_names()
    {
        var group = new ModelVoters(3, 3);
        group.Stop('c');
        group.Run(Long);
        Assert.Equal("abc", group.Voters);
        Assert.StartsWith("c is lost, and no spare", group.Plan.Obstacle, StringComparison.Ordinal);
        group.Start("d", "abd");
        group.Run(SettleTime + 3);
        Assert.Equal("abd", group.Voters);
        group.Start("c", "abc");
        group.Run(Long);
        Assert.Single(group.Moves);
    }

    [Fact]
    public void Dead_voters_leave_without_successors_when_the_list_shrinks()
    {
        var group = new ModelVoters(5, 5);
        group.Stop('d');
        group.Stop('e');
        group.Start("abc", "abc");
        group.Run(Long);
        Assert.Equal(("abc", 1), (group.Voters, group.Moves.Count));
    }

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public void A_newcomer_that_dies_or_never_catches_up_does_not_block_the_others(bool dies)
    {
        var group = new ModelVoters(1, 1);
        group.Start("abcd", "abcd");
        group['b'].Lags = true;
        group.Run(SettleTime + 2);
        Assert.True(group.IsMoving);
        group['b'].StartedAt = dies ? null : group['b'].StartedAt;
        group.Run(Long);
        Assert.Equal(("acd", false), (group.Voters, group.IsMoving));
    }

    [Theory]
    [InlineData(SettleTime - 1)]
    [InlineData(SettleTime + 1)]
    public void The_voters_stay_three_while_the_only_one_that_is_to_remain_is_dead(int diesAt)
    {
        var group = new ModelVoters(3, 3);
        group.Start("abc", "a");
        group.Run(diesAt);
        Assert.Equal(diesAt > SettleTime, group.IsMoving);
        group.Stop('a');
        group.Run(Long);
        Assert.Equal(("abc", false), (group.Voters, group.IsMoving));
        Assert.EndsWith("Start a", group.Plan.Obstacle, StringComparison.Ordinal);
        group.Start("a", "a");
        group.Run(Long);
        Assert.Equal("a", group.Voters);
    }

    [Fact]
    public void A_better_spare_that_never_catches_up_is_tried_ever_more_rarely()
    {
        var group = new ModelVoters(4, 3);
        (group['a'].Zone, group['b'].Zone, group['d'].Lags) = ("x", "x", true);
        group.Run(Long);
        Assert.Equal(("abc", false, 2), (group.Voters, group.IsMoving, group.Moves.Count));
        Assert.StartsWith("d did not catch up", group.Plan.Obstacle, StringComparison.Ordinal);
        group.Run(3600);
        Assert.Equal(6, group.Moves.Count);
        group['d'].Lags = false;
        group.Run(3600);
        Assert.Equal(("acd", null), (group.Voters, group.Plan.Obstacle));
    }

    [Fact]
    public void Votes_spread_over_zones_and_leave_a_drained_silo_unless_its_zone_needs_them()
    {
        var group = new ModelVoters(5, 3);
        foreach (var (silo, zone) in "abcde".Zip("xxyzy"))
        {
            group[silo].Zone = $"{zone}";
        }

        group.Run(Long);
        Assert.Equal("acd", group.Voters);
        group['c'].Declines = group['d'].Declines = true;
        group.Run(Long);
        Assert.Equal(("ade", 2), (group.Voters, group.Moves.Count));
    }

    [Fact]
    public void A_vote_that_an_operator_has_moved_does_not_move_back()
    {
        var group = new ModelVoters(4, 3);
        group['d'].Declines = true;
        group.Apply(new CatalogStep.Move(new(CatalogGroups.MetaId, ["d"], ["a"])), new CatalogStep.Retire("a"));
        group.Run(Long);
        Assert.Equal(("bcd", 0), (group.Voters, group.Moves.Count));
    }

    [Fact]
    public void Without_the_autopilot_no_vote_moves_and_the_advice_names_the_option()
    {
        var group = new ModelVoters(4, 3) { Mode = AutopilotMode.Advise };
        group.Stop('b');
        group.Run(Long);
        Assert.Empty(group.Plan.Steps);
        Assert.Contains(
            "from b to d: b is lost, once RaftOptions.Autopilot is On",
            group.Plan.Obstacle,
            StringComparison.Ordinal
        );
        group.Mode = AutopilotMode.Off;
        group.Run(Long);
        Assert.Equal(("abc", null), (group.Voters, group.Plan.Obstacle));
    }

    [Fact]
    public void After_any_lists_and_outages_the_voters_become_what_the_last_list_says_and_stay_so()
    {
        const string All = "abcdefg";
        for (var seed = 0; seed < Effort.Of(60); seed++)
        {
            output.WriteLine($"seed {seed}");
            var (random, group) = (new Random(seed), new ModelVoters(All.Length, 3));
            var (list, count) = (All, 3);
            foreach (var silo in All)
            {
                (group[silo].Zone, group[silo].Declines) = (
                    seed % 2 == 0 ? "" : $"{random.Next(3)}",
                    random.Next(4) == 0
                );
            }

            for (var step = 0; step < 12; step++)
            {
                list = string.Concat(All.Where(silo => silo == All[step % All.Length] || random.Next(3) > 0));
                count = Math.Min(
                    (2 * random.Next(3)) + 1,
                    Orleans.Raft.Storage.Clustering.VoterList.LargestCount(list.Length)
                );
                group.Start(string.Concat(All.Where(_ => random.Next(8) > 0)), list, count);
                group.Run(random.Next(SettleTime, SettleTime + 3));
                group.Stop(All[random.Next(All.Length)]);
                group.Run(random.Next(2 * DeadAfter));
            }

            group.Start(All, list, count);
            group.Run(DeadAfter);
            Assert.Equal(count, group.Voters.Count(list.Contains));
            var moves = group.Moves.Count;
            group.Run(DeadAfter);
            Assert.Equal(
                (count, moves, false, null),
                (group.Voters.Length, group.Moves.Count, group.IsMoving, group.Plan.Obstacle)
            );
        }
    }
}

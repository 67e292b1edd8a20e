using Orleans.Raft.Cluster;
using Orleans.Raft.Wire;
using Xunit;

namespace Orleans.Raft.Tests.Hosting;

/// <summary>Damaged replicas and directories in model clusters (docs/safety/damage.md#rebuilding, #renewal).</summary>
public sealed class RebuildScheduleTests
{
    private const string Orders = "orders";

    private static readonly RaftGroupId First = new(Orders, 0);

    [Theory]
    [InlineData(false, false)]
    [InlineData(true, false)]
    [InlineData(false, true)]
    public void Of_three_silos_the_damaged_replica_is_rebuilt_in_place_even_in_a_pinned_group(
        bool isLost,
        bool isPinned
    )
    {
        var cluster = Rested(silos: 3);
        cluster.Scene.Do(new CatalogStep.Pin(First, isPinned));
        if (isLost)
        {
            cluster.MakeUnreadable(First, "s0");
        }
        else
        {
            cluster.Audit(First, AuditOutcome.Damaged, "s0");
        }

        cluster.Settle();
        Assert.Equal(["leaves s0", "gets a replica on s0"], cluster.Moves.Select(Describe));
        cluster.AssertWhole(Orders, 3);
    }

    [Fact]
    public void A_fourth_silo_takes_the_new_replica_before_the_damaged_one_leaves()
    {
        var cluster = Rested(silos: 4);
        cluster.Audit(First, AuditOutcome.Damaged, "s1");
        cluster.Tick();
        Assert.Equal("moves from s1 to s3", Describe(Assert.Single(cluster.Moves)));
        cluster.Settle();
        cluster.AssertWhole(Orders, 3);
    }

    [Fact]
    public void If_that_silo_dies_the_replica_is_rebuilt_in_place_after_all()
    {
        var cluster = Rested(silos: 4);
        cluster.HoldsCopies = true;
        cluster.Audit(First, AuditOutcome.Damaged, "s1");
        cluster.Tick();
        cluster.Stop("s3");
        cluster.HoldsCopies = false;
        cluster.Settle();
        cluster.AssertWhole(Orders, 3);
    }

    [Fact]
    public void A_damaged_replica_keeps_its_vote_while_the_majority_needs_it()
    {
        var cluster = Rested(silos: 3);
        cluster.Stop("s2");
        cluster.Audit(First, AuditOutcome.Damaged, "s1");
        cluster.Run(3 * ModelCluster.DeadAfter);
        Assert.Empty(cluster.Moves);
        Assert.Contains("orders/0: the damaged replica on s1 stays until a majority works", cluster.Obstacles);

        cluster.Start("s2");
        cluster.Settle();
        cluster.AssertWhole(Orders, 3);
    }

    [Fact]
    public void A_silo_that_has_lost_all_its_states_is_rebuilt_a_few_groups_at_a_time()
    {
        var cluster = Rested(silos: 3);
        var groups = cluster.Placements().Select(static placement => placement.Group).ToList();
        groups.ForEach(group => cluster.MakeUnreadable(group, "s2"));
        cluster.RunUntil(() =>
        {
            Assert.InRange(
                cluster.Placements().Count(static one => one.Staying().Count() < 3),
                0,
                cluster.MovesPerSilo
            );
            return cluster.Moves.Count() == 2 * groups.Count;
        });
        cluster.Settle();
        cluster.AssertWhole(Orders, 3);
        cluster.AssertWhole("$meta", 3);
    }

    [Fact]
    public void A_disputed_group_is_neither_rebuilt_nor_moved()
    {
        var cluster = Rested(silos: 3);
        cluster.Audit(First, AuditOutcome.Disputed);
        cluster.Add();
        cluster.Settle();
        Assert.NotEmpty(cluster.Moves);
        Assert.DoesNotContain(cluster.Moves, static step => step.Change!.Group == First);
        Assert.Contains("orders/0: replicas differ and no majority agrees", cluster.Obstacles);
        Assert.NotNull(JudgeRenewal(cluster, "s0"));
    }

    [Fact]
    public void Without_the_autopilot_a_rebuild_is_only_advised_and_no_directory_is_renewed()
    {
        var cluster = Rested(silos: 3);
        cluster["s1"].Mode = AutopilotMode.Advise;
        Assert.True(JudgeRenewal(cluster, "s0")?.IsLasting);
        cluster.Audit(First, AuditOutcome.Damaged, "s0");
        cluster.Settle();
        Assert.Empty(cluster.Moves);
        Assert.Equal(StepKind.Rebuild, Assert.Single(cluster.Plan!.Steps).Event.Kind);
    }

    [Fact]
    public void A_directory_is_renewed_only_while_intact_replicas_on_other_silos_are_a_majority_of_each_group()
    {
        var cluster = Rested(silos: 3);
        Assert.Null(JudgeRenewal(cluster, "s0"));

        // The replicas of a silo whose own directory is damaged may still run, and it may be asking too.
        var seen = cluster.Observe();
        seen["s1"].Report!.Facts.Failure = "its data directory is damaged";
        Assert.False(RenewalCheck.Judge(cluster.Catalog, seen, "s0")?.IsLasting);

        // The catalog has a mark before the replica knows of it.
        seen = cluster.Observe();
        cluster.Audit(First, AuditOutcome.Damaged, "s1");
        Assert.StartsWith("without this silo, orders/0 would", RenewalCheck.Judge(cluster.Catalog, seen, "s0")?.Reason);
        Assert.Null(JudgeRenewal(cluster, "s1"));

        cluster.Stop("s2");
        Assert.NotNull(JudgeRenewal(cluster, "s1"));
    }

    [Fact]
    public void Replicas_that_still_run_are_given_up_only_after_the_other_silos_have_checked_their_files()
    {
        var (cluster, since) = (Rested(silos: 3), TimeSpan.FromMinutes(1));
        var seen = cluster.Observe();
        seen["s1"].Report!.Facts.ScrubbedTicks = 0;
        Assert.NotNull(RenewalCheck.Judge(cluster.Catalog, seen, "s0", since));
        seen["s2"].Report!.Facts.ScrubbedTicks = 2 * since.Ticks;
        Assert.NotNull(RenewalCheck.Judge(cluster.Catalog, seen, "s0", since));
        seen["s2"].Report!.Facts.ScrubbedTicks = since.Ticks / 2;
        Assert.Null(RenewalCheck.Judge(cluster.Catalog, seen, "s0", since));
    }

    [Theory]
    [InlineData(true, "leaves s1")]
    [InlineData(false, "")]
    public void Beside_a_damaged_directory_a_replica_is_rebuilt_only_if_its_vote_is_lost_anyway(
        bool isLost,
        string steps
    )
    {
        var cluster = Rested(silos: 3);
        if (isLost)
        {
            cluster.MakeUnreadable(First, "s1");
        }
        else
        {
            cluster.Audit(First, AuditOutcome.Damaged, "s1");
        }

        var seen = cluster.Leader.Timers.Add(
            cluster.Catalog,
            CatalogGroups.Occupied(cluster.Catalog),
            cluster.Observe(),
            cluster.Now
        );
        (seen["s0"].Report!.Facts.Failure, seen["s0"].Report!.Facts.Damage) = (
            "its data directory is damaged",
            "a file"
        );
        Assert.NotNull(RenewalCheck.Judge(cluster.Catalog, seen, "s0"));
        Assert.Equal(
            steps,
            string.Concat(ClusterPlanner.Plan(cluster.Catalog, seen).Steps.Select(static step => Describe(step.Event)))
        );
    }

    [Theory]
    [InlineData(1)]
    [InlineData(2)]
    public void A_directory_with_a_replica_that_its_group_cannot_do_without_is_never_renewed(int factor)
    {
        var cluster = Rested(silos: 3);
        cluster.Create("carts", 3, factor);
        Assert.True(JudgeRenewal(cluster, "s0")?.IsLasting);
    }

    [Fact]
    public void No_silo_can_stop_by_counting_on_a_directory_or_a_replica_that_is_about_to_be_emptied()
    {
        var cluster = Rested(silos: 3);
        var seen = cluster.Observe();
        foreach (var (name, silo) in seen.Silos)
        {
            silo.Report!.Facts.Vote = new()
            {
                Name = name,
                Voters = { "s0", "s1", "s2" },
                IsWorking = true,
            };
        }

        Assert.Empty(WhyNotStop("s1"));
        seen["s0"].Report!.Facts.Damage = "a file";
        Assert.Collection(
            WhyNotStop("s1"),
            static groups => Assert.Contains("would have no majority", groups),
            static table => Assert.Contains("only 1 of the 3 voters", table)
        );
        Assert.Empty(WhyNotStop("s0"));

        // The catalog has a mark before the replica knows of it.
        seen["s0"].Report!.Facts.Damage = "";
        cluster.Audit(First, AuditOutcome.Damaged, "s0");
        Assert.StartsWith("without it, orders/0 would", Assert.Single(WhyNotStop("s1")));

        IEnumerable<string> WhyNotStop(string silo) =>
            DepartureRules.WhyNotStop(cluster.Catalog, seen, silo, static _ => false);
    }

    private static RenewalObstacle? JudgeRenewal(ModelCluster cluster, string silo) =>
        RenewalCheck.Judge(cluster.Catalog, cluster.Observe(), silo);

    private static string Describe(PlanEvent step) => PlanEvent.DescribeMove(step.Change!.Add, step.Change.Leave);

    private static ModelCluster Rested(int silos)
    {
        var cluster = new ModelCluster(seed: 18, silos);
        cluster.Create(Orders, 8, 3);
        cluster.Settle();
        cluster.Stored.Clear();
        return cluster;
    }
}

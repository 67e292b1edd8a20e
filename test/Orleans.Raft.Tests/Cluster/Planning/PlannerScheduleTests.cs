using Orleans.Raft.Cluster;
using Orleans.Raft.Wire;
using Xunit;

namespace Orleans.Raft.Tests.Hosting;

/// <summary>The planner in model clusters to which one thing happens after another. Each seed is in the test's source.</summary>
public sealed class PlannerScheduleTests
{
    private const string Orders = "orders";

    private static readonly TimeSpan Round = ModelCluster.Round;
    private static readonly TimeSpan DeadAfter = ModelCluster.DeadAfter;

    [Theory]
    [InlineData(3, "")]
    [InlineData(7, "")]
    [InlineData(6, "aabbcc")]
    [InlineData(7, "aaaabbc")]
    [InlineData(9, "aaabbccdd")]
    [InlineData(5, "aaabb")]
    public void A_cluster_with_unequal_zones_and_disks_comes_to_rest_and_stays_there(int silos, string zones)
    {
        var cluster = new ModelCluster(seed: silos, silos, zones);
        cluster["s1"].DiskBytes = 25_000;
        cluster.Create(Orders, 16, 3);
        cluster.Create("carts", 5, 3);
        cluster.Settle();
        var version = cluster.Catalog.Version;
        cluster.Run(TimeSpan.FromMinutes(20));
        Assert.Equal(version, cluster.Catalog.Version);
        Assert.Empty(cluster.Plan!.Steps);
        cluster.AssertWhole(Orders, 3);
        cluster.AssertSpread(
            zones.Distinct().Count() switch
            {
                0 => 3,
                2 => 2,
                _ => 1,
            }
        );
        Assert.Equal(
            zones.Distinct().Count() == 2,
            cluster.Obstacles.Contains("would take the majority", StringComparison.Ordinal)
        );
    }

    [Fact]
    public void A_new_holder_gets_its_share_after_the_settle_time_with_no_move_to_spare()
    {
        var cluster = Resting(4);
        var began = cluster.Now;
        cluster.Add();
        cluster.Add();
        cluster.Run(ModelCluster.SettleTime - Round);
        Assert.Contains("s4 gets its share of replicas after", cluster.Obstacles, StringComparison.Ordinal);
        cluster.Settle();
        Assert.Equal(began + ModelCluster.SettleTime, cluster.Stored[0].At);
        cluster.AssertEven(Orders);
        Assert.Equal(cluster.LoadOf("s4") + cluster.LoadOf("s5"), cluster.Moves.Count());
        Assert.Empty(cluster.Plan!.Obstacles);
    }

    [Theory]
    [InlineData("s1")]
    [InlineData("s5")]
    public void A_silo_that_restarts_every_thirty_seconds_is_neither_dead_nor_a_target(string restless)
    {
        var cluster = Resting(5);
        cluster.Add();
        for (var i = 0; i < 40; i++)
        {
            cluster.Stop(restless);
            cluster.Run(TimeSpan.FromSeconds(20));
            cluster.Start(restless);
            cluster.Run(TimeSpan.FromSeconds(10));
        }

        Assert.Empty(cluster.Stored);
    }

    [Fact]
    public void A_rolling_restart_with_other_settings_that_is_rolled_back_halfway_changes_nothing()
    {
        var cluster = Resting(6);
        var leaders = new HashSet<string>();
        foreach (
            var (name, factor, zone) in (IEnumerable<(string, int, string)>)
                [("s0", 5, "a"), ("s1", 5, "a"), ("s2", 5, "a"), ("s2", 3, ""), ("s1", 3, ""), ("s0", 3, "")]
        )
        {
            cluster.Stop(name);
            cluster.Run(DeadAfter - (2 * Round));
            leaders.Add(cluster.Leader.Name);
            (cluster[name].Factors[Orders], cluster[name].Zone) = (factor, zone);
            cluster.Start(name);
            cluster.Run(TimeSpan.FromSeconds(30));
        }

        cluster.Settle();
        Assert.True(leaders.Count > 1);
        Assert.Empty(cluster.Stored);
    }

    [Fact]
    public void A_control_group_that_is_cut_off_from_most_silos_for_an_hour_takes_no_step_then_or_afterwards()
    {
        var cluster = Resting(30, groups: 60);
        var cut = cluster.Silos.Skip(3).ToList();
        cut.ForEach(static silo => silo.IsCutOff = silo.IsEvicted = true);
        cluster.Run(TimeSpan.FromHours(1));
        Assert.Contains("no majority of the silos", cluster.Obstacles, StringComparison.Ordinal);

        // The last ones are reached long after the majority.
        foreach (var some in cut.Chunk(7))
        {
            Array.ForEach(some, static silo => silo.IsCutOff = silo.IsEvicted = false);
            cluster.Run(TimeSpan.FromSeconds(30));
        }

        cluster.Settle();
        Assert.Empty(cluster.Stored);
    }

    [Fact]
    public void Nothing_moves_while_half_of_the_silos_are_silent_even_where_a_group_could_do_it()
    {
        var cluster = Resting(8);
        cluster.Stop("s4", "s5", "s6", "s7");
        cluster.Drain("s0");
        cluster.Run(3 * DeadAfter);
        Assert.Empty(cluster.Stored);
    }

    [Fact]
    public void A_silo_that_only_the_planner_cannot_reach_is_not_dead()
    {
        var cluster = Resting(5);
        cluster["s4"].IsCutOff = true;
        cluster.Run(3 * DeadAfter);
        Assert.Empty(cluster.Stored);
        Assert.Contains("membership shows it as running", cluster.Obstacles, StringComparison.Ordinal);
    }

    [Fact]
    public void The_plan_of_a_deposed_leader_is_refused_also_in_the_entry_of_an_operators_command()
    {
        var cluster = Resting(4);
        cluster.Drain("s3");
        var late = ClusterPlanner.Plan(cluster.Catalog, cluster.Leader.Seen).ToChange(default)!;
        var entry = cluster.Catalog.Version + 1;
        var request = new CatalogChange(cluster.Catalog.Version, [new CatalogStep.Retire("s2")]);
        Assert.Null(Apply(request, 0));
        Assert.Equal(WireTexts.CatalogOutdated, Apply(late, 1));
        Assert.Empty(cluster.Catalog.Events);

        string? Apply(CatalogChange change, int offset) =>
            MetaMachine.RefusalOf(
                cluster.Scene.Machine.Apply(new CommandPosition(1, entry, offset), MetaCodec.Encode(change))
            );
    }

    [Theory]
    [InlineData("s0", false)]
    [InlineData("s4", false)]
    [InlineData("s4", true)]
    public void Repair_begins_within_ten_seconds_of_the_limit_also_if_the_leader_dies_or_only_a_store_fails(
        string lost,
        bool hasFailed
    )
    {
        var cluster = Resting(5);
        var began = cluster.Now;
        Assert.Equal("s0", cluster.Leader.Name);
        if (hasFailed)
        {
            cluster[lost].Failure = "its store has failed";
        }
        else
        {
            cluster.Stop(lost);
        }

        cluster.Settle();
        Assert.InRange(
            cluster.Stored.First(static one => one.Step.Kind is StepKind.Repair).At - began,
            DeadAfter,
            DeadAfter + TimeSpan.FromSeconds(10)
        );
        cluster.AssertWhole(Orders, 3);
        cluster.AssertWhole("$meta", 3);
        cluster.AssertEven(Orders);
    }

    [Theory]
    [InlineData("target")]
    [InlineData("source")]
    [InlineData("third")]
    public void A_second_silo_dies_during_a_repair(string which)
    {
        var cluster = Resting(8, factor: 5);
        cluster.HoldsCopies = true;
        cluster.Stop("s7");
        cluster.RunUntil(() => cluster.Moves.Any());
        var move = cluster.Moves.First().Change!;
        var others = cluster
            .Catalog.PlacementOf(move.Group)!
            .Staying()
            .Select(static replica => replica.Silo)
            .Except(move.Add)
            .ToArray();
        cluster.Stop(
            which == "target" ? move.Add[0]
            : which == "source" ? others[move.Group.Index % others.Length]
            : others[(move.Group.Index + 1) % others.Length]
        );
        cluster.HoldsCopies = false;
        cluster.Settle();
        cluster.AssertWhole(Orders, 5);
        cluster.AssertWhole("$meta", 5);
        cluster.AssertEven(Orders);
    }

    [Fact]
    public void Of_three_silos_one_dies_and_no_copy_is_dropped_until_another_holder_starts()
    {
        var cluster = Resting(3);
        cluster.Stop("s2");
        cluster.Settle();
        Assert.Empty(cluster.Moves);
        Assert.Contains("s2 is lost, but its replica can't move", cluster.Obstacles, StringComparison.Ordinal);
        cluster.Add();
        cluster.Settle();
        cluster.AssertWhole(Orders, 3);
    }

    [Fact]
    public void The_plan_explains_each_group_that_lacks_a_working_copy()
    {
        var cluster = Resting(3);
        Assert.Contains(
            "waits for that silo: the directory is new",
            Explain(report =>
            {
                report.Replicas.Clear();
                report.Waits = "the directory is new";
            }),
            StringComparison.Ordinal
        );
        Assert.Contains(
            "that silo does not run it",
            Explain(report => report.Replicas.Clear()),
            StringComparison.Ordinal
        );
        Assert.Contains("its disk hangs", Explain(report => report.Facts.IsHanging = true), StringComparison.Ordinal);

        cluster.Silos.ToList().ForEach(silo => silo.Mode = AutopilotMode.Off);
        cluster.Stop("s2");
        cluster.Run(2 * ModelCluster.DeadAfter);
        Assert.Contains("s2 is lost, and its replica is not replaced", cluster.Obstacles, StringComparison.Ordinal);

        string Explain(Action<SiloReport> change)
        {
            var seen = cluster.Observe();
            change(seen["s2"].Report!);
            return string.Join('\n', ClusterPlanner.Plan(cluster.Catalog, seen).Obstacles);
        }
    }

    [Fact]
    public void A_move_whose_target_dies_is_called_off_if_no_other_silo_can_take_the_copy()
    {
        var cluster = Resting(3);
        cluster.HoldsCopies = true;
        cluster.Add();
        cluster.RunUntil(() => cluster.Moves.Any());
        cluster.Stop("s3");
        cluster.Settle();
        Assert.Equal([StepKind.Balance, StepKind.Redirect], cluster.Moves.Select(static step => step.Kind));
        cluster.AssertWhole(Orders, 3);
    }

    [Theory]
    [InlineData("before", false)]
    [InlineData("during", false)]
    [InlineData("after", false)]
    [InlineData("before", true)]
    [InlineData("during", true)]
    [InlineData("after", true)]
    public void A_dead_silo_returns_and_has_its_share_in_the_end(string when, bool isWiped)
    {
        var cluster = Resting(5);
        cluster.Stop("s3");
        cluster.Run(DeadAfter - Round);
        cluster.RunUntil(() =>
            when == "before" || (when == "during" ? cluster.Moves.Count() > 8 : cluster.LoadOf("s3") == 0)
        );
        cluster.Start("s3", isWiped);
        cluster.Settle();
        Assert.Equal(when == "before", cluster.Stored.Count == 0);
        Assert.False(cluster.Scene["s3"].IsDead);
        cluster.AssertWhole(Orders, 3);
        cluster.AssertEven(Orders);
    }

    [Fact]
    public void A_silo_that_returns_with_older_binaries_gets_nothing_until_it_is_upgraded()
    {
        var cluster = Resting(5);
        cluster["s3"].Level = FeatureLevels.Holders;
        cluster.Start("s3");
        cluster.Settle();
        Assert.Equal(0, cluster.LoadOf("s3"));
        Assert.Contains("older release", cluster.Stored[0].Step.Reason, StringComparison.Ordinal);
        cluster["s3"].Level = FeatureLevels.Known;
        cluster.Start("s3");
        cluster.Settle();
        cluster.AssertEven(Orders);
    }

    [Fact]
    public void A_zone_is_lost_and_returns()
    {
        var cluster = Resting(9, "aaabbbccc");
        cluster.AssertSpread();
        cluster.Stop("s0", "s1", "s2");
        cluster.Settle();
        cluster.AssertWhole(Orders, 3);
        cluster.AssertSpread(most: 2);
        Array.ForEach(["s0", "s1", "s2"], silo => cluster.Start(silo));
        cluster.Settle();
        cluster.AssertSpread();
        cluster.AssertEven(Orders);
    }

    [Theory]
    [InlineData("aabc", 3)]
    [InlineData("aaabc", 3)]
    [InlineData("aabbc", 5)]
    public void The_control_group_survives_any_zone_whichever_zones_its_founders_are_in(string zones, int replicas)
    {
        var cluster = new ModelCluster(seed: 8, zones.Length, zones, founders: zones.Length);
        cluster.Create(Orders, 8, 3);
        cluster.Settle();
        cluster.AssertWhole("$meta", replicas);
        cluster.AssertSpread(most: replicas / 2, "$meta");
        Assert.Empty(cluster.Plan!.Obstacles);
        Assert.Empty(ClusterPlanner.FindLacking(cluster.Catalog, static _ => 3));
    }

    [Theory]
    [InlineData("aabc", 3)]
    [InlineData("abcd", 4)]
    [InlineData("aaaa", 4)]
    [InlineData("", 4)]
    public void The_status_and_the_plan_agree_on_the_control_group_of_a_family_with_added_replicas(
        string zones,
        int replicas
    )
    {
        var cluster = new ModelCluster(seed: 8, 4, zones);
        cluster.Create(Orders, 2, 3);
        cluster.Settle();
        cluster.Scene.Do(
            cluster
                .Placements(Orders)
                .Select(static one => new CatalogStep.Move(
                    new PlacementChange(
                        one.Group,
                        [.. Enumerable.Range(0, 4).Select(static i => $"s{i}").Where(silo => !one.IsOn(silo))],
                        []
                    )
                ))
                .ToArray()
        );

        // The control group has had a fourth replica before, and has given it up.
        cluster.Scene.Do(new CatalogStep.SetControlFactor(4));
        cluster.Settle();
        cluster.AssertWhole("$meta", replicas);
        Assert.Empty(ClusterPlanner.FindLacking(cluster.Catalog, static _ => 3));
    }

    [Fact]
    public void The_control_group_does_without_a_fourth_replica_while_the_fourth_zone_is_dead()
    {
        var cluster = new ModelCluster(seed: 8, 5, "abcda");
        cluster.Create(Orders, 2, 3);
        cluster.Settle();
        foreach (var one in cluster.Placements(Orders).ToArray())
        {
            var zones = one.Replicas.Select(replica => cluster.Catalog.BindingOf(replica.Silo)!.Zone);
            var added = cluster.Catalog.Silos.First(silo => !zones.Contains(silo.Zone));
            cluster.Scene.Do(new CatalogStep.Move(new PlacementChange(one.Group, [added.Silo], [])));
        }

        cluster.Scene.Do(new CatalogStep.SetControlFactor(4));
        cluster.Settle();
        cluster.AssertWhole("$meta", 4);

        cluster.Stop("s3");
        cluster.Run(ModelCluster.DeadAfter * 2);
        cluster.Settle();
        cluster.AssertWhole("$meta", 3);
        cluster.AssertSpread(family: "$meta");
        Assert.Empty(ClusterPlanner.FindLacking(cluster.Catalog, static _ => 3));

        cluster.Start("s3");
        cluster.Run(ModelCluster.SettleTime * 2);
        cluster.Settle();
        cluster.AssertWhole("$meta", 4);
        cluster.AssertSpread(family: "$meta");
    }

    [Fact]
    public void Disks_at_85_percent_take_repairs_and_nothing_else()
    {
        var cluster = Resting(5);
        cluster.Add();
        cluster.Silos.ToList().ForEach(static silo => silo.OtherBytes = 840_000);
        cluster.Settle();
        Assert.Empty(cluster.Stored);
        Assert.Contains("s5 gets no further replicas", cluster.Obstacles, StringComparison.Ordinal);
        cluster.Stop("s4");
        cluster.Settle();
        cluster.AssertWhole(Orders, 3);
        Assert.All(cluster.Moves, static step => Assert.Equal(StepKind.Repair, step.Kind));
    }

    [Fact]
    public void A_nearly_full_disk_gives_away_what_is_needed_and_takes_nothing_back()
    {
        var cluster = Resting(5);
        cluster["s4"].DiskBytes = (long)(cluster.FullnessOf("s4") * cluster["s4"].DiskBytes / 0.99);
        cluster.Settle();
        Assert.InRange(cluster.FullnessOf("s4"), 0.75, 0.9);
        Assert.Contains(cluster.Moves, static step => step.Kind is StepKind.Relieve);
        Assert.DoesNotContain(cluster.Moves, static step => step.Change!.Add.Contains("s4"));
    }

    [Fact]
    public void A_target_that_fills_during_its_copy_loses_the_copy_to_another_silo()
    {
        var cluster = Resting(5);
        cluster.HoldsCopies = true;
        cluster.Add();
        cluster.RunUntil(() => cluster.Moves.Any());
        (cluster["s5"].OtherBytes, cluster.HoldsCopies) = (cluster["s5"].DiskBytes, false);
        cluster.Settle();
        Assert.Equal(0, cluster.LoadOf("s5"));
        cluster.AssertWhole(Orders, 3);
    }

    [Fact]
    public void Six_pods_become_three_at_once_and_then_six_on_their_old_volumes()
    {
        var cluster = Resting(6);
        cluster.Stop("s3", "s4", "s5");
        cluster.Run(5 * DeadAfter);
        Array.ForEach(["s3", "s4", "s5"], silo => cluster.Start(silo));
        cluster.Settle();
        Assert.Empty(cluster.Stored);
        cluster.AssertWhole(Orders, 3);
    }

    [Fact]
    public void Five_thousand_pods_come_and_go_and_get_no_replica()
    {
        var cluster = Resting(4);
        cluster.Stop("s3");
        for (var wave = 0; wave < 100; wave++)
        {
            var pods = Enumerable.Range(0, 50).Select(i => $"web-{wave}-{i}").ToList();
            pods.ForEach(pod => cluster.Scene.Start(pod));
            cluster.Tick();
            cluster.Scene.Do(
                cluster
                    .Catalog.Silos.Where(silo => ClusterPlanner.IsForgotten(cluster.Catalog, silo))
                    .Select(static silo => new CatalogStep.Forget(silo.Silo))
            );
        }

        Assert.Equal(4, cluster.Catalog.Silos.Length);
        cluster.AssertWhole(Orders, 3);
    }

    [Fact]
    public void An_upgraded_cluster_gets_advice_and_moves_nothing_until_all_silos_say_on()
    {
        var cluster = new ModelCluster(seed: 11, 3);
        cluster.Create(Orders, 8, 3);
        cluster.Configure(Orders, 2);
        cluster.Add();
        cluster.Add();
        cluster.Scene.Do(new CatalogStep.Move(new PlacementChange(new RaftGroupId(Orders, 0), ["s3"], [])));
        cluster.Silos.ToList().ForEach(static silo => silo.Mode = AutopilotMode.Advise);
        cluster.Settle();
        Assert.Contains(cluster.Plan!.Steps, static step => step.Event.Kind is StepKind.Factor);

        cluster.Silos.Skip(1).ToList().ForEach(static silo => silo.Mode = AutopilotMode.On);
        cluster.Settle();
        Assert.Empty(cluster.Stored);
        Assert.Contains("Advise, on s0", cluster.Obstacles, StringComparison.Ordinal);

        cluster["s0"].Mode = AutopilotMode.On;
        cluster.Settle();
        Assert.Equal(
            [4, 2, 2, 2, 2, 2, 2, 2],
            cluster.Placements(Orders).Select(static placement => placement.Replicas.Length)
        );
    }

    [Fact]
    public void With_autopilot_off_a_death_is_recorded_and_no_move_is_planned()
    {
        var cluster = Resting(4);
        cluster["s1"].Mode = AutopilotMode.Off;
        cluster.Stop("s3");
        cluster.Settle();
        Assert.Equal(StepKind.Death, Assert.Single(cluster.Stored).Step.Kind);
        Assert.Empty(cluster.Plan!.Steps);
    }

    [Fact]
    public void A_group_that_was_placed_by_hand_is_only_repaired()
    {
        var cluster = Resting(4, groups: 4);
        var groups = cluster.Placements(Orders).Select(static placement => placement.Group).ToArray();
        cluster.Scene.Do(groups.Select(static group => new CatalogStep.Pin(group, IsPinned: true)));
        cluster.Add();
        cluster.Settle();
        Assert.Empty(cluster.Stored);
        cluster.Stop("s3");
        cluster.Settle();
        cluster.AssertWhole(Orders, 3);
    }

    [Fact]
    public void The_factor_follows_the_configuration_from_one_silo_up_and_down()
    {
        var cluster = Resting(1);
        cluster.Add();
        cluster.Settle();
        cluster.AssertWhole(Orders, 1);
        Assert.Empty(cluster.Moves);
        Assert.Contains("Start a third holder", cluster.Obstacles, StringComparison.Ordinal);
        Enumerable.Range(0, 4).ToList().ForEach(_ => cluster.Add());
        foreach (var factor in (int[])[3, 5, 3, 1, 2])
        {
            cluster.Configure(Orders, factor);
            cluster.Settle();
            cluster.AssertWhole(Orders, factor);
            cluster.AssertWhole("$meta", Math.Max(3, factor));
            cluster.AssertEven(Orders);
        }
    }

    [Fact]
    public void When_half_of_the_silos_are_lost_new_holders_let_the_groups_with_a_majority_be_repaired()
    {
        var cluster = Resting(4);
        cluster.Stop("s2", "s3");
        cluster.Add();
        cluster.Add();
        cluster.RunUntil(() => cluster.Scene["s3"].IsDead);
        cluster.Run(DeadAfter);
        cluster.AssertWhole("$meta", 3);
    }

    [Fact]
    public void A_silo_that_returns_empty_takes_the_copy_of_a_repair_whose_target_has_died()
    {
        var cluster = Resting(3);
        cluster.Stop("s2");
        cluster.HoldsCopies = true;
        cluster.Add();
        cluster.RunUntil(() => cluster.Moves.Any());
        cluster.Stop("s3");
        cluster.Start("s2", isWiped: true);
        cluster.HoldsCopies = false;
        cluster.Settle();
        cluster.AssertWhole(Orders, 3);
        cluster.AssertWhole("$meta", 3);
    }

    [Fact]
    public void A_drain_goes_by_the_configured_factor_before_the_catalog_has_it()
    {
        var cluster = new ModelCluster(seed: 3, 1);
        cluster.Create(Orders, 4, 3);
        cluster["s0"].Mode = AutopilotMode.Advise;
        foreach (var silo in (string[])[cluster.Add().Name, cluster.Add().Name])
        {
            var changes = ClusterPlanner.Admit(cluster.Catalog, silo, static _ => 3, Raft.Hosting.RaftErrors.Instance);
            cluster.Scene.Do(changes.Select(static change => new CatalogStep.Move(change)));
        }

        cluster.Settle();
        cluster["s0"].Mode = AutopilotMode.On;
        cluster.Start("s0");
        cluster.Drain("s2");
        cluster.Settle();
        Assert.Empty(cluster.Moves);
    }

    [Fact]
    public void With_a_factor_of_one_a_cluster_is_drained_down_to_one_silo()
    {
        var cluster = Resting(3, factor: 1);
        cluster.Drain("s0");
        cluster.Drain("s1");
        cluster.Settle();
        Assert.Equal((0, 0), (cluster.LoadOf("s0"), cluster.LoadOf("s1")));
    }

    [Fact]
    public void The_checks_count_the_voters_that_a_move_of_votes_will_leave_or_make()
    {
        var cluster = Resting(3);
        var seen = cluster.Observe();
        void Report(string[] voters, string[] staying, int count) => Array.ForEach(["s0", "s1", "s2"], silo => seen[
                    silo
                ]
                    .Report!
                    .Facts
                    .Vote = new()
                {
                    Name = silo,
                    Voters = { voters },
                    Staying = { staying },
                    Candidates = { "s0", "s1", "s2" },
                    Count = count,
                    IsWorking = voters.Contains(silo),
                });
        bool MayGetVote() =>
            DepartureRules
                .WhyNotRemove(cluster.Catalog, seen, "s1")
                .Any(static why => why.Contains("a vote", StringComparison.Ordinal));

        Report(["s0", "s1", "s2"], ["s0"], count: 1);
        Assert.NotEmpty(DepartureRules.WhyNotStop(cluster.Catalog, seen, "s0", static _ => false));
        Assert.Empty(DepartureRules.WhyNotStop(cluster.Catalog, seen, "s1", static _ => false));
        Report(["s0"], ["s0"], count: 1);
        Assert.False(MayGetVote());
        Report(["s0"], ["s0"], count: 3);
        Assert.True(MayGetVote());
        Report(["s0"], ["s0"], count: 1);
        seen["s0"].Report!.Facts.Vote.Candidates.Remove("s0");
        Assert.True(MayGetVote());
        Report(["s0"], ["s0"], count: 1);
        seen["s0"].Report!.Facts.Failure = "its disk hangs";
        Assert.True(MayGetVote());
    }

    [Fact]
    public void A_holder_that_lacks_a_family_gets_none_of_it()
    {
        var cluster = Resting(3);
        cluster.Add().Factors.Clear();
        cluster.Settle();
        Assert.Empty(cluster.Stored);
        Assert.Contains("s3 gets no replicas of orders", cluster.Obstacles, StringComparison.Ordinal);
    }

    [Fact]
    public void Five_founders_are_drained_down_to_the_factor_and_no_further()
    {
        var cluster = new ModelCluster(seed: 5, 5, founders: 5);
        cluster.Create(Orders, 16, 3);
        cluster.Drain("s0");
        cluster.Drain("s1");
        cluster.Settle();
        Assert.Empty(DepartureRules.WhyNotRemove(cluster.Catalog, cluster.Observe(), "s0"));
        Assert.Empty(DepartureRules.WhyNotRemove(cluster.Catalog, cluster.Observe(), "s1"));
        cluster.Drain("s2");
        cluster.Settle();
        Assert.Equal(["it has 17 replicas"], DepartureRules.WhyNotRemove(cluster.Catalog, cluster.Observe(), "s2"));
        Assert.Contains("Start another holder", cluster.Obstacles, StringComparison.Ordinal);
    }

    [Fact]
    public void The_plan_names_the_pin_that_keeps_a_spare_replica_from_the_control_group()
    {
        var cluster = new ModelCluster(seed: 5, 5, founders: 5);
        cluster.Create(Orders, 4, 3);
        cluster.Scene.Do(new CatalogStep.Pin(CatalogGroups.MetaId, IsPinned: true));
        cluster.Drain("s0");
        cluster.Settle();
        Assert.Empty(cluster.Plan!.Obstacles);

        cluster.Add();
        cluster.Settle();
        Assert.Equal([CatalogGroups.MetaId], ClusterPlanner.FindLacking(cluster.Catalog, static _ => 3).Keys);
        Assert.Contains("only 4 of 5 replicas exist: they were placed", cluster.Obstacles, StringComparison.Ordinal);

        cluster.Scene.Do(new CatalogStep.Pin(CatalogGroups.MetaId, IsPinned: false));
        cluster.Settle();
        cluster.AssertWhole("$meta", 5);
        Assert.Empty(cluster.Plan!.Obstacles);
    }

    [Fact]
    public void A_silo_can_stop_only_while_every_group_and_the_membership_table_keep_a_majority()
    {
        var cluster = Resting(9, "abc");
        Assert.Empty(WhyNotStop("s0", working: "s0 s1 s2"));
        Assert.Contains(
            "only 1 of the 3 voters",
            Assert.Single(WhyNotStop("s0", working: "s0 s1")),
            StringComparison.Ordinal
        );
        Assert.Empty(WhyNotStop("s4", working: "s0 s1"));
        cluster.Stop("s3");
        Assert.Empty(WhyNotStop("s6", working: "s0 s1 s2"));
        Assert.Contains(
            "would have no majority",
            Assert.Single(WhyNotStop("s4", working: "s0 s1 s2")),
            StringComparison.Ordinal
        );

        IEnumerable<string> WhyNotStop(string silo, string working)
        {
            var seen = cluster.Observe();
            foreach (var report in seen.Silos.Values.Select(static other => other.Report).OfType<SiloReport>())
            {
                report.Facts.Vote = new()
                {
                    Name = report.Silo,
                    Voters = { "S0", "s1", "s2" },
                    IsWorking = working.Split(' ').Contains(report.Silo),
                };
            }

            return DepartureRules.WhyNotStop(cluster.Catalog, seen, silo, static _ => false);
        }
    }

    [Fact]
    public void The_catalog_keeps_the_last_events_and_a_saved_one_has_all_that_the_planner_recorded()
    {
        var cluster = Resting(3, "abc", groups: 512);
        cluster.MovesPerSilo = 32;
        cluster.Configure(Orders, 2);
        cluster.Settle();
        cluster.Stop("s2");
        cluster.RunUntil(() => cluster.Scene["s2"].IsDead);
        cluster.Scene.Do(new CatalogStep.Pin(CatalogGroups.MetaId, IsPinned: true));
        var read = MetaCodec.ReadCatalog(MetaCodec.EncodeSaved(cluster.Catalog));
        Assert.Equal(
            cluster
                .Stored.TakeLast(PlanEvent.Kept)
                .Select(static one => (DateTimeOffset.UnixEpoch + one.At, one.Step.Kind, one.Step.ToString())),
            read.Events.Select(static step => (step.Time, step.Kind, step.ToString()))
        );
        Assert.Equal(cluster.Catalog.Silos.ToArray(), read.Silos.ToArray());
        Assert.Equal(new FamilyTarget(Orders, 2, 3), Assert.Single(read.Targets));
        Assert.True(read.PlacementOf(CatalogGroups.MetaId)!.IsPinned);
    }

    [Fact]
    public void A_replica_that_was_removed_or_has_lost_its_store_is_never_kept()
    {
        var cluster = Resting(4);
        var group = new RaftGroupId(Orders, 0);
        var first = cluster.Catalog.PlacementOf(group)!.StayingOn("s0")!.Replica;
        cluster.Start("s0", isWiped: true);
        var leave = new CatalogStep.Move(new PlacementChange(group, [], ["s0"]));
        Assert.NotNull(cluster.Scene.Apply(new CatalogChange(null, [leave, new CatalogStep.Keep(group, first)])));
        cluster.Settle();
        Assert.NotNull(cluster.Scene.Apply(new CatalogChange(null, [leave, new CatalogStep.Keep(group, first)])));
    }

    [Fact]
    public void A_catalog_below_the_level_of_the_autopilot_refuses_its_steps()
    {
        var scene = new CatalogScene(level: FeatureLevels.Holders);
        scene.Start("db-0");
        Assert.NotNull(scene.Apply(new CatalogChange(null, [new CatalogStep.Locate("db-0", "a")])));
        Assert.Equal(
            AutopilotMode.Advise,
            PlacementSettings.Default.ModeIn(MetaCodec.ReadGenesis(MetaCodec.Encode(scene.Genesis)))
        );
    }

    private static ModelCluster Resting(int silos, string zones = "", int groups = 24, int factor = 3)
    {
        var cluster = new ModelCluster(seed: silos, silos, zones);
        cluster.Create(Orders, groups, factor);
        cluster.Settle();
        cluster.Stored.Clear();
        return cluster;
    }
}

using Orleans.Raft.Cluster;
using Orleans.Raft.Wire;
using Xunit;

namespace Orleans.Raft.Tests.Hosting;

/// <summary>Which groups the planner splits, in model clusters whose groups finish a split in a few rounds.</summary>
public sealed class SplitRuleTests
{
    private const string Orders = "orders";

    private readonly ModelCluster _cluster = new(seed: 1, silos: 4);

    private CatalogFamily Family => _cluster.Catalog.FamilyOf(Orders)!;

    [Theory]
    [InlineData(2, 16)]
    [InlineData(3, 7)]
    public void Groups_split_evenly_until_there_are_as_many_as_configured_and_never_merge(int first, int raised)
    {
        Create(first, configured: raised);
        _cluster.Settle();
        var widths = Family.Slots().Select(static slots => slots.Count).ToArray();
        Assert.Equal((raised, SlotMap.Count), (widths.Length, widths.Sum()));
        Assert.InRange(widths.Max(), 1, raised == 16 ? 256 : (2 * widths.Min()) + 1);
        _cluster.AssertWhole(Orders, 3);
        _cluster.AssertEven(Orders);

        Configure(first + 1);
        _cluster.Settle();
        Assert.Equal(raised, Family.Count);
        Assert.Contains($"Groups = {first + 1} is ignored", _cluster.Obstacles, StringComparison.Ordinal);
    }

    [Fact]
    public void Nothing_splits_while_holders_differ_or_in_a_rolling_restart_that_is_rolled_back()
    {
        Create(2, configured: 2);
        _cluster.Settle();
        _cluster["s0"].Splitting[Orders] = new() { Groups = 8 };
        _cluster.Settle();
        Assert.Contains("8 on s0", _cluster.Obstacles, StringComparison.Ordinal);
        _cluster.Stop("s1");
        _cluster.Start("s1");
        Configure(8);
        _cluster.Run(ModelCluster.SettleTime / 2);
        Configure(2);
        _cluster.Settle();
        Assert.Empty(Family.Splits);
    }

    [Fact]
    public void With_Advise_only_an_operator_splits_a_group()
    {
        _cluster["s2"].Mode = AutopilotMode.Advise;
        Create(2, configured: 4);
        _cluster.Settle();
        Assert.Contains(_cluster.Plan!.Steps, static step => step.Event.Kind is StepKind.Split);
        Assert.Empty(Family.Splits);
        _cluster.Scene.Do([.. Request(1).Step!.Steps]);
        Assert.Equal(SlotRange.Of(3072, 4095), Assert.Single(Family.Splits).Slots);
        var again = SplitRule.Request(new ObservedCluster(_cluster.Catalog, _cluster.Leader.Seen), new(Orders, 1));
        Assert.Contains("under way", again.Obstacle, StringComparison.Ordinal);
    }

    [Fact]
    public void A_split_that_is_under_way_reserves_room_for_its_copy()
    {
        Create(1, configured: 1);
        _cluster.Settle();
        _cluster.Scene.Do([.. Request(0).Step!.Steps]);
        var picture = new ObservedCluster(_cluster.Catalog, _cluster.Leader.Seen);
        var source = picture.Groups.Single(static group => group.Id == new RaftGroupId(Orders, 0));
        Assert.NotEqual(0, source.Bytes);
        Assert.All(source.Staying, silo => Assert.Equal(source.Bytes / 2, silo.PendingBytes));
    }

    [Theory]
    [InlineData(4, 5L << 30, 8)]
    [InlineData(4, 3L << 30, 4)]
    [InlineData(1, 1L << 30, 4)]
    [InlineData(1, 60L << 20, 1)]
    public void A_group_splits_above_MaxGroupBytes_and_above_64_MiB_while_holders_outnumber_groups(
        int groups,
        long bytesEach,
        int expected
    )
    {
        _cluster.BytesPerSlot = bytesEach * groups / SlotMap.Count;
        Create(groups, configured: groups);
        _cluster.Settle();
        Assert.Equal(expected, Family.Count);
    }

    [Fact]
    public void A_size_that_was_measured_before_a_split_causes_no_other()
    {
        (_cluster.BytesPerSlot, _cluster.MeasuredSlots) = (5L << 20, 1024);
        Create(4, configured: 4);
        _cluster.Settle();
        Assert.Equal(8, Family.Count);
    }

    [Fact]
    public void Loops_that_stay_busy_after_each_split_are_split_only_as_far_as_there_are_cores()
    {
        _cluster.Busy = new() { Percent = 90, Seconds = 18 };
        Create(4, configured: 4);
        _cluster.Settle();

        // Four silos have room for eight replicas each, and four splits begin at once.
        Assert.InRange(Family.Count, 10, 15);
        Assert.Contains(_cluster.Stored, static one => one.Step.Reason.Contains("busy for 90 % of the last 18 s"));
    }

    [Theory]
    [InlineData(false, 4)]
    [InlineData(true, 1)]
    public void A_starved_leader_is_split_only_for_a_holder_that_could_take_a_half(bool areAllStarved, int expected)
    {
        _cluster.Busy = new() { IsStarved = true };
        _cluster.Silos.ToList().ForEach(silo => silo.LacksProcessors = areAllStarved);
        Create(1, configured: 1);
        _cluster.Settle();
        Assert.Equal(expected, Family.Count);
    }

    [Fact]
    public void A_load_that_was_measured_before_a_split_causes_no_other()
    {
        (_cluster.Busy, _cluster.MeasuredSlots) = (new(), SlotMap.Count);
        Create(1, configured: 1);
        _cluster.Settle();
        Assert.Equal(2, Family.Count);
    }

    [Theory]
    [InlineData("all is as it must be", 6, 8, 1, 1, 0, 0, 0, true)]
    [InlineData("it has not lasted", 5, 8, 1, 1, 0, 0, 0, false)]
    [InlineData("the loop has time left", 6, 6, 1, 1, 0, 0, 0, false)]
    [InlineData("one half has the work", 6, 8, 3, 1, 0, 0, 0, false)]
    [InlineData("batches or queries of an index are the work", 6, 8, 1, 1, 2, 0, 0, false)]
    [InlineData("the code is not optimized yet", 6, 8, 1, 1, 0, 0, 0.3, false)]
    [InlineData("its silo alone lacks processors", 6, 2, 1, 1, 0, 1, 0, true)]
    [InlineData("its silo lacks them now and then", 6, 2, 1, 1, 0, 0.4, 0, false)]
    [InlineData("something else takes the processors", 6, 1, 1, 1, 0, 1, 0, false)]
    public void A_leader_calls_for_a_split_if_both_halves_keep_its_loop_or_its_silo_busy(
        string state,
        int windows,
        int busy,
        int lower,
        int upper,
        int other,
        double crowded,
        double compiling,
        bool isDue
    )
    {
        var second = TimeSpan.FromSeconds(1);
        var work = new Replication.LoopWork(
            busy * second,
            lower * second,
            upper * second,
            (lower + upper + other) * second
        );
        var window = new LoadWindow(10 * second, work, Starved: 0) { Crowded = crowded, Compiling = compiling };
        var verdict = GroupLoads.Judge(Enumerable.Repeat(window, windows));
        Assert.True(isDue == verdict is not null, state);
    }

    [Theory]
    [InlineData(-1, 3, null, false, 1)]
    [InlineData(-1, 5, null, false, 5)]
    [InlineData(-1, 3, null, true, 3)]
    [InlineData(-1, 3, "it has a backing storage", false, 16)]
    [InlineData(7, 3, null, false, 7)]
    public void A_new_family_has_one_group_unless_its_holders_its_grains_or_its_options_call_for_more(
        int groups,
        int holders,
        string? refusal,
        bool placesGrains,
        int expected
    )
    {
        var family = new FamilySettings(Orders, groups, 3, TimeSpan.Zero, static _ => new())
        {
            Splitting = new(() => groups, refusal) { PlacesGrains = () => placesGrains },
        };
        Assert.Equal(expected, family.FirstGroups(holders));
    }

    // Release 0.7.0 begins with a group for each holder.
    [Theory]
    [InlineData(1, 1, 3, false, 1)]
    [InlineData(1, 1, 3, true, 3)]
    [InlineData(3, 1, 4, false, 4)]
    [InlineData(3, 3, 3, false, 3)]
    [InlineData(3, 3, 5, false, 5)]
    [InlineData(3, 2, 5, false, 2)]
    [InlineData(4, 1, 5, false, 1)]
    public void A_family_whose_number_the_cluster_chose_follows_its_holders_once_one_group_can_not_use_them_all(
        int founders,
        int first,
        int holders,
        bool placesGrains,
        int expected
    )
    {
        var cluster = new ModelCluster(seed: 1, founders);
        cluster.Create(Orders, first, 3);
        while (cluster.Silos.Count() < holders)
        {
            cluster.Add();
        }

        foreach (var silo in cluster.Silos)
        {
            silo.Splitting[Orders] = new() { Groups = FamilySettings.AutomaticGroups, PlacesGrains = placesGrains };
        }

        cluster.Settle();
        Assert.Equal(expected, cluster.Catalog.FamilyOf(Orders)!.Count);
        cluster.AssertEven(Orders);
    }

    [Fact]
    public void Own_groups_a_backing_storage_and_older_binaries_rule_splits_out()
    {
        _cluster.Create(Orders, 2, 3);
        _cluster.Settle();
        Assert.Contains("only groups of grain states", Request(0).Obstacle, StringComparison.Ordinal);

        Configure(4);
        _cluster["s3"].Splitting[Orders].Refusal = "it has a backing storage";
        _cluster.Settle();
        Assert.Contains("on s3, it has a backing storage", _cluster.Obstacles, StringComparison.Ordinal);
        Assert.True(Request(0).IsLasting);
        Assert.Empty(Family.Splits);

        Configure(4);
        var older = _cluster.Catalog with { FeatureLevel = FeatureLevels.Autopilot };
        Assert.NotNull(CatalogChanges.TryApply(ref older, new(null, Request(0).Step!.Steps), older.Version + 1));
    }

    private (PlannedStep? Step, string? Obstacle, bool IsLasting) Request(int index) =>
        SplitRule.Request(new ObservedCluster(_cluster.Catalog, _cluster.Observe()), new(Orders, index));

    private void Create(int groups, int configured)
    {
        _cluster.Create(Orders, groups, 3);
        Configure(configured);
    }

    private void Configure(int groups) =>
        _cluster.Silos.ToList().ForEach(silo => silo.Splitting[Orders] = new() { Groups = groups });
}

using Orleans.Raft.Cluster;
using Orleans.Raft.Hosting;
using Orleans.Raft.Wire;
using Xunit;

namespace Orleans.Raft.Tests.Hosting;

/// <summary>Which silos are holders, and what the planners make of that.</summary>
public sealed class HoldersTests
{
    private const string Founders = "db-0 db-1 db-2";
    private static readonly RaftGroupId Orders = new("orders", 0);
    private CatalogScene _scene = new();

    [Theory]
    [InlineData("db-0", null, "", true)]
    [InlineData("db-0", false, "", false)]
    [InlineData("db-7", null, "", false)]
    [InlineData("db-7", false, "db-7", false)]
    [InlineData("web-1", true, "", true)]
    [InlineData("web-1", null, "WEB-1", true)]
    public void A_silo_is_a_holder_by_its_settings_and_not_by_its_name(
        string silo,
        bool? option,
        string voter,
        bool isHolder
    )
    {
        var settings = Fakes.Silo(silo) with
        {
            Placement = () => new() { HoldsReplicas = option },
            HasConfiguredDirectory = true,
            Voters = [voter],
        };
        _scene.Start(silo, HolderSetting.Unknown);
        _scene.Start(silo, Holders.SettingOf(settings, _scene.Catalog, hasReplicas: false));
        Assert.Equal(isHolder, Holders.Includes(_scene[silo]));
    }

    [Theory]
    [InlineData("db-7", true, true, true)]
    [InlineData("db-7", true, false, false)]
    [InlineData("db-7", false, true, false)]
    [InlineData("db7", true, true, false)]
    public void A_silo_that_its_name_has_made_a_holder_stays_one_while_it_has_replicas(
        string silo,
        bool wasHolder,
        bool hasReplicas,
        bool isHolder
    )
    {
        var settings = Fakes.Silo(silo) with { HasConfiguredDirectory = true };
        _scene.Start(silo, wasHolder ? HolderSetting.Holds : HolderSetting.None);
        _scene.Start(silo, Holders.SettingOf(settings, _scene.Catalog, hasReplicas));
        Assert.Equal(isHolder, Holders.Includes(_scene[silo]));
    }

    [Fact]
    public void A_voter_is_no_holder_where_other_silos_are_the_initial_ones()
    {
        var settings = Fakes.Silo("arbiter") with { Voters = ["arbiter"], InitialSilos = Founders.Split(' ') };
        Assert.Equal(HolderSetting.None, Holders.SettingOf(settings, _scene.Catalog, hasReplicas: false));
    }

    [Fact]
    public void An_added_silo_is_a_holder_through_restarts_until_it_is_removed_and_one_that_declines_is_not_added()
    {
        _scene.Start("extra");
        Admit("extra");
        _scene.Start("extra");
        Assert.True(Holders.Includes(_scene["extra"]));
        Retire("extra");
        _scene.Start("extra", HolderSetting.Holds);
        Assert.False(Holders.Includes(_scene["extra"]));

        _scene.Start("web", HolderSetting.Declines);
        Assert.Contains(
            "HoldsReplicas is false",
            Assert.Throws<RaftException>(() => Admit("web")).Message,
            StringComparison.Ordinal
        );
    }

    [Fact]
    public void A_new_family_is_placed_on_holders_only_and_also_on_one_that_is_dead()
    {
        _scene.Start("web-a");
        _scene.Start("db-3", HolderSetting.Holds);
        Assert.Equal("db-0 db-1 db-2 db-3", PlanFamily(knows: static silo => silo is not ("db-1" or "web-a")));
    }

    [Fact]
    public void A_new_family_waits_for_absent_holders_without_replicas_and_then_goes_without_them()
    {
        _scene = new CatalogScene("db-0");
        _scene.Start("db-1", HolderSetting.Holds);
        _scene.Start("db-2", HolderSetting.Holds);
        Assert.StartsWith(
            "db-1, db-2 may only be restarting",
            PlanFamily([(_scene["db-1"], true), (_scene["db-2"], false)]),
            StringComparison.Ordinal
        );
        Assert.Equal("db-0", PlanFamily([(_scene["db-1"], true), (_scene["db-2"], true)]));
        Assert.Equal(Founders, PlanFamily([(_scene["db-2"], false)]));
    }

    [Fact]
    public void The_removal_of_a_silo_that_is_gone_completes_an_upgrade()
    {
        _scene = new CatalogScene(level: FeatureLevels.Floor);
        Array.ForEach(["db-0", "db-1", "web-a"], silo => _scene.Start(silo));
        Assert.Equal(FeatureLevels.Floor, _scene.Catalog.FeatureLevel);

        // The request of "silo remove".
        var changes = ClusterPlanner.Retire(_scene.Catalog, "db-2", static silo => silo != "db-2", RaftErrors.Instance);
        Assert.Null(_scene.Apply(new MetaCommand.Move { Changes = changes, Retire = "db-2" }));
        Assert.Equal(FeatureLevels.Known, _scene.Catalog.FeatureLevel);
        Assert.StartsWith("db-0 db-1", PlanFamily(), StringComparison.Ordinal);
    }

    [Fact]
    public void The_replicas_of_a_removed_silo_go_to_a_holder_although_workers_have_fewer()
    {
        _scene.Start("db-3", HolderSetting.Holds);
        _scene.Create("orders", 8, 3, $"{Founders} db-3");
        _scene.Start("web-a");
        Retire("db-0");
        Assert.DoesNotContain("web-a", CatalogGroups.Occupied(_scene.Catalog));
    }

    [Fact]
    public void A_removal_waits_for_a_holder_that_is_away_instead_of_using_a_worker()
    {
        _scene.Start("db-3", HolderSetting.Holds);
        _scene.Start("web-a");
        Assert.Throws<RaftBusyException>(() => Retire("db-0", away: "db-3"));
    }

    [Fact]
    public void Without_a_free_holder_the_newest_silo_takes_the_replicas_but_never_a_majority_of_them()
    {
        _scene.Create("orders", 8, 3, Founders);
        _scene.Start("web-a");
        _scene.Start("new-a");
        _scene.Start("web-b", HolderSetting.Declines);
        Retire("db-0");
        Assert.Equal(["db-1", "db-2", "new-a"], CatalogGroups.Occupied(_scene.Catalog).Order());

        _scene.Start("new-b");
        var refusal = Assert.Throws<RaftException>(() => Retire("db-1"));
        Assert.Contains("If new-b has a lasting volume, call AddSiloAsync", refusal.Message, StringComparison.Ordinal);
        Admit("new-a");
        Retire("db-1");
        Assert.Equal("db-2 new-a new-b", _scene.SilosOf("orders"));
    }

    [Fact]
    public void Holders_are_not_removed_until_a_worker_is_needed_for_a_majority()
    {
        _scene.Create("orders", 8, 3, Founders);
        _scene.Start("web-a");
        Retire("db-0");
        Assert.Contains(
            "no majority on holders",
            Assert.Throws<RaftException>(() => Retire("db-1")).Message,
            StringComparison.Ordinal
        );
        Retire("web-a");
        Retire("db-1");
        Assert.Equal("db-2", _scene.SilosOf("orders"));
    }

    [Fact]
    public void Replicas_that_an_earlier_release_put_on_workers_are_drained_and_not_passed_to_the_next_worker()
    {
        _scene = new CatalogScene("db-0");
        Array.ForEach(["web-a", "web-b", "web-c"], silo => _scene.Start(silo));
        _scene.Create("orders", 8, 3, "db-0 web-a web-b web-c");
        Array.ForEach(["web-a", "web-b", "web-c"], silo => Retire(silo));
        Assert.Equal(["db-0"], CatalogGroups.Occupied(_scene.Catalog));
    }

    [Fact]
    public void A_replica_that_is_placed_by_hand_follows_the_same_rule()
    {
        _scene.Create("orders", 1, 3, Founders);
        _scene.Start("web-a");
        _scene.Start("web-b");
        _scene.Start("web-c", HolderSetting.Declines);
        Assert.Throws<RaftException>(() => Place("web-c", "db-0"));
        Place("web-a", "db-0");
        Assert.Throws<RaftException>(() => Place("web-b", "db-1"));
        Place("db-0", "db-1");
        Assert.Equal("db-0 db-2 web-a", _scene.SilosOf("orders"));

        void Place(string add, string leave)
        {
            var change = new PlacementChange(Orders, [add], [leave]);
            ClusterPlanner.RequireHolders(_scene.Catalog, change, RaftErrors.Instance);
            _scene.Move([change]);
        }
    }

    [Fact]
    public void Added_silos_raise_the_control_group_to_the_configured_factor_with_the_families()
    {
        _scene.Create("orders", 8, 3, Founders);
        foreach (var silo in (string[])["a", "b", "c"])
        {
            _scene.Start(silo);
            Admit(silo, factor: 5);
        }

        Assert.Equal($"a b {Founders}", _scene.SilosOf("$meta"));
        Assert.Equal(5, ClusterPlanner.LargestFactor(_scene.Catalog));
    }

    [Fact]
    public void The_control_group_follows_a_family_with_five_copies_once_and_only_onto_holders_that_run()
    {
        _scene.Start("web-a");
        _scene.Start("db-3", HolderSetting.Holds);
        _scene.Start("db-4", HolderSetting.Holds);
        _scene.Create("carts", 2, 3, $"{Founders} db-3 db-4");
        Assert.Empty(ClusterPlanner.GrowControlGroup(_scene.Catalog, static _ => true));

        _scene.Create("orders", 2, 5, $"{Founders} db-3 db-4");
        Assert.Empty(ClusterPlanner.GrowControlGroup(_scene.Catalog, static silo => silo != "db-4"));
        _scene.Do(ClusterPlanner.GrowControlGroup(_scene.Catalog, static _ => true));
        Assert.Equal($"{Founders} db-3 db-4", _scene.SilosOf("$meta"));

        _scene.Move([new PlacementChange(CatalogGroups.MetaId, [], ["db-4"])]);
        Assert.Empty(ClusterPlanner.GrowControlGroup(_scene.Catalog, static _ => true));
    }

    [Fact]
    public void Five_thousand_workers_come_and_go_and_leave_nothing_in_the_catalog()
    {
        _scene.Create("orders", 8, 3, Founders);
        _scene.Start("db-3", HolderSetting.Holds);
        _scene.Start("db-4", HolderSetting.Holds);
        Retire("db-4");
        for (var i = 0; i < 5_000; i++)
        {
            _scene.Start(
                $"web-{i}",
                i % 2 == 0 ? HolderSetting.None : HolderSetting.Declines,
                level: 5 + (i % 3 == 0 ? 0 : 1)
            );
            _scene.Do(
                _scene
                    .Catalog.Silos.Where(silo => ClusterPlanner.IsForgotten(_scene.Catalog, silo))
                    .Select(static silo => new CatalogStep.Forget(silo.Silo))
            );
        }

        Assert.Equal([.. Founders.Split(' '), "db-3", "db-4"], _scene.Catalog.Silos.Select(static silo => silo.Silo));
        Assert.True(_scene["db-4"].IsRetired);
    }

    [Fact]
    public void A_holder_that_left_with_older_binaries_is_set_aside_so_that_the_level_rises()
    {
        _scene = new CatalogScene(level: FeatureLevels.Floor);
        _scene.Start("db-3", HolderSetting.Holds, FeatureLevels.Floor);
        Array.ForEach(Founders.Split(' '), silo => _scene.Start(silo));
        Assert.Equal(FeatureLevels.Floor, _scene.Catalog.FeatureLevel);
        Assert.True(ClusterPlanner.IsSetAside(_scene.Catalog, _scene["db-3"]));

        _scene.Apply(new MetaCommand.Move { Retire = "db-3", IsGone = true });
        Assert.Equal(FeatureLevels.Known, _scene.Catalog.FeatureLevel);
    }

    // The family's silos, or why it waits.
    private string PlanFamily((SiloBinding, bool)[]? absent = null, Func<string, bool>? knows = null)
    {
        var settings = new FamilySettings("orders", 8, 3, TimeSpan.Zero, static _ => new SumMachine());
        var (family, reason) = ClusterPlanner.PlanFamily(
            _scene.Catalog,
            settings,
            absent ?? [],
            knows ?? (static _ => true)
        );
        return reason ?? string.Join(' ', family!.Silos);
    }

    private void Admit(string silo, int factor = 3) =>
        _scene.Move(
            ClusterPlanner.Admit(_scene.Catalog, silo, _ => factor, RaftErrors.Instance),
            new CatalogStep.Admit(silo)
        );

    private void Retire(string silo, string away = "") =>
        _scene.Move(
            ClusterPlanner.Retire(_scene.Catalog, silo, other => other != away, RaftErrors.Instance),
            new CatalogStep.Retire(silo)
        );
}

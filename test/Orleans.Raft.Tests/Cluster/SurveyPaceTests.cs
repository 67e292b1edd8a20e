using Orleans.Raft.Cluster;
using Orleans.Raft.Wire;
using Xunit;

namespace Orleans.Raft.Tests.Hosting;

public sealed class SurveyPaceTests
{
    [Theory]
    [InlineData(5_000, 0)]
    [InlineData(30_000, 30)]
    [InlineData(1_000_000, 60)]
    public void The_rest_grows_with_the_replicas_up_to_a_minute(int replicas, int seconds) =>
        Assert.Equal(TimeSpan.FromSeconds(seconds), SurveyPace.RestAfter(replicas));

    [Fact]
    public void A_silo_rests_on_a_lack_only_if_it_has_lasted_in_an_unchanged_cluster_with_all_majorities()
    {
        var silo = new SiloBinding(new(1), "s1", Guid.NewGuid(), 1, default);
        var (pace, asked) = (new SurveyPace(), CatalogGroups.Begin(new Genesis(Guid.NewGuid(), [silo])));
        var restarted = asked with { Silos = [silo with { OpenCounter = 2 }] };
        var lack = CopyFindings.None with { UnderReplicated = [CatalogGroups.MetaId] };

        Assert.True(pace.MayRest(CopyFindings.None, asked, TimeSpan.Zero));
        Assert.False(pace.MayRest(lack, asked, TimeSpan.FromSeconds(30)));
        Assert.True(pace.MayRest(lack, asked, TimeSpan.FromSeconds(40)));
        Assert.False(
            pace.MayRest(lack with { WithoutMajority = [CatalogGroups.MetaId] }, asked, TimeSpan.FromSeconds(50))
        );
        Assert.False(pace.MayRest(lack, restarted, TimeSpan.FromSeconds(60)));
    }

    [Fact]
    public void A_rest_counts_only_against_a_silo_that_was_dead_before_and_after_it()
    {
        var silo = new SiloBinding(new(1), "s1", Guid.NewGuid(), 1, default);
        var (timers, catalog) = (new SiloTimers(), CatalogGroups.Begin(new Genesis(Guid.NewGuid(), [silo])));
        var (rest, occupied) = (TimeSpan.FromSeconds(30), new HashSet<string> { "s1" });
        Observations Round(bool isLateOneGone) =>
            new(
                new Dictionary<string, SiloObservation>
                {
                    ["s1"] = new(new SiloReport { Facts = new() { IsInService = true } }, IsGone: false),
                    ["dead"] = new(null, IsGone: true),
                    ["late"] = new(null, isLateOneGone),
                }
            );

        timers.Add(catalog, occupied, Round(isLateOneGone: false), TimeSpan.Zero);
        var seen = timers.Add(catalog, occupied, Round(isLateOneGone: true), rest, rest).Silos;

        Assert.Equal((rest, TimeSpan.Zero), (seen["dead"].DownFor, seen["late"].DownFor));
    }

    [Fact]
    public void A_restart_a_new_family_and_damage_end_a_rest_and_a_move_or_a_clean_audit_does_not()
    {
        var (silo, group) = (new SiloBinding(new(1), "s1", Guid.NewGuid(), 1, default), CatalogGroups.MetaId);
        var asked = CatalogGroups.Begin(new Genesis(Guid.NewGuid(), [silo]));
        var clean = new GroupAudit(group, AuditOutcome.Identical, default);
        Catalog[] changed =
        [
            asked with
            {
                Silos = [silo with { OpenCounter = 2 }],
            },
            asked with
            {
                Families = [new("orders", 1, 1, 1, ["s1"])],
            },
            asked with
            {
                Audits = asked.Audits.Add(group, clean with { Damaged = [new(1)] }),
            },
        ];

        Assert.All(changed, now => Assert.False(SurveyPace.IsUnchanged(asked, now)));
        Assert.True(
            SurveyPace.IsUnchanged(
                asked,
                asked with
                {
                    Placements = asked.Placements.Add(group, new(group, 3, [], [])),
                }
            )
        );
        Assert.True(SurveyPace.IsUnchanged(asked, asked with { Audits = asked.Audits.Add(group, clean) }));
    }
}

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
    public void A_restart_a_new_family_a_move_and_damage_end_a_rest_and_a_clean_audit_does_not()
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
                Placements = asked.Placements.Add(group, new(group, 3, [], [])),
            },
            asked with
            {
                Audits = asked.Audits.Add(group, clean with { Damaged = [new(1)] }),
            },
        ];

        Assert.All(changed, now => Assert.False(SurveyPace.IsUnchanged(asked, now)));
        Assert.True(SurveyPace.IsUnchanged(asked, asked with { Audits = asked.Audits.Add(group, clean) }));
    }
}

using Microsoft.Extensions.Diagnostics.HealthChecks;
using Orleans.Raft.Wire;
using Xunit;

namespace Orleans.Raft.Cluster.Tests.Failure;

/// <summary>Replicas that differ, on three silos, with no management call that changes anything.</summary>
[Trait("Suite", "Slow")]
[Trait("Pace", "Waiting")]
[Trait("Verdict", "Safety")]
public sealed class AuditTests
{
    private static readonly RaftGroupId Group = new(SiloSet.Family, 0);

    [Fact]
    public async Task A_leader_that_differs_is_rebuilt_in_place_under_load_and_three_that_differ_raise_an_alarm()
    {
        await using var scene = new DamageScene();
        await scene.StartAsync();
        var management = scene.Silos.Management(0);

        // Clean audits are no events, and let idle groups sleep.
        await Until.AsyncTrue(management.GetGroupsAsync, static groups =>
            groups.All(static one => IsIdentical(one.Audit))
        );
        await DamageScene.UntilAsync(() => scene.ReplicaOf(0, Group).IsAsleep);
        var idle = await management.GetGroupAsync(Group.Name, 0);
        var later = await Until.AsyncTrue(
            () => management.GetGroupAsync(Group.Name, 0),
            now => now.Audit!.Time > idle.Audit!.Time
        );
        Assert.Equal(idle.Committed, later.Committed);
        Assert.Empty(await management.GetEventsAsync());

        var leader = scene.Silos.Running.Single(silo => scene.ReplicaOf(silo, Group).IsLeader);
        await scene.ChangeRowAsync(leader, "k7", "wrong");
        await scene.WriteDuringAsync(leader, () => scene.BecomeRebuiltAsync(leader, Group, former: 3));
        await scene.AssertAllOnAsync(leader);
        var events = await management.GetEventsAsync();
        Assert.Equal(
            [RaftPlanStepKind.Damage, RaftPlanStepKind.Rebuild, RaftPlanStepKind.Rebuild],
            events.Select(static step => step.Kind)
        );
        var evidence = Assert.Single(Directory.GetFiles(scene.PathOf(leader, "damaged")));
        Assert.Contains(evidence, events[0].Reason);
        Assert.Matches("(?s)Key \"\\\\x10k7\".*begins \"wrong\".*d3Jvbmc=", await File.ReadAllTextAsync(evidence));

        await Until.AsyncTrue(() => management.GetGroupAsync(Group.Name, 0), static now => IsIdentical(now.Audit));
        await Task.WhenAll(scene.ChangeRowAsync(0, "k8", "one"), scene.ChangeRowAsync(1, "k8", "another"));
        var disputed = await Until.AsyncTrue(
            () => management.GetGroupAsync(Group.Name, 0),
            static now => now.Audit?.Result is RaftAuditResult.Disputed
        );
        await Until.AsyncTrue(
            () => management.GetGroupAsync(Group.Name, 0),
            now => now.Audit!.Time > disputed.Audit!.Time
        );
        var health = await scene.CheckHealthAsync(2);
        Assert.Equal(HealthStatus.Degraded, health.Status);
        Assert.Contains($"no majority agrees, in 1 group: {Group}", health.Description);
        Assert.Equal(RaftPlanStepKind.Dispute, Assert.Single((await management.GetEventsAsync()).Skip(3)).Kind);
        Assert.True(disputed.IsWhole);
    }

    [Fact]
    public async Task A_catalog_that_differs_and_a_row_on_which_the_state_machine_throws_are_rebuilt_too()
    {
        await using var scene = new DamageScene();
        await scene.StartAsync();
        var meta = CatalogGroups.MetaId;
        var leader = scene.Silos.Running.Single(silo => scene.ReplicaOf(silo, meta).IsLeader);
        var wrong = MetaCodec.Encode(new CatalogChange(null, [new CatalogStep.Pin(Group, IsPinned: true)]));
        await Until.AsyncTrue(
            () => scene.ReplicaOf(leader, meta).TryLookAsync((state, index) => state.Apply(new(1, index, 0), wrong)),
            static isApplied => isApplied
        );
        await scene.BecomeRebuiltAsync(leader, meta, former: 3);
        Assert.All(scene.Silos.Running, silo =>
            Assert.False(scene.RaftOf(silo).Catalog.Current!.PlacementOf(Group)!.IsPinned)
        );

        await scene.ChangeRowAsync(1, "often0", "!");
        await scene.WriteDuringAsync(0, () => scene.BecomeRebuiltAsync(1, Group, former: 3));
        await scene.AssertAllOnAsync(1);
    }

    private static bool IsIdentical(RaftGroupAudit? audit) => audit?.Result is RaftAuditResult.Identical;
}

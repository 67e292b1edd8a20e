using Microsoft.Extensions.Diagnostics.HealthChecks;
using Xunit;

namespace Orleans.Raft.Cluster.Tests.Failure;

/// <summary>Files of a data directory that are corrupt or gone, with no operator (docs/safety/damage.md#renewal).</summary>
[Trait("Suite", "Slow")]
[Trait("Pace", "Waiting")]
[Trait("Verdict", "Safety")]
public sealed class RenewalTests
{
    private static readonly RaftGroupId Group = new(SiloSet.Family, 0);

    [Fact]
    public async Task A_running_silo_renews_its_directory_after_a_flipped_bit_and_after_a_wipe_and_no_write_fails()
    {
        await using var scene = new DamageScene();
        await scene.StartAsync();
        var table = scene.FlipInTable(1);
        await scene.WriteDuringAsync(1, () => scene.BecomeRebuiltAsync(1, Group, former: 3));
        await scene.AssertAllOnAsync(1);
        var kept = Assert.Single(Directory.GetDirectories(scene.PathOf(1, "damaged")));
        Assert.True(File.Exists(Path.Combine(kept, "state", table)), table);
        await Until.AsyncTrue(scene.Silos.Management(0).GetEventsAsync, events =>
            events.Any(step => step is { Kind: RaftPlanStepKind.Damage, Silo: "s2" } && step.Reason.Contains(kept))
        );

        Directory.Move(scene.PathOf(2), scene.PathOf(2) + "-gone");
        await scene.WriteDuringAsync(0, () => scene.BecomeRebuiltAsync(2, Group, former: 4));
        await scene.AssertAllOnAsync(2);
        await Until.AsyncTrue(() => scene.CheckHealthAsync(2), static health => health.Status is HealthStatus.Healthy);
    }

    [Fact]
    public async Task A_silo_that_starts_with_a_corrupt_file_or_without_its_state_comes_back_without_an_audit()
    {
        await using var scene = new DamageScene(interval: TimeSpan.FromDays(1));
        await scene.StartAsync();
        await scene.Silos.StopAsync(1);
        scene.FlipInLog(1);
        await scene.Silos.StartAsync(1);
        await scene.BecomeRebuiltAsync(1, Group, former: 3);
        await scene.AssertAllOnAsync(1);

        await scene.Silos.StopAsync(2);
        Directory.Delete(scene.PathOf(2, "state"), recursive: true);
        await scene.Silos.StartAsync(2);
        await scene.BecomeRebuiltAsync(2, Group, former: 4);
        await scene.AssertAllOnAsync(2);
        var evidence = Directory.GetFiles(scene.PathOf(2, "damaged"), "*pairs-0.txt");
        Assert.Contains("its state is lost", await File.ReadAllTextAsync(Assert.Single(evidence)));

        await scene.Silos.StopAsync(1);
        scene.FlipInTable(1);
        await scene.Silos.StartAsync(1);
        await scene.BecomeRebuiltAsync(1, Group, former: 5);
        await scene.AssertAllOnAsync(1);
    }

    [Fact]
    public async Task Two_of_three_silos_that_are_damaged_keep_their_files_and_so_does_one_with_the_state_of_another()
    {
        await using var scene = new DamageScene();
        await scene.StartAsync();
        scene.FlipInLog(0);
        scene.FlipInLog(1);
        foreach (var silo in (int[])[0, 1])
        {
            await Until.AsyncTrue(
                () => scene.CheckHealthAsync(silo),
                static health => health.Description!.Contains("stays because without this silo")
            );
            Assert.False(Directory.Exists(scene.PathOf(silo, "damaged")));
        }

        await scene.AssertAllOnAsync(0);
        await scene.Silos.StopAsync(1);
        await scene.Silos.StopAsync(2);
        Directory.Delete(scene.PathOf(2, "state"), recursive: true);
        Directory.Move(scene.PathOf(1, "state"), scene.PathOf(2, "state"));
        var failure = await Assert.ThrowsAsync<CorruptionException>(() => scene.Silos.StartAsync(2));
        Assert.True(failure.IsForeign, failure.Message);
    }

    [Fact]
    public async Task A_single_silo_reports_the_damage_keeps_its_files_and_does_not_start_on_them()
    {
        await using var scene = new DamageScene(count: 1);
        await scene.StartAsync();
        var segment = scene.FlipInLog(0);
        var health = await Until.AsyncTrue(
            () => scene.CheckHealthAsync(0),
            health =>
                health.Description!.Contains("stays because the cluster has no other silo")
                && health.Description.Contains(segment)
        );
        Assert.Equal(HealthStatus.Degraded, health.Status);
        await scene.AssertAllOnAsync(0);

        await scene.Silos.StopAsync(0);
        await Assert.ThrowsAsync<CorruptionException>(() => scene.Silos.StartAsync(0));
        Assert.False(Directory.Exists(scene.PathOf(0, "damaged")));
    }
}

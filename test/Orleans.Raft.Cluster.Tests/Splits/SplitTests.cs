using Microsoft.Extensions.DependencyInjection;
using Orleans.Configuration;
using Orleans.Hosting;
using Orleans.Raft.Cluster.Tests.Backups;
using Orleans.Raft.Hosting;
using Orleans.Raft.Wire;
using Orleans.Runtime;
using Xunit;

namespace Orleans.Raft.Cluster.Tests.Splits;

/// <summary>Splits on silos in this process.</summary>
[Trait("Pace", "Light")]
[Trait("Verdict", "Safety")]
public sealed class SplitTests
{
    private const string Provider = BackupScene.Provider;
    private const int States = 200;

    // s3 stops before a row is copied, and the states then change in the new group. s4 has no replica of either group.
    [Theory]
    [InlineData(3, new[] { 2 }, "x")]
    [InlineData(4, new[] { 2, 3 }, "x")]
    [InlineData(4, new[] { 0, 3 }, "y")]
    public async Task A_split_keeps_the_rows_while_a_replica_is_away_and_goes_on_after_a_recovery_of_the_cluster(
        int silos,
        int[] survivors,
        string kept
    )
    {
        var hold = new CopyHold();
        await using var scene = new BackupScene(silos, groups: 1, (orleans, _) => hold.AddTo(orleans), isOnDisk: true);
        await scene.StartAsync();
        await scene.WriteAsync(0, States, "x");
        await scene.Silos.Management(0).SplitGroupAsync(Provider, 0);
        await Until.AsyncTrue(() => StatusAsync(scene, 0), static one => one.Progress.Stage is SplitStage.Sending);
        await scene.Silos.BecomeWholeAsync(Provider);
        await scene.Silos.StopAsync(2);
        hold.Release();
        await Until.AsyncTrue(() => StatusAsync(scene, 1), static target => !target.IsPending);
        await scene.WriteAsync(1, States, "y");
        await Until.AsyncTrue(scene.Silos.Management(0).GetPlanAsync, static plan =>
            plan.Obstacles.Any(static one => one.Reason.Contains("until s3 has returned", StringComparison.Ordinal))
        );
        Assert.Equal(SplitStage.Sealed, (await StatusAsync(scene, 0)).Progress.Stage);

        await scene.Silos.StopTogetherAsync([.. scene.Silos.Running]);
        await scene.RecoverAsync(survivors);
        await scene.Silos.StartAsync(survivors);
        await Until.AsyncTrue(() => StatusAsync(scene, 1, survivors[0]), static target => !target.IsPending);
        await scene.AssertHasAsync(survivors[^1], States, kept);
        await scene.WriteAsync(survivors[^1], States, "z");
        await scene.AssertHasAsync(survivors[0], States, "z");
        Assert.Equal(SlotMap.Count / 2, (await StatusAsync(scene, 0, survivors[0])).Count);
    }

    [Fact]
    public async Task A_provider_that_has_or_had_a_backing_storage_and_groups_of_the_application_refuse_with_a_reason()
    {
        string? backing = "memory";
        await using var scene = new BackupScene(1, groups: 1, isOnDisk: true, more: (orleans, _) =>
            orleans
                .AddMemoryGrainStorage("memory")
                .AddRaftGrainStorage("backed", options => (options.Groups, options.BackingStorageName) = (1, backing))
                .AddRaftGroup<KeyValueMachine>(SiloSet.Family, options => options.Groups = 1)
        );
        await scene.StartAsync();
        await AssertRefusedAsync("backed", "BackingStorageName");
        await AssertRefusedAsync(SiloSet.Family, "only groups of");
        await scene.WriteAsync(0, States, "x", "backed");

        await scene.Silos.StopAsync(0);
        backing = null;
        await scene.StartAsync();
        await AssertRefusedAsync("backed", "has had a backing storage");

        async Task AssertRefusedAsync(string family, string reason)
        {
            await scene.Silos.BecomeWholeAsync(family);
            var error = await Assert.ThrowsAsync<RaftException>(() =>
                scene.Silos.Management(0).SplitGroupAsync(family, 0)
            );
            Assert.Contains(reason, error.Message, StringComparison.Ordinal);
        }
    }

    [Fact]
    [Trait("Suite", "Quick")]
    public async Task A_silo_does_not_start_with_a_backing_storage_for_a_provider_that_has_been_split()
    {
        string? backing = null;
        await using var scene = new BackupScene(1, groups: 1, isOnDisk: true, more: (orleans, _) =>
            orleans
                .AddMemoryGrainStorage("memory")
                .Services.Configure<RaftGrainStorageOptions>(Provider, options => options.BackingStorageName = backing)
        );
        await scene.StartAsync();
        await scene.WriteAsync(0, States, "x");
        await SplitAsync(scene, 0);

        await scene.Silos.StopAsync(0);
        backing = "memory";
        var refusal = await Assert.ThrowsAsync<OrleansConfigurationException>(() => scene.Silos.StartAsync(0));
        Assert.Contains(
            "have been split, and the provider has a backing storage",
            refusal.Message,
            StringComparison.Ordinal
        );

        // Orleans does not close the port of a silo whose start has failed.
        scene.Silos.MoveAll();
        backing = null;
        await scene.StartAsync();
        await scene.AssertHasAsync(0, States, "x");
    }

    private static CatalogFamily FamilyOf(BackupScene scene, int silo) =>
        scene.Silos[silo].GetRequiredService<LocalRaft>().Groups.Find(Provider)!;

    private static async Task SplitAsync(BackupScene scene, int index)
    {
        var target = await scene.Silos.Management(0).SplitGroupAsync(Provider, index);
        await Until.AsyncTrue(
            () => Task.FromResult(FamilyOf(scene, 0)),
            family => family.Count > target && !family.Unfinished.Any()
        );
    }

    private static async Task<SplitAnswer> StatusAsync(BackupScene scene, int index, int silo = 0)
    {
        var group = scene.Silos[silo].GetRequiredService<IRaftGroupFactory>().GetGroup(Provider, index);
        return SplitCodec.ReadAnswer(await group.ReadAsync(SplitCodec.Status, RaftReadOptions.Linearizable, default));
    }
}

using Orleans.Raft.Storage.Backup;
using Xunit;

namespace Orleans.Raft.ClusterSimulation;

/// <summary>A backup is deleted just as its writer stores the manifest, as by a silo that takes the writer for gone.</summary>
internal static class DeletionScenarios
{
    private const string Name = "nightly";

    [Scenario(Seeds = 1)]
    public static Task A_backup_that_was_deleted_just_before_its_manifest_fails(World world) =>
        RaceAsync(world, isWriterFirst: false);

    [Scenario(Seeds = 1)]
    public static Task A_slow_deletion_also_removes_a_manifest_that_was_written_meanwhile(World world) =>
        RaceAsync(world, isWriterFirst: true);

    private static async Task RaceAsync(World world, bool isWriterFirst)
    {
        var sink = new SimSink(world);
        var cluster = new SimCluster(world, new Mix { Silos = 1, Founders = 1 }, sink);
        await Health.AwaitAsync(cluster);
        var isAtManifest = false;
        sink.Delay = (access, file) =>
        {
            var isManifest = (access, file) is (SinkAccess.Write, BackupManifest.Complete);
            var isLatePart =
                isWriterFirst && access is SinkAccess.Delete && file.EndsWith(".bak", StringComparison.Ordinal);
            isAtManifest |= isManifest;
            return world.WaitAsync(
                Seconds(
                    isManifest ? 5
                    : isLatePart ? 10
                    : 0
                )
            );
        };

        var writing = cluster.CallAsync(static silo =>
            silo.Services.GetRequiredService<IRaftBackups>().CreateAsync(Name)
        );
        await world.UntilAsync("the backup is not written", Seconds(30), () =>
            isAtManifest ? null : "it has no manifest"
        );
        await sink.DeleteBackupAsync(Name);

        Assert.Equal(isWriterFirst ? Outcome.Done : Outcome.Failed, await Outcomes.OfAsync(writing));
        Assert.Empty(await sink.ListAsync(default));
        cluster.Destroy();
    }
}

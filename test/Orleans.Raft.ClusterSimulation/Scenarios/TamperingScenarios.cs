using Orleans.Raft.Storage.Backup;
using Orleans.Storage;
using Xunit;

namespace Orleans.Raft.ClusterSimulation;

/// <summary>Someone can read and change the object store, and has no key (docs/safety/backups.md#backup-encryption).</summary>
internal static class TamperingScenarios
{
    private const string States = "1-states.bak";
    private const Work Incremental = Work.ScheduledBackups | Work.Increments;

    [Scenario(Seeds = 1)]
    public static async Task An_encrypted_backup_shows_no_pattern_and_is_rejected_with_another_manifest(World world)
    {
        var (backup, files) = await BackUpAsync(world, Work.Encryption, "s");
        var blocks = files[backup.Name, States].Chunk(16).Select(Convert.ToHexString).ToArray();
        Assert.Equal(blocks.Length, blocks.Distinct().Count());

        await BackupManifest.WriteAsync(
            files,
            backup with
            {
                Time = backup.Time.AddDays(1),
            },
            BackupManifest.Complete,
            default
        );
        await RequireRejectedAsync(world, files, backup.Name, "does not match its signature");
    }

    [Scenario(Seeds = 1)]
    public static async Task An_increment_is_not_restored_onto_a_backup_that_has_only_the_name_of_its_own(World world)
    {
        var (increment, files) = await BackUpAsync(world, Incremental, "s");
        await ReplaceAsync(world, files, increment.Increment!.Base, id: null);
        await RequireRejectedAsync(world, files, increment.Name, "another one has taken its place");
    }

    [Scenario(Seeds = 1)]
    public static async Task An_encrypted_increment_is_not_restored_onto_a_plain_backup_with_the_right_id(World world)
    {
        var (increment, files) = await BackUpAsync(world, Incremental | Work.Encryption, "s");
        await ReplaceAsync(
            world,
            files,
            increment.Increment!.Base,
            files.ManifestOf(increment.Increment.Base, BackupManifest.Complete).Id
        );
        await RequireRejectedAsync(world, files, increment.Name, "only one of the two is encrypted");
    }

    private static Mix MixOf(Work work) =>
        new()
        {
            Silos = 1,
            Founders = 1,
            Groups = 1,
            Work = work,
        };

    // A full backup, or an increment, of a cluster whose only state fills several chunks with one letter.
    private static async Task<(RaftBackup Backup, SimSink Files)> BackUpAsync(World world, Work work, string prefix)
    {
        var cluster = new SimCluster(world, MixOf(work), new SimSink(world), prefix);
        await Health.AwaitAsync(cluster);
        var state = new GrainState<Note>(new Note { Text = new string('x', 4 * CipherFormat.ChunkBytes) });
        await cluster.CallAsync(silo =>
            silo.Services.GetRequiredKeyedService<IGrainStorage>(SiloServices.Storage)
                .WriteStateAsync("note", GrainId.Create("note", "a"), state)
        );
        var name = cluster.Mix.HasIncrements
            ? (await new IncrementMonitor(cluster).NextAsync()).Name
            : (
                await cluster.CallAsync(static silo => silo.Services.GetRequiredService<IRaftBackups>().CreateAsync())
            ).Name;
        cluster.Destroy();
        return (cluster.Sink.ManifestOf(name, BackupManifest.Complete), cluster.Sink.CopyOf(name));
    }

    // Puts a plain backup of another cluster in the place of a full backup.
    private static async Task ReplaceAsync(World world, SimSink files, string name, Guid? id)
    {
        var (other, its) = await BackUpAsync(world, Work.None, "o");
        files[name, States] = its[other.Name, States];
        await BackupManifest.WriteAsync(
            files,
            other with
            {
                Name = name,
                Id = id ?? other.Id,
            },
            BackupManifest.Complete,
            default
        );
    }

    private static async Task RequireRejectedAsync(World world, SimSink files, string name, string reason)
    {
        var mix = MixOf(
            files.ManifestOf(name, BackupManifest.Complete).Encryption is null ? Work.None : Work.Encryption
        );
        var cluster = new SimCluster(world, mix with { WaitsForRestore = true }, files, prefix: "r");
        await Health.AwaitAsync(cluster);
        var error = await Assert.ThrowsAsync<InvalidDataException>(() =>
            cluster.CallAsync(silo => silo.Services.GetRequiredService<IRaftBackups>().RestoreAsync(name))
        );
        Assert.Contains(reason, error.Message, StringComparison.Ordinal);
        cluster.Destroy();
    }
}

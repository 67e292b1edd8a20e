using Orleans.Configuration;
using Orleans.Raft.Storage.Backup;
using Orleans.Raft.Storage.Metadata;
using Xunit;

namespace Orleans.Raft.ClusterSimulation;

/// <summary>Restores of more states than one chunk has, or one group should.</summary>
internal static class LargeRestoreScenarios
{
    private const string Backup = "b";
    private const int States = 100;

    private static readonly string Text = new('x', 1000);

    private static readonly RaftIndex<Note> ByLength = RaftIndex
        .For<Note>(GrainType.Create("note"), "note")
        .On("length", static note => note.Text.Length);

    [Scenario(Seeds = 1)]
    public static async Task A_restore_splits_first_and_writes_each_indexed_state_once(World world)
    {
        var files = await BackUpAsync(world);
        using var silos = await StartAsync(world, count: 1, maxGroupBytes: 64 << 10);
        var written = 0;
        silos.Cluster.Applied += (_, batch) =>
            written += batch.Rows.Count(static row =>
                row.Key is [StoredTags.ReplicaRows.User, StoredTags.StateRows.Record, .. var key]
                && key.AsSpan(2).StartsWith("note"u8)
            );
        await silos.Service<IRaftBackups>(0).RestoreAsync(Backup, files);

        var catalog = silos[0].Services.GetRequiredKeyedService<IRaftStorageCatalog>(SiloServices.Storage);
        Assert.Equal(States, await silos[0].Process.CallAsync(() => catalog.Query(ByLength).CountAsync()));
        await world.WaitAsync(Seconds(5));
        Assert.Equal((4, States), (silos.Cluster.Catalog!.FamilyOf(SiloServices.Storage)!.Count, written));
        var tags = await silos[0]
            .Process.CallAsync(() => catalog.ExportAsync().Select(static one => one.ETag).ToHashSetAsync().AsTask());
        Assert.Equal(States, tags.Count);

        // Only a batch gives versions such offsets.
        var isBatched = tags.Any(static tag =>
            Storage.Rows.RecordVersion.TryParse(tag, out var version) && version.Offset > States
        );
        Assert.True(isBatched);
    }

    [Scenario(Seeds = 1)]
    public static async Task A_restore_outlasts_a_lost_majority_and_continues_on_another_silo(World world)
    {
        var files = await BackUpAsync(world);
        using var silos = await StartAsync(world, count: 3);
        await InterruptAsync(silos, files);
        var noted = BackupPlace.MetadataOf(silos).Restore!.Checkpoint!.Window!.Written;
        var (first, hasEstimate) = (0L, false);
        var restore = RestoreAsync(silos, 2, files, report =>
        {
            hasEstimate |= report.TimeLeft > TimeSpan.Zero;
            if (first == 0)
            {
                first = report.Done;
                world.Outside.After(TimeSpan.Zero, silos.Cluster.Machines[0].Kill);
                world.Outside.After(TimeSpan.Zero, silos.Cluster.Machines[1].Kill);
            }
        });
        await silos.UntilAsync(() => first > 0);
        await world.WaitAsync(Seconds(45));
        await silos.StartAsync(0, 1);

        Assert.Equal(States, (await restore).Parts.Sum(static part => part.Records));
        Assert.InRange(first, noted + 1, States);
        Assert.True(hasEstimate);
        await silos.AssertHasAsync(0, States, Text);
    }

    [Scenario(Seeds = 1)]
    public static async Task A_restore_begins_again_if_its_checkpoint_is_of_another_history(World world)
    {
        var files = await BackUpAsync(world);
        using var silos = await StartAsync(world, count: 1);
        await InterruptAsync(silos, files);

        // Stands for a recovery that has lost records.
        await SetCheckpointAsync(silos, new(States, "earlier"));

        await silos.Service<IRaftBackups>(0).RestoreAsync(Backup, files);
        await silos.AssertHasAsync(0, States, Text);
    }

    [Scenario(Seeds = 1)]
    public static async Task A_restore_skips_nothing_of_a_window_with_other_records_or_another_order(World world)
    {
        var files = await BackUpAsync(world);
        foreach (var isOtherOrder in (bool[])[true, false])
        {
            using var silos = await StartAsync(world, count: 1);
            await InterruptAsync(silos, files);

            // Stands for a split since then, or for an earlier run on a silo with more room.
            var left = BackupPlace.MetadataOf(silos).Restore!.Checkpoint!;
            var window = isOtherOrder
                ? left.Window! with
                {
                    Order = "other",
                }
                : left.Window! with
                {
                    Records = States + 1,
                };
            await SetCheckpointAsync(silos, left with { Window = window with { Written = States } });

            await silos.Service<IRaftBackups>(0).RestoreAsync(Backup, files);
            await silos.AssertHasAsync(0, States, Text);
        }
    }

    [Scenario(Seeds = 1)]
    public static async Task A_restore_sorts_a_large_backup_in_windows_and_continues_within_one(World world)
    {
        const int states = 3 * States;
        var text = new string('x', 15_000);
        var files = await BackUpAsync(world, states, text);
        using var silos = await StartAsync(world, count: 1, maxGroupBytes: 4 << 20);

        // Each run continues where the one before has stopped, records one more chunk, and is interrupted.
        var last = new RestoreCheckpoint(0, "") { Window = new(0, "", 0) };
        while (last.Records == 0 || last.Window!.Written < 10)
        {
            await InterruptAsync(silos, files);
            var next = BackupPlace.MetadataOf(silos).Restore!.Checkpoint!;
            Assert.InRange(next.Records + next.Window!.Written - last.Records - last.Window!.Written, 1, 4);
            last = next;
        }

        Assert.InRange(last.Records + last.Window.Records, States, states - 1);
        var restored = await silos.Service<IRaftBackups>(0).RestoreAsync(Backup, files);
        Assert.Equal(states, restored.Parts.Sum(static part => part.Records));
        Assert.InRange(silos.Cluster.Catalog!.FamilyOf(SiloServices.Storage)!.Count, 2, 8);
        await silos.AssertHasAsync(0, states, text);
    }

    private static Task SetCheckpointAsync(Scene silos, RestoreCheckpoint checkpoint) =>
        silos[0]
            .Process.CallAsync(() =>
                silos[0]
                    .Services.GetRequiredService<BackupMetadataStore>()
                    .ChangeAsync(
                        notes => notes with { Restore = notes.Restore! with { Checkpoint = checkpoint } },
                        default
                    )
            );

    private static Task<IOException> InterruptAsync(Scene silos, SimSink files) =>
        Assert.ThrowsAsync<IOException>(() => RestoreAsync(silos, 0, files, static _ => throw new IOException()));

    private static Task<RaftBackup> RestoreAsync(
        Scene silos,
        int silo,
        SimSink files,
        Action<RaftBackupProgress> onWritten
    ) => silos.Service<IRaftBackups>(silo).RestoreAsync(Backup, files, progress: new Written(onWritten));

    private static async Task<SimSink> BackUpAsync(World world, int states = States, string? text = null)
    {
        using var source = await StartAsync(world, count: 1);
        await source.WriteAllAsync(0, states, text ?? Text);
        await source.Service<IRaftBackups>(0).CreateAsync(Backup);
        world.LimitDivisor = 256;
        return source.Cluster.Sink;
    }

    private static async Task<Scene> StartAsync(World world, int count, long maxGroupBytes = 1 << 30)
    {
        var silos = new Scene(world, count, orleans => orleans
                .AddRaft(raft =>
                    (raft.InitialSilos, raft.MaxGroupBytes, raft.Autopilot) = (
                        Scene.Names(count),
                        maxGroupBytes,
                        RaftAutopilotMode.On
                    )
                )
                .AddRaftGrainStorage(SiloServices.Storage, (RaftGrainStorageOptions options) =>
                {
                    (options.Groups, options.ReplicationFactor) = (1, count);
                    options.Indexes.Add(ByLength);
                }));
        await silos.StartAsync([.. Enumerable.Range(0, count)]);
        await silos.BecomeWholeAsync(SiloServices.Storage);
        return silos;
    }

    private sealed class Written(Action<RaftBackupProgress> onWritten) : IProgress<RaftBackupProgress>
    {
        public void Report(RaftBackupProgress value)
        {
            if (value.Message.StartsWith("Restoring", StringComparison.Ordinal))
            {
                onWritten(value);
            }
        }
    }
}

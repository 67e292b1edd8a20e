using System.Buffers;
using System.Collections.Concurrent;
using Orleans.Configuration;
using Orleans.Journaling;
using Orleans.Raft.Journaling;
using Orleans.Raft.Storage.Backup;
using Orleans.Raft.Storage.Metadata;
using Orleans.Raft.Storage.Records;
using Orleans.Raft.Storage.Streams;
using Xunit;

namespace Orleans.Raft.ClusterSimulation;

/// <summary>
/// A restore into a cluster that does not wait for it, so that grains, backups and other restores compete with it
/// (docs/safety/backups.md#restoring). The backup has one state, with the key 0 and the text "old".
/// </summary>
internal static class RestoreScenarios
{
    private const string Backup = "b";
    private const string Streams = "events";
    private const string States = "-states.bak";

    private static readonly RaftGroupId Group = new(SiloServices.UsualStorage, 0);

    [Scenario(Seeds = 1)]
    public static async Task Nothing_is_written_during_a_restore_even_by_callers_that_have_read_before(World world)
    {
        var files = await BackUpAsync(world);
        using var silos = await StartAsync(world, count: 1);
        var (state, services) = (await silos.ReadAsync(0, 1), silos[0].Services);
        var (restore, halt) = await RestoreUntilWritingAsync(silos, 0, files);

        await RequireRefusedAsync(() => silos.WriteAsync(0, 1, state), "is not complete");
        await RequireRefusedAsync(() => silos.ClearAsync(0, 1, state), "is not complete");
        await RequireRefusedAsync(() => silos[0].Process.CallAsync(AppendAsync), "is not complete");
        await RequireRefusedAsync(() => silos[0].Process.CallAsync(PublishAsync), "is not complete");
        halt.Release();
        await restore;
        await silos.AssertHasAsync(0, 1, "old");

        async Task AppendAsync() =>
            await services
                .GetRequiredKeyedService<RaftJournalStorage>(RaftJournalingHostingExtensions.DefaultName)
                .CreateStorage(new JournalId("one"))
                .AppendAsync(new ReadOnlySequence<byte>([1]), default);

        async Task PublishAsync()
        {
            var provider = services.GetRequiredKeyedService<StreamQueues>(Streams);
            var entry = provider.EntryOf(StreamId.Create("marks", "one"), []);
            await (await provider.FindAsync(default))[0]
                .AddAsync(QueueCommandKind.Append, entry, usesReserve: false, default);
        }
    }

    [Scenario(Seeds = 1)]
    public static async Task A_restore_is_refused_if_a_grain_has_written_during_its_verification(World world)
    {
        var files = await BackUpAsync(world);
        using var silos = await StartAsync(world, count: 1);
        var (restore, halt) = await RestoreUntilVerifyingAsync(silos, 0, files);

        await silos.WriteAsync(0, 0, "new");
        halt.Release();
        await RequireRefusedAsync(() => restore, "empty cluster");
        await silos.AssertHasAsync(0, 1, "new");
    }

    [Scenario(Seeds = 1)]
    public static async Task A_restore_waits_for_a_write_that_is_under_way_and_is_then_refused(World world)
    {
        var files = await BackUpAsync(world);
        using var silos = await StartAsync(world, count: 3);
        var (leader, state) = (silos.Cluster.LeaderOf(Group)!.Machine, await silos.ReadAsync(0, 0));
        var (restore, halt) = await RestoreUntilVerifyingAsync(silos, 0, files);

        silos.Cluster.Network.Lagging.UnionWith(
            silos.Cluster.Machines.Except([leader]).Select(static one => (one, Group))
        );
        state.State = new Note { Text = "new" };
        var write = silos.WriteAsync(leader.Number - 1, 0, state);
        halt.Release();
        await silos.UntilAsync(() => NoteOf(silos) is not null);
        await world.WaitAsync(Seconds(2));
        silos.Cluster.Network.Lagging.Clear();

        await write;
        await RequireRefusedAsync(() => restore, "empty cluster");
        await silos.AssertHasAsync(0, 1, "new");
    }

    [Scenario(Seeds = 1)]
    public static async Task A_restore_writes_only_when_a_silo_with_an_old_catalog_rejects_grains_too(World world)
    {
        var files = await BackUpAsync(world);
        using var silos = await StartAsync(world, count: 3);
        var (leader, follower) = LeaderAndFollowerOfCatalog(silos);
        silos.Cluster.Network.Lagging.Add((follower.Machine, CatalogGroups.MetaId));
        var restoring = RestoreUntilWritingAsync(silos, leader.Machine.Number - 1, files);
        await silos.UntilAsync(() => NoteOf(silos) is not null);
        await Task.WhenAny(restoring, world.WaitAsync(Seconds(3)));
        Assert.True(NoteOf(silos)!.Stage is RestoreStage.Closing || LedgerOf(follower).WhyClosed is not null);

        silos.Cluster.Network.Lagging.Clear();
        var (restore, halt) = await restoring;
        halt.Release();
        await restore;
    }

    [Scenario(Seeds = 1)]
    public static async Task A_restore_that_another_has_overtaken_does_not_replace_what_a_grain_wrote_since(World world)
    {
        var files = await BackUpAsync(world);
        using var silos = await StartAsync(world, count: 3);
        var (restore, halt) = await RestoreUntilWritingAsync(silos, 0, files);

        // Stands for a silo that is declared dead and does not learn of it.
        RunsOf(silos[0]).Clear();
        await silos.Service<IRaftBackups>(1).RestoreAsync(Backup, files);
        await silos.WriteAsync(1, 0, "new");
        halt.Release();
        await RequireRefusedAsync(() => restore, "Another restore has begun");
        await silos.AssertHasAsync(1, 1, "new");
    }

    [Scenario(Seeds = 1)]
    public static async Task An_overtaken_restore_begins_no_further_chunk(World world)
    {
        var files = await BackUpAsync(world);
        using var silos = await StartAsync(world, count: 1, static options => options.DeleteStateOnClear = true);
        var (restore, halt) = await RestoreUntilWritingAsync(silos, 0, files);
        RunsOf(silos[0]).Clear();
        await silos.Service<IRaftBackups>(0).RestoreAsync(Backup, files);
        await silos.ClearAsync(0, 0);
        halt.Release();
        await RequireRefusedAsync(() => restore, "Another restore has begun");
        Assert.False((await silos.ReadAsync(0, 0)).RecordExists);
    }

    [Scenario(Seeds = 1)]
    public static async Task An_overtaken_restore_revives_no_state(World world)
    {
        foreach (var isPurged in (bool[])[false, true])
        {
            var retention = Seconds(isPurged ? 1 : 3600);
            using var silos = await StartAsync(world, count: 1, options => options.ClearedStateRetention = retention);
            var (silo, approvals) = (silos[0], 0);
            var catalog = silo.Services.GetRequiredKeyedService<IRaftStorageCatalog>(SiloServices.Storage);
            await silos.WriteAsync(0, 0, "old");
            var saved = await silo.Process.CallAsync(() => catalog.ExportAsync().ToListAsync().AsTask());
            await silos.ClearAsync(0, 0);
            await (isPurged ? PurgeScenarios.PurgeAsync(silos.Cluster) : Task.CompletedTask);
            await silos.WriteAsync(0, 1, "new");

            await RequireRefusedAsync(() => silo.Process.CallAsync(RestoreAsync), "Another restore has begun");
            await silos.AssertHasAsync(0, 1, "new");

            approvals = 0;
            await silos.WriteAsync(0, 0, "new");
            await RequireRefusedAsync(() => silo.Process.CallAsync(RestoreAsync), "Another restore has begun");
            await silos.AssertHasAsync(0, 2, "new");

            // The run is overtaken after its preparation and its only chunk were approved.
            Task RestoreAsync() =>
                silo
                    .Services.GetRequiredService<BackupContext>()
                    .Families.First(static one => one.Name == SiloServices.Storage)
                    .RestoreAsync(
                        saved.ToAsyncEnumerable(),
                        static _ => Task.CompletedTask,
                        _ => ++approvals <= 2 ? Task.CompletedTask : throw RestoreRun.Superseded(),
                        default
                    );
        }
    }

    [Scenario(Seeds = 1)]
    public static async Task A_chunk_of_a_silo_that_was_declared_dead_revives_no_deletion(World world)
    {
        var files = await BackUpAsync(world);
        using var silos = await StartAsync(world, count: 3, static options => options.DeleteStateOnClear = true);
        var (dead, approvals) = (silos[0], 0);
        await silos.Group(2, 0, SiloServices.Storage).TransferLeadershipAsync(silos[2].Name, default);
        await RestoreUntilWritingAsync(silos, 0, files);
        RaftStateRecord[] chunk = [new(GrainId.Create("note", "0"), "note", SerializerId.Binary, new byte[] { 1 })];
        await dead.Process.CallAsync(() => WriteChunkAsync(static _ => Task.CompletedTask));

        // The silo stands still just after it has sent an approved chunk, which the network delays.
        var delayed = new List<Action>();
        _ = Outcomes.OfAsync(
            dead.Process.CallAsync(() =>
                WriteChunkAsync(_ =>
                {
                    if (++approvals == 2)
                    {
                        silos.Cluster.Network.Withheld[dead.Machine] = delayed;
                    }

                    return Task.CompletedTask;
                })
            )
        );
        await silos.UntilAsync(() => approvals == 2);
        await world.WaitAsync(Millis(50));
        dead.Process.Pause();
        silos.Cluster.Membership.Uninformed.UnionWith([dead, silos[2]]);
        silos.Cluster.Membership.Set(dead, SiloStatus.Dead);
        await world.WaitAsync(Seconds(3));
        files.Delay = static (_, _) => Task.CompletedTask;
        await silos.Service<IRaftBackups>(1).RestoreAsync(Backup, files);
        await silos.ClearAsync(1, 0);

        delayed.ForEach(static deliver => deliver());
        await world.WaitAsync(Seconds(3));
        Assert.False((await silos.ReadAsync(1, 0)).RecordExists);

        Task WriteChunkAsync(Func<string?, Task> approve) =>
            dead
                .Services.GetRequiredService<BackupContext>()
                .Families.First(static one => one.Name == SiloServices.Storage)
                .RestoreAsync(chunk.ToAsyncEnumerable(), static _ => Task.CompletedTask, approve, default);
    }

    [Scenario(Seeds = 1)]
    public static async Task A_restore_fills_a_cluster_whose_states_were_cleared_and_purged(World world)
    {
        var files = await BackUpAsync(world);
        using var silos = await StartAsync(world, count: 1, options => options.ClearedStateRetention = Seconds(1));
        await silos.WriteAsync(0, 0, "new");
        await silos.ClearAsync(0, 0);
        await PurgeScenarios.PurgeAsync(silos.Cluster);
        await silos.Service<IRaftBackups>(0).RestoreAsync(Backup, files);
        await silos.AssertHasAsync(0, 1, "old");
    }

    [Scenario(Seeds = 1)]
    public static async Task A_backup_that_began_before_a_restore_takes_no_barrier_entry_during_it(World world)
    {
        var files = await BackUpAsync(world);
        using var silos = await StartAsync(world, count: 1);
        var planned = new Halt(world);
        silos.Cluster.Sink.Hold = (_, _) => planned.PassAsync();
        var backup = silos.Service<IRaftBackups>(0).CreateAsync("during");
        await silos.UntilAsync(() => planned.IsReached);

        var (restore, halt) = await RestoreUntilWritingAsync(silos, 0, files);
        planned.Release();
        await RequireRefusedAsync(() => backup, "is not complete");
        Assert.Empty(silos.Cluster.Sink.Names);
        halt.Release();
        await restore;
    }

    [Scenario(Seeds = 1)]
    public static async Task A_silo_with_an_old_catalog_does_not_give_up_a_restore_that_has_begun_to_write(World world)
    {
        using var silos = await StartAsync(world, count: 3);
        var (leader, follower) = LeaderAndFollowerOfCatalog(silos);
        var note = await BeginRestoreAsync(world, leader);
        await silos.UntilAsync(() => LedgerOf(follower).Known.Restore == note);

        silos.Cluster.Network.Lagging.Add((follower.Machine, CatalogGroups.MetaId));
        await StoreAsync(leader, note with { Stage = RestoreStage.Writing });
        RunsOf(leader).Clear();

        // Each silo looks for abandoned restores every five seconds.
        await world.WaitAsync(Seconds(6));
        silos.Cluster.Network.Lagging.Clear();
        await world.WaitAsync(Seconds(6));
        Assert.Equal(RestoreStage.Writing, NoteOf(silos)?.Stage);
    }

    [Scenario(Seeds = 1)]
    public static async Task A_restore_that_ended_before_it_wrote_anything_is_given_up(World world)
    {
        using var silos = await StartAsync(world, count: 1);
        await BeginRestoreAsync(world, silos[0]);
        await RequireRefusedAsync(() => silos.ReadAsync(0, 0), "'b' is not complete");

        RunsOf(silos[0]).Clear();
        await silos.UntilAsync(() => LedgerOf(silos[0]).WhyClosed is null);
        await silos.WriteAsync(0, 0, "open");
    }

    [Scenario(Seeds = 1)]
    public static async Task A_cancelled_fetch_from_another_silo_leaves_no_unobserved_exception(World world)
    {
        const string Name = "cancelled-fetch";
        using var silos = await StartAsync(world, count: 3);
        var peers = silos[0].Services.GetRequiredService<BackupService>().Peers;
        var (sink, unobserved) = (new BackupPeers.PeerSink(peers, silos[1].Name, Name), new ConcurrentQueue<string>());
        silos.Cluster.Sink.FailurePercent = 100;
        TaskScheduler.UnobservedTaskException += OnUnobserved;
        try
        {
            await silos[0]
                .Process.CallAsync(() => Assert.ThrowsAnyAsync<OperationCanceledException>(() => FetchAsync(true)));
            await RequireRefusedAsync(() => silos[0].Process.CallAsync(() => FetchAsync(false)), Name);
            await world.WaitAsync(Seconds(30));
            GC.Collect();
            GC.WaitForPendingFinalizers();
            Assert.DoesNotContain(unobserved, static message => message.Contains(Name, StringComparison.Ordinal));
        }
        finally
        {
            TaskScheduler.UnobservedTaskException -= OnUnobserved;
        }

        Task FetchAsync(bool isCancelled) => sink.OpenReadAsync(Name, BackupManifest.Complete, new(isCancelled));

        void OnUnobserved(object? sender, UnobservedTaskExceptionEventArgs e) =>
            unobserved.Enqueue(e.Exception.Message);
    }

    /// <summary>Stores only the note of a restore, which lasts until the silo forgets its run.</summary>
    public static async Task<RestoreStatus> BeginRestoreAsync(World world, SimSilo silo)
    {
        var (id, run) = (world.Running.NewGuid(), world.Running.NewGuid());
        var note = new RestoreStatus(id, Backup, silo.Name, run, RestoreStage.Closing, "", Before: null);
        RunsOf(silo)[note.Run] = note.Backup;
        await StoreAsync(silo, note);
        return note;
    }

    private static Task StoreAsync(SimSilo silo, RestoreStatus note) =>
        silo.Process.CallAsync(() => LedgerOf(silo).ChangeAsync(notes => notes with { Restore = note }, default));

    private static RestoreStatus? NoteOf(Scene silos) =>
        BackupMetadata.Parse(silos.Cluster.Catalog!.BackupMetadata).Restore;

    private static BackupMetadataStore LedgerOf(SimSilo silo) =>
        silo.Services.GetRequiredService<BackupMetadataStore>();

    private static ConcurrentDictionary<Guid, Guid> RunsOf(SimSilo silo) =>
        silo.Services.GetRequiredService<BackupContext>().Runs;

    private static (SimSilo Leader, SimSilo Follower) LeaderAndFollowerOfCatalog(Scene silos)
    {
        var leader = silos.Cluster.LeaderOf(CatalogGroups.MetaId)!;
        return (leader, silos.Cluster.Active.First(one => one != leader));
    }

    private static async Task RequireRefusedAsync(Func<Task> call, string reason) =>
        Assert.Contains(reason, (await Assert.ThrowsAnyAsync<RaftException>(call)).Message, StringComparison.Ordinal);

    // The cluster has been found empty once, and still admits grains.
    private static Task<(Task Restore, Halt Halt)> RestoreUntilVerifyingAsync(Scene silos, int silo, SimSink files) =>
        RestoreUntilAsync(silos, silo, files, () => !RunsOf(silos[silo]).IsEmpty);

    private static Task<(Task Restore, Halt Halt)> RestoreUntilWritingAsync(Scene silos, int silo, SimSink files) =>
        RestoreUntilAsync(silos, silo, files, () => NoteOf(silos)?.Stage is RestoreStage.Writing);

    // Halts the restore when it opens the file with the states.
    private static async Task<(Task Restore, Halt Halt)> RestoreUntilAsync(
        Scene silos,
        int silo,
        SimSink files,
        Func<bool> isThere
    )
    {
        var halt = new Halt(silos.Cluster.World);
        files.Delay = (_, file) => halt.PassAsync(file.EndsWith(States, StringComparison.Ordinal) && isThere());
        var restore = silos.Service<IRaftBackups>(silo).RestoreAsync(Backup, files);
        await silos.UntilAsync(() => halt.IsReached);
        return (restore, halt);
    }

    private static async Task<SimSink> BackUpAsync(World world)
    {
        using var source = await StartAsync(world, count: 1);
        await source.WriteAsync(0, 0, "old");
        await source.Service<IRaftBackups>(0).CreateAsync(Backup);
        return source.Cluster.Sink;
    }

    private static async Task<Scene> StartAsync(World world, int count, Action<RaftGrainStorageOptions>? more = null)
    {
        var silos = new Scene(world, count, orleans => orleans
                .AddRaftGrainStorage(SiloServices.Storage, (RaftGrainStorageOptions options) =>
                {
                    options.Groups = 1;
                    more?.Invoke(options);
                })
                .AddRaft(raft => raft.InitialSilos = Scene.Names(count))
                .AddRaftJournalStorage(static journals => journals.Groups = 1)
                .AddRaftStreams(
                    Streams,
                    static options => options.Groups = 1,
                    static stream => stream.ConfigureStreamPubSub(Orleans.Streams.StreamPubSubType.ImplicitOnly)
                ));
        await silos.StartAsync([.. Enumerable.Range(0, count)]);
        await Health.AwaitAsync(silos.Cluster);
        return silos;
    }
}

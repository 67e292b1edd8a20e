using Orleans.Raft.Storage.Backup;
using Xunit;

namespace Orleans.Raft.ClusterSimulation;

/// <summary>The schedule of backups, when clocks are wrong or its work is interrupted.</summary>
internal static class ScheduleScenarios
{
    private static readonly TimeSpan Interval = Seconds(20);

    [Scenario(Seeds = 1)]
    public static async Task The_schedule_continues_after_a_clock_was_corrected_during_a_lease(World world)
    {
        using var silos = await StartAsync(world, count: 1, increments: Seconds(4));
        var (monitor, clock) = (new IncrementMonitor(silos.Cluster), silos[0].Process.Clock);
        await monitor.NextAsync();
        await silos.UntilAsync(() =>
            monitor.Chain.Lease is { Ended: not null } && MetadataOf(silos).Lease is { Ended: not null }
        );

        var (hold, future) = (new TaskCompletionSource(), clock.GetUtcNow().AddHours(1));
        silos.Cluster.Sink.Delay = (_, _) => hold.Task;
        clock.Error = TimeSpan.FromDays(1);
        await silos.UntilAsync(() => monitor.Chain.Lease!.Period > future && MetadataOf(silos).Lease!.Period > future);
        clock.Error = default;
        hold.SetResult();
        await silos.UntilAsync(() => monitor.Chain.Lease!.Period < future && MetadataOf(silos).Lease!.Period < future);
        await monitor.NextAsync();
    }

    [Scenario(Seeds = 1)]
    public static async Task One_wrong_clock_does_not_multiply_the_backups(World world)
    {
        using var silos = await StartAsync(world, count: 3);
        var taken = 0;
        silos.Cluster.Sink.Stored += (_, file) => taken += file == BackupManifest.Complete ? 1 : 0;
        silos[1].Process.Clock.Error = TimeSpan.FromDays(1);
        await world.WaitAsync(3 * Interval);
        Assert.InRange(taken, 3, 5);

        // An object store may refuse the requests of a silo whose clock is wrong.
        taken = 0;
        silos.Cluster.Sink.Delay = (_, _) =>
            world.Running.Name == "s2" ? Task.FromException(new SinkException()) : Task.CompletedTask;
        await world.WaitAsync(4 * Interval);
        Assert.InRange(taken, 3, 5);

        // The others continue when the silo with that clock is gone.
        silos.Cluster.Sink.Delay = null;
        await silos.UntilAsync(() => MetadataOf(silos) is { LastGood.Silo: "s2", Lease.Ended: not null });
        await silos.StopAsync(1);
        await silos.UntilAsync(() => MetadataOf(silos).LastGood!.Silo != "s2");
    }

    [Scenario(Seeds = 1)]
    public static async Task Notes_do_not_pile_up_while_only_full_backups_succeed(World world)
    {
        using var silos = await StartAsync(world, count: 1, increments: Seconds(10));
        var monitor = new IncrementMonitor(silos.Cluster);
        silos.Cluster.Sink.Hold = static (name, _) =>
            IncrementName.Parse(name) is null ? Task.CompletedTask : Task.FromException(new SinkException());
        for (var period = 0; period < 8; period++)
        {
            await silos.WriteAsync(0, 0, $"{period}");
            await world.WaitAsync(Interval);
        }

        Assert.InRange(monitor.CountNotes(), 1, 3);
    }

    [Scenario(Seeds = 1)]
    public static async Task A_backup_is_deleted_only_when_the_catalog_names_its_successor(World world)
    {
        using var silos = await StartAsync(world, count: 1);
        var (first, named) = (MetadataOf(silos).LastGood!.Name, default(string));
        silos.Cluster.Sink.Deleted += (name, file) =>
            named ??= name == first && file == BackupManifest.Complete ? MetadataOf(silos).LastGood!.Name : null;
        await silos.UntilAsync(() => named is not null);
        Assert.NotEqual(first, named);
    }

    [Scenario(Seeds = 1)]
    public static async Task A_silo_that_has_lost_its_lease_spares_the_increment_that_its_successor_is_writing(
        World world
    )
    {
        using var silos = await StartAsync(world, count: 3, increments: Seconds(4), interval: TimeSpan.FromDays(1));
        var (monitor, sink) = (new IncrementMonitor(silos.Cluster), silos.Cluster.Sink);
        await monitor.NextAsync();

        // An increment fails, so the silo with the next claim looks for its remains. That listing is slow.
        var (listing, writing) = (new Halt(world), new Halt(world));
        sink.Hold = static (_, _) => Task.FromException(new SinkException());
        sink.Delay = (access, _) => listing.PassAsync(access is SinkAccess.List);
        await silos.UntilAsync(() => listing.IsReached);

        var (former, lost) = (silos.Cluster[listing.Process!.Name].Silo!, monitor.Chain.Lease!.Run);
        sink.Hold = (_, file) => writing.PassAsync(file == BackupManifest.Complete);
        await former.Process.CallAsync(() => TakeLeaseAwayAsync(former, world.Running.NewGuid()));
        await silos.UntilAsync(() => writing.IsReached);

        var begun = sink.Names.Single(name => sink.Has(name, BackupManifest.Incomplete));
        var runs = former.Services.GetRequiredService<BackupContext>().Runs;
        Assert.True(runs.ContainsKey(lost), "the former silo has given up too early");
        listing.Release();
        await silos.UntilAsync(() => !runs.ContainsKey(lost));
        Assert.True(sink.Has(begun, BackupManifest.Incomplete), $"{former.Name} has deleted {begun}");
        writing.Release();
        await silos.UntilAsync(() => monitor.Chain.Last!.Name == begun);
    }

    // Stands for a silo that is declared dead and does not learn of it: the others find that the claim is not being run.
    private static Task TakeLeaseAwayAsync(SimSilo silo, Guid run) =>
        silo
            .Services.GetRequiredService<BackupMetadataStore>()
            .ChangeAsync(
                notes =>
                    notes.Chain!.Lease is { Ended: null } lease && lease.Silo == silo.Name
                        ? notes with
                        {
                            Chain = notes.Chain with { Lease = lease with { Run = run } },
                        }
                        : notes,
                default
            );

    private static BackupMetadata MetadataOf(Scene silos) =>
        BackupMetadata.Parse(silos.Cluster.Catalog!.BackupMetadata);

    private static async Task<Scene> StartAsync(
        World world,
        int count,
        TimeSpan? increments = null,
        TimeSpan? interval = null
    )
    {
        var silos = new Scene(world, count, orleans =>
            orleans
                .AddNotes(groups: 1)
                .AddRaft(raft => raft.InitialSilos = Scene.Names(count))
                .ConfigureRaftBackups(backups =>
                    (backups.Interval, backups.IncrementInterval, backups.Keep) = (interval ?? Interval, increments, 1)
                )
        );
        await silos.StartAsync([.. Enumerable.Range(0, count)]);
        await silos.UntilAsync(() => silos.Cluster.Catalog is not null && MetadataOf(silos).LastGood is not null);
        return silos;
    }
}

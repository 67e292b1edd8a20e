using Microsoft.Extensions.Diagnostics.HealthChecks;
using Orleans.Raft.Storage.Backup;
using Xunit;
using static Orleans.Raft.ClusterSimulation.BackupPlace;

namespace Orleans.Raft.ClusterSimulation;

/// <summary>
/// Which mark a time means (docs/safety/backups.md#choosing-a-restore-point), in stores that lose, keep and refuse things.
/// </summary>
internal static class RestorePointScenarios
{
    [Scenario(Seeds = 1)]
    public static async Task A_time_gets_a_restore_point_before_a_lost_increment_only_if_that_is_accepted(World world)
    {
        using var place = new BackupPlace(world) { Sink = { KeepsFolders = world.Random.Percent(50) } };
        var silos = await place.StartAsync("p");
        var (before, lost) = (await RestorePointAsync(silos, "before"), await RestorePointAsync(silos, "lost"));
        var last = await RestorePointAsync(silos, "last");
        place.Lose(silos);
        Assert.Equal(last.Name, await place.FindAsync());

        place.Sink.Lose(lost.Name, world.Random.OneOf(null, Part, BackupManifest.Complete));
        var left = place.Sink.ManifestOf(lost.Name, BackupManifest.Complete).Increment!.Previous;
        await RefusedAsync(place.FindAsync(), $"increment {lost.Number} of", left, "--accept-older");
        Assert.Equal(left, await place.FindAsync(new() { AcceptOlder = true }));
        Assert.Equal(before.Name, await place.FindAsync(new() { Time = RestorePointTime.RoundUp(before.Time) }));
    }

    [Scenario(Seeds = 1)]
    public static async Task An_older_restore_point_that_is_accepted_is_before_a_file_that_is_cut_off(World world)
    {
        using var place = new BackupPlace(world);
        var silos = await place.StartAsync("p", count: 3);
        await RestorePointAsync(silos, "before");
        var cut = await RestorePointAsync(silos, "cut");
        await RestorePointAsync(silos, "last");
        place.Lose(silos);

        var (file, left) = (
            world.Random.OneOf(Part, BackupManifest.Complete),
            place.Sink.ManifestOf(cut.Name, BackupManifest.Complete).Increment!.Previous
        );
        place.Sink[cut.Name, file] = place.Sink[cut.Name, file][..^9];
        Assert.Equal(left, await place.FindAsync(new() { AcceptOlder = true }));
        var fresh = await place.StartAsync("r", count: 3, waitsForRestore: true);
        var choice = await CallAsync(fresh, static service =>
            service.Peers.FindAtAsync(new() { AcceptOlder = true }, isForRestore: true, default)
        );
        Assert.Equal((left, true), (choice.RestorePoint!.Name, choice.Skipped is not null));
    }

    [Scenario(Seeds = 1)]
    public static async Task A_restore_does_not_prefer_the_backups_of_its_own_service(World world)
    {
        using var place = new BackupPlace(world);
        var mistake = await place.StartAsync("m");
        var own = await RestorePointAsync(mistake, "first start");
        var production = place.Sink.ManifestOf(own.Name, BackupManifest.Complete) with
        {
            Name = "production",
            Cluster = world.Outside.NewGuid(),
            ServiceId = "shop",
            Increment = null,
            Parts = [new() { File = Part, Records = 1 }],
        };
        place.Sink[production.Name, Part] = [];
        await BackupManifest.WriteAsync(place.Sink, production, BackupManifest.Complete, default);
        await RefusedAsync(
            CallAsync(mistake, static service => service.Peers.FindAtAsync(new(), isForRestore: true, default)),
            Lineage.Show(production.Cluster),
            IdOf(mistake)
        );
    }

    [Scenario(Seeds = 1)]
    public static async Task Failed_and_interrupted_increments_hide_no_restore_point_and_are_no_lost_ones(World world)
    {
        using var place = new BackupPlace(world) { Sink = { KeepsFolders = true } };
        var silos = await place.StartAsync("p");
        var last = await RestorePointAsync(silos, "last");
        var failed = 0;
        place.Sink.Hold = (_, file) =>
            file != BackupManifest.Complete ? Task.CompletedTask
            : ++failed <= 20 ? Task.FromException(new SinkException())
            : new TaskCompletionSource().Task;
        await silos.UntilAsync(() => failed > 7);
        await silos.UntilAsync(() => failed > 14);
        await silos.UntilAsync(() => failed > 20);
        place.Lose(silos);
        Assert.Equal(last.Name, await place.FindAsync());
        Assert.Equal(last.Name, Assert.Single(await place.Sink.ListBackupsAsync()).Chain!.Newest);
    }

    [Scenario(Seeds = 1)]
    public static async Task The_silos_know_of_their_last_increment_although_its_folder_is_gone(World world)
    {
        using var place = new BackupPlace(world);
        var silos = await place.StartAsync("p", count: 3);
        var last = await RestorePointAsync(silos, "last");
        place.Sink.Hold = static (_, _) => new TaskCompletionSource().Task;
        await silos.UntilAsync(() => MetadataOf(silos).Chain!.Lease is { Ended: null });
        await world.WaitAsync(Seconds(2));
        place.Sink.Lose(last.Name);
        await RefusedAsync(
            CallAsync(silos, static service => service.Peers.FindAtAsync(new(), isForRestore: false, default)),
            last.Name
        );
    }

    [Scenario(Seeds = 1)]
    public static async Task An_archived_backup_matters_only_for_the_times_that_it_may_cover(World world)
    {
        using var place = new BackupPlace(world) { Configure = static backups => backups.Interval = Seconds(30) };
        var silos = await place.StartAsync("p");
        var (old, last) = (await RestorePointAsync(silos, "old"), default(ChainLink));
        await silos.UntilAsync(() => MetadataOf(silos).Chain!.Last!.Base != old.Base);
        last = await RestorePointAsync(silos, "last");
        place.Lose(silos);

        place.Sink.Archived.UnionWith(place.Sink.Names.Where(name => IncrementName.BaseOf(name) == old.Base));
        Assert.Equal(last.Name, await place.FindAsync(new() { Time = last.Time }));
        await RefusedAsync(place.FindAsync(new() { Time = old.Time }), "is archived");
    }

    [Scenario(Seeds = 1)]
    public static async Task A_cluster_that_was_started_by_mistake_is_not_taken_for_the_lost_one(World world)
    {
        using var place = new BackupPlace(world);
        var production = await place.StartAsync("p");
        var (last, id) = (await RestorePointAsync(production, "money"), IdOf(production));
        place.Lose(production);

        var mistake = await place.StartAsync("m");
        await mistake.UntilAsync(() => MetadataOf(mistake).Chain?.Last is { Number: > 0 });
        Assert.Equal(last.Name, await place.FindAsync());
        var own = await RestorePointAsync(mistake, "first start");
        await RefusedAsync(
            place.FindAsync(),
            "--cluster",
            id,
            IdOf(mistake),
            "1 state",
            RestorePointTime.Show(last.Time)
        );
        Assert.Equal(last.Name, await place.FindAsync(new() { Cluster = id }));
        Assert.Equal(last.Name, await place.FindAsync(new() { Time = RestorePointTime.RoundUp(last.Time) }));

        var query = new RaftBackupQuery { Time = own.Time.AddTicks(1) };
        Assert.Equal(
            own.Name,
            (await CallAsync(mistake, service => service.Peers.FindAtAsync(query, isForRestore: false, default)))
                .RestorePoint!
                .Name
        );
        await RefusedAsync(
            CallAsync(mistake, service => service.Peers.FindAtAsync(query, isForRestore: true, default)),
            id
        );
    }

    [Scenario(Seeds = 1)]
    public static async Task A_mistake_stays_undone_if_the_restored_cluster_is_lost_before_its_first_backup(World world)
    {
        using var place = new BackupPlace(world);
        var production = await place.StartAsync("p");
        var (good, bad) = (await RestorePointAsync(production, "good"), await RestorePointAsync(production, "mistake"));
        place.Lose(production);

        place.Sink.Hold = static (_, file) =>
            file == ClusterLineageFile.File ? Task.CompletedTask : new TaskCompletionSource().Task;
        place.Lose(await place.RestoreAsync("r", good.Name));
        place.Sink.Hold = null;
        Assert.Equal(good.Name, await place.FindAsync());
        Assert.Equal(bad.Name, await place.FindAsync(new() { Time = bad.Time.AddTicks(1) }));

        place.Sink.Lose(good.Name, Part);
        await RefusedAsync(place.FindAsync(), good.Name);
    }

    [Scenario(Seeds = 1)]
    public static async Task Each_restored_cluster_replaces_the_one_that_was_lost_before_it(World world)
    {
        using var place = new BackupPlace(world);
        var silos = await place.StartAsync("p");
        foreach (var letter in new[] { "q", "r" })
        {
            var last = await RestorePointAsync(silos, $"before {letter}");
            place.Lose(silos);
            Assert.Equal(last.Name, await place.FindAsync());
            silos = await place.RestoreAsync(letter, last.Name);
            await silos.AssertHasAsync(0, 1, $"before {letter}");
        }

        var newest = await RestorePointAsync(silos, "newest");
        place.Lose(silos);
        Assert.Equal(newest.Name, await place.FindAsync());
    }

    [Scenario(Seeds = 1)]
    public static async Task A_copy_does_not_replace_a_cluster_that_went_on_writing_nor_delete_its_chain(World world)
    {
        using var place = new BackupPlace(world);
        var production = await place.StartAsync("p");
        var copy = await place.RestoreAsync("c", (await RestorePointAsync(production, "money")).Name);
        var (last, id) = (await RestorePointAsync(production, "more money"), IdOf(production));
        place.Lose(production);
        await RestorePointAsync(copy, "test data");
        await RefusedAsync(place.FindAsync(), id, $"{IdOf(copy)} of the service", "was restored at");
        Assert.Equal(last.Name, await place.FindAsync(new() { Cluster = id }));

        await RefusedAsync(DeleteAsync(copy, last.Base), $"--cluster {id}");
        await RefusedAsync(DeleteAsync(copy, last.Base, IdOf(copy)), $"is of the cluster {id}");
        await place.Sink.VerifyAsync(last.Name);
        await DeleteAsync(copy, last.Base, id);
        Assert.DoesNotContain(place.Sink.Names, name => IncrementName.BaseOf(name) == last.Base);
    }

    [Scenario(Seeds = 1)]
    public static async Task A_chain_counts_the_states_at_its_last_restore_point_also_after_a_restart(World world)
    {
        using var place = new BackupPlace(world);
        var silos = await place.StartAsync("p");
        await RestorePointAsync(silos, "first");
        await silos.WriteAllAsync(0, 30, "new");
        await RestorePointAsync(silos, "changed");
        await UntilCountAsync(30);
        await silos.StopAsync(0);
        await silos.StartAsync(0);
        await silos.UntilDoneAsync(() => silos.WriteAllAsync(0, 35, "again"));
        await Task.WhenAll(Enumerable.Range(1, 10).Select(key => silos.ClearAsync(0, key)));
        await UntilCountAsync(25);

        // With the keys at hand, an increment waits longer for its count.
        place.Sink.Delay = (_, file) => world.WaitAsync(Seconds(file == Part ? 2 : 0));
        await silos.ClearAsync(0, 11);
        await UntilCountAsync(24);

        Task UntilCountAsync(int states) =>
            silos.UntilAsync(() => place.Sink.ListBackupsAsync(), all => all[0].Chain?.States == states);
    }

    [Scenario(Seeds = 1)]
    public static async Task A_store_that_refuses_deletions_gets_one_backup_in_each_period(World world)
    {
        using var place = new BackupPlace(world)
        {
            Sink = { RefusesDeletions = true },
            Configure = static backups => (backups.Interval, backups.Keep) = (Seconds(40), 1),
        };
        var silos = await place.StartAsync("p");
        var first = await RestorePointAsync(silos, "first");

        // The remains of a failed increment stay too.
        place.Sink.Hold = static (_, file) =>
            file == Part ? Task.FromException(new SinkException()) : Task.CompletedTask;
        await silos.UntilAsync(() => MetadataOf(silos).Chain!.Lease!.Failure is not null);
        place.Sink.Hold = null;
        await silos.UntilAsync(() => MetadataOf(silos).Chain!.Lease!.Failure is null);

        await world.WaitAsync(Seconds(120));
        await silos.UntilCheckAsync(0, "raft-backup", HealthStatus.Healthy, "Old backups are not deleted");
        var last = await RestorePointAsync(silos, "last");
        place.Lose(silos);
        Assert.InRange((await place.Sink.ListBackupsAsync()).Count(static one => one.Problem is null), 4, 6);
        Assert.Equal(last.Name, await place.FindAsync(new() { Time = last.Time.AddTicks(1) }));
        await place.Sink.VerifyAsync(first.Base);
        await (await place.RestoreAsync("r", last.Name)).AssertHasAsync(0, 1, "last");
    }

    [Scenario(Seeds = 1)]
    public static async Task Backups_that_keep_failing_are_repeated_ever_more_rarely(World world)
    {
        using var place = new BackupPlace(world) { Configure = static backups => backups.IncrementInterval = null };
        var attempts = 0;
        place.Sink.Hold = (_, file) =>
            Task.FromException(new IOException($"Attempt {++attempts} cannot write {file}."));
        var silos = await place.StartAsync("p");
        await world.WaitAsync(Seconds(600));
        Assert.Equal(3, attempts);

        // After a backup by hand, the schedule does not wait out its pause.
        place.Sink.Hold = null;
        await silos.Service<IRaftBackups>(0).CreateAsync();
        await silos.UntilAsync(() => MetadataOf(silos).Lease is { Ended: not null, Failure: null });
    }
}

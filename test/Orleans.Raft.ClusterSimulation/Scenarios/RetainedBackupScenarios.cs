using Microsoft.Extensions.Diagnostics.HealthChecks;
using Orleans.Raft.Storage.Backup;
using Xunit;
using static Orleans.Raft.ClusterSimulation.BackupPlace;

namespace Orleans.Raft.ClusterSimulation;

/// <summary>The silos' own checks of their backups (docs/safety/backups.md#checking-backups).</summary>
internal static class RetainedBackupScenarios
{
    private const string Check = "raft-backup";

    [Scenario(Seeds = 1)]
    public static async Task A_file_that_is_lost_or_cut_is_reported_until_it_is_back_and_begins_a_new_chain(World world)
    {
        using var place = new BackupPlace(world) { Sink = { KeepsFolders = true } };
        var silos = await place.StartAsync("p", count: 3);
        var (before, lost) = (await RestorePointAsync(silos, "before"), await RestorePointAsync(silos, "lost"));
        await RestorePointAsync(silos, "last");
        var file = world.Random.OneOf(Part, BackupManifest.Complete);
        var whole = place.Sink[lost.Name, file];
        if (world.Random.Percent(50))
        {
            place.Sink.Lose(lost.Name, file);
        }
        else
        {
            place.Sink[lost.Name, file] = whole[..^9];
        }

        await silos.UntilCheckAsync(2, Check, HealthStatus.Degraded, $"'{lost.Name}' is damaged");
        await silos.UntilAsync(() => silos.ObserveAsync(1, "orleans-raft-backup-damaged"), static one => one is [1]);
        Assert.NotEqual(lost.Base, (await RestorePointAsync(silos, "new chain")).Base);
        var listed = (await place.Sink.ListBackupsAsync()).Single(one => one.Name == lost.Base);
        Assert.InRange(
            RestorePointSpan.Restorable(listed, MetadataOf(silos)).Chain!.Increments,
            before.Number,
            lost.Number - 1
        );

        place.Sink[lost.Name, file] = whole;
        await silos.UntilCheckAsync(2, Check, HealthStatus.Healthy);
    }

    [Scenario(Seeds = 1)]
    public static async Task A_chain_that_has_lost_its_first_manifest_is_kept_and_hides_no_loss(World world)
    {
        using var place = new BackupPlace(world)
        {
            Configure = static backups => (backups.Interval, backups.Keep) = (Seconds(60), 3),
        };
        var silos = await place.StartAsync("p");
        var old = await RestorePointAsync(silos, "old");
        await silos.UntilAsync(() => MetadataOf(silos).Chain!.Last!.Base != old.Base);
        var (last, stuck) = (await RestorePointAsync(silos, "last"), new Halt(world));
        place.Sink.Hold = (name, file) => stuck.PassAsync(file == Part && IncrementName.Parse(name) is null);
        if (world.Random.Percent(50))
        {
            place.Sink[last.Base, BackupManifest.Incomplete] = place.Sink[last.Base, BackupManifest.Complete];
        }

        place.Sink.Lose(last.Base, BackupManifest.Complete);
        await silos.UntilAsync(() => stuck.IsReached);
        Assert.True(place.Sink.Has(last.Base, Part) && place.Sink.Has(last.Name, Part));
        await RefusedAsync(place.FindAsync(), last.Base, "--accept-older");

        await DeleteAsync(silos, last.Base);
        Assert.DoesNotContain(place.Sink.Names, name => IncrementName.BaseOf(name) == last.Base);
    }

    [Scenario(Seeds = 1)]
    public static async Task Parts_that_cannot_be_read_are_reported_and_not_listed_as_restorable(World world)
    {
        using var place = new BackupPlace(world) { Sink = { ArchivesOnlyParts = true } };
        var silos = await place.StartAsync("p");
        var link = await RestorePointAsync(silos, "first");
        place.Sink.Archived.Add(link.Base);
        await silos.UntilAsync(() => MetadataOf(silos).Check?.Lease?.Failures > 1);
        await silos.UntilCheckAsync(0, Check, HealthStatus.Degraded, $"{Part} is archived");
        var listed = await place.Sink.ListBackupsAsync();
        Assert.Empty(RestorePointSpan.Of(listed, MetadataOf(silos)));
        Assert.Contains(
            "is archived",
            RestorePointSpan.Restorable(listed[0], MetadataOf(silos)).Problem,
            StringComparison.Ordinal
        );

        place.Sink.Archived.Clear();
        await silos.UntilCheckAsync(0, Check, HealthStatus.Healthy);
        Assert.Single(RestorePointSpan.Of(listed, MetadataOf(silos)));
    }

    [Scenario(Seeds = 1)]
    public static async Task An_archived_increment_stops_neither_listings_nor_checks_nor_retention(World world)
    {
        using var place = new BackupPlace(world)
        {
            Configure = static backups => (backups.Interval, backups.Keep) = (Seconds(30), 2),
        };
        var silos = await place.StartAsync("p");
        var first = await RestorePointAsync(silos, "first");
        await silos.UntilAsync(() => MetadataOf(silos).Chain!.Last!.Base != first.Base);
        var second = await RestorePointAsync(silos, "second");
        place.Sink.Archived.UnionWith(place.Sink.Names.Where(name => IncrementName.Parse(name)?.Base == first.Base));

        await silos.UntilAsync(() => MetadataOf(silos).Chain!.Last!.Base != second.Base);
        await silos.UntilAsync(() => !place.Sink.Names.Contains(second.Base));
        var listed = (await place.Sink.ListBackupsAsync()).Single(one => one.Name == first.Base);
        Assert.Contains("is archived", listed.Problem, StringComparison.Ordinal);
        Assert.True(place.Sink.Has(first.Name, Part));
        Assert.Null(MetadataOf(silos).Check!.Lease!.Failure);
    }

    [Scenario(Seeds = 1)]
    public static async Task An_emptied_store_is_reported_also_after_the_next_backup(World world)
    {
        using var place = new BackupPlace(world);
        place.Configure = world.Random.Percent(50)
            ? null
            : static backups => (backups.IncrementInterval, backups.VerifyInterval) = (null, Seconds(20));
        var silos = await place.StartAsync("p");
        await silos.UntilAsync(() => MetadataOf(silos).LastGood is not null);
        var lost = MetadataOf(silos).LastGood!.Name;
        place.Sink.Names.ToList().ForEach(name => place.Sink.Lose(name));

        await silos.UntilAsync(() => MetadataOf(silos).Faults.Any());
        await silos.UntilAsync(() => MetadataOf(silos).LastGood is { } good && good.Name != lost);
        await world.WaitAsync(Seconds(50));
        await silos.UntilCheckAsync(0, Check, HealthStatus.Degraded, $"'{lost}' is gone");
        await DeleteAsync(silos, lost);
        await silos.UntilCheckAsync(0, Check, HealthStatus.Healthy);
    }

    [Scenario(Seeds = 1)]
    public static async Task A_key_that_only_the_middle_of_a_chain_needs_is_missed_and_costs_no_increment(World world)
    {
        using var place = new BackupPlace(world);
        Use("a", ("a", 1));
        var silos = await place.StartAsync("p");
        var first = await RestorePointAsync(silos, "first");
        await RestartAsync("b", ("a", 1), ("b", 2));
        await RestartAsync("a", ("a", 1), ("b", 2));
        await silos.UntilAsync(() => MetadataOf(silos).Check?.Find(first.Base)?.Keys == "a,b");

        var isRemoved = world.Random.Percent(50);
        var last = await RestartAsync("a", isRemoved ? [("a", 1)] : [("a", 1), ("b", 3)]);
        await silos.UntilCheckAsync(
            0,
            Check,
            HealthStatus.Degraded,
            isRemoved ? "'b', which is not known" : "another key"
        );
        Assert.NotEqual(first.Base, (await RestorePointAsync(silos, "new chain")).Base);

        await RestartAsync("a", ("a", 1), ("b", 2));
        await silos.UntilCheckAsync(0, Check, HealthStatus.Healthy);
        await CallAsync(silos, service => service.VerifyAsync(last.Name, null, null, default));

        void Use(string writing, params (string Name, byte Value)[] keys) =>
            place.Configure = backups =>
            {
                (backups.EncryptWith, backups.KeepIncrements) = (writing, TimeSpan.FromHours(1));
                Array.ForEach(keys, key =>
                    backups.Keys[key.Name] = Convert.ToHexString([.. Enumerable.Repeat(key.Value, 32)])
                );
            };

        async Task<ChainLink> RestartAsync(string writing, params (string Name, byte Value)[] keys)
        {
            await silos.StopAsync(0);
            Use(writing, keys);
            await silos.StartAsync(0);
            await silos.BecomeWholeAsync(SiloServices.Storage);
            return await RestorePointAsync(silos, writing);
        }
    }

    [Scenario(Seeds = 1)]
    public static async Task A_flipped_bit_is_found_by_the_regular_verification(World world)
    {
        using var place = new BackupPlace(world) { Configure = static backups => backups.VerifyInterval = Seconds(30) };
        var silos = await place.StartAsync("p");
        await RestorePointAsync(silos, "first");
        var link = await RestorePointAsync(silos, "second");
        await silos.UntilAsync(() => MetadataOf(silos).Check!.Find(link.Base)!.Verified > link.Time);

        place.Sink.Damage(link.Name, Part);
        await silos.UntilCheckAsync(0, Check, HealthStatus.Degraded, $"{link.Name} has failed a verification");
        Assert.NotEqual(link.Base, (await RestorePointAsync(silos, "new chain")).Base);

        var listed = (await place.Sink.ListBackupsAsync()).Single(one => one.Name == link.Base);
        await silos.UntilAsync(() => RestorePointSpan.Restorable(listed, MetadataOf(silos)).Chain!.States == 1);
        Assert.Equal(
            place.Sink.ManifestOf(link.Name, BackupManifest.Complete).Increment!.Previous,
            RestorePointSpan.Restorable(listed, MetadataOf(silos)).Chain!.Newest
        );
        await DeleteAsync(silos, link.Base);
        await silos.UntilCheckAsync(0, Check, HealthStatus.Healthy);
    }

    [Scenario(Seeds = 1)]
    public static async Task What_the_schedule_deletes_is_never_taken_for_a_loss(World world)
    {
        using var place = new BackupPlace(world)
        {
            Sink = { KeepsFolders = world.Random.Percent(50) },
            Configure = static backups =>
                (backups.Interval, backups.Keep, backups.KeepIncrements, backups.VerifyInterval) = (
                    Seconds(20),
                    3,
                    Seconds(10),
                    Seconds(7)
                ),
        };
        var (silos, deleted) = (await place.StartAsync("p"), 0);
        place.Sink.Deleted += (name, file) =>
            deleted += file == BackupManifest.Complete && IncrementName.Parse(name) is null ? 1 : 0;
        place.Sink.Delay = (access, _) => world.WaitAsync(Millis(access is SinkAccess.Delete ? 300 : 0));
        while (deleted < 4)
        {
            await world.WaitAsync(Millis(200));
            Assert.Empty(MetadataOf(silos).Faults);
        }

        Assert.True(MetadataOf(silos).Check!.Lease is { Failure: null });
    }

    [Scenario(Seeds = 1)]
    public static async Task A_check_asks_for_each_manifest_once_and_otherwise_only_for_listings(World world)
    {
        using var place = new BackupPlace(world);
        var silos = await place.StartAsync("p");
        await world.WaitAsync(Seconds(100));

        // The next increment never ends, so only the checks send requests.
        var (requests, stuck) = (new List<SinkAccess>(), new Halt(world));
        place.Sink.Hold = (_, file) => stuck.PassAsync(file == Part);
        await silos.UntilAsync(() => stuck.IsReached);
        await NextCheckAsync();
        await NextCheckAsync();
        place.Sink.Delay = (access, _) =>
        {
            requests.Add(access);
            return Task.CompletedTask;
        };
        await NextCheckAsync();
        Assert.InRange(MetadataOf(silos).Check!.Kept.Single().Increments, 20, 30);

        // The reads are for the full backup, the last increment, and the two files that the unfinished one may have.
        // The last one opens a part.
        Assert.Equal(
            [SinkAccess.List, .. Enumerable.Repeat(SinkAccess.Read, 4), SinkAccess.ListFiles, SinkAccess.Read],
            requests
        );

        async Task NextCheckAsync()
        {
            var last = MetadataOf(silos).Check!.Lease!.Run;
            await silos.UntilAsync(() =>
                MetadataOf(silos).Check!.Lease is { Ended: not null } lease && lease.Run != last
            );
        }
    }

    [Scenario(Seeds = 1)]
    public static async Task A_store_that_cannot_be_listed_is_reported_as_unchecked_and_not_as_damaged(World world)
    {
        using var place = new BackupPlace(world);
        var silos = await place.StartAsync("p");
        var link = await RestorePointAsync(silos, "first");
        place.Sink.Delay = static (access, _) =>
            access is SinkAccess.ListFiles ? Task.FromException(new SinkException()) : Task.CompletedTask;
        await silos.UntilAsync(() => MetadataOf(silos).Check?.Lease?.Failures > 1);
        await silos.UntilCheckAsync(0, Check, HealthStatus.Degraded, "cannot be checked");
        place.Sink.Delay = null;
        await silos.UntilCheckAsync(0, Check, HealthStatus.Healthy);
        Assert.Equal(link.Base, (await RestorePointAsync(silos, "same chain")).Base);
    }

    [Scenario(Seeds = 1)]
    public static async Task Two_running_clusters_in_one_place_name_each_other_even_between_their_backups(World world)
    {
        using var place = new BackupPlace(world)
        {
            Configure = static backups => (backups.IncrementInterval, backups.VerifyInterval) = (null, Seconds(10)),
        };
        var production = await place.StartAsync("p");
        await production.WriteAsync(0, 0, "money");
        var backup = await production.Service<IRaftBackups>(0).CreateAsync();
        await production.UntilAsync(() => MetadataOf(production).Lease is { Ended: not null });
        var copy = await place.RestoreAsync("c", backup.Name);
        await world.WaitAsync(Seconds(100));
        await production.UntilCheckAsync(0, Check, HealthStatus.Degraded, $"The cluster {IdOf(copy)} of");
        await copy.UntilCheckAsync(0, Check, HealthStatus.Degraded, $"The cluster {IdOf(production)} of");
        Assert.InRange(place.Sink.Names.Count(static name => ClusterLineageFile.Parse(name) is not null), 2, 4);

        // Production has taken no backup since the restore, and is not replaced all the same.
        place.Lose(production);
        await RefusedAsync(place.FindAsync(), "--cluster");
        await world.WaitAsync(Seconds(30));
        await copy.UntilCheckAsync(0, Check, HealthStatus.Healthy);
    }

    [Scenario(Seeds = 1)]
    public static async Task A_restore_that_could_not_leave_its_record_succeeds_and_leaves_it_later(World world)
    {
        using var place = new BackupPlace(world);
        var production = await place.StartAsync("p");
        var (good, _) = (await RestorePointAsync(production, "good"), await RestorePointAsync(production, "mistake"));
        place.Lose(production);

        place.Sink.Hold = static (_, _) => Task.FromException(new SinkException());
        var restored = await place.RestoreAsync("r", good.Name);
        place.Sink.Hold = static (_, file) =>
            file == ClusterLineageFile.File ? Task.CompletedTask : Task.FromException(new SinkException());
        await world.WaitAsync(Seconds(30));
        await restored.UntilAsync(() => place.FindAsync(), name => name == good.Name);
        Assert.Null(MetadataOf(restored).Check!.Rivals);
    }
}

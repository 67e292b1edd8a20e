using Microsoft.Extensions.Diagnostics.HealthChecks;
using Orleans.Raft.Storage.Backup;
using Xunit;

namespace Orleans.Raft.ClusterSimulation;

/// <summary>Increments of backups. <see cref="IncrementMonitor"/> compares each with a full backup at its mark.</summary>
internal static class IncrementScenarios
{
    private const Work Incremental = Work.ScheduledBackups | Work.Increments;

    /// <summary>Increments of all families, while groups split and silos fail.</summary>
    [Scenario(Seeds = 1)]
    public static Task BusyIncrements(World world) =>
        new Story(
            world,
            new Mix
            {
                Groups = world.Random.OneOf(1, 2),
                Duration = Seconds(16),
                FaultPause = Seconds(4),
                CallPause = Seconds(world.Random.OneOf(1, 3)),
                Faults =
                    Fault.Split
                    | world.Random.OneOf(
                        Fault.None,
                        Fault.Crash,
                        Fault.Transfer,
                        Fault.Pause,
                        Fault.FailingSink,
                        Fault.PowerCut
                    ),
                Work =
                    Incremental
                    | world.Random.OneOf(Work.Bank, Work.Reminders | Work.Journals, Work.Indexes, Work.Expiry)
                    | world.Random.OneOf(Work.None, Work.Encryption),
                SplitPageBytes = world.Random.OneOf(512, 4 << 10),
                DeletesOnClear = world.Random.Percent(50),
                HasTinyLogs = world.Random.Percent(50),
                HasTinyQueues = world.Random.Percent(50),
                HasLongHolds = true,
                AimedPercent = world.Random.OneOf(0, 20),
                KeepIncrements = world.Random.Percent(50) ? Seconds(20) : null,
            }
        ).RunAsync();

    [Scenario(Seeds = 1)]
    public static async Task A_chain_is_kept_until_its_last_restore_point_is_too_old(World world)
    {
        var mix = new Mix
        {
            Silos = 1,
            Founders = 1,
            Groups = 1,
            CallPause = Seconds(16),
            Work = Incremental,
            KeepIncrements = Seconds(20),
        };
        await new Story(world, mix).RunAsync(_ => world.WaitAsync(Seconds(60)));
        world.RequireReached(RarePaths.BackupExpired);
    }

    [Scenario(Seeds = 1)]
    public static async Task Increments_succeed_with_default_options_while_the_silos_answer_slowly(World world)
    {
        using var silos = await StartAsync(world, groups: 1);
        var monitor = new IncrementMonitor(silos.Cluster);
        await monitor.NextAsync();

        // Answers are as late as on busy processors, so the first two holds of each increment are too short.
        silos.Cluster.Network.RoundTrip = Millis(250);
        for (var increment = 0; increment < 3; increment++)
        {
            await silos.WriteAsync(0, increment, "changed");
            await monitor.NextAsync();
        }

        silos.Cluster.Network.RoundTrip = null;
        await monitor.CompareAsync();
    }

    [Scenario(Seeds = 1)]
    public static async Task The_writer_of_an_increment_crashes_at_each_step(World world)
    {
        using var silos = await StartAsync(world);
        var (monitor, sink) = (new IncrementMonitor(silos.Cluster), silos.Cluster.Sink);
        await monitor.NextAsync();

        // An increment of one family takes fewer accesses than this, so the last crashes hit the next one.
        for (var step = 0; step < 16; step++)
        {
            await silos.UntilDoneAsync(() => silos.WriteAsync(0, step, "changed"));
            var (left, victim) = (step, default(SimMachine));
            sink.Delay = (_, _) =>
            {
                victim ??= left-- == 0 ? silos.Cluster[world.Running.Name] : null;
                return victim?.Name == world.Running.Name ? world.WaitAsync(Seconds(1)) : Task.CompletedTask;
            };
            await silos.UntilAsync(() => victim is not null);
            victim!.Kill();
            sink.Delay = null;
            await silos.StartAsync(victim.Number - 1);
            await monitor.NextAsync();
        }

        await monitor.AwaitProgressAsync();
        await monitor.CompareAsync();
        Assert.Single(sink.Names, static name => IncrementName.Parse(name) is null);
        Assert.All(sink.Names.Where(name => IncrementName.Parse(name)?.Number <= monitor.Chain.Last!.Number), name =>
            Assert.True(sink.Has(name, BackupManifest.Complete), $"{name} is left incomplete")
        );
    }

    [Scenario]
    public static async Task An_increment_that_was_listed_stays_when_its_writer_stops(World world)
    {
        using var silos = await StartAsync(world);
        var (monitor, sink) = (new IncrementMonitor(silos.Cluster), silos.Cluster.Sink);
        await monitor.NextAsync();
        var (listed, stopping) = ("", default(Task));
        sink.Delay = (access, _) => world.WaitAsync(Seconds(access is SinkAccess.Delete ? 1 : 0));
        sink.Stored += (name, file) =>
        {
            if (file == BackupManifest.Complete && listed == "")
            {
                (listed, var writer) = (name, silos.Cluster[world.Running.Name]);
                world.Outside.After(TimeSpan.Zero, () => stopping = writer.StopAsync());
            }
        };
        await silos.UntilAsync(() => stopping is { IsCompleted: true });
        Assert.Null((await sink.VerifyAsync(listed)).Problem);
        await monitor.NextAsync();
        await monitor.CompareAsync();
    }

    [Scenario(Seeds = 1)]
    public static async Task An_increment_that_takes_too_long_is_ended(World world)
    {
        using var silos = await StartAsync(world, interval: Seconds(90), more: static orleans =>
            orleans.ConfigureRaftBackups(static backups => backups.RetryTimeout = Seconds(10))
        );
        var (monitor, sink) = (new IncrementMonitor(silos.Cluster), silos.Cluster.Sink);
        await monitor.NextAsync();
        var (run, writer) = (Guid.Empty, default(SimSilo));
        sink.Hold = (name, file) =>
        {
            if (writer is not null || file != "1-states.bak" || IncrementName.Parse(name) is null)
            {
                return Task.CompletedTask;
            }

            (run, writer) = (
                sink.ManifestOf(name, BackupManifest.Incomplete).Id,
                silos.Cluster[world.Running.Name].Silo
            );
            return new TaskCompletionSource().Task;
        };
        await silos.UntilAsync(() => writer is not null);
        await silos.UntilAsync(() => !writer!.Services.GetRequiredService<BackupContext>().Runs.ContainsKey(run));
        await monitor.NextAsync();
        await monitor.CompareAsync();
    }

    [Scenario(Seeds = 1)]
    public static async Task An_increment_has_each_change_once_and_nothing_else(World world)
    {
        const int Changed = 1500;
        using var silos = await StartAsync(world, groups: 1);
        var (monitor, sink) = (new IncrementMonitor(silos.Cluster), silos.Cluster.Sink);
        await silos.WriteAllAsync(0, Changed + 100, "first");
        await monitor.NextAsync();
        await monitor.NextAsync();

        // The increment is held up before its mark, so its eras have more notes than a page or a sweep takes.
        var hold = new TaskCompletionSource();
        sink.Delay = (_, _) => hold.Task;
        await silos.UntilAsync(() => monitor.Chain.Lease is { Ended: null });
        var before = monitor.Chain.Last!;
        await silos.WriteAllAsync(0, Changed, "second");
        await silos.WriteAllAsync(0, Changed, new string('3', 500));
        sink.Delay = null;
        hold.SetResult();
        await monitor.NextAsync();
        Assert.Equal(Changed, (await monitor.NextAsync()).Records - before.Records);
        await monitor.AwaitProgressAsync();
        await monitor.CompareAsync();
    }

    [Scenario(Seeds = 1)]
    public static async Task A_sink_that_stays_down_costs_no_write_and_no_more_space(World world)
    {
        using var silos = await StartAsync(world, interval: Seconds(30));
        var monitor = new IncrementMonitor(silos.Cluster);
        var before = await monitor.NextAsync();
        await silos.UntilCheckAsync(0, "raft-backup", HealthStatus.Healthy);

        silos.Cluster.Sink.FailurePercent = 100;
        await silos.WriteAllAsync(1, 20, "noted");
        await silos.UntilCheckAsync(
            2,
            "raft-backup",
            HealthStatus.Degraded,
            "connection to the object store is broken"
        );
        await silos.UntilAsync(
            () => silos.ObserveAsync(2, "orleans-raft-backup-increments-overdue"),
            static one => one is [1]
        );
        Assert.NotEqual(0, monitor.CountNotes());
        await silos.UntilAsync(() => !monitor.Chain.IsRecording && monitor.CountNotes() == 0);
        await silos.WriteAllAsync(1, 40, "not noted");
        Assert.Equal(0, monitor.CountNotes());

        silos.Cluster.Sink.FailurePercent = 0;
        Assert.NotEqual(before.Base, (await monitor.NextAsync()).Base);
        await silos.UntilCheckAsync(0, "raft-backup", HealthStatus.Healthy);
        await monitor.CompareAsync();
    }

    [Scenario(Seeds = 1)]
    public static async Task A_recovery_a_new_provider_and_a_damaged_increment_each_begin_a_new_chain(World world)
    {
        var hasMore = false;
        using var silos = await StartAsync(world, count: 5, more: orleans =>
        {
            orleans.AddRaft(static raft => raft.InitialSilos = Scene.Names(5));
            _ = hasMore ? orleans.UseRaftReminderService(static reminders => reminders.Groups = 1) : null;
        });
        var (monitor, cluster) = (new IncrementMonitor(silos.Cluster), silos.Cluster);
        await silos.WriteAllAsync(0, 20, "first");
        var link = await monitor.NextAsync();

        cluster.Sink.Damage(link.Name, "1-states.bak");
        await Assert.ThrowsAsync<InvalidDataException>(() =>
            cluster.CallAsync(silo =>
                silo.Services.GetRequiredService<BackupService>().VerifyAsync(link.Base, null, null, default)
            )
        );
        await RequireNewChainAsync();

        hasMore = true;
        await silos.StopAsync(0, 1, 2, 3, 4);
        await silos.StartAsync(0, 1, 2, 3, 4);

        // The new provider's groups know themselves that they lack the chain's earlier eras.
        await silos.UntilAsync(
            () => Task.FromResult(monitor.Chain.Lease?.Failure ?? ""),
            static failure => failure.Contains("has not recorded all changes", StringComparison.Ordinal)
        );
        await RequireNewChainAsync();

        // The survivor has all eras, so only the catalog tells that it may lack writes.
        await Health.AwaitAsync(cluster);
        var placement = cluster.Catalog!.PlacementOf(new RaftGroupId(SiloServices.Storage, 0))!;
        await new Operator(cluster).LoseAsync([.. placement.Replicas.Take(2).Select(one => cluster[one.Silo])]);
        await RequireNewChainAsync();
        await monitor.CompareAsync();

        async Task RequireNewChainAsync()
        {
            (var before, link) = (link, await monitor.NextAsync());
            Assert.NotEqual(before.Base, link.Base);
        }
    }

    [Scenario(Seeds = 1)]
    public static async Task Increments_continue_during_a_full_backup_and_then_build_on_it(World world)
    {
        using var silos = await StartAsync(world, interval: Seconds(40));
        var (monitor, sink) = (new IncrementMonitor(silos.Cluster), silos.Cluster.Sink);
        var first = await monitor.NextAsync();

        // The next full backup has its mark and its file, and is slow to write its manifest.
        var hold = new TaskCompletionSource();
        sink.Hold = (name, file) =>
            file == BackupManifest.Complete && IncrementName.Parse(name) is null ? hold.Task : Task.CompletedTask;
        await silos.UntilAsync(() => FindSecond() is not null);
        var second = FindSecond();
        for (var key = 0; key < 4; key++)
        {
            await silos.WriteAsync(0, key, "during the backup");
            Assert.Equal(first.Base, (await monitor.NextAsync()).Base);
        }

        hold.SetResult();
        await silos.UntilAsync(() => monitor.Chain.Last?.Base != first.Base);
        var next = await monitor.NextAsync();
        Assert.Equal((second, 4), (next.Base, next.Records));
        await monitor.CompareAsync();

        string? FindSecond() =>
            sink.Names.FirstOrDefault(name =>
                name != first.Base && IncrementName.Parse(name) is null && sink.Has(name, "1-states.bak")
            );
    }

    [Scenario(Seeds = 1)]
    public static async Task A_split_moves_the_change_records_of_writes_and_deletions_that_are_not_saved_yet(
        World world
    )
    {
        using var silos = await StartAsync(world, groups: 1);
        var (monitor, cluster) = (new IncrementMonitor(silos.Cluster), silos.Cluster);
        await silos.WriteAllAsync(0, 40, "first");
        var before = await monitor.NextAsync();

        cluster.Sink.FailurePercent = 100;
        await silos.WriteAllAsync(0, 20, "second");
        await Task.WhenAll(Enumerable.Range(20, 10).Select(key => silos.ClearAsync(0, key)));
        await new Operator(cluster).Begin(Fault.Split, new RaftGroupId(SiloServices.Storage, 0));

        // A command that reaches the new group before its rows must not keep it from noting changes afterwards.
        var idle = ChangeCodec.Encode(new ChangeCommand { Eras = new() });
        await silos.UntilDoneAsync(() => silos.Group(0, 1, SiloServices.Storage).ProposeAsync(idle, default).AsTask());
        await silos.UntilAsync(() =>
            cluster.Catalog!.FamilyOf(SiloServices.Storage) is { Count: 2 } family && !family.Unfinished.Any()
        );
        await Task.WhenAll(Enumerable.Range(30, 10).Select(key => silos.WriteAsync(0, key, "third")));
        cluster.Sink.FailurePercent = 0;
        Assert.Equal(before.Base, (await monitor.NextAsync()).Base);
        await monitor.AwaitProgressAsync();
        await monitor.CompareAsync();
    }

    private static async Task<Scene> StartAsync(
        World world,
        int count = 3,
        int groups = 2,
        TimeSpan? interval = null,
        Action<ISiloBuilder>? more = null
    )
    {
        var silos = new Scene(world, count, orleans =>
        {
            orleans.AddNotes(groups).Services.AddHealthChecks().AddRaftBackup();
            orleans.AddRaft(static raft =>
                (raft.DeadAfter, raft.SettleTime, raft.ReplacementDelay) = (Seconds(20), Seconds(5), Seconds(5))
            );
            orleans.ConfigureRaftBackups(backups =>
                (backups.Interval, backups.IncrementInterval) = (interval ?? TimeSpan.FromDays(1), Seconds(4))
            );
            more?.Invoke(orleans);
        });
        await silos.StartAsync([.. Enumerable.Range(0, count)]);
        await silos.BecomeWholeAsync(SiloServices.Storage);
        return silos;
    }
}

using System.Globalization;
using Microsoft.Extensions.Configuration;
using Orleans.Configuration;
using Orleans.Raft.Cluster.Tests.Splits;
using Orleans.Raft.Storage.Backup;
using Orleans.Raft.Storage.Rows;
using Xunit;

namespace Orleans.Raft.ClusterSimulation;

/// <summary>Groups are split while callers use them.</summary>
internal static class SplitScenarios
{
    private const string Provider = SiloServices.UsualStorage;
    private const int States = 200;

    [Scenario(Seeds = 1)]
    public static async Task A_group_is_not_split_for_the_size_of_one_slot(World world)
    {
        using var silos = new Scene(world, 3, static orleans =>
            orleans
                .AddNotes(1)
                .Configure<RaftOptions>(static raft =>
                    (raft.SettleTime, raft.MaxGroupBytes) = (TimeSpan.Zero, 64 << 10)
                )
        );
        await silos.StartAsync(0, 1, 2);
        await silos.BecomeWholeAsync(Provider);
        await silos.WriteAsync(0, States, new string('x', 200_000));
        await silos.WriteAllAsync(0, 20, new string('x', 400));
        await world.WaitAsync(Seconds(120));
        Assert.Equal(1, FamilyOf(silos, 0).Count);

        // The other slots grow to 50 KB, which a split halves.
        await silos.WriteAllAsync(0, 100, new string('x', 400));
        await silos.UntilAsync(() => FamilyOf(silos, 0).Count > 1);
        await world.WaitAsync(Seconds(120));
        Assert.Equal(2, FamilyOf(silos, 0).Count);
    }

    [Scenario(Seeds = 1)]
    public static async Task Settings_alone_split_groups_under_a_writer_and_each_backup_meanwhile_has_each_state_once(
        World world
    )
    {
        var settings = Scene
            .Names(3)
            .ToDictionary(static name => name, static _ => new ConfigurationBuilder().AddInMemoryCollection().Build());
        using var silos = new Scene(world, 3, orleans =>
            orleans
                .AddNotes(1)
                .UseRaftReminderService(reminders => reminders.Groups = 3)
                .Configure<RaftOptions>(raft => (raft.SettleTime, raft.MaxGroupBytes) = (TimeSpan.Zero, 64 << 10))
                .Services.Configure<RaftGrainStorageOptions>(Provider, settings[world.Running.Name])
        );
        await silos.StartAsync(0, 1, 2);
        await silos.BecomeWholeAsync(Provider);

        // A health check that gets no answers at once judges by the last ones, so each silo must have some.
        await silos.BecomeWholeAsync("orleans-reminders");
        foreach (var silo in silos.Running)
        {
            await silos.UntilAsync(() => silos.HealthAsync(silo), static now => now.Findings.Count == 0);
        }

        var (backups, text) = (0, new string('x', 400));
        await silos.WriteAllAsync(0, States, text);

        // The rows take about 100 KB, however often they are overwritten.
        await WorkUntilAsync(groups: 2);
        await Task.WhenAll(
            silos.Running.Select(silo => silos.ReloadAsync(silo, settings[silos[silo].Name], "Groups", "4"))
        );
        await WorkUntilAsync(groups: 4);
        await silos.AssertHasAsync(2, States, text);

        await silos.StopAsync(0, 1, 2);
        await silos.StartAsync(0, 1, 2);
        await silos.BecomeWholeAsync(Provider);
        await silos.AssertHasAsync(1, States, text);
        await silos.WriteAllAsync(2, States, text);
        Assert.Equal(4, FamilyOf(silos, 0).Count);
        foreach (var group in Enumerable.Range(0, 4))
        {
            var checksums = await silos.Management(0).GetChecksumsAsync(Provider, group);
            Assert.NotNull(Assert.Single(checksums.Select(static checksum => checksum.Sha256).Distinct()));
        }

        Task WorkUntilAsync(int groups) =>
            silos.UntilAsync(
                async () =>
                {
                    // Outside of the wait's tolerance for errors: callers must see none.
                    Assert.Null(await Record.ExceptionAsync(WorkAsync));
                    return FamilyOf(silos, 0);
                },
                family => family.Count == groups && !family.Unfinished.Any()
            );

        async Task WorkAsync()
        {
            var backup = silos.Service<IRaftBackups>(1).CreateAsync($"b{backups++}");
            await Task.WhenAll(backup, silos.WriteAllAsync(backups % 3, States, text));
            var health = await silos.HealthAsync(backups % 3);
            Assert.Empty(health.Cluster.WithoutMajority);
            Assert.Equal(States, (await backup).Parts.Single(static part => part.Name == Provider).Records);
        }
    }

    [Scenario(Seeds = 1)]
    public static async Task Reads_under_a_lease_are_current_on_each_silo_while_the_slots_change_their_group(
        World world
    )
    {
        using var silos = new Scene(world, 3, static orleans =>
            orleans.AddNotes(1).Configure<RaftOptions>(static raft => raft.ReadMode = RaftReadMode.Lease)
        );
        await silos.StartAsync(0, 1, 2);
        await silos.BecomeWholeAsync(Provider);
        const int Keys = 16;
        var acknowledged = new int[Keys];
        await silos.WriteAllAsync(0, Keys, "0");
        var splitting = SplitAsync(silos, 0);
        await Task.WhenAll([
            splitting,
            .. Enumerable.Range(0, 3).Select(silo => RepeatAsync(key => ReadAsync(silo, key))),
            RepeatAsync(WriteAsync),
        ]);

        async Task RepeatAsync(Func<int, Task> step)
        {
            while (!splitting.IsCompleted)
            {
                await Task.WhenAll(Enumerable.Range(0, Keys).Select(step));
                await world.WaitAsync(Millis(4));
            }
        }

        async Task WriteAsync(int key)
        {
            await silos.WriteAsync(key % 3, key, $"{acknowledged[key] + 1}");
            acknowledged[key]++;
        }

        async Task ReadAsync(int silo, int key)
        {
            var least = acknowledged[key];
            var state = await silos.ReadAsync(silo, key);
            Assert.True(state.RecordExists, $"{key} has no state");
            Assert.InRange(int.Parse(state.State!.Text, CultureInfo.InvariantCulture), least, int.MaxValue);
        }
    }

    [Scenario(Seeds = 1)]
    public static async Task Groups_that_lose_their_majority_during_a_split_are_recovered_in_a_running_cluster_with_all_states(
        World world
    )
    {
        var hold = new CopyHold();
        using var silos = new Scene(world, 3, orleans =>
            hold.AddTo(orleans.AddNotes(1, factor: 2).UseRaftReminderService(reminders => reminders.Groups = 3))
        );
        await silos.StartAsync(0, 1, 2);
        await silos.BecomeWholeAsync(Provider);
        await silos.WriteAllAsync(0, States, "x");
        var management = silos.Management(0);
        await management.SplitGroupAsync(Provider, 0);
        await silos.StopAsync(1);
        hold.Release();
        await silos.UntilAsync(
            async () =>
            {
                var plans = await management.GetRecoveryPlansAsync();
                foreach (var plan in plans.Where(static one => one.Confirmation is not null))
                {
                    await management.RecoverGroupAsync(plan.Name, plan.Index, plan.Confirmation!);
                }

                return FamilyOf(silos, 2);
            },
            static family => family.Count == 2 && !family.Unfinished.Any()
        );
        await silos.AssertHasAsync(2, States, "x");
        await silos.WriteAllAsync(2, States, "y");
    }

    [Scenario(Seeds = 1)]
    public static async Task A_new_replica_that_replays_an_old_split_is_not_taken_for_a_second_owner(World world)
    {
        using var silos = new Scene(world, 4, static orleans => orleans.AddNotes(1));
        var rows = new RowMonitor(silos.Cluster) { ComparesOwners = false };
        await silos.StartAsync(0, 1, 2);
        await silos.BecomeWholeAsync(Provider);

        // The log is too large for one batch, so a new replica stores the slots from before the split.
        var text = new string('x', 32 << 10);
        await silos.WriteAllAsync(0, States, text);
        await SplitAsync(silos, 0);

        // The checks go on as after a recovery.
        rows.ComparesOwners = true;
        new SplitMonitor(silos.Cluster).Start();
        var hasReplayed = false;
        silos.Cluster.Applied += (_, batch) =>
            hasReplayed |=
                batch.Rows.GetValueOrDefault(StateKeys.OfUser(GroupConstants.Key)) is { } row
                && GroupConstants.Decode(row).Slots.Contains(SlotMap.All);

        await silos.StartAsync(3);
        foreach (var group in (int[])[1, 0])
        {
            await silos.UntilDoneAsync(() => silos.Management(0).ReplaceReplicaAsync(Provider, group, "s3", "s4"));
            await silos.BecomeWholeAsync(Provider);
        }

        Assert.True(hasReplayed, "no replica has stored the slots from before the split");
        await rows.CheckOwnersAsync();
        await silos.AssertHasAsync(3, States, text);
    }

    [Scenario(Seeds = 1)]
    public static async Task A_backup_does_not_count_a_moment_at_which_slots_are_between_two_groups(World world)
    {
        using var silos = new Scene(world, 3, static orleans => orleans.AddNotes(1));
        await silos.StartAsync(0, 1, 2);
        await silos.BecomeWholeAsync(Provider);
        await silos.WriteAllAsync(0, States, "x");
        var (process, silo) = (silos[0].Process, silos[0].Services.GetRequiredService<BackupContext>());
        var groups = new BackupGroups(silo);
        var barrier = silo.Host.NewBarrier();

        var before = await process.CallAsync(() => groups.ListAsync(default));
        await SplitAsync(silos, 0);
        Assert.NotNull(await WhyIncompleteAsync(before));
        Assert.Null(await WhyIncompleteAsync(await process.CallAsync(() => groups.ListAsync(default))));

        async Task<object?> WhyIncompleteAsync(RaftGroupId[] marked)
        {
            var (moment, _) = await silos.UntilAsync(
                () => process.CallAsync(() => barrier.TryAsync(marked, Seconds(1))),
                static attempt => attempt.Moment is not null
            );
            return await process.CallAsync(() => groups.WhyIncompleteAsync(marked, moment!.BarrierId, default));
        }
    }

    private static CatalogFamily FamilyOf(Scene silos, int silo) => silos[silo].Local.Groups.Find(Provider)!;

    private static async Task SplitAsync(Scene silos, int index)
    {
        var target = await silos.Management(0).SplitGroupAsync(Provider, index);
        await silos.UntilAsync(
            () => Task.FromResult(FamilyOf(silos, 0)),
            family => family.Count > target && !family.Unfinished.Any()
        );
    }
}

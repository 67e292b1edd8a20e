using Xunit;

namespace Orleans.Raft.ClusterSimulation;

/// <summary>Reminders that move from or to another table (docs/safety/moves.md#moving-reminders).</summary>
internal static class ReminderMoveScenarios
{
    private const string Name = "alarm";

    [Scenario(Seeds = 2)]
    public static async Task Reminders_are_copied_once_and_only_when_no_silo_uses_the_old_table(World world)
    {
        var other = new SimReminderTable();
        Action<ISiloBuilder>? move = null;
        using var silos = new Scene(world, 3, silo =>
        {
            silo.AddNotes(groups: 1).Services.AddSingleton<IReminderTable>(other);
            move?.Invoke(silo);
        });
        await silos.StartAsync(0, 1, 2);
        await silos.BecomeWholeAsync(SiloServices.Storage);
        await AddAsync(other, "ended");

        await RollOutAsync(static silo => silo.MoveRemindersToRaft(), "late");
        await AssertHasAsync(silos.Service<IReminderTable>(0), "ended", "late");
        var ended = await silos.Service<IReminderTable>(0).ReadRow(GrainId.Create(Name, "ended"), Name);
        Assert.True(await silos.Service<IReminderTable>(0).RemoveRow(ended!.GrainId, Name, ended.ETag!));

        // The old table still has the reminder that was ended.
        await silos.StopAsync(0, 1, 2);
        await silos.StartAsync(0, 1, 2);
        await silos.BecomeWholeAsync(SiloServices.Storage);
        await Task.WhenAll(silos.Running.Select(silo => AssertHasAsync(silos.Service<IReminderTable>(silo), "late")));
        await AssertHasAsync(silos.Service<IReminderTable>(0), "late");

        await RollOutAsync(static silo => silo.MoveRemindersFromRaft(), "later");
        await AssertHasAsync(other, "late", "later");

        // The last silo of the former deployment registers a reminder, while the others have long been waiting.
        async Task RollOutAsync(Action<ISiloBuilder> next, string key)
        {
            move = next;
            var reads = new List<Task>();
            for (var silo = 0; silo < 3; silo++)
            {
                if (silo == 2)
                {
                    // Only the leader of the control group copies.
                    await silos.UntilDoneAsync(() => silos.Management(0).TransferLeadershipAsync("$meta", 0, "s1"));
                    await world.WaitAsync(Seconds(20));
                    await silos.UntilDoneAsync(() => AddAsync(silos.Service<IReminderTable>(2), key));
                }

                await silos.StopAsync(silo);
                await silos.StartAsync(silo);
                reads.Add(silos.Service<IReminderTable>(silo).ReadRows(0, 0));
            }

            await Task.WhenAll(reads);
        }
    }

    [Scenario(Seeds = 1)]
    public static async Task A_restore_neither_replaces_the_other_reminders_nor_brings_outdated_ones(World world)
    {
        var other = new SimReminderTable();
        using var place = new BackupPlace(world) { ConfigureSilo = static silo => silo.UseRaftReminderService() };
        var silos = await place.StartAsync("p");
        await silos.UntilDoneAsync(() => AddAsync(silos.Service<IReminderTable>(0), "first"));
        var before = await silos.Service<IRaftBackups>(0).CreateAsync();

        place.ConfigureSilo = silo =>
            silo.ConfigureServices(services => services.AddSingleton<IReminderTable>(other)).MoveRemindersFromRaft();
        await silos.StopAsync(0);
        await silos.StartAsync(0);
        await AddAsync(silos.Service<IReminderTable>(0), "second");
        var after = await silos.Service<IRaftBackups>(0).CreateAsync();
        place.Lose(silos);

        var fresh = await place.StartAsync("f", waitsForRestore: true);
        var backups = fresh.Service<IRaftBackups>(0);
        await BackupPlace.RefusedAsync(backups.RestoreAsync(before.Name), "without MoveRemindersFromRaft");
        await backups.RestoreAsync(after.Name);
        fresh.Service<IReminderTable>(0).ReadRows(0, 0).Ignore();
        await world.WaitAsync(Seconds(20));
        await AssertHasAsync(other, "first", "second");

        place.ConfigureSilo = static silo => silo.UseRaftReminderService();
        await BackupPlace.RefusedAsync(place.RestoreAsync("r", after.Name), "lacks the reminders", "--skip");
    }

    private static Task<string?> AddAsync(IReminderTable table, string key) =>
        table.UpsertRow(
            new()
            {
                GrainId = GrainId.Create(Name, key),
                ReminderName = Name,
                StartAt = DateTime.UnixEpoch,
                Period = Seconds(60),
            }
        );

    private static async Task AssertHasAsync(IReminderTable table, params string[] keys) =>
        Assert.Equal(
            keys,
            (await table.ReadRows(0, 0))
                .Reminders.Select(static one => $"{one.GrainId.Key}")
                .Order(StringComparer.Ordinal)
        );
}

using System.Collections.Concurrent;
using System.Diagnostics.Metrics;
using Microsoft.Extensions.Configuration;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Diagnostics.HealthChecks;
using Orleans.Configuration;
using Orleans.Hosting;
using Orleans.Raft.Cluster.Tests.Reminders;
using Orleans.Raft.Hosting;
using Orleans.Raft.Storage.Backup;
using Orleans.Runtime;
using Orleans.Storage;
using Xunit;

namespace Orleans.Raft.Cluster.Tests.Backups;

/// <summary>Backups of whole clusters, by hand and by the schedule, and their restores.</summary>
[Trait("Pace", "Light")]
public sealed class BackupTests : IDisposable
{
    private const string Backed = "z-backed";

    private readonly TemporaryDirectory _directory = new();

    private RaftBackupDirectory Sink => new(_directory.Path);

    public void Dispose() => _directory.Dispose();

    [Fact]
    [Trait("Verdict", "Safety")]
    public async Task A_backup_of_hundreds_of_sleeping_groups_keeps_its_moment_through_writes_and_the_loss_of_a_silo()
    {
        var alarm = $"{Guid.NewGuid():N}";
        await using (var old = new BackupScene(3, groups: 200, WithBackedProviderAndOwnGroups))
        {
            await old.StartAsync();
            await old.Silos.BecomeWholeAsync(Backed);
            await old.WriteAsync(0, 300, "then");
            await old.WriteAsync(0, 50, "then", Backed);
            await old.Silos[0]
                .GetRequiredService<IGrainFactory>()
                .GetGrain<IAlarmGrain>(alarm)
                .SetAsync(TimeSpan.FromSeconds(1));
            var replicas = old.Silos[0].GetRequiredService<LocalRaft>().Opened.Groups;
            await Until.AsyncTrue(
                () => Task.FromResult(replicas.Replicas.Count(one => one.IsAsleep)),
                count => count >= 200
            );

            // Families are written one after another, so the providers are read after all this.
            var sink = new WatchedSink(_directory.Path)
            {
                BeforeWrite = async (_, file, _) =>
                {
                    if (file == "1-orleans-reminders.bak")
                    {
                        await old.WriteAsync(0, 400, "later");
                        await old.WriteAsync(0, 60, "later", Backed);
                        await old.Silos.StopAsync(2);
                    }
                },
            };
            var backup = await old.Backups(0).CreateAsync("b", sink);
            Assert.Equal([1, 300, 50], backup.Parts.Select(part => part.Records));
            Assert.Equal([SiloSet.Family], backup.LeftOut);
        }

        AlarmGrain.Ticks.TryRemove(alarm, out _);
        await using var fresh = new BackupScene(1, groups: 3, (orleans, _) =>
            orleans.AddRaftGrainStorage(Backed, options => options.Groups = 1)
        );
        await fresh.StartAsync();
        await fresh.Backups(0).RestoreAsync("b", Sink);
        await fresh.AssertHasAsync(0, 300, "then");
        await fresh.AssertHasAsync(0, 50, "then", Backed);
        await Until.AsyncTrue(() => Task.FromResult(AlarmGrain.Ticks.ContainsKey(alarm)), hasFired => hasFired);
    }

    [Fact]
    public async Task A_restore_that_cannot_succeed_is_refused_before_anything_is_written()
    {
        await using (
            var old = new BackupScene(1, 2, (orleans, _) =>
                orleans.AddRaftGrainStorage("extra", options => options.Groups = 1)
            )
        )
        {
            await old.StartAsync();
            await old.WriteAsync(0, 200, "then");
            await old.WriteAsync(0, 1, "then", "extra");
            await RefusedAsync<RaftException>(old.Backups(0).CreateAsync(), "Orleans:Raft:Backup:Directory");
            await old.Backups(0).CreateAsync("b", Sink);
            await RefusedAsync<RaftException>(old.Backups(0).CreateAsync("b", Sink), "already");
            await RefusedAsync<RaftException>(old.Backups(0).RestoreAsync("b", Sink), "empty cluster");
            Assert.True((await old.ReadAsync(0, 0)).RecordExists);

            var full = new WatchedSink(_directory.Path)
            {
                BeforeWrite = (_, file, _) => file[0] == '3' ? throw new IOException("no room") : Task.CompletedTask,
            };
            await RefusedAsync<IOException>(old.Backups(0).CreateAsync("failed", full), "no room");
            Assert.Equal(["b"], await Sink.ListAsync(default));
        }

        await using var fresh = new BackupScene(1, 5, (orleans, _) =>
            orleans.ConfigureRaftBackups(options => options.WaitForRestore = true)
        );
        await fresh.StartAsync();
        await RefusedAsync<RaftUnavailableException>(fresh.WriteAsync(0, 1, "early"), "WaitForRestore");
        await RefusedAsync<RaftException>(fresh.Backups(0).RestoreAsync("b", Sink), "--skip extra");

        var path = Path.Combine(_directory.Path, "b", "3-raft.bak");
        var whole = await File.ReadAllBytesAsync(path);
        await File.WriteAllBytesAsync(path, whole[..^1]);
        await RefusedAsync<InvalidDataException>(fresh.Backups(0).RestoreAsync("b", Sink, ["extra"]), "damaged");
        await fresh.AssertHasAsync(0, 0, "");

        // So few states wait in one batch until the damage shows. But a restore that had begun would bar all others.
        Assert.Null((await fresh.Silos[0].GetRequiredService<BackupMetadataStore>().ReadAsync(default)).Restore);

        await File.WriteAllBytesAsync(path, whole);
        await fresh.Backups(0).RestoreAsync("b", Sink, ["extra"]);
        Assert.Equal("then", (await fresh.ReadAsync(0, 199)).State!.Text);

        // A part is also a backup of one provider.
        await using var part = File.OpenRead(Path.Combine(_directory.Path, "b", "1-extra.bak"));
        var catalog = fresh.Silos[0].GetRequiredKeyedService<IRaftStorageCatalog>(BackupScene.Provider);
        Assert.Equal(1, (await catalog.RestoreAsync(part, RaftImportMode.RestoreCleared, null, default)).Kept);
    }

    [Fact]
    public async Task Grains_and_reminders_stay_away_from_an_interrupted_restore_until_it_is_run_again()
    {
        var reminder = new ReminderEntry
        {
            GrainId = GrainId.Create("cart", "1"),
            ReminderName = "r",
            StartAt = DateTime.UtcNow.AddDays(1),
            Period = TimeSpan.FromDays(1),
        };
        await using (var old = new BackupScene(1, groups: 2))
        {
            await old.StartAsync();
            await old.Backups(0).CreateAsync("empty", Sink);
            await old.WriteAsync(0, 100, "then");
            await old.Silos[0].GetRequiredService<IReminderTable>().UpsertRow(reminder);
            await old.Backups(0).CreateAsync("b", Sink);
            await old.WriteAsync(0, 3, "stray");
            await old.Backups(0).CreateAsync("stray", Sink);
        }

        await using var fresh = new BackupScene(3, groups: 4, WithDirectory, isOnDisk: true);
        await fresh.StartAsync();

        // The second read of the states is the one that writes them, after the reminders.
        var (reads, halfWay) = (0, new TaskCompletionSource());
        var stuck = new WatchedSink(_directory.Path)
        {
            BeforeRead = (_, file, token) =>
                file == "2-raft.bak" && ++reads == 2 && halfWay.TrySetResult()
                    ? new TaskCompletionSource().Task.WaitAsync(token)
                    : Task.CompletedTask,
        };
        var restoring = fresh.Backups(2).RestoreAsync("b", stuck);
        await await Task.WhenAny(halfWay.Task, restoring);
        await AssertClosedAsync(fresh, reminder);
        await RefusedAsync<RaftException>(fresh.Backups(0).RestoreAsync("b", Sink), "s3 is restoring");

        await fresh.Silos.StopTogetherAsync(0, 1, 2);
        await Assert.ThrowsAnyAsync<OperationCanceledException>(() => restoring);
        await fresh.Silos.StartAsync(0, 1);
        await AssertClosedAsync(fresh, reminder);
        await RefusedAsync<RaftException>(fresh.Backups(0).CreateAsync("partial", Sink), "not complete");
        await RefusedAsync<RaftException>(fresh.Backups(0).RestoreAsync("empty", Sink), "a part of the backup 'b'");

        await RefusedAsync<RaftException>(fresh.Backups(0).RestoreAsync("b", Sink, ["raft"]), "no longer be skipped");
        await RefusedAsync<RaftException>(fresh.Service(1).DeleteAsync("b", null, null, default), "only this backup");

        // An import is not rejected, and stands for any write that gets past the note.
        await using (var stray = File.OpenRead(Path.Combine(_directory.Path, "stray", "2-raft.bak")))
        {
            var catalog = fresh.Silos[1].GetRequiredKeyedService<IRaftStorageCatalog>(BackupScene.Provider);
            await catalog.RestoreAsync(stray, RaftImportMode.RestoreCleared, null, default);
        }

        await fresh.Backups(0).RestoreAsync("b", Sink);
        Assert.Equal("then", (await fresh.ReadAsync(1, 99)).State!.Text);
        await fresh.AssertHasAsync(1, 100, "then");
        Assert.Single((await fresh.Silos[1].GetRequiredService<IReminderTable>().ReadRows(0, 0)).Reminders);
    }

    [Fact]
    public async Task One_silo_takes_each_scheduled_backup_and_all_know_its_age_after_a_restart()
    {
        var (begun, isBroken) = (new ConcurrentQueue<(string Name, int Silo, DateTimeOffset Period)>(), false);
        await File.WriteAllTextAsync(Path.Combine(_directory.Path, "notes.txt"), "not a backup");
        await using var scene = new BackupScene(3, 4, Scheduled, isOnDisk: true);
        await scene.StartAsync();
        await Until.AsyncTrue(() => Task.FromResult(begun.Count), count => count >= 2);
        await scene.Backups(1).CreateAsync("manual");

        // Silos that took claims without agreeing would have begun three backups in each period of two seconds. Only
        // the backup that the stop may have interrupted is repeated in its period.
        var (stopped, count) = (begun.Last().Silo, begun.Count);
        await scene.Silos.StopAsync(stopped);
        await Until.AsyncTrue(() => Task.FromResult(begun.Count), now => now >= count + 3);
        var last = begun.Last(one => one.Silo == stopped);
        Assert.All(begun.Where(one => one != last).GroupBy(one => one.Period), period => Assert.Single(period));
        var running = scene.Silos.Running.First();
        await Until.AsyncTrue(() => CheckAsync(scene, running), check => check.Status == HealthStatus.Healthy);

        isBroken = true;
        await Until.AsyncTrue(() => CheckAsync(scene, running), check => check.Description!.Contains("no room"));
        var kept = (await Sink.ListBackupsAsync()).Where(one => one.Problem is null).ToArray();
        Assert.Equal((2, 1), (kept.Count(one => one.IsScheduled), kept.Count(one => !one.IsScheduled)));
        Assert.True(File.Exists(Path.Combine(_directory.Path, "notes.txt")));

        await scene.Silos.StopTogetherAsync([.. scene.Silos.Running]);
        await scene.StartAsync();
        foreach (var silo in scene.Silos.Running)
        {
            var check = await Until.AsyncTrue(
                () => CheckAsync(scene, silo),
                found => found.Description!.Contains("at most") && found.Description.Contains(kept[0].Name)
            );
            Assert.Equal(HealthStatus.Degraded, check.Status);
            Assert.InRange(MeasureAge(scene.Silos[silo]), 4, (DateTimeOffset.UtcNow - kept[0].Time).TotalSeconds);
        }

        void Scheduled(ISiloBuilder orleans, int silo)
        {
            ((IConfigurationBuilder)orleans.Configuration).AddInMemoryCollection([
                new("Orleans:Raft:Backup:Interval", "00:00:02"),
                new("Orleans:Raft:Backup:Keep", "2"),
            ]);
            orleans.Services.AddHealthChecks().AddRaftBackup();
            orleans.Services.AddSingleton<IRaftBackupSink>(services => new WatchedSink(_directory.Path)
            {
                BeforeRead = (name, file, _) =>
                    NoteAsync(name, file, services.GetRequiredService<BackupMetadataStore>()),
            });

            Task NoteAsync(string name, string file, BackupMetadataStore ledger)
            {
                if (file == "2-raft.bak" && name != "manual" && begun.All(one => one.Name != name))
                {
                    var period = ledger.Known.Lease!.Period;
                    begun.Enqueue(isBroken ? throw new IOException("no room") : (name, silo, period));
                }

                return Task.CompletedTask;
            }
        }
    }

    private void WithDirectory(ISiloBuilder orleans, int silo) =>
        orleans.ConfigureRaftBackups(options => options.Directory = _directory.Path);

    private static void WithBackedProviderAndOwnGroups(ISiloBuilder orleans, int silo)
    {
        orleans.Services.AddKeyedSingleton<IGrainStorage>("fake", new FakeBacking());
        orleans
            .AddRaftGrainStorage(Backed, options => (options.Groups, options.BackingStorageName) = (2, "fake"))
            .AddRaftGroup<KeyValueMachine>(SiloSet.Family, static options => options.AcceptNoBackup = true);
    }

    private static async Task AssertClosedAsync(BackupScene scene, ReminderEntry reminder)
    {
        foreach (var silo in scene.Silos.Running)
        {
            var table = scene.Silos[silo].GetRequiredService<IReminderTable>();
            await RefusedAsync<RaftUnavailableException>(scene.ReadAsync(silo, 0), "'b' is not complete");
            await RefusedAsync<RaftUnavailableException>(table.UpsertRow(reminder), "'b' is not complete");
            Assert.Empty((await table.ReadRows(0, 0)).Reminders);
        }
    }

    private static async Task RefusedAsync<T>(Task call, string text)
        where T : Exception =>
        Assert.Contains(text, (await Assert.ThrowsAsync<T>(() => call)).Message, StringComparison.Ordinal);

    private static async Task<HealthReportEntry> CheckAsync(BackupScene scene, int silo) =>
        (await scene.Silos[silo].GetRequiredService<HealthCheckService>().CheckHealthAsync()).Entries["raft-backup"];

    private static double MeasureAge(IServiceProvider silo)
    {
        var (age, meters) = (double.NaN, silo.GetRequiredService<IMeterFactory>());
        using var listener = new MeterListener();
        listener.InstrumentPublished = (instrument, self) =>
        {
            if (instrument.Meter.Scope == meters && instrument.Name == "orleans-raft-backup-age")
            {
                self.EnableMeasurementEvents(instrument);
            }
        };
        listener.SetMeasurementEventCallback<double>((_, value, _, _) => age = value);
        listener.Start();
        listener.RecordObservableInstruments();
        return age;
    }
}

using Microsoft.Extensions.DependencyInjection;
using Orleans.Configuration;
using Orleans.Hosting;
using Orleans.Raft.Cluster.Tests.Admin;
using Orleans.Raft.Storage.Backup;
using Xunit;

namespace Orleans.Raft.Cluster.Tests.Backups;

/// <summary>What the schedule deletes when its volume is full, and when it has lost its claim.</summary>
[Trait("Pace", "Light")]
public sealed class BackupRetentionTests : IDisposable
{
    private readonly TemporaryDirectory _directory = new();

    private RaftBackupDirectory Files => new(_directory.Path);

    public void Dispose() => _directory.Dispose();

    [Fact]
    [Trait("Remedy", "backup-failing: backup list")]
    [Trait("Remedy", "backup-failing: backup delete")]
    public async Task A_full_volume_recovers_when_a_backup_is_deleted_or_Keep_is_lowered()
    {
        const int Room = 3;
        var (keep, hasFailed) = (7, false);
        var sink = new WatchedSink(_directory.Path) { BeforeWrite = RequireRoomAsync };
        await using var scene = new AdminScene(silos: 1, founders: 1, groups: 1, (orleans, _) =>
        {
            orleans.Services.AddSingleton<IRaftBackupSink>(sink);
            orleans.ConfigureRaftBackups(options => (options.Interval, options.Keep) = (TimeSpan.FromSeconds(1), keep));
        });
        await scene.StartAsync(0);
        var status = await UntilFullAsync();
        Assert.Contains(Remedies.BackupFailing().Text, status.Output, StringComparison.Ordinal);
        var full = await GoodAsync();
        Assert.Equal(Room, full.Length);
        await scene.ExpectAsync("backup list", 0, full[^1].Name);
        await scene.ExpectAsync($"backup delete {full[^1].Name} --yes");
        await Until.AsyncTrue(GoodAsync, good => good[0].Time > full[0].Time);

        await UntilFullAsync();
        full = await GoodAsync();
        await scene.Silos.StopAsync(0);
        await BackupManifest.WriteAsync(Files, full[0] with { Name = "cut" }, BackupManifest.Incomplete, default);
        var manual = full[0] with { Name = "cut-by-hand", Id = Guid.NewGuid(), IsScheduled = false };
        await BackupManifest.WriteAsync(Files, manual, BackupManifest.Incomplete, default);
        (keep, hasFailed) = (1, false);
        await scene.StartAsync(0);
        await Until.AsyncTrue(GoodAsync, good => good is [var only] && only.Time > full[0].Time);
        Assert.False(hasFailed);
        Assert.DoesNotContain(await Files.ListAsync(default), name => name.StartsWith("cut", StringComparison.Ordinal));

        Task<ToolRun> UntilFullAsync() =>
            Until.AsyncTrue(
                () => scene.RunAsync(["status"]),
                run => run.Code == 1 && run.Output.Contains("No space left", StringComparison.Ordinal)
            );

        async Task RequireRoomAsync(string backup, string file, CancellationToken cancellationToken)
        {
            var others = (await Files.ListAsync(cancellationToken)).Count(name => name != backup);
            if (others >= Room)
            {
                hasFailed |=
                    file != BackupManifest.Incomplete || !Directory.Exists(Path.Combine(_directory.Path, backup));
                throw new IOException("No space left on device");
            }
        }
    }

    [Fact]
    public async Task A_silo_that_has_lost_its_lease_does_not_delete_what_its_successor_is_writing()
    {
        var lost = new TaskCompletionSource<Guid>(TaskCreationOptions.RunContinuationsAsynchronously);
        await using var scene = new BackupScene(silos: 1, groups: 1, (orleans, _) =>
        {
            orleans.Configure<RaftBackupOptions>(options => options.Interval = TimeSpan.FromSeconds(1));
            orleans.Services.AddSingleton<IRaftBackupSink>(services => new WatchedSink(_directory.Path)
            {
                BeforeWrite = (name, file, _) =>
                    file == BackupManifest.Complete && !lost.Task.IsCompleted
                        ? TakeOverAsync(services.GetRequiredService<BackupContext>(), name)
                        : Task.CompletedTask,
            });
        });
        await scene.StartAsync();
        var run = await lost.Task.WaitAsync(TimeSpan.FromMinutes(1));
        await Until.AsyncTrue(() => Task.FromResult(scene.Service(0).Silo.Runs.ContainsKey(run)), runs => !runs);
        Assert.Contains("successor", await Files.ListAsync(default));

        // As another silo does that has taken this one for dead. Its claim counts as running.
        async Task TakeOverAsync(BackupContext silo, string name)
        {
            var (own, begun) = (
                (await silo.MetadataStore.ReadAsync(default)).Lease!,
                await Files.FindAsync(name, default)
            );
            var next = own with { Run = Guid.NewGuid() };
            silo.Runs[next.Run] = next.Run;
            await silo.MetadataStore.ChangeAsync(notes => notes with { Lease = next }, default);
            var backup = begun! with { Name = "successor", Id = Guid.NewGuid(), Problem = null };
            await BackupManifest.WriteAsync(Files, backup, BackupManifest.Incomplete, default);
            lost.SetResult(own.Run);
        }
    }

    private async Task<RaftBackup[]> GoodAsync() =>
        [.. (await Files.ListBackupsAsync()).Where(backup => backup.Problem is null)];
}

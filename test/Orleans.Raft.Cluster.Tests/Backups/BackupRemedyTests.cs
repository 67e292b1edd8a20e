using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Diagnostics.HealthChecks;
using Orleans.Configuration;
using Orleans.Hosting;
using Orleans.Raft.Cluster.Tests.Admin;
using Orleans.Raft.Tool;
using Orleans.Runtime;
using Orleans.Storage;
using Xunit;

namespace Orleans.Raft.Cluster.Tests.Backups;

/// <summary>What the health check and the messages of backups recommend is run, and makes the check pass.</summary>
[Trait("Pace", "Light")]
public sealed class BackupRemedyTests : IDisposable
{
    private readonly TemporaryDirectory _directory = new();

    public void Dispose() => _directory.Dispose();

    [Fact]
    [Trait("Remedy", "backup-without-place: backup create")]
    [Trait("Remedy", "restore: backup list")]
    [Trait("Remedy", "restore: restore")]
    public async Task A_cluster_without_a_backup_gets_one_and_an_interrupted_restore_is_completed()
    {
        await using (var old = Scene(orleans => orleans.AddRaftGrainStorage("extra", extra => extra.Groups = 1)))
        {
            await old.StartAsync(0);
            await old.Grains.GetGrain<IBasketGrain>("alice").AddAsync("tea");
            await old.Silos[0]
                .GetRequiredKeyedService<IGrainStorage>("extra")
                .WriteStateAsync("count", GrainId.Create("visits", "all"), new GrainState<int>(1));
            await RecommendsAsync(old, Remedies.BackupWithoutPlace());
            await old.ExpectAsync("backup create", 1, "'orleans-raft backup create --to DIRECTORY'");
            await old.ExpectAsync($"backup create --to {_directory.Path}");
            await PassesAsync(old);
        }

        // The first read of the file verifies it, and the second one writes its states.
        var reads = 0;
        var sink = new WatchedSink(_directory.Path)
        {
            BeforeRead = (_, file, _) =>
                file == "3-shop.bak" && ++reads == 2
                    ? throw new IOException("The volume is gone.")
                    : Task.CompletedTask,
        };
        await using var fresh = Scene(orleans =>
            orleans
                .Configure<RaftBackupOptions>(options => options.WaitForRestore = true)
                .Services.AddSingleton<IRaftBackupSink>(sink)
        );
        await fresh.StartAsync(0);
        await RecommendsAsync(fresh, Remedies.Restore("BACKUP"));
        var name = Assert.Single((await fresh.ExpectAsync("backup list --json")).Json.Items("backups")).Text("name");
        await fresh.ExpectAsync($"restore {name} --yes", 1, "--skip extra");
        await fresh.ExpectAsync($"restore {name} --yes --skip extra", 1, "The volume is gone");
        await RecommendsAsync(fresh, Remedies.Restore(name));
        await fresh.ExpectAsync($"restore {name} --yes", 1, "--skip extra");
        await fresh.ExpectAsync($"restore {name} --yes --skip extra");
        Assert.Equal(1, await fresh.Grains.GetGrain<IBasketGrain>("alice").CountAsync());
        await PassesAsync(fresh);
    }

    [Fact]
    [Trait("Remedy", "backup-damaged: backup list")]
    [Trait("Remedy", "backup-damaged: backup verify")]
    [Trait("Remedy", "backup-damaged: backup delete")]
    public async Task A_damaged_backup_is_found_and_then_repaired_or_given_up()
    {
        await using var scene = Scene(orleans =>
            orleans.ConfigureRaftBackups(options =>
                (options.Directory, options.VerifyInterval) = (_directory.Path, TimeSpan.FromSeconds(1))
            )
        );
        await scene.StartAsync(0);
        await scene.Grains.GetGrain<IBasketGrain>("alice").AddAsync("tea");
        await scene.ExpectAsync("backup create --name first");
        await scene.ExpectAsync("backup create --name second");
        var file = Path.Combine(_directory.Path, "first", "2-shop.bak");
        var whole = await File.ReadAllBytesAsync(file);

        await File.WriteAllBytesAsync(file, new byte[whole.Length]);
        await Until.AsyncTrue(
            () => scene.RunAsync(["backup", "list"]),
            run => run.Errors.Contains("first has failed a verification", StringComparison.Ordinal)
        );
        await RecommendsAsync(scene, Remedies.BackupDamaged());
        await File.WriteAllBytesAsync(file, whole);
        await scene.ExpectAsync("backup verify first", 0, "intact");
        await PassesAsync(scene);

        File.Delete(file);
        await RecommendsAsync(scene, Remedies.BackupDamaged());
        await scene.ExpectAsync("status", 1, "A kept backup cannot be restored");
        await scene.ExpectAsync($"backup list --from {_directory.Path}", 0, "2-shop.bak is missing");
        await scene.ExpectAsync("backup delete first --yes");
        await PassesAsync(scene);
    }

    private static AdminScene Scene(Action<ISiloBuilder> more) => new(silos: 1, founders: 1, groups: 1, (orleans, _) =>
        {
            orleans.Services.AddHealthChecks().AddRaftBackup();
            more(orleans);
        });

    private static async Task<HealthReportEntry> CheckAsync(AdminScene scene) =>
        (await scene.Silos[0].GetRequiredService<HealthCheckService>().CheckHealthAsync()).Entries["raft-backup"];

    private static Task<HealthReportEntry> RecommendsAsync(AdminScene scene, Remedy remedy) =>
        Until.AsyncTrue(
            () => CheckAsync(scene),
            check =>
                check.Status != HealthStatus.Healthy
                && check.Description!.Contains(remedy.Text, StringComparison.Ordinal)
        );

    private static Task<HealthReportEntry> PassesAsync(AdminScene scene) =>
        Until.AsyncTrue(() => CheckAsync(scene), check => check.Status == HealthStatus.Healthy);
}

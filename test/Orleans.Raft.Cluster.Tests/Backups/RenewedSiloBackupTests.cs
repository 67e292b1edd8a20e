using Orleans.Configuration;
using Orleans.Hosting;
using Xunit;

namespace Orleans.Raft.Cluster.Tests.Backups;

/// <summary>A renewal gives a silo new stores, while its backup service stays (docs/safety/damage.md#renewal).</summary>
[Trait("Suite", "Slow")]
[Trait("Pace", "Light")]
[Trait("Verdict", "Safety")]
public sealed class RenewedSiloBackupTests
{
    [Fact]
    public async Task A_silo_with_a_provider_starts_on_a_damaged_directory_and_then_serves_its_backups_to_the_others()
    {
        using var folder = new TemporaryDirectory();
        await using var scene = new BackupScene(
            3,
            groups: 2,
            (orleans, silo) =>
                orleans
                    .Configure<RaftOptions>(raft => raft.ReplacementDelay = TimeSpan.Zero)
                    .Configure<RaftBackupOptions>(backups => backups.Directory = Path.Combine(folder.Path, $"{silo}")),
            isOnDisk: true
        );
        await scene.StartAsync();
        await scene.WriteAsync(0, 20, "kept");
        await scene.Backups(1).CreateAsync("on-s2");

        await scene.Silos.StopAsync(1);
        File.Delete(Path.Combine(scene.DirectoryOf(1), "state", "CURRENT"));
        await scene.Silos.StartAsync(1);

        Assert.Single(Directory.GetDirectories(Path.Combine(scene.DirectoryOf(1), "damaged")));
        await scene.AssertHasAsync(1, 20, "kept");
        await Until.AsyncTrue(scene.Service(0).Peers.ListAsync, static places =>
            places.Any(place => place is { Silo: "s2", Backups: [{ Name: "on-s2" }] })
        );
    }
}

using System.Diagnostics;
using Microsoft.Extensions.DependencyInjection;
using Orleans.Raft.Cluster.Tests.History;
using Xunit;
using Xunit.Abstractions;

namespace Orleans.Raft.Cluster.Tests.Backups;

/// <summary>
/// Prints how long a backup of the cluster takes beside one of its only provider, in turns and in one run.
/// <c>ORLEANS_RAFT_BACKUP_STATES</c> sets the number of states, which have 1 KB each.
/// </summary>
[Trait("Pace", "Light")]
public sealed class BackupSpeedTests(ITestOutputHelper output)
{
    private const int Rounds = 7;

    [Fact]
    public async Task A_backup_of_the_cluster_has_the_same_states_as_one_of_its_provider()
    {
        var count = HistoryScene.Setting("ORLEANS_RAFT_BACKUP_STATES", 2_000);
        using var directory = new TemporaryDirectory();
        await using var scene = new BackupScene(silos: 3, groups: 16, isOnDisk: true);
        await scene.StartAsync();
        await scene.WriteAsync(0, count, new string('x', 1000));
        var catalog = scene.Silos[0].GetRequiredKeyedService<IRaftStorageCatalog>(BackupScene.Provider);
        var (ofProvider, ofCluster) = (new List<double>(), new List<double>());
        for (var round = 0; round < Rounds; round++)
        {
            var watch = Stopwatch.StartNew();
            await using var file = File.Create(Path.Combine(directory.Path, $"{round}.bak"));
            var alone = await catalog.BackupAsync(file, null, default);
            ofProvider.Add(watch.Elapsed.TotalMilliseconds);

            watch.Restart();
            var whole = await scene.Backups(0).CreateAsync(sink: new RaftBackupDirectory(directory.Path));
            ofCluster.Add(watch.Elapsed.TotalMilliseconds);
            Assert.Equal((count, count), (alone.States, whole.Parts[^1].Records));
            output.WriteLine($"provider {ofProvider[^1]:0} ms, cluster {ofCluster[^1]:0} ms");
        }

        var ratio = ofCluster.Order().ElementAt(Rounds / 2) / ofProvider.Order().ElementAt(Rounds / 2);
        output.WriteLine($"{count} states: the cluster's backup takes {ratio:0.00} times as long (medians)");
    }
}

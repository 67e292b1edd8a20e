using Microsoft.Extensions.DependencyInjection;
using Orleans.Raft.Cluster.Tests.Backups;
using Orleans.Storage;
using Xunit;

namespace Orleans.Raft.Cluster.Tests.Provider;

/// <summary>After a recovery, the catalog still lists replicas on the lost silos, which no longer vote.</summary>
[Trait("Pace", "Light")]
public sealed class RecoveredReleaseTests
{
    [Fact]
    public async Task A_release_without_samples_reads_the_states_of_a_cluster_that_was_recovered_from_one_silo()
    {
        var isNext = false;
        await using var scene = new BackupScene(3, groups: 1, isOnDisk: true, more: (orleans, _) =>
        {
            if (isNext)
            {
                orleans.Services.AddKeyedSingleton<IGrainStorageSerializer, JsonGrainStorageSerializer>(
                    BackupScene.Provider
                );
            }
        });
        await scene.StartAsync();
        await scene.WriteAsync(0, 10, "kept");
        await scene.Silos.BecomeWholeAsync(BackupScene.Provider);
        await scene.Silos.StopTogetherAsync([.. scene.Silos.Running]);

        await scene.RecoverAsync(2);
        isNext = true;
        await scene.Silos.StartAsync(2);

        await scene.AssertHasAsync(2, 10, "kept");
    }
}

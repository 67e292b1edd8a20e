using Orleans.Raft.Wire;
using Xunit;

namespace Orleans.Raft.Tests.Hosting;

/// <summary>The room that a snapshot takes on its receiver's disk, and gives back.</summary>
public sealed class SnapshotRoomTests
{
    [Fact]
    public void A_follower_that_falls_behind_on_a_full_disk_stores_no_snapshot_until_there_is_room()
    {
        var cluster = new MiniCluster(isStored: true);
        var full = SnapshotTests.CutOffAndCompact(cluster, out var leader);
        var before = cluster.Ask(full, node => node.Applied);
        var generations = cluster.States[full].Generations.ToArray();
        var parts = 0;
        cluster.Disks[full].Shortage = "1 MiB is left of 100";
        cluster.Passes = (_, _, item) =>
        {
            parts += item.Kind is ChannelItemKind.SnapshotPart ? 1 : 0;
            return true;
        };

        cluster.TickUntil(() => parts > 1 || cluster.Ask(full, node => node.Applied) > before);
        Assert.Equal(generations, cluster.States[full].Generations);

        cluster.Disks[full].Shortage = null;
        cluster.TickUntil(() => cluster.Ask(full, node => node.Applied) == cluster.Ask(leader, node => node.Applied));
        Assert.Equal(31, SumMachine.Number(cluster.Finish(cluster.Silos[full].Replica!.QueryAsync(default))));
    }
}

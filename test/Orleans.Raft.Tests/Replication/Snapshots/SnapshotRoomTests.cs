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

    [Fact]
    public void A_batch_that_a_backing_storage_holds_up_leaves_no_rows_beside_the_snapshot_that_overtakes_it()
    {
        var taken = new TaskCompletionSource();
        var heldUp = 0;
        var cluster = new MiniCluster(machine: silo => new HeldUpSumMachine(
            () => silo == heldUp ? taken.Task : Task.CompletedTask,
            () => Task.CompletedTask,
            () => sizeof(long),
            () => Task.CompletedTask
        ));
        cluster.TickUntil(() => cluster.Leader is not null);
        heldUp = (cluster.Leader!.Value % 3) + 1;
        Assert.Equal(heldUp, SnapshotTests.CutOffAndCompact(cluster, out var leader));
        cluster.Passes = (_, _, _) => true;
        cluster.TickUntil(() => cluster.Ask(heldUp, node => node.Applied) == cluster.Ask(leader, node => node.Applied));

        taken.SetResult();
        var replica = cluster.Silos[heldUp].Replica!;
        cluster.Finish(cluster.AddAsync(leader, 1));
        cluster.TickUntil(() => cluster.Ask(heldUp, node => node.Applied) == cluster.Ask(leader, node => node.Applied));
        cluster.TickUntil(() => cluster.States[heldUp].Generations.SequenceEqual([replica.Place!.Generation]));
    }
}

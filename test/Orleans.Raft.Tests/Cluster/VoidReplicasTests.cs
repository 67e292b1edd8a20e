using Orleans.Raft.Cluster;
using Orleans.Raft.Core;
using Orleans.Raft.Wire;
using Xunit;

namespace Orleans.Raft.Tests.Hosting;

/// <summary>A group of two, whose replica on db-0 is in a restored copy of its directory.</summary>
public sealed class VoidReplicasTests
{
    private static readonly RaftGroupId Orders = new("orders", 0);
    private static readonly ReplicaId First = new(1);

    [Theory]
    [InlineData(false, false)]
    [InlineData(true, false)]
    [InlineData(true, true)]
    public void A_replica_that_its_group_needs_can_be_resumed_whatever_moves_are_requested(
        bool leaves,
        bool isMovedFirst
    )
    {
        var scene = new CatalogScene();
        scene.Create("orders", 1, 2, "db-0 db-1");
        var entry = new VoidReplica(Orders, First, VoidStage.Stopped);
        entry = isMovedFirst ? entry : VoidReplicas.Next(scene.Catalog, "db-0", entry, First).Entry!.Value;
        scene.Do(new CatalogStep.Move(new PlacementChange(Orders, ["db-2"], leaves ? ["db-0"] : [])));

        var (next, change) = VoidReplicas.Next(scene.Catalog, "db-0", entry, First);
        Assert.Equal(entry with { Stage = VoidStage.Indispensable }, next);
        Assert.Null(change);
    }
}

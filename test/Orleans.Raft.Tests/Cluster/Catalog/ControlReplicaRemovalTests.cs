using Orleans.Raft.Cluster;
using Orleans.Raft.Core;
using Orleans.Raft.Replication;
using Orleans.Raft.Wire;
using Xunit;

namespace Orleans.Raft.Tests.Hosting;

/// <summary>
/// A silo that loses its replica of the meta group still knows to which cluster it belongs, wherever its process dies.
/// </summary>
public sealed class ControlReplicaRemovalTests
{
    private static readonly MetaRecord Record = new(
        new Genesis(Guid.NewGuid(), [new SiloBinding(new ReplicaId(1), "s1", Guid.NewGuid(), 0, default)]),
        ["orders"],
        new ReplicaId(1),
        []
    )
    {
        Registered = 7,
    };

    private readonly MemoryLogStore _disk = new();

    [Theory]
    [InlineData(false, false)]
    [InlineData(false, true)]
    [InlineData(true, false)]
    [InlineData(true, true)]
    public async Task The_silos_record_outlives_its_replica_of_the_meta_group(bool isLogGone, bool isKilled)
    {
        var log = await _disk.OpenAsync(CatalogGroups.MetaId, CancellationToken.None);
        await WriteAsync(batch => batch.SetMetadata(log, MetaCodec.Encode(Record)));
        var store = new GatedLogStore(_disk);
        var removal = ControlReplicaRemoval.RunAsync(store, Record with { Replica = ReplicaId.None }, async () =>
        {
            if (isLogGone)
            {
                await WriteAsync(batch => batch.RemoveGroup(log, Record.Replica));
            }

            if (isKilled)
            {
                store.Hang();
            }
        });
        Assert.Equal(!isKilled, removal.IsCompletedSuccessfully);

        // The next start.
        await ControlReplicaRemoval.EndAsync(_disk);
        Assert.Equal(CatalogGroups.MetaId, Assert.Single(_disk.Groups));
        Assert.Equal(Record.Replica, Assert.Single(_disk.GetRemovedReplicas(CatalogGroups.MetaId)));
        var kept = MetaCodec.ReadRecord((await _disk.OpenAsync(CatalogGroups.MetaId, CancellationToken.None)).Metadata);
        Assert.Equal(
            (Record.Genesis.Incarnation, ReplicaId.None, Record.Registered),
            (kept.Genesis.Incarnation, kept.Replica, kept.Registered)
        );
        Assert.Equal("orders", Assert.Single(kept.CreatedFamilies));
    }

    private async Task WriteAsync(Action<WriteBatch> fill)
    {
        var batch = new WriteBatch();
        fill(batch);
        await _disk.WriteAsync(batch);
    }
}

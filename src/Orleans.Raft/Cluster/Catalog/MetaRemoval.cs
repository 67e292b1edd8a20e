using Orleans.Raft.Wire;

namespace Orleans.Raft.Cluster;

/// <summary>
/// Removes the silo's replica of the meta group and keeps the silo's own record, which is beside its log and goes with
/// it. A silo without the record counts as fresh: it may found a second cluster, and takes its directory for an earlier
/// copy. So the record waits under another name meanwhile, and what was interrupted is ended at the next start.
/// </summary>
internal static class MetaRemoval
{
    private static readonly RaftGroupId WaitingId = new(CatalogGroups.MetaId.Name, 1);

    /// <summary>Removes the replica.</summary>
    /// <param name="store">The silo's store.</param>
    /// <param name="record">What is kept.</param>
    /// <param name="erase">Erases the replica and its log.</param>
    public static async Task RunAsync(ILogStore store, MetaRecord record, Func<Task> erase)
    {
        var waiting = await store.OpenAsync(WaitingId, CancellationToken.None);
        var batch = new WriteBatch();
        batch.SetMetadata(waiting, MetaCodec.Encode(record));
        await store.WriteAsync(batch);
        await erase();
        await EndAsync(store);
    }

    /// <summary>
    /// Ends a removal that was begun, if there is one. Rows that are left are deleted like all that belong to no log.
    /// </summary>
    public static async Task EndAsync(ILogStore store)
    {
        if (!store.Groups.Contains(WaitingId))
        {
            return;
        }

        var waiting = await store.OpenAsync(WaitingId, CancellationToken.None);
        var end = new WriteBatch();
        if (!waiting.Metadata.IsEmpty)
        {
            var log = await store.OpenAsync(CatalogGroups.MetaId, CancellationToken.None);
            if (!log.Metadata.IsEmpty)
            {
                var removal = new WriteBatch();
                removal.RemoveGroup(log, MetaCodec.ReadRecord(log.Metadata).Replica);
                await store.WriteAsync(removal);
                log = await store.OpenAsync(CatalogGroups.MetaId, CancellationToken.None);
            }

            end.SetMetadata(log, waiting.Metadata);
        }

        end.RemoveGroup(waiting);
        await store.WriteAsync(end);
    }
}

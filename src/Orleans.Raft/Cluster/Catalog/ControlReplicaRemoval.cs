using Orleans.Raft.Wire;

namespace Orleans.Raft.Cluster;

/// <summary>
/// Removes the silo's replica of the meta group but keeps the silo's record, which is stored beside that log and would
/// be deleted with it. A silo without the record counts as fresh: it may found a second cluster, and takes its
/// directory for an earlier copy. So the record is kept under another group id meanwhile, and the next start completes
/// an interrupted removal.
/// </summary>
internal static class ControlReplicaRemoval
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
    /// Completes a removal that was begun, if there is one. Leftover rows are deleted later, like all rows without a
    /// log.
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

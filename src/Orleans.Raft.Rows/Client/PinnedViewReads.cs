using Orleans.Raft.Core;
using Orleans.Raft.Replication;

namespace Orleans.Raft.Storage.Rows;

/// <summary>Reads that take several pages from one view, and therefore from one replica.</summary>
internal static class PinnedViewReads
{
    /// <summary>A group's reads by replica. A group that a user's test supplies has only one replica.</summary>
    public static IReplicaReads Of(IRaftGroup group) => group as IReplicaReads ?? new OnlyReplica(group);

    /// <summary>
    /// Yields each page only after reading the next one. An export's consumer may pause, and a replica keeps a view
    /// through a pause only after a request for the second page, which proves that the first page reached its reader.
    /// </summary>
    public static async IAsyncEnumerable<T> OneAheadAsync<T>(this IAsyncEnumerable<T> pages)
    {
        await using var reader = pages.GetAsyncEnumerator();
        for (var hasPage = await reader.MoveNextAsync(); hasPage; )
        {
            var page = reader.Current;
            hasPage = await reader.MoveNextAsync();
            yield return page;
        }
    }

    private sealed class OnlyReplica(IRaftGroup group) : IReplicaReads
    {
        public RaftGroupId Id => group.Id;

        public async Task<ReplicaAnswer> ReadOnAsync(
            ReadOnlyMemory<byte> query,
            ReplicaId replica,
            CancellationToken cancellationToken
        ) => new(replica, await group.ReadAsync(query, RaftReadOptions.Linearizable, cancellationToken));
    }
}

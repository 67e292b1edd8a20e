using System.Runtime.CompilerServices;
using Orleans.Raft.Core;
using Orleans.Raft.Replication;

namespace Orleans.Raft.Storage.Provider;

/// <summary>
/// Reads one group's pages as of one index, from a view that stays open on the replica that served the first page.
/// </summary>
internal static class GroupExport
{
    /// <summary>The pages of a group's states.</summary>
    /// <exception cref="RaftException">The view is gone, because its replica stopped or it was idle too long. The
    /// export must be restarted.</exception>
    public static async IAsyncEnumerable<ExportPage> ReadAsync(
        IReplicaReads group,
        int pageBytes,
        [EnumeratorCancellation] CancellationToken cancellationToken
    )
    {
        cancellationToken.ThrowIfCancellationRequested();

        // The first read is not cancelled with the caller: its answer has the view's id, which closing needs.
        var query = GrainQuery.Export(default, default, pageBytes);
        var first = group.ReadOnAsync(query.Encode(), ReplicaId.None, CancellationToken.None);
        try
        {
            var answer = await first.WaitAsync(cancellationToken);
            while (true)
            {
                var page = ExportPage.Decode(group.Id, answer.Answer);
                yield return page;
                if (page.Page.IsLast)
                {
                    yield break;
                }

                query = query with { View = page.View, Key = page.Next };
                answer = await GoOnAsync(group, query, answer.By, cancellationToken);
            }
        }
        finally
        {
            // Not awaited, since the replica may be gone: a view that can't be closed now closes itself.
            CloseAsync(group, first).Ignore();
        }
    }

    private static async Task<ReplicaAnswer> GoOnAsync(
        IReplicaReads group,
        GrainQuery query,
        ReplicaId replica,
        CancellationToken cancellationToken
    )
    {
        try
        {
            return await group.ReadOnAsync(query.Encode(), replica, cancellationToken);
        }
        catch (RaftException exception)
        {
            throw new RaftException(
                $"{group.Id}: replica {replica} can't continue the export that it began: it has stopped, or the "
                    + $"export was not read for {OpenViews.IdleLimit}. Start the export again, and discard the "
                    + "states that it has returned so far.",
                exception
            );
        }
    }

    private static async Task CloseAsync(IReplicaReads group, Task<ReplicaAnswer> firstPage)
    {
        var answer = await firstPage;
        var view = ExportPage.Decode(group.Id, answer.Answer).View;
        await group.ReadOnAsync(GrainQuery.Export(view, default, 0).Encode(), answer.By, CancellationToken.None);
    }
}

using System.Runtime.CompilerServices;
using Orleans.Raft.Core;
using Orleans.Raft.Replication;

namespace Orleans.Raft.Storage.Rows;

/// <summary>
/// Reads a view page by page. A view shows a replica's rows as of one log index, whatever is written later. Each query
/// names the view and the key at which the page before it ended, so a query can be repeated. A replica keeps only a few
/// views open, so a reader that has opened one closes it, however the reading ends. The replica also closes a view that
/// gets no query, as when its reader's silo has died. So the reader sends some while its consumer is busy with a page.
/// </summary>
internal static class ViewReader
{
    /// <summary>
    /// For so long a consumer may take for one page. One that is dropped undisposed holds its view no longer.
    /// </summary>
    public static readonly TimeSpan LongestPause = TimeSpan.FromDays(1);

    /// <summary>Opens a view on any replica, reads all pages from that replica, and closes the view.</summary>
    public static async IAsyncEnumerable<TPage> ReadAsync<TPage>(
        IReplicaReads group,
        IOwnedViewFormat<TPage> format,
        [EnumeratorCancellation] CancellationToken cancellationToken
    )
    {
        cancellationToken.ThrowIfCancellationRequested();
        var opening = OpenAsync(group, format);
        try
        {
            var (page, replica) = await opening.WaitAsync(cancellationToken);
            while (!page.IsLast)
            {
                using (KeepOpen(group, format.EncodeQuery(page.View, page.Next), replica, cancellationToken))
                {
                    yield return page.Content;
                }

                page = format.DecodePage(group.Id, await ReadAfterAsync(page, replica));
            }

            yield return page.Content;
        }
        finally
        {
            // Not awaited, since the replica may be gone: a view that can't be closed now expires.
            CloseAsync(group, format, opening).Ignore();
        }

        async Task<ReadOnlyMemory<byte>> ReadAfterAsync(ViewPage<TPage> page, ReplicaId replica)
        {
            try
            {
                return (
                    await group.ReadOnAsync(format.EncodeQuery(page.View, page.Next), replica, cancellationToken)
                ).Answer;
            }
            catch (RaftException exception)
            {
                throw format.Lost(group.Id, replica, exception);
            }
        }
    }

    /// <summary>
    /// Reads the view at a backup's barrier entry, which the backup has opened on all replicas and closes itself.
    /// </summary>
    public static async IAsyncEnumerable<TPage> ReadAsync<TPage>(
        BarrierView group,
        IViewFormat<TPage> format,
        [EnumeratorCancellation] CancellationToken cancellationToken
    )
    {
        for (ViewPage<TPage> page = default; !page.IsLast; )
        {
            var query = format.EncodeQuery(group.BarrierId, page.Next);
            page = format.DecodePage(group.Id, await group.ReadAsync(query, cancellationToken));
            yield return page.Content;
        }
    }

    // Every release takes the query for the next page as a use. If the view is gone, the real query reports that.
    private static ITimer KeepOpen(
        IReplicaReads group,
        byte[] query,
        ReplicaId replica,
        CancellationToken cancellationToken
    )
    {
        var time = Platform.Current.Time;
        var limit = Deadline.After(LongestPause, time);
        var interval = OpenViews.IdleLimit / 4;
        return time.CreateTimer(_ => RenewAsync().Ignore(), null, interval, interval);

        async Task RenewAsync()
        {
            if (!limit.HasPassed && !cancellationToken.IsCancellationRequested)
            {
                await group.ReadOnAsync(query, replica, cancellationToken);
            }
        }
    }

    // Not cancelled with the caller: the answer has the view's id, which closing needs.
    private static async Task<(ViewPage<TPage>, ReplicaId)> OpenAsync<TPage>(
        IReplicaReads group,
        IOwnedViewFormat<TPage> format
    )
    {
        var query = format.EncodeQuery(Guid.Empty, default);
        var (replica, answer) = await group.ReadOnAsync(query, ReplicaId.None, CancellationToken.None);
        return (format.DecodePage(group.Id, answer), replica);
    }

    private static async Task CloseAsync<TPage>(
        IReplicaReads group,
        IOwnedViewFormat<TPage> format,
        Task<(ViewPage<TPage>, ReplicaId)> opening
    )
    {
        var (first, replica) = await opening;
        if (first.View != Guid.Empty)
        {
            await group.ReadOnAsync(format.EncodeClose(first.View), replica, CancellationToken.None);
        }
    }
}

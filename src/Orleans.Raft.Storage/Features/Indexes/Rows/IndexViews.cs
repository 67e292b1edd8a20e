using Orleans.Raft.Replication;

namespace Orleans.Raft.Storage.Indexes;

/// <summary>
/// Chooses the moment as of which a group answers an <see cref="IndexRead"/>. That is usually the present. But totals
/// must be of one moment (docs/safety/indexes.md#aggregates), and no single query may scan for long. So if they need
/// several pages, the replica holds a view, and the caller names it until it has the last page.
/// </summary>
internal static class IndexViews
{
    /// <exception cref="StateElsewhereException">The view is gone, or the replica holds too many.</exception>
    public static IndexPage Read(GenerationRows rows, IndexRead read, Func<GenerationRows, IndexPage> readPage)
    {
        var isFirst = read.View == Guid.Empty;
        if (isFirst)
        {
            // A replica holds only a few views, and most queries need none.
            var whole = rows.AtOneMoment(readPage);
            if (read.Kind is not IndexReadKind.Totals || whole.Next.IsEmpty)
            {
                return whole;
            }
        }
        else if (read.Range.To.IsEmpty)
        {
            rows.Views.Close(read.View);
            return new IndexPage(IndexReadResult.Done);
        }

        var view = isFirst ? rows.HoldView() : rows.Views.Find(read.View, mayPause: false);
        using var scope = rows.Views.BeginPage(view);
        var page = scope.Complete(rows.AsOf(view, readPage));
        if (isFirst && page.Next.IsEmpty)
        {
            rows.Views.Close(view.Id);
            return page;
        }

        return page with
        {
            View = view.Id,
        };
    }
}

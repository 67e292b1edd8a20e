using Orleans.Raft.Replication;
using Orleans.Raft.Storage.Indexes;
using Orleans.Raft.Storage.States;

namespace Orleans.Raft.Storage.Provider;

/// <content>Queries for indexes: entries and records come from the engine, and then the payloads from the storage.</content>
internal sealed partial class BackedStateMachine
{
    private async Task<IndexPage> ReadIndexAsync(ReplicaRowsLocation place, IndexRead read)
    {
        StoredIndex? index = null;
        var page = await ReadRowsAsync(place, read, ReadPage).ConfigureAwait(false);
        if (page.Result is not IndexReadResult.Done || index is null)
        {
            return page;
        }

        try
        {
            return await FillAsync(place, index, read, page).ConfigureAwait(false);
        }
        catch (Exception) when (read.View == Guid.Empty)
        {
            // No caller has learned of the view.
            place.Rows.Views.Close(page.View);
            throw;
        }

        IndexPage ReadPage(GenerationRows now)
        {
            var constants = _machine.StoredConstants.AsOf(now);
            var definition = new IndexRead(IndexReadKind.Definition, read.Index);
            index = IndexReads.Read(now, constants, _machine.Layout, definition).Index;
            return IndexReads.Read(now, constants, _machine.Layout, read);
        }
    }

    // Totals scan many entries, for which the replica's loop must not wait.
    private async ValueTask<IndexPage> ReadRowsAsync(
        ReplicaRowsLocation place,
        IndexRead read,
        Func<GenerationRows, IndexPage> readPage
    )
    {
        if (read.Kind is not IndexReadKind.Totals)
        {
            return IndexViews.Read(place.Rows, read, readPage);
        }

        var page = await Platform
            .Current.RunOnOwnThread(() => IndexViews.Read(place.Rows, read, readPage))
            .ConfigureAwait(false);
        if (_place != place)
        {
            place.Rows.Views.Close(page.View);
            throw Replaced();
        }

        return page;
    }

    private async Task<IndexPage> FillAsync(
        ReplicaRowsLocation place,
        StoredIndex index,
        IndexRead read,
        IndexPage page
    )
    {
        var (pending, morePending) = await FillAsync(place, index, page.Pending, IndexPage.MaxPendingBytes, false)
            .ConfigureAwait(false);
        if (!morePending.IsEmpty)
        {
            place.Rows.Views.Close(page.View);
            return new IndexPage(IndexReadResult.TooManyPending, page.Slots) { Indexes = [index] };
        }

        if (!read.Wants(IndexReadFlags.Payloads))
        {
            return page with { Pending = pending };
        }

        var areStates = read.Kind is IndexReadKind.States;
        var (records, next) = await FillAsync(place, index, page.Records, read.MaxBytes, areStates)
            .ConfigureAwait(false);
        return page with { Pending = pending, Records = records, Next = next.IsEmpty ? page.Next : next };
    }

    // Returns the records that fit, and the position of the first that does not. A state that was written meanwhile comes
    // in its newer version, which the entry may no longer match.
    private async Task<(List<IndexedRecord> Records, ReadOnlyMemory<byte> Next)> FillAsync(
        ReplicaRowsLocation place,
        StoredIndex index,
        IReadOnlyList<IndexedRecord> records,
        int maxBytes,
        bool areStates
    )
    {
        var filled = new List<IndexedRecord>();
        var bytes = 0L;
        foreach (var some in records.Chunk(Parallelism))
        {
            var found = await Task.WhenAll(some.Select(FindAsync)).ConfigureAwait(false);
            foreach (var (listed, now) in some.Zip(found))
            {
                if (bytes >= maxBytes)
                {
                    return (filled, listed.Position);
                }

                if (now is { Exists: true } record)
                {
                    var isSame = record.Version == listed.Record.Version;
                    filled.Add(
                        isSame
                            ? listed with
                            {
                                Record = listed.Record with { Payload = record.Payload },
                            }
                            : new IndexedRecord(listed.Position, record, IsUnconfirmed: !areStates)
                    );
                    bytes += record.PageBytes;
                }
            }
        }

        return (filled, default);

        Task<GrainRecord?> FindAsync(IndexedRecord one)
        {
            if (!one.HasRecord)
            {
                return Task.FromResult<GrainRecord?>(one.Record with { Exists = true });
            }

            var grainKey = areStates ? one.Position : IndexRowKeys.GrainKeyOf(one.Position);
            return FillAsync(place, index.RowOf(grainKey.Span), one.Record);
        }
    }
}

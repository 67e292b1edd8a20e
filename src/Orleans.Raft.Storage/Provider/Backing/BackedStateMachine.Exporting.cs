using System.Buffers.Binary;
using Google.Protobuf;
using Orleans.Raft.Replication;
using Orleans.Raft.Storage.Rows;
using Orleans.Raft.Storage.States;
using Orleans.Raft.Wire;

namespace Orleans.Raft.Storage.Provider;

/// <content>
/// Exports. A view shows the engine's rows as of one index, but the storage has only the newest payloads. So before a
/// payload that a view may still show is overwritten, it is copied to a replica-local metadata row in the engine. These
/// metadata rows are dropped when the last view closes.
/// </content>
internal sealed partial class BackedStateMachine
{
    private static readonly byte[] KeptPrefix = [StoredTags.LocalRows.KeptPayload];
    private static readonly TimeSpan VisiblePause = TimeSpan.FromMilliseconds(5);

    private static byte[] KeptKeys(long period)
    {
        var key = new byte[1 + sizeof(long)];
        key[0] = KeptPrefix[0];
        BinaryPrimitives.WriteInt64BigEndian(key.AsSpan(1), period);
        return key;
    }

    private static byte[] KeptKey(long period, RecordVersion version)
    {
        var prefix = KeptKeys(period);
        var writer = new ByteWriter();
        writer.Rest(prefix);
        writer.Version(version);
        return writer.ToArray();
    }

    private async Task<ExportPage> ExportAsync(ReplicaRowsLocation place, GrainQuery query)
    {
        if (query.PageBytes == 0)
        {
            place.Rows.Views.Close(query.View);
            return ExportPage.Closed(query.View);
        }

        var view =
            query.View == Guid.Empty
                ? await HoldViewAsync(place).ConfigureAwait(false)
                : place.Rows.Views.Find(query.View);
        using var scope = place.Rows.Views.BeginPage(view);
        return scope.Complete(await ReadPageAsync(place, view, query).ConfigureAwait(false));
    }

    private async Task<ExportPage> ReadPageAsync(ReplicaRowsLocation place, QueryView view, GrainQuery query)
    {
        var facts = ExportPage.Read(view, query);
        var page = new PageBuilder(query.PageBytes);
        while (page.Records.Count < facts.Page.Records.Count)
        {
            var chunk = facts.Page.Records.Skip(page.Records.Count).Take(page.CountThatFits(Parallelism));
            foreach (var item in await Task.WhenAll(chunk.Select(WithPayloadAsync)).ConfigureAwait(false))
            {
                if (!page.TryAdd(item))
                {
                    return new ExportPage(
                        view.Id,
                        view.Index,
                        page.Records[^1].Key,
                        new GrainPage(page.Records, IsLast: false)
                    );
                }
            }
        }

        return facts with
        {
            Page = new GrainPage(page.Records, facts.Page.IsLast),
        };

        async Task<KeyedRecord> WithPayloadAsync(KeyedRecord item) =>
            new(item.Key, await FillAsOfViewAsync(place, item).ConfigureAwait(false));
    }

    private async Task<ChangeAnswer> ReadChangesAsync(ReplicaRowsLocation place, ReadOnlyMemory<byte> query)
    {
        var answer = Changes.Query(place.Rows, query);
        if (answer.Page is not { } facts)
        {
            return answer;
        }

        var page = new ChangePage
        {
            Index = facts.Index,
            Next = facts.Next,
            IsLast = facts.IsLast,
        };
        var bytes = 0L;
        answer.Page = page;
        foreach (var chunk in facts.Rows.Chunk(Parallelism))
        {
            foreach (var row in await Task.WhenAll(chunk.Select(WithPayloadAsync)).ConfigureAwait(false))
            {
                if (!ChangePages.TryAdd(page, row, RowRangeReader.PageBytes, ref bytes))
                {
                    page.Next = page.Rows[^1].Key;
                    return answer;
                }
            }
        }

        return answer;

        async Task<ChangedRow> WithPayloadAsync(ChangedRow row)
        {
            if (RecordRow.IsRecord(row.Key.Span) && row.HasValue && RecordRow.LacksPayload(row.Value.Span))
            {
                var item = new KeyedRecord(row.Key.Memory[1..], RecordRow.Decode(row.Value.ToByteArray()));
                var record = await FillAsOfViewAsync(place, item).ConfigureAwait(false);
                row.Value = UnsafeByteOperations.UnsafeWrap(RecordRow.Encode(record));
            }

            return row;
        }
    }

    // A batch that began before the view was reserved may overwrite payloads without keeping them. So the view is
    // opened only once that batch is visible in the engine's rows.
    private async Task<QueryView> HoldViewAsync(ReplicaRowsLocation place)
    {
        var views = place.Rows.Views;
        views.Reserve();
        try
        {
            var underWay = _decided;

            // Once the next batch has begun, this batch has been applied, even if its rows have changed again since.
            while (
                underWay == _decided
                && underWay.Place == place
                && _place == place
                && !underWay.Rows.All(row => IsVisible(place, row.Key, row.Value))
            )
            {
                await Task.Delay(VisiblePause, time, _stopping.Token).ConfigureAwait(false);
            }

            var view = place.Rows.HoldView();
            if (_place != place)
            {
                views.Close(view.Id);
                throw Replaced();
            }

            return view;
        }
        finally
        {
            views.Release();
        }
    }

    private static bool IsVisible(ReplicaRowsLocation place, byte[] rowKey, in GrainRecord? decided) =>
        RecordRow.Find(place.Rows, rowKey) is { } stored
            ? decided is { } record && !record.Version.IsAfter(stored.Version)
            : decided is null;

    private async Task<GrainRecord> FillAsOfViewAsync(ReplicaRowsLocation place, KeyedRecord item)
    {
        var (recordKey, record) = item;
        if (record.IsComplete)
        {
            return record;
        }

        var key = BackingRows.KeyOf(place, _group, recordKey.Span);
        if (Kept(place, record) is { } early)
        {
            return early;
        }

        var stored = await ReadAsync(key).ConfigureAwait(false);
        if (stored is not null && stored.Matches(record))
        {
            return record with { Payload = stored.Payload };
        }

        // Either the payload was overwritten after the first check, and was kept before that; or the storage has lost
        // it, and another replica may still have it.
        if (Kept(place, record) is { } late)
        {
            return late;
        }

        var fetched = await others.FetchAsync(recordKey, _stopping.Token).ConfigureAwait(false);
        return fetched is { IsComplete: true } other && other.Version == record.Version
            ? record with
            {
                Payload = other.Payload,
            }
            : throw new StateElsewhereException(
                $"{_group}: the payload of row {key}, version {record.Version}, is not there any more"
            );
    }

    private static GrainRecord? Kept(ReplicaRowsLocation place, in GrainRecord record)
    {
        var kept = record with { Payload = place.Rows.GetMetadata(KeptKey(place.Rows.Views.Period, record.Version)) };
        return kept.Payload.IsEmpty || !kept.IsComplete ? null : kept;
    }

    private async Task KeepAsync(ReplicaRowsLocation place, BackedPayload overwritten)
    {
        if (
            overwritten.Payload is not null
            && overwritten.ParsedVersion() is { } version
            && place.Rows.Views.Show(version.Index)
        )
        {
            await place
                .Rows.SetMetadataAsync(KeptKey(place.Rows.Views.Period, version), overwritten.Payload)
                .ConfigureAwait(false);
        }
    }

    // Drops kept payloads, including those left by a crashed process or received in another replica's snapshot.
    private async Task ForgetKeptAsync(ReplicaRowsLocation place, byte[] prefix)
    {
        try
        {
            await place.Rows.DeleteChangeRecordsAsync(prefix).ConfigureAwait(false);
        }
        catch (Exception exception) when (exception is LogStoreException or ObjectDisposedException)
        {
            // The state store has stopped; the next start drops the metadata rows.
        }
    }
}

using Orleans.Raft.Replication;
using Orleans.Raft.Storage.Indexes;
using Orleans.Raft.Storage.States;
using Orleans.Raft.Wire;

namespace Orleans.Raft.Storage.Provider;

/// <content>Queries: a record comes from the engine and its payload from the storage; the two must match.</content>
internal sealed partial class BackedStateMachine
{
    /// <inheritdoc/>
    public async ValueTask<ReadOnlyMemory<byte>> QueryAsync(ReplicaRowsLocation place, ReadOnlyMemory<byte> query)
    {
        if (IndexRead.TryDecode(query, out var read))
        {
            return (await ReadIndexAsync(place, read).ConfigureAwait(false)).Encode();
        }

        if (ChangeCodec.IsMessage(query))
        {
            return ChangeCodec.Encode(await ReadChangesAsync(place, query).ConfigureAwait(false));
        }

        if (!GrainQuery.TryDecode(query, out var decoded))
        {
            return _machine.Query(place.Rows, query);
        }

        return decoded.Kind switch
        {
            GrainQueryKind.Get => await GetAsync(place, decoded).ConfigureAwait(false),
            GrainQueryKind.List => (await ListAsync(place, decoded).ConfigureAwait(false)).Encode(),
            GrainQueryKind.Export => (await ExportAsync(place, decoded).ConfigureAwait(false)).Encode(),
        };
    }

    private async ValueTask<ReadOnlyMemory<byte>> GetAsync(ReplicaRowsLocation place, GrainQuery query)
    {
        var answer = _machine.States.Get(place.Rows, query);
        if (answer.Result is GrainResult.Read && answer.Record is { Exists: true } record)
        {
            answer = answer with
            {
                Record = await FillAsync(place, RecordRow.KeyOf(query.Key.Span), record).ConfigureAwait(false),
            };
        }

        return answer.Encode();
    }

    private async Task<GrainPage> ListAsync(ReplicaRowsLocation place, GrainQuery query)
    {
        var builder = new PageBuilder(query.PageBytes);

        // Payloads are read in parallel: a page can hold thousands of small states, and reading them one by one would
        // exceed the read timeout.
        using var all = RecordRow.Scan(place.Rows, RecordRow.KeyOf(query.Key.Span)).GetEnumerator();
        while (Next(all, builder.CountThatFits(Parallelism)) is { Count: > 0 } rows)
        {
            var records = await Task.WhenAll(rows.Select(row => FindListedAsync(place, row, query.Key)))
                .ConfigureAwait(false);
            foreach (var (row, found) in rows.Zip(records))
            {
                if (builder.Take(RecordRow.RecordKeyOf(row.Key), found) is { } page)
                {
                    return page;
                }
            }
        }

        return new GrainPage(builder.Records, IsLast: true);
    }

    private static List<StateRow> Next(IEnumerator<StateRow> all, int count)
    {
        var rows = new List<StateRow>(count);
        while (rows.Count < count && all.MoveNext())
        {
            rows.Add(all.Current);
        }

        return rows;
    }

    // Null if the row is not to be listed, which includes a state that was cleared meanwhile.
    private async Task<GrainRecord?> FindListedAsync(
        ReplicaRowsLocation place,
        StateRow row,
        ReadOnlyMemory<byte> after
    ) =>
        RecordRow.Listed(row, after) is { } facts
        && await FillAsync(place, row.Key, facts).ConfigureAwait(false) is { Exists: true } record
            ? record
            : null;

    /// <summary>The record with its payload; if the state has changed meanwhile, the newer record or null.</summary>
    /// <exception cref="StateElsewhereException">The storage lacks the payload or can't be read.</exception>
    private async Task<GrainRecord?> FillAsync(ReplicaRowsLocation place, byte[] rowKey, GrainRecord record)
    {
        var key = KeyOf(place, rowKey);
        while (true)
        {
            if (_decided.TryGet(place, rowKey, out var decided) && decided is not { BaseId: not 0 })
            {
                return decided;
            }

            if (record.BaseBytes > 0 || (decided is not null && record.BaseId == 0))
            {
                var joined = BaseRow.FindJoined(place.Rows, rowKey);
                return joined is { BaseId: not 0 }
                    ? joined
                    : throw new StateElsewhereException(
                        $"{_group}: row {key} is moving to or from the backing storage"
                    );
            }

            if (IsKeptHere(record))
            {
                return record;
            }

            var stored = record.IsComplete
                ? await TryReadAsync(key).ConfigureAwait(false)
                : await ReadAsync(key).ConfigureAwait(false);
            if (stored is not null && stored.Matches(record))
            {
                return record with { Payload = stored.Payload };
            }

            // A newer write may have landed between the two reads. The engine's row is checked before the batch under
            // way, because a write appears in the batch first and in the row later.
            var now = RecordRow.Find(place.Rows, rowKey);
            if (_place != place)
            {
                throw Replaced();
            }

            if (now is not { Exists: true } present)
            {
                return now;
            }

            if (present.Version == record.Version && !_decided.TryGet(place, rowKey, out _))
            {
                var missing = Elsewhere(place, rowKey, record, stored);
                return present.IsComplete ? present : throw missing;
            }

            record = present;
        }
    }

    // If the engine has the payload too, a failed read of the storage is treated like a missing row.
    private async Task<BackedPayload?> TryReadAsync(GrainId key)
    {
        try
        {
            return await ReadAsync(key).ConfigureAwait(false);
        }
        catch (StateElsewhereException exception)
        {
            LogNotFetched(exception, _group, key);
            return null;
        }
    }

    private async Task<BackedPayload?> ReadAsync(GrainId key)
    {
        try
        {
            return await backing.ReadAsync(key, _stopping.Token).ConfigureAwait(false);
        }
        catch (Exception exception)
        {
            // After any failure this replica can't answer now, but nothing shows that its rows are damaged.
            throw new StateElsewhereException($"{_group}: {exception.Message}", exception);
        }
    }

    // The old generation's rows are deleted or about to be, so a missing row does not mean damage.
    private StateElsewhereException Replaced() => new($"{_group}: a snapshot has replaced the rows meanwhile");

    private StateElsewhereException Elsewhere(
        ReplicaRowsLocation place,
        byte[] rowKey,
        in GrainRecord record,
        BackedPayload? stored
    )
    {
        var key = KeyOf(place, rowKey);
        var found = stored is null
            ? "is missing"
            : $"has version {stored.Version} and {stored.Payload?.Length ?? 0} bytes, or another checksum";
        if (stored is null || !stored.IsNewerThan(record.Version))
        {
            // A newer row is no damage: it was written before a crash, and its entry is applied again in a moment.
            metrics.Mismatched(_group.Name);
            LogMismatch(_group, key, record.Version, found);
            var missed = _missed;
            StartRebuild(place, isNewLoss: !missed.ContainsKey(rowKey) && missed.Count < MaxMissed);
        }

        return new StateElsewhereException($"{_group}: row {key} of version {record.Version} {found}");
    }
}

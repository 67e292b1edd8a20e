using System.IO.Hashing;
using System.Runtime.CompilerServices;
using System.Runtime.InteropServices;
using Orleans.Configuration;
using Orleans.Raft.Storage.Backup;
using Orleans.Raft.Storage.Import;
using Orleans.Raft.Storage.Outbox;
using Orleans.Raft.Storage.Records;
using Orleans.Raft.Storage.Releases;
using Orleans.Raft.Storage.Rows;
using Orleans.Raft.Storage.States;
using Orleans.Raft.Wire;

namespace Orleans.Raft.Storage.Provider;

/// <summary>A grain storage provider's part in backups of the whole cluster.</summary>
internal sealed class StateBackupFamily(
    string provider,
    RaftStorageCatalog catalog,
    GroupRouter router,
    RaftGrainStorageOptions options,
    RestoredIndexes indexes,
    TimeProvider time
) : RecordBackupFamily(provider, "states", time)
{
    // Not the router's, which grains keep current: an overtaken restore could then revive the states that they have
    // cleared.
    private readonly PurgeFenceCache _approvedFences = new();

    /// <inheritdoc/>
    public override string? MoveCall => options.Move is { IsOutward: false } ? nameof(options.MoveFrom) : null;

    /// <inheritdoc/>
    public override async Task<bool> IsEmptyAsync(CancellationToken cancellationToken) =>
        await FamilyMetadata.FindStatesAsync(router, cancellationToken) is [];

    /// <inheritdoc/>
    /// <remarks>
    /// The queues have continued since the backup, and may no longer know which of its events they have taken.
    /// </remarks>
    public override async Task<GroupOfRecord?> FindGroupsAsync(CancellationToken cancellationToken)
    {
        var owners = await router.OwnersAsync(cancellationToken);
        return record =>
            OutboxBackup.IsEvent(record) ? null : owners[router.SlotOf(owners, record.GrainId, record.StateName)].Id;
    }

    /// <inheritdoc/>
    public override Task BeforeGroupRestoreAsync(CancellationToken cancellationToken) =>
        catalog.Expiry?.PauseForRestoreAsync(cancellationToken) ?? Task.CompletedTask;

    /// <inheritdoc/>
    public override string? WhyUnfit(RaftBackupPart part) =>
        part.LargestRecord <= options.MaxStateSize
            ? null
            : $"The backup has a state of {part.LargestRecord} bytes, and the provider '{Name}' takes up to "
                + $"{options.MaxStateSize}. Raise {nameof(RaftGrainStorageOptions)}.{nameof(options.MaxStateSize)}.";

    /// <inheritdoc/>
    public override async Task<Func<Task>?> CheckMetadataAsync(
        ReadOnlyMemory<byte> metadata,
        Func<IAsyncEnumerable<RaftStateRecord>> records,
        CancellationToken cancellationToken
    )
    {
        var samples = await catalog.History.CheckBackupAsync(metadata, records, cancellationToken);
        return () =>
            RetryAsync(
                () => catalog.History.RestoreAsync(samples, cancellationToken),
                static _ => Task.CompletedTask,
                cancellationToken
            );
    }

    /// <inheritdoc/>
    /// <remarks>Group after group, so that replicas can write long runs of states as table files.</remarks>
    public override async Task<RestoreOrder?> FindOrderAsync(RaftBackupPart part, CancellationToken cancellationToken)
    {
        SlotOwners? owners = null;
        await RetryAsync(
            async () => owners = await router.OwnersAsync(cancellationToken),
            static _ => Task.CompletedTask,
            cancellationToken
        );
        if (!TakesBatches || part.Bytes >= part.Records * StateBatches.MaxStateBytes)
        {
            return null;
        }

        // Later groups have higher generations. The store's small files then overlap no group that is finished.
        var groups = owners!.Current.Select(static group => (ushort)(ushort.MaxValue - group.Id.Index)).ToArray();
        return new(Convert.ToHexStringLower(XxHash128.Hash(MemoryMarshal.AsBytes(groups.AsSpan()))), record =>
            OutboxBackup.IsEvent(record) || record.Payload.Length >= StateBatches.MaxStateBytes
                ? null
                : groups[router.SlotOf(owners, record.GrainId, record.StateName)]
        );
    }

    /// <inheritdoc/>
    protected override async IAsyncEnumerable<BarrierViewPage> ReadAsync(
        BarrierView group,
        [EnumeratorCancellation] CancellationToken cancellationToken
    )
    {
        // Each page costs a round trip to the leader. One that is no larger than a state may be fits every message.
        var pageBytes = Math.Clamp(
            options.MaxStateSize,
            RaftStorageCatalog.PageBytes,
            2 * RaftStorageCatalog.PageBytes
        );
        await foreach (var page in GroupExport.ReadAsync(group, pageBytes, cancellationToken))
        {
            var records = await catalog.ToRecordsAsync(group.Id, page.Page.Records, cancellationToken);
            records.AddRange(ErasureRecords.In(page.Page.Records));
            if (page.Page.IsLast)
            {
                await foreach (var events in OutboxBackup.ReadAsync(group, cancellationToken))
                {
                    yield return new BarrierViewPage(events, page.Index, IsLast: false);
                }
            }

            yield return new BarrierViewPage(records, page.Index, page.Page.IsLast)
            {
                Metadata = HistoryStore.FindIn(page.Page.Records),
            };
        }
    }

    /// <inheritdoc/>
    protected override async IAsyncEnumerable<BarrierViewPage> ReadChangesAsync(
        BarrierView group,
        uint since,
        [EnumeratorCancellation] CancellationToken cancellationToken
    )
    {
        await foreach (var page in ChangePages.ReadAsync(group, since, cancellationToken))
        {
            var records = new List<RaftStateRecord>();
            var existing = new List<KeyedRecord>();
            foreach (var row in page.Rows)
            {
                var key = row.Key.Memory[1..];
                if (!RecordRow.IsRecord(row.Key.Span))
                {
                    records.Add(ChangePages.RecordOf(row, OutboxBackup.RecordOf));
                }
                else if (row.HasValue && RecordRow.Decode(row.Value.ToByteArray()) is { Exists: true } record)
                {
                    existing.Add(new(key, record));
                }
                else if (RecordKey.TryParse(key.Span, out var grain, out var state))
                {
                    records.Add(RaftStateRecord.Deletion(grain, state));
                }
            }

            records.AddRange(await catalog.ToRecordsAsync(group.Id, existing, cancellationToken));
            records.AddRange(ErasureRecords.In(existing));
            yield return new BarrierViewPage(records, page.Index, page.IsLast)
            {
                Metadata = HistoryStore.FindIn(existing),
            };
        }
    }

    /// <inheritdoc/>
    protected override int SizeOf(RaftStateRecord record) =>
        OutboxBackup.IsEvent(record) || FamilyMetadata.IsMetadata(record.GrainId) ? 0 : base.SizeOf(record);

    /// <inheritdoc/>
    protected override Task PrepareAsync(CancellationToken cancellationToken) => indexes.DefineAsync(cancellationToken);

    /// <inheritdoc/>
    protected override async Task AddAllAsync(
        IReadOnlyList<RaftStateRecord> records,
        ChunkTurn turn,
        Func<string?, Task> approve,
        CancellationToken cancellationToken
    )
    {
        var owners = await router.OwnersAsync(cancellationToken);
        var states = await indexes.AddIndexKeysAsync(
            records.Where(static one => !OutboxBackup.IsEvent(one)),
            cancellationToken
        );

        if (TakesBatches)
        {
            var import = new StateImport(router, catalog.Unique, options.MaxStateSize, RaftImportMode.RestoreCleared)
            {
                Fences = _approvedFences,
            };
            states = await StateBatches.InsertAsync(router, import, states, turn, cancellationToken);
        }

        await AddEachAsync(states, (state, stopping) => AddAsync(state, approve, stopping), cancellationToken);
        await AddEachAsync(
            records.Where(OutboxBackup.IsEvent),
            (record, stopping) => OutboxBackup.RestoreAsync(owners, record, stopping),
            cancellationToken
        );
    }

    // A backing storage takes one call for each state, so batches would only time out before it.
    private bool TakesBatches => options.BackingStorageName is null;

    private async Task<ImportOutcome> AddAsync(
        RestoredState restored,
        Func<string?, Task> approve,
        CancellationToken cancellationToken
    )
    {
        var record = restored.Record;
        var import = new StateImport(
            router,
            catalog.Unique,
            options.MaxStateSize,
            RaftImportMode.RestoreCleared,
            IsStrayAsync
        )
        {
            IsRestore = true,
            IndexKeys = restored.IndexKeys,
            Fences = _approvedFences,
            BeforeReviving = () => approve(null),
        };
        return await import.WriteAsync(record, cancellationToken);

        // An existing state is from an earlier run, or from a writer that did not know the backup's state.
        async Task<bool> IsStrayAsync()
        {
            var grain = record.GrainId;
            var state = record.StateName;
            if (FamilyMetadata.IsMetadata(grain))
            {
                return false;
            }

            var found = await catalog.Access.Records.ReadAsync(new(grain, state), cancellationToken);
            if (found is not null && found.Payload.Span.SequenceEqual(record.Payload.Span))
            {
                return false;
            }

            await approve($"The state '{state}' of the grain {grain} in '{Name}'");
            return true;
        }
    }
}

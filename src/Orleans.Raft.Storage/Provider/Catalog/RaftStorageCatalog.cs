using System.Runtime.CompilerServices;
using System.Text;
using Orleans.Raft.Replication;
using Orleans.Raft.Storage.Backup;
using Orleans.Raft.Storage.Expiry;
using Orleans.Raft.Storage.Feed;
using Orleans.Raft.Storage.Import;
using Orleans.Raft.Storage.Indexes;
using Orleans.Raft.Storage.Outbox;
using Orleans.Raft.Storage.Releases;
using Orleans.Raft.Storage.Rows;
using Orleans.Raft.Storage.States;
using Orleans.Raft.Storage.Unique;
using Orleans.Storage;

namespace Orleans.Raft.Storage.Provider;

/// <summary>Lists, queries, exports and imports the states of one provider.</summary>
internal sealed class RaftStorageCatalog(
    string provider,
    GroupRouter router,
    StateSerializers serializers,
    GrainIdParseRepair texts,
    int maxStateSize,
    TimeProvider time,
    DeclaredIndexes declared,
    IIndexReader reader
) : IRaftStorageCatalog
{
    /// <summary>
    /// Page size in bytes. Small, because a listing holds a page of every group, and each page is one message.
    /// </summary>
    internal const int PageBytes = RowRangeReader.PageBytes;

    /// <summary>Is paused by a restore; null if the provider declares no expiry.</summary>
    public StateExpiry? Expiry { get; init; }

    /// <summary>Gives the states as their grains would see them.</summary>
    public required StateAccess Access { get; init; }

    /// <summary>Copies states from and to other kinds of grain storage.</summary>
    public required StateCopier Foreign { get; init; }

    /// <summary>Writes records and objects.</summary>
    public required StateImporter Importer { get; init; }

    /// <summary>Reads the changes.</summary>
    public required FeedReader Feed { get; init; }

    /// <inheritdoc cref="FollowedState.Resolve"/>
    public required Func<IndexedState, IndexedState> Resolve { get; init; }

    /// <summary>Judges the history of the state classes in a backup.</summary>
    public required HistoryChanges History { get; init; }

    /// <summary>Reserves the values of imported states.</summary>
    public required UniqueImports Unique { get; init; }

    /// <summary>Converts states to the present serializer.</summary>
    public required StateRewriter Rewriter { get; init; }

    /// <summary>Throws while a move leaves states in another grain storage.</summary>
    public required Action RequireWhole { get; init; }

    /// <summary>The erasures that came after a backup.</summary>
    public required Func<BackupOutcomes, CancellationToken, Task<ErasureEntry[]>> FindErasuresAsync { get; init; }

    private readonly PurgeHolds _holds = new(router, time);

    /// <inheritdoc/>
    public RaftQuery<TState> Query<TState>(RaftIndex<TState> index)
    {
        declared.Require(index);
        return new RaftQuery<TState>(reader, index);
    }

    /// <inheritdoc/>
    public IAsyncEnumerable<RaftStateRecord> ReadAllAsync(
        RaftReadOptions options,
        CancellationToken cancellationToken
    ) => ReadAllAsync(grainType: null, keyPrefix: null, options, cancellationToken);

    /// <inheritdoc/>
    public IAsyncEnumerable<RaftStateRecord> ReadAllAsync(
        GrainType? grainType,
        string? keyPrefix,
        RaftReadOptions options,
        CancellationToken cancellationToken
    ) => Access.SettleAllAsync(ReadStoredAsync(RangeOf(grainType, keyPrefix), options, default), cancellationToken);

    /// <summary>Lists the records as they are stored, without settling their transactions.</summary>
    public async IAsyncEnumerable<RaftStateRecord> ReadStoredAsync(
        StateRange range,
        RaftReadOptions options,
        [EnumeratorCancellation] CancellationToken cancellationToken
    )
    {
        var owners = await router.OwnersAsync(cancellationToken);
        RequireWhole();
        var listing = range.ReadAsync(owners, Platform.Current.Limit(PageBytes), options, cancellationToken);
        await foreach (var (group, item) in listing)
        {
            if (await Access.Records.ToRecordAsync(group, item, options, cancellationToken) is { } record)
            {
                yield return record;
            }
        }

        RequireWhole();
    }

    /// <inheritdoc/>
    public IAsyncEnumerable<RaftStateRecord> ExportAsync(
        IProgress<RaftExportProgress>? progress,
        CancellationToken cancellationToken
    ) => ExportAsync(grainType: null, keyPrefix: null, progress, cancellationToken);

    /// <inheritdoc/>
    public async IAsyncEnumerable<RaftStateRecord> ExportAsync(
        GrainType? grainType,
        string? keyPrefix,
        IProgress<RaftExportProgress>? progress,
        [EnumeratorCancellation] CancellationToken cancellationToken
    )
    {
        await foreach (
            var page in ExportPagesAsync(RangeOf(grainType, keyPrefix), default, isBackup: false, cancellationToken)
        )
        {
            foreach (var record in page.Records)
            {
                yield return record;
            }

            progress?.Report(page.Progress);
        }
    }

    /// <inheritdoc/>
    public Task<RaftChangePage> ChangesAsync(string? cursor, CancellationToken cancellationToken) =>
        ChangesAsync(Feed, cursor, cancellationToken);

    /// <summary>The same from a reader that may be limited to some states.</summary>
    public async Task<RaftChangePage> ChangesAsync(FeedReader feed, string? cursor, CancellationToken cancellationToken)
    {
        await router.OwnersAsync(cancellationToken);
        RequireWhole();
        return await feed.ReadAsync(cursor, cancellationToken);
    }

    /// <summary>The reader of one state of a grain type.</summary>
    /// <inheritdoc cref="FollowedState.Resolve" path="/exception"/>
    public FeedReader FeedOf(IndexedState state) => Feed.Only(Resolve(state).GrainType, state.StateName);

    /// <inheritdoc/>
    public IAsyncEnumerable<RaftChangePage<TState>> FollowAsync<TState>(
        RaftIndexBuilder<TState> states,
        string? cursor,
        CancellationToken cancellationToken
    )
    {
        ArgumentNullException.ThrowIfNull(states);
        var feed = FeedOf(states.Target);
        return FeedFollower.FollowAsync(ReadPageAsync, cursor, time, cancellationToken);

        async Task<RaftChangePage<TState>> ReadPageAsync(string? after, CancellationToken stopping)
        {
            var page = await ChangesAsync(feed, after, stopping);
            return new()
            {
                IsReset = page.IsReset,
                Changes = [.. page.Changes.Select(Typed)],
                Cursor = page.Cursor,
                HasMore = page.HasMore,
            };
        }

        static RaftChangedState<TState> Typed(RaftChangedState change) =>
            change.Record is { } record
                ? new(change.GrainId, record.ETag, StateReading.Read<TState>(record))
                : new(change.GrainId, ETag: null, State: default);
    }

    /// <inheritdoc/>
    public async Task<RaftExportProgress> BackupAsync(
        Stream destination,
        IProgress<RaftExportProgress>? progress,
        CancellationToken cancellationToken
    )
    {
        ArgumentNullException.ThrowIfNull(destination);
        var groups = (await router.OwnersAsync(cancellationToken)).Family.Groups;
        var backup = new BackupWriter(destination, provider, groups.Length, time);
        return await backup.RunAsync(
            (before, stopping) => ExportPagesAsync(StateRange.All, before, isBackup: true, stopping),
            progress,
            cancellationToken
        );
    }

    /// <inheritdoc/>
    public Task<RaftImportProgress> RestoreAsync(
        Stream source,
        RaftImportMode mode,
        IProgress<RaftImportProgress>? progress,
        CancellationToken cancellationToken
    ) => RestoreAsync(source, new RaftImportOptions { Mode = mode, Progress = progress }, cancellationToken);

    /// <inheritdoc/>
    public async Task<RaftImportProgress> RestoreAsync(
        Stream source,
        RaftImportOptions options,
        CancellationToken cancellationToken
    )
    {
        ArgumentNullException.ThrowIfNull(source);
        ArgumentNullException.ThrowIfNull(options);
        Cluster.EmptiedGroups.EnterRestore();
        var backup = new BackupReader(source);
        await backup.CheckAsync(cancellationToken);
        if (source.CanSeek)
        {
            await RestoreHistoryAsync();
        }

        var (records, erasures) = await OpenAsync(source, backup, options.IncludeErased, cancellationToken);
        if (Expiry is not null && !options.DryRun)
        {
            await Expiry.PauseForRestoreAsync(cancellationToken);
        }

        var counts = await ImportAsync(records, options, ImportSource.Backup, erasures, cancellationToken);

        // Such a stream shows its history too late to refuse anything now. The next start judges it.
        if (!source.CanSeek && !backup.Metadata.IsEmpty && !options.DryRun)
        {
            await History.RestoreAsync(ReleaseHistory.Decode(backup.Metadata), cancellationToken);
        }

        return counts;

        async Task RestoreHistoryAsync()
        {
            if (backup.Metadata.IsEmpty)
            {
                return;
            }

            var start = source.Position;
            var samples = await History.CheckBackupAsync(backup.Metadata, ReadAgain, cancellationToken);
            source.Position = start;
            if (!options.DryRun)
            {
                await History.RestoreAsync(samples, cancellationToken);
            }

            IAsyncEnumerable<RaftStateRecord> ReadAgain()
            {
                source.Position = start;
                return backup.ReadAsync(provider, cancellationToken);
            }
        }
    }

    /// <summary>The grain types whose class has declared a state in this release or an earlier one.</summary>
    public async Task<GrainType[]> FindDeclaringTypesAsync(CancellationToken cancellationToken)
    {
        var (history, _) = await new HistoryStore(router).ReadAsync(RaftReadOptions.Linearizable, cancellationToken);
        return [.. history.Kinds.Select(static kind => GrainType.Create(kind.GrainType))];
    }

    /// <inheritdoc cref="HistoryChanges.AcceptLossAsync"/>
    public Task<bool> AcceptLossAsync(string change, CancellationToken cancellationToken) =>
        History.AcceptLossAsync(change, cancellationToken);

    /// <inheritdoc cref="StateRewriter.FindObsolete"/>
    public string? FindObsolete(GrainType grainType, string stateName) => Rewriter.FindObsolete(grainType, stateName);

    /// <inheritdoc/>
    public Task<RaftImportProgress> RewriteAsync(
        GrainType grainType,
        string stateName,
        IProgress<RaftImportProgress>? progress,
        CancellationToken cancellationToken
    )
    {
        ArgumentException.ThrowIfNullOrEmpty(stateName);
        RequireWhole();
        return Rewriter.RewriteAsync(grainType, stateName, progress, cancellationToken);
    }

    /// <inheritdoc/>
    public async ValueTask<RaftStateRecord?> ReadAsync(
        GrainId grainId,
        string stateName,
        RaftReadOptions options,
        CancellationToken cancellationToken
    ) => await Access.ReadAsync(new(grainId, stateName), options, cancellationToken);

    /// <inheritdoc/>
    public async Task<RaftImportProgress> ImportAsync<T>(
        IGrainStorage source,
        string stateName,
        IAsyncEnumerable<GrainId> grains,
        IProgress<RaftImportProgress>? progress,
        CancellationToken cancellationToken
    )
    {
        ArgumentNullException.ThrowIfNull(source);
        ArgumentNullException.ThrowIfNull(grains);
        ArgumentException.ThrowIfNullOrEmpty(stateName);
        RequireWhole();
        var writer = await serializers.ChooseAsync(cancellationToken);

        // A copy that is run again must not bring back what the grains here have cleared since.
        var holds = await ImportHolds.BeginAsync(_holds, cancellationToken);
        var import = new StateImport(router, Unique, maxStateSize, RaftImportMode.AddMissing)
        {
            Holds = holds,
            Access = Access,
            Erasures = new(router, time),
        };
        var counts = await Foreign.ImportAsync<T>(
            (source, stateName),
            grains,
            (import, writer),
            progress,
            cancellationToken
        );
        await holds.CompleteAsync(cancellationToken);
        return counts;
    }

    /// <inheritdoc/>
    public Task<RaftImportProgress> ExportToAsync<T>(
        IGrainStorage target,
        GrainType grainType,
        string stateName,
        IAsyncEnumerable<GrainId> imported,
        bool clearUntraced = false,
        CancellationToken cancellationToken = default
    )
    {
        ArgumentNullException.ThrowIfNull(target);
        ArgumentNullException.ThrowIfNull(imported);
        ArgumentException.ThrowIfNullOrEmpty(stateName);
        var records = ReadAllAsync(grainType, keyPrefix: null, RaftReadOptions.Linearizable, cancellationToken);
        return Foreign.ExportAsync<T>(
            records,
            (target, grainType, stateName),
            (imported, ExistsAsync),
            cancellationToken
        );

        // Null if not even the record of a clear is there.
        async Task<bool?> ExistsAsync(GrainId grain, CancellationToken stopping)
        {
            var id = new RaftStateId(grain, stateName);
            if (await Access.ReadAsync(id, RaftReadOptions.Linearizable, stopping) is not null)
            {
                return true;
            }

            return (await Access.ReadForChangeAsync(id, stopping)).Presence switch
            {
                StatePresence.Exists => true,
                StatePresence.Cleared => false,
                StatePresence.Absent or StatePresence.Placeholder => clearUntraced ? false : null,
            };
        }
    }

    /// <inheritdoc/>
    public Task<RaftImportProgress> ImportAsync(
        IAsyncEnumerable<RaftStateRecord> records,
        RaftImportOptions? options,
        CancellationToken cancellationToken
    ) => ImportAsync(records, options ?? new(), ImportSource.Code, new(router, time), cancellationToken);

    /// <inheritdoc/>
    public async Task<RaftImportProgress> ImportAsync<T>(
        string stateName,
        IAsyncEnumerable<(GrainId Grain, T State)> states,
        RaftImportOptions? options,
        CancellationToken cancellationToken
    )
    {
        ArgumentException.ThrowIfNullOrEmpty(stateName);
        ArgumentNullException.ThrowIfNull(states);
        options ??= new();
        var writer = await BeginImportAsync(options, cancellationToken);
        var given = ImportedClass.Of(typeof(T), stateName, provider);
        var number = 0L;
        var rows = states.Select(one =>
            Importer.RowOf(
                ++number,
                one.Grain,
                Importer.RequireNoOther(one.Grain.Type, stateName) ?? given,
                one.State,
                writer
            )
        );
        return await Importer.RunAsync(rows, options, ImportSource.Code, cancellationToken);
    }

    // The records of a stream that can be read only once stay as they are, and all erasures count as later.
    private async Task<(IAsyncEnumerable<RaftStateRecord> Records, SharedErasedKeys Erasures)> OpenAsync(
        Stream source,
        BackupReader backup,
        bool includesErased,
        CancellationToken cancellationToken
    )
    {
        var outcomes = new BackupOutcomes(Access);
        var records = backup.ReadAsync(provider, cancellationToken);
        if (source.CanSeek)
        {
            var start = source.Position;
            await outcomes.ReadAsync(backup, provider, cancellationToken);
            source.Position = start;
            records = records.Select(outcomes.Resolve).OfType<RaftStateRecord>();
        }

        // The provider may get further erasures while the restore runs.
        var later = includesErased ? [] : await FindErasuresAsync(outcomes, cancellationToken);
        return (records, new(router, time) { Choose = own => own.Where(outcomes.Precedes).Concat(later) });
    }

    private async Task<RaftImportProgress> ImportAsync(
        IAsyncEnumerable<RaftStateRecord> records,
        RaftImportOptions options,
        ImportSource source,
        SharedErasedKeys erasures,
        CancellationToken cancellationToken
    )
    {
        ArgumentNullException.ThrowIfNull(records);
        var writer = await BeginImportAsync(options, cancellationToken);
        var number = 0L;
        var rows = records
            .Select(record => ToImported(record, writer))
            .Select(record => new ImportRow(++number, record.GrainId, record.StateName) { Record = record });
        return await Importer.RunAsync(rows, options, source, erasures, cancellationToken);
    }

    private ValueTask<StateSerializer> BeginImportAsync(RaftImportOptions options, CancellationToken cancellationToken)
    {
        ImportRun.RequireDefined(options.Mode);
        RequireWhole();
        return Importer.FindWriterAsync(options.DryRun, cancellationToken);
    }

    private static StateRange RangeOf(GrainType? grainType, string? keyPrefix) =>
        new(grainType, Encoding.UTF8.GetBytes(keyPrefix ?? ""));

    private RaftStateRecord ToImported(RaftStateRecord record, StateSerializer writer) =>
        record.SerializerId.IsNone && !FamilyMetadata.IsMetadata(record.GrainId) && !OutboxBackup.IsEvent(record)
            ? new RaftStateRecord(
                texts.Restore(record.GrainId),
                record.StateName,
                serializers.SerializerIdOf(writer, record.Payload),
                record.Payload
            )
            : record;

    // Exports the groups that are not done yet, one after another, each as of one index.
    private async IAsyncEnumerable<RecordsPage> ExportPagesAsync(
        StateRange range,
        ExportPosition before,
        bool isBackup,
        [EnumeratorCancellation] CancellationToken cancellationToken
    )
    {
        var owners = await router.OwnersAsync(cancellationToken);
        await foreach (var page in SlotExport.ReadAsync(owners, before, PagesAsync, cancellationToken))
        {
            RequireWhole();
            yield return page;
        }

        async IAsyncEnumerable<BarrierViewPage> PagesAsync(IReplicaReads group)
        {
            await foreach (
                var page in GroupExport
                    .ReadAsync(group, range, Platform.Current.Limit(PageBytes), cancellationToken)
                    .OneAheadAsync()
            )
            {
                var stored = await ToRecordsAsync(group.Id, page.Page.Records, cancellationToken);
                var records = await Access
                    .SettleAllAsync(stored.ToAsyncEnumerable(), cancellationToken)
                    .ToListAsync(cancellationToken);
                if (isBackup)
                {
                    records.AddRange(ErasureRecords.In(page.Page.Records));
                }

                yield return new BarrierViewPage(records, page.Index, page.Page.IsLast)
                {
                    Metadata = HistoryStore.FindIn(page.Page.Records),
                };
            }
        }
    }

    /// <summary>The records of an exported page, as they are stored.</summary>
    internal async ValueTask<List<RaftStateRecord>> ToRecordsAsync(
        RaftGroupId group,
        IReadOnlyList<KeyedRecord> page,
        CancellationToken cancellationToken
    )
    {
        var records = new List<RaftStateRecord>(page.Count);
        foreach (var item in page)
        {
            if (
                await Access.Records.ToRecordAsync(group, item, RaftReadOptions.Linearizable, cancellationToken) is
                { } record
            )
            {
                records.Add(record);
            }
        }

        return records;
    }
}

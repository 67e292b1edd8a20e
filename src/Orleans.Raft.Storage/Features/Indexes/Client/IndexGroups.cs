using Orleans.Raft.Hosting;
using Orleans.Raft.Storage.Records;
using Orleans.Raft.Storage.Rows;
using Orleans.Raft.Storage.States;
using Orleans.Raft.Wire;

namespace Orleans.Raft.Storage.Indexes;

/// <summary>A provider's groups, as queries, builders and operators of indexes reach them.</summary>
/// <param name="provider">The provider's name.</param>
/// <param name="router">Finds its groups.</param>
/// <param name="records">Turns what they store into states.</param>
/// <param name="catalog">Knows the time limit of requests.</param>
internal sealed class IndexGroups(string provider, GroupRouter router, StateRecords records, IFamilyCatalog catalog)
{
    /// <summary>Why an index that <see cref="WaitsForUpgrade"/> is not ready.</summary>
    public const string UpgradeReason =
        "it includes values, and is built when the upgrade from release 0.7.0 has finished";

    private const int Parallelism = 16;

    private volatile Tuple<Catalog, long>? _recovery;

    public string Provider => provider;

    /// <summary>Is asked only for transactional states.</summary>
    public Func<ITransactionSettler>? Settler { get; init; }

    /// <summary>Null where a test supplies the groups.</summary>
    public IFeatureHost? Host { get; init; }

    /// <summary>The version of the catalog at the last recovery of one of the groups; 0 if there was none.</summary>
    public long RecoveredAt
    {
        get
        {
            if (Host?.Catalog is not { } now)
            {
                return 0;
            }

            if (_recovery is not { } known || !ReferenceEquals(known.Item1, now))
            {
                var own = now.Placements.Values.Where(one => one.Group.Name == provider);
                _recovery = known = new(now, own.Select(static one => one.RecoveredAt).DefaultIfEmpty().Max());
            }

            return known.Item2;
        }
    }

    /// <summary>Holds queries back until the selectors are known to fit the entries.</summary>
    public ReleaseGate Gate => records.Gate;

    /// <summary>How long a request may take, and the time by which that is measured.</summary>
    public (TimeSpan Timeout, TimeProvider Time) Budget => catalog.BudgetOf(provider);

    /// <summary>Whether every replica can add entries up, and store included values.</summary>
    public bool HasAggregates => catalog.FeatureLevel >= FeatureLevels.Aggregates;

    /// <summary>The grain of a state in an index.</summary>
    public static GrainId GrainOf(StoredIndex index, ReadOnlySpan<byte> grainKey) =>
        RecordKey.TryParse([.. index.States, .. grainKey], out var grain, out _) ? grain : default;

    public static async Task<IndexPage> ReadAsync(
        IRaftGroup group,
        IndexRead read,
        CancellationToken cancellationToken,
        RaftReadOptions options = RaftReadOptions.Linearizable
    ) => IndexPage.Decode(group.Id, await group.ReadAsync(read.Encode(), options, cancellationToken));

    public static async Task<IndexPage> ProposeAsync(
        IRaftGroup group,
        IndexCommand command,
        CancellationToken cancellationToken
    ) => IndexPage.Decode(group.Id, await group.ProposeAsync(command.Encode(), cancellationToken));

    /// <summary>Deletes an index in one group. The answer has it if a builder has defined it again.</summary>
    public static async Task<IndexPage> DropAsync(
        IRaftGroup group,
        StoredIndex index,
        CancellationToken cancellationToken
    )
    {
        var page = await ProposeAsync(group, new(IndexCommandKind.Drop, index.Id, index.Encode()), cancellationToken);
        while (page.Index is { Stage: IndexStage.Dropping })
        {
            page = await ProposeAsync(group, new(IndexCommandKind.Clear, index.Id), cancellationToken);
        }

        return page;
    }

    /// <summary>Deletes some of a group's indexes, and returns the definitions from before.</summary>
    public static async Task<IndexPage> DropAllAsync(
        IRaftGroup group,
        Func<StoredIndex, bool> isUnwanted,
        CancellationToken cancellationToken,
        RaftReadOptions options = RaftReadOptions.Linearizable
    )
    {
        var page = await ReadAsync(group, new(IndexReadKind.Definitions), cancellationToken, options);
        foreach (var index in page.Indexes.Where(isUnwanted))
        {
            await DropAsync(group, index, cancellationToken);
        }

        return page;
    }

    /// <summary>Deletes the helper indexes that silos of 0.7.0 have left. It wakes no group that has none.</summary>
    public Task DropHelpersAsync(StoredIndex index, CancellationToken cancellationToken) =>
        AskAllAsync(
            group => DropAllAsync(group, other => other.IsHelperOf(index), cancellationToken, RaftReadOptions.Local),
            cancellationToken
        );

    /// <summary>Whether no group may have an index yet (docs/safety/indexes.md#included-values).</summary>
    public bool WaitsForUpgrade(StoredIndex index) => index.IncludesValues && !HasAggregates;

    public ValueTask<SlotOwners> OwnersAsync(CancellationToken cancellationToken) =>
        router.OwnersAsync(cancellationToken);

    /// <summary>A state of an index, as callers and selectors get it.</summary>
    /// <exception cref="RaftException">It is damaged, or its serializer could not be found out.</exception>
    public ValueTask<RaftStateRecord> StateOfAsync(
        RaftGroupId group,
        StoredIndex index,
        ReadOnlyMemory<byte> grainKey,
        GrainRecord record,
        CancellationToken cancellationToken
    )
    {
        RecordKey.TryParse([.. index.States, .. grainKey.Span], out var grain, out var stateName);
        return StateOfAsync(group, index, new RaftStateId(grain, stateName), record, cancellationToken);
    }

    /// <summary>The same for a caller that knows which state it is.</summary>
    /// <exception cref="RaftException">It is damaged, or its serializer could not be found out.</exception>
    public ValueTask<RaftStateRecord> StateOfAsync(
        RaftGroupId group,
        StoredIndex index,
        RaftStateId id,
        GrainRecord record,
        CancellationToken cancellationToken
    ) =>
        FamilyMetadata.IsMetadata(id.GrainId)
            ? throw new RaftException($"Index '{index.Name}' is on a grain type that provider '{provider}' reserves.")
            : records.OpenAsync(group, id, record, RaftReadOptions.Linearizable, cancellationToken);

    /// <inheritdoc cref="StateRecords.ReadAsync"/>
    public Task<RaftStateRecord?> ReadAsync(RaftStateId id, CancellationToken cancellationToken) =>
        records.ReadAsync(id, cancellationToken);

    /// <summary>Has the grain store the outcomes of a record's prepared values; false if it has none.</summary>
    /// <exception cref="RaftException">The record cannot be read, or an outcome could not be stored.</exception>
    public async Task<bool> SettleAsync(
        DeclaredIndex index,
        RaftStateRecord record,
        CancellationToken cancellationToken
    )
    {
        if (index.StateOf(record) is not { } stored || !index.Wrapper!.PreparedOf(stored).Any())
        {
            return false;
        }

        await Settler!().SettleAsync(new(record.GrainId, index.StateName), cancellationToken);
        return true;
    }

    /// <summary>Sends a request to the owners of all slots, and follows the slots that splits move meanwhile.</summary>
    /// <returns>The answers, which together cover each slot once.</returns>
    /// <exception cref="RaftException">A group could not answer.</exception>
    public async Task<List<(IRaftGroup Group, IndexPage Page)>> AskAllAsync(
        Func<IRaftGroup, Task<IndexPage>> ask,
        CancellationToken cancellationToken
    )
    {
        var owners = await OwnersAsync(cancellationToken);
        var answers = new List<(IRaftGroup, IndexPage)>();
        foreach (var parts in owners.PartsOf(SlotMap.All).Chunk(Parallelism))
        {
            answers.AddRange((await Task.WhenAll(parts.Select(part => AskAsync(part.Slots)))).SelectMany(one => one));
        }

        return answers;

        async Task<List<(IRaftGroup, IndexPage)>> AskAsync(SlotRange slots)
        {
            var found = new List<(IRaftGroup, IndexPage)>();
            var wait = (SlotOwnerWait?)null;
            for (int slot = slots.First; slot <= slots.Last; )
            {
                var group = await owners.FindFirstAsync(slot, cancellationToken);
                var page = await ask(group);
                if (page.Result is IndexReadResult.NotOwned || page.Slots.Last > slots.Last)
                {
                    await (wait ??= owners.BeginWait()).PauseAsync(group.Id, slot, cancellationToken);
                    continue;
                }

                found.Add((group, page));
                slot = page.Slots.Last + 1;
            }

            return found;
        }
    }

    /// <summary>The definitions of each group.</summary>
    public Task<List<(IRaftGroup Group, IndexPage Page)>> ReadDefinitionsAsync(CancellationToken cancellationToken) =>
        AskAllAsync(
            group => ReadAsync(group, new IndexRead(IndexReadKind.Definitions), cancellationToken),
            cancellationToken
        );

    /// <summary>
    /// The stored indexes of a name and version. There are several if the columns were changed without it.
    /// </summary>
    public async Task<StoredIndex[]> FindAsync(string name, int version, CancellationToken cancellationToken)
    {
        return
        [
            .. (await ReadDefinitionsAsync(cancellationToken))
                .SelectMany(static answer => answer.Page.Indexes)
                .Where(index => index.Name == name && index.Version == version)
                .OrderByDescending(static index => index.IsTransactional)
                .DistinctBy(static index => index.Id),
        ];
    }

    /// <summary>Why a group's answer is no complete page.</summary>
    public static string WhyNotReady(RaftGroupId group, IndexPage page) =>
        page switch
        {
            { Result: IndexReadResult.TooManyPending } =>
                $"too many states of group {group} lack their entries. They were imported, or written by silos that do "
                    + "not declare the index, or a selector fails on them",
            { Result: IndexReadResult.Damaged } =>
                $"group {group} has an entry that its state does not have. Run 'orleans-raft index rebuild'",
            { Index: null } => $"its build has not begun in group {group}",
            { Index.Stage: IndexStage.Dropping } => "it is being dropped",
            _ => $"it is being built, and has passed {page.Index.Walked} states of group {group}",
        };

    /// <summary>The error for an index that does not exist.</summary>
    public ArgumentException NoSuchIndex(string name, int version) =>
        new($"Raft grain storage '{provider}' has no index '{name}' with version {version}.");
}

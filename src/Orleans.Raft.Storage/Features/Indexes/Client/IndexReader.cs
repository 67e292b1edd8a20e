using System.Collections.Concurrent;
using Orleans.Raft.Storage.Metadata;
using Orleans.Raft.Storage.Records;
using Orleans.Raft.Storage.Rows;
using Orleans.Raft.Storage.States;

namespace Orleans.Raft.Storage.Indexes;

/// <summary>
/// Answers the queries of one provider: cuts an <see cref="IndexScan"/> into pages, and waits for short builds.
/// </summary>
/// <param name="groups">The provider's groups.</param>
/// <param name="indexes">What this silo declares.</param>
/// <param name="metadataStore">Keeps queries away during a restore; null where there is no catalog.</param>
internal sealed class IndexReader(IndexGroups groups, LocalIndexes indexes, ClusterMetadataStore? metadataStore)
    : IIndexReader
{
    // A page of large states ends early.
    private const int MaxPageBytes = 16 << 20;
    private const int UsualPageSize = 64;
    private const int CountedRows = 16_384;

    // A new cluster builds its indexes just after its start, and its first queries should not fail for that.
    private static readonly TimeSpan BuildLimit = TimeSpan.FromSeconds(5);
    private static readonly Backoff Pauses = new(TimeSpan.FromMilliseconds(20), TimeSpan.FromMilliseconds(250));

    // Queries share the wait for an index, so that those during a long build fail at once.
    private readonly ConcurrentDictionary<ulong, Deadline> _waits = new();

    /// <summary>Is told how queries end; null where there is no cluster.</summary>
    public IndexMonitor? Monitor { get; init; }

    /// <summary>
    /// Fails a query if other selectors may have filled its index, or says why it has to wait. Null where there is no
    /// cluster.
    /// </summary>
    public Func<LocalIndex, CancellationToken, ValueTask<string?>>? CheckSelectors { get; init; }

    /// <inheritdoc cref="IndexScan.Silos"/>
    public BatchedPageReader? Silos { get; init; }

    /// <inheritdoc cref="IndexScan.Builder"/>
    public IndexBuilder? Builder { get; init; }

    /// <inheritdoc cref="DeclaredIndexes.ClassesOf"/>
    public Func<string, Type?>? ClassOf { get; init; }

    /// <summary>The entries that one request adds up, which takes some milliseconds.</summary>
    public int TotalledRows { get; init; } = Platform.Current.Limit(131_072);

    /// <summary>Null if each query asks all groups.</summary>
    public IIndexShortcut? Shortcut { get; init; }

    /// <inheritdoc/>
    public async ValueTask<IndexHits> ReadAsync(
        IndexQuery query,
        int size,
        string? token,
        CancellationToken cancellationToken
    )
    {
        var (index, local) = await FindAsync(query, cancellationToken);
        await groups.OwnersAsync(cancellationToken);
        query = WithKind(query);
        var whole = EntriesOf(query, index, local);
        var read = token is null ? whole : PageToken.Decode(groups.Provider, whole, token);
        if (query.Check is not null && local is null)
        {
            throw new ArgumentException(
                $"Index '{index.Name}' has only the beginning of such long strings, and this silo has no selector to "
                    + "compare the rest. Shorten the bound or the prefix, or ask a silo that declares the index."
            );
        }

        RecordKey.TryParse(index.States, out var kind, out var stateName);
        return await WhenReadyAsync(index, local, read, query.OnlyValue, ReadPageAsync, cancellationToken);

        async Task<IndexHits> ReadPageAsync(IndexScan scan)
        {
            var hits = new List<IndexHit>(Math.Min(size, UsualPageSize));
            var settled = query.IsTransactional ? new Dictionary<GrainId, RaftStateRecord?>() : null;
            var bytes = 0L;
            var last = ReadOnlyMemory<byte>.Empty;
            var most = Math.Max(size, Platform.Current.Limit(IndexLimits.MaxExamined));
            for (var seen = 0; hits.Count < size && seen < most && bytes < MaxPageBytes; seen++)
            {
                // The more entries were left out, the more are read ahead.
                var ahead = Math.Min(size - hits.Count + (2 * (seen - hits.Count)), most - seen);
                cancellationToken.ThrowIfCancellationRequested();
                while (scan.IsPageDue)
                {
                    await scan.FillAsync(ahead, cancellationToken);
                }

                if (!scan.HasMore)
                {
                    break;
                }

                var (group, entry) = scan.Take();
                last = entry.Position;
                bytes += entry.Record.PageBytes;
                var indexKey = IndexRowKeys.IndexKeyOf(last)[1..];
                var grain = GrainId.Create(kind.Type, new IdSpan(IndexRowKeys.GrainKeyOf(last).ToArray()));
                if (!query.NeedsPayloads || (read.Wants(IndexReadFlags.OnlyOpenStates) && !entry.HasRecord))
                {
                    hits.Add(new(indexKey, new RaftStateRecord(grain, "", serializerId: default, payload: default)));
                    continue;
                }

                var record = await groups.StateOfAsync(
                    group,
                    index,
                    new RaftStateId(grain, stateName),
                    entry.Record,
                    cancellationToken
                );
                var hit = await SelectAsync(query, local?.Declared, new(indexKey, record), settled, cancellationToken);
                if (hit is not null)
                {
                    hits.Add(hit.Value);
                }
            }

            return new IndexHits(hits, scan.HasMore ? PageToken.Encode(groups.Provider, whole, last.Span) : null);
        }
    }

    /// <inheritdoc/>
    public async ValueTask<long> CountAsync(IndexQuery query, CancellationToken cancellationToken)
    {
        // The groups are known only with the catalog, and so with the cluster's feature level.
        await groups.OwnersAsync(cancellationToken);
        query = WithKind(query) with { IsReversed = false };
        if (groups.HasAggregates || query.NeedsStates)
        {
            return (await TotalAsync(query, default, cancellationToken)).Whole.Entries;
        }

        var (index, local) = await FindAsync(query, cancellationToken);
        var read = ReadOf(query, IndexReadKind.Count, index, IndexReadFlags.None) with { MaxRows = CountedRows };
        return await WhenReadyAsync(
            index,
            local,
            read,
            query.OnlyValue,
            scan => scan.CountAsync(cancellationToken),
            cancellationToken
        );
    }

    /// <inheritdoc/>
    public async ValueTask<IndexTotals> TotalAsync(
        IndexQuery query,
        TotalsPlan plan,
        CancellationToken cancellationToken
    )
    {
        var (index, local) = await FindAsync(query, cancellationToken);
        await groups.OwnersAsync(cancellationToken);
        query = WithKind(query) with { IsReversed = false };
        var open = query.IsTransactional ? OpenTransactionsOf(local!) : 0;

        // An index that includes values is never ready before the groups can add it up.
        var mayAskGroups = groups.HasAggregates || index.IncludesValues;
        IndexTotals? totals = null;
        if (mayAskGroups && open is not null && query is { Filter: null, Check: null })
        {
            var read = ReadOf(query, IndexReadKind.Totals, index, IndexReadFlags.None) with
            {
                MaxRows = TotalledRows,
                Plan = plan,
                OpenTransactions = open.Value,
            };
            totals = await WhenReadyAsync(
                index,
                local,
                read,
                query.OnlyValue,
                scan => scan.TotalAsync(cancellationToken),
                cancellationToken
            );
        }

        return totals ?? await TotalPagesAsync(query, plan, index, local, cancellationToken);
    }

    /// <inheritdoc/>
    public async ValueTask<long> CountFailedAsync(LocalIndex index, CancellationToken cancellationToken)
    {
        var failed = IndexRowKeys.Between(IndexKeyKind.Failed, IndexKeyKind.Failed);
        var read = new IndexRead(IndexReadKind.Count, index.Id, failed, CountedRows);
        return await WhenReadyAsync(
            index.Stored,
            index,
            read,
            onlyValue: default,
            scan => scan.CountAsync(cancellationToken),
            cancellationToken
        );
    }

    private static IndexRead ReadOf(IndexQuery query, IndexReadKind kind, StoredIndex index, IndexReadFlags flags)
    {
        flags |= query.SkipsFailed ? IndexReadFlags.SkipFailed : IndexReadFlags.None;
        flags |= query.IsReversed ? IndexReadFlags.Reversed : IndexReadFlags.None;
        return new IndexRead(kind, index.Id, PositionsOf(query.IndexKeys), Flags: flags | IndexReadFlags.Complete)
        {
            Parts = query.Parts is { } parts ? Array.ConvertAll(parts, PositionsOf) : null,
        };
    }

    private static KeyRange PositionsOf(IndexKeyRange indexKeys) =>
        new(
            (byte[])[(byte)IndexKeyKind.Value, .. indexKeys.From.Span],
            (byte[])[(byte)IndexKeyKind.Value, .. indexKeys.To.Span]
        );

    // The entries of a transactional state without an open transaction are those of its committed value, so its id
    // needs no state (docs/safety/transactions.md#prepared-entries).
    private IndexRead EntriesOf(IndexQuery query, StoredIndex index, LocalIndex? local)
    {
        if (!query.NeedsPayloads)
        {
            return ReadOf(query, IndexReadKind.Entries, index, IndexReadFlags.PositionsOnly);
        }

        var read = ReadOf(query, IndexReadKind.Entries, index, IndexReadFlags.Payloads);
        var wantsIds = query is { Result: IndexResult.Id, Filter: null, Check: null };
        if (wantsIds && groups.HasAggregates && OpenTransactionsOf(local!) is { } open)
        {
            return read with { Flags = read.Flags | IndexReadFlags.OnlyOpenStates, OpenTransactions = open };
        }

        return read;
    }

    // The id of the index that lists the open transactions of its states; null if there is none that helps. No selector
    // tells the time of a write, so such a state can't be judged by itself.
    private ulong? OpenTransactionsOf(LocalIndex local)
    {
        var siblings = indexes.Of(local.Declared.GrainType, local.Declared.StateName)!;
        var open = Array.Find(siblings, static sibling => sibling.Declared.Declaration.ListsOpenTransactions);
        return local.Stored.IsOfWriteTime ? null : open?.Id;
    }

    // Adds up the results of a query here, where the groups can't do it.
    private async Task<IndexTotals> TotalPagesAsync(
        IndexQuery query,
        TotalsPlan plan,
        StoredIndex index,
        LocalIndex? local,
        CancellationToken cancellationToken
    )
    {
        var totals = new IndexTotals(index.ColumnShapes, plan);

        // An index that includes values gets here only with a query that reads the states.
        query = query with { Result = index.IncludesValues ? IndexResult.State : IndexResult.Id };
        string? token = null;
        do
        {
            var page = await ReadAsync(query, IndexLimits.MaxPageSize, token, cancellationToken);
            foreach (var hit in page.Hits)
            {
                var included = index.IncludesValues ? local!.Declared.IncludedOf(hit.Record.GrainId, hit.State!) : [];
                totals.Add(hit.IndexKey.Span, included);
            }

            totals.RequireFew(index.Name);
            token = page.NextToken;
        } while (token is not null);

        return totals;
    }

    private IndexQuery WithKind(IndexQuery query) =>
        query with
        {
            IsTransactional = indexes.Find(query.Index, query.Version)?.Declared.Wrapper is { IsTransactional: true },
        };

    // All entries of a state in one page are judged by the same outcome. If a still later transaction has moved the
    // state within the range, its first entry stands for the new one, or a busy state would often be missing.
    private async Task<(IndexHit Hit, object? Stored)> SettleAsync(
        IndexQuery query,
        DeclaredIndex index,
        IndexHit hit,
        Dictionary<GrainId, RaftStateRecord?> settled,
        CancellationToken cancellationToken
    )
    {
        var grain = hit.Record.GrainId;
        var isFirst = !settled.TryGetValue(grain, out var record);
        if (isFirst)
        {
            await groups.SettleAsync(index, hit.Record, cancellationToken);
            settled[grain] = record = await groups.ReadAsync(new(grain, index.StateName), cancellationToken);
        }

        var stored = record is null ? null : index.StateOf(record);
        if (isFirst && stored is not null)
        {
            var now = index.CommittedKeysOf(grain, stored);
            var listed = new SortedSet<byte[]>(index.IndexKeysOf(hit.Record), IndexKey.Order);
            var ranges = query.Parts ?? [query.IndexKeys];
            var moved = now.Exists(key => hit.IndexKey.Span.SequenceEqual(key))
                ? null
                : now.Find(key => !listed.Contains(key) && Array.Exists(ranges, range => range.Contains(key)));
            if (moved is not null)
            {
                hit = hit with { IndexKey = moved };
            }
        }

        return (hit with { Record = record ?? hit.Record }, stored);
    }

    // The hit with its state if the query needs that; null if it is to be left out.
    private async ValueTask<IndexHit?> SelectAsync(
        IndexQuery query,
        DeclaredIndex? index,
        IndexHit hit,
        Dictionary<GrainId, RaftStateRecord?>? settled,
        CancellationToken cancellationToken
    )
    {
        if (query is { Result: not IndexResult.State, NeedsStates: false })
        {
            return hit;
        }

        object? state;
        var check = query.Check;
        try
        {
            state = index!.StateOf(hit.Record);
            if (index.Wrapper is { } wrapper && state is not null)
            {
                // A prepared value may have been acknowledged already, or may yet abort.
                if (wrapper.PreparedOf(state).Any())
                {
                    (hit, state) = await SettleAsync(query, index, hit, settled!, cancellationToken);
                    check ??= static _ => true;
                }

                if (state is not null)
                {
                    state = wrapper.ValueOf(state);
                }
            }

            if (check is not null && !index.HasEntry(hit.Record.GrainId, state, hit.IndexKey, check))
            {
                return null;
            }
        }
        catch (RaftException failure) when (WriteOutcome.IsPassing(failure))
        {
            throw;
        }
        catch (RaftException) when (query.SkipsFailed)
        {
            return null;
        }
        catch (RaftException failure)
        {
            throw new RaftException(
                $"{failure.Message.TrimEnd('.')}. Correct the state's class or the selector, or write or "
                    + $"clear the state, or skip such states ({nameof(RaftQuery<>.SkipFailedStates)}, --skip-failed).",
                failure.InnerException
            );
        }

        return query.Filter?.Invoke(state) is false ? null : hit with { State = state };
    }

    private async ValueTask<(StoredIndex, LocalIndex?)> FindAsync(IndexQuery query, CancellationToken cancellationToken)
    {
        await groups.Gate.PassAsync(cancellationToken);
        if (indexes.Find(query.Index, query.Version) is { } local)
        {
            return (local.Stored, local);
        }

        return await groups.FindAsync(query.Index, query.Version, cancellationToken) switch
        {
            [] => throw groups.NoSuchIndex(query.Index, query.Version),
            [var only] when IsTransactional(only) => throw new ArgumentException(
                $"Index '{query.Index}' is on a transactional state, and this silo has no selector to tell the "
                    + "committed values from the prepared ones. Ask a silo that declares the index."
            ),
            [var only] => (only, default(LocalIndex)),
            _ => throw new ArgumentException(
                $"Index '{query.Index}' (version {query.Version}) has different columns in different "
                    + "groups. Send the "
                    + "query to a silo whose configuration declares the index."
            ),
        };
    }

    // Without the flag, only the grain's class tells (docs/safety/transactions.md#prepared-entries).
    private bool IsTransactional(StoredIndex index) =>
        index.IsTransactional
        || (
            RecordKey.TryParse(index.States, out var grain, out var name)
            && ClassOf?.Invoke($"{grain.Type}") is { } grainClass
            && DeclaredStates.KindOf(grainClass, name, groups.Provider) is StateKind.Transactional
        );

    private ValueTask<string?> CheckSelectorsAsync(LocalIndex? local, CancellationToken cancellationToken) =>
        local is null ? default : CheckSelectors?.Invoke(local, cancellationToken) ?? default;

    private async Task<T> WhenReadyAsync<T>(
        StoredIndex index,
        LocalIndex? local,
        IndexRead read,
        ReadOnlyMemory<byte> onlyValue,
        Func<IndexScan, Task<T>> attempt,
        CancellationToken cancellationToken
    )
    {
        if (
            local?.Declared.GrainType is { } type
            && GenericGrainType.TryParse(type, out var generic)
            && !generic.IsConstructed
        )
        {
            throw new RaftException(
                $"The index '{index.Name}' is declared for the grain type {type}, which lacks its type "
                    + "arguments, so a query would "
                    + "find no state. Declare an index for each class with its arguments, such as Box<int>."
            );
        }

        var owners = await groups.OwnersAsync(cancellationToken);
        var deadline = (Deadline?)null;
        for (var pauses = 0; ; pauses++)
        {
            // Even an attempt that can't count tells the builder of the work that it finds.
            var uncompared = await CheckSelectorsAsync(local, cancellationToken);
            string reason;
            try
            {
                metadataStore?.RequireOpen();
                if (groups.WaitsForUpgrade(index))
                {
                    throw new IndexIncompleteException(IndexGroups.UpgradeReason);
                }

                var only =
                    !onlyValue.IsEmpty && local is { Stored.IsUnique: true } && Shortcut is { } shortcut
                        ? await shortcut.NarrowAsync(local, onlyValue, cancellationToken)
                        : null;
                var result = await attempt(
                    new(groups, owners, index, local, read, only) { Silos = Silos, Builder = Builder }
                );

                // Other selectors, or a restore, may have begun during the query.
                if ((uncompared ?? await CheckSelectorsAsync(local, cancellationToken)) is { } why)
                {
                    throw new IndexIncompleteException(why);
                }

                metadataStore?.RequireOpen();
                _waits.TryRemove(index.Id, out _);
                Monitor?.OnDone(index);
                return result;
            }
            catch (IndexIncompleteException incomplete)
            {
                reason = incomplete.Message;
            }
            catch (RaftIndexNotReadyException)
            {
                Monitor?.OnNotReady(index);
                throw;
            }

            Monitor?.OnNotReady(index);
            var (timeout, time) = groups.Budget;
            deadline ??= _waits.GetOrAdd(index.Id, Deadline.After(timeout < BuildLimit ? timeout : BuildLimit, time));
            if (!await deadline.Value.TryPauseAsync(Pauses.After(pauses), cancellationToken))
            {
                throw new RaftIndexNotReadyException(
                    $"Index '{index.Name}' (version {index.Version}) of '{groups.Provider}' is not ready: {reason}. "
                        + "'orleans-raft index list' shows its progress."
                );
            }
        }
    }
}

namespace Orleans.Raft.Storage.Indexes;

/// <summary>
/// Runs a client's queries of one index. A page or an aggregate is one call of a silo. The exception is a query with
/// <see cref="IndexQuery.Filter"/>: that is the client's code, so the client fetches the states and applies it itself.
/// </summary>
internal sealed class ClientIndexReader<TState>(ClientStateReader silos, RaftIndex<TState> index) : IIndexQueries
{
    /// <inheritdoc/>
    public ValueTask<IndexHits> ReadPageAsync(
        IndexQuery query,
        PageRequest page,
        CancellationToken cancellationToken
    ) =>
        query.Filter is null
            ? FetchAsync(query, page, cancellationToken)
            : page.ReadAsync(this, query, cancellationToken);

    /// <inheritdoc/>
    public async ValueTask<IndexHits> ReadAsync(
        IndexQuery query,
        int size,
        string? token,
        CancellationToken cancellationToken
    )
    {
        var hits = new List<IndexHit>();
        var seen = 0;
        var ahead = size;
        while (true)
        {
            var page = await FetchAsync(query, new(ahead, token, Skipped: 0), cancellationToken);
            var matches = page.Hits.Index().Where(one => query.Filter?.Invoke(one.Item.State) is not false).ToList();
            var missing = size - hits.Count;
            if (matches.Count > missing)
            {
                // Only the end of a page has a token, so fetch a shorter page that ends before the surplus.
                ahead = matches[missing].Index;
                continue;
            }

            hits.AddRange(matches.Select(static one => one.Item));
            seen += ahead;
            token = page.NextToken;
            if (token is null || hits.Count == size || seen >= IndexLimits.MaxExamined)
            {
                return new(hits, token);
            }

            // The more entries were left out, the more are read ahead.
            var most = Math.Min(IndexLimits.MaxExamined - seen, IndexLimits.MaxPageSize);
            ahead = Math.Min(size - hits.Count + (2 * (seen - hits.Count)), most);
        }
    }

    /// <inheritdoc/>
    public async ValueTask<long> CountAsync(IndexQuery query, CancellationToken cancellationToken) =>
        query.Filter is null
            ? await silos.NextGateway().CountAsync(index.Name, Describe(query), cancellationToken)
            : (await TotalAsync(query, default, cancellationToken)).Whole.Entries;

    /// <inheritdoc/>
    public async ValueTask<IndexTotals> TotalAsync(
        IndexQuery query,
        TotalsPlan plan,
        CancellationToken cancellationToken
    )
    {
        var totals = new IndexTotals([.. index.Values.Select(static value => value.Shape)], plan);
        if (query.Filter is null)
        {
            var gateway = silos.NextGateway();
            totals.Add(
                await gateway.TotalAsync(index.Name, Describe(query), plan.GroupedBy, plan.Value, cancellationToken)
            );
            return totals;
        }

        string? token = null;
        do
        {
            var page = await FetchAsync(query, new(IndexLimits.MaxPageSize, token, Skipped: 0), cancellationToken);
            foreach (var hit in page.Hits.Where(hit => query.Filter(hit.State)))
            {
                totals.Add(hit.IndexKey.Span, index.IncludedOf(hit.State!));
            }

            totals.RequireFew(index.Name);
            token = page.NextToken;
        } while (token is not null);

        return totals;
    }

    // A silo need not know the client's enums, and may have another time zone.
    private static object? Portable(object? value) =>
        value switch
        {
            Enum => ColumnValues.IntegerOf(value),
            DateTime time => ColumnValues.InstantOf(time),
            _ => value,
        };

    private GatewayQuery Describe(IndexQuery query) =>
        new()
        {
            Version = query.Version,
            Signature = index.Signature,
            Conditions = Array.ConvertAll(query.Conditions ?? [], static condition =>
                condition with
                {
                    Values = Array.ConvertAll(condition.Values, Portable),
                }
            ),
            IsReversed = query.IsReversed,
            SkipsFailed = query.SkipsFailed,
            WantsStates = query.Result is not IndexResult.Id || query.Filter is not null,
            Build = MemberDigests.BuildOf(typeof(TState)),
        };

    // The filter is not applied.
    private async ValueTask<IndexHits> FetchAsync(
        IndexQuery query,
        PageRequest request,
        CancellationToken cancellationToken
    )
    {
        var page = await silos.NextGateway().ReadPageAsync(index.Name, Describe(query), request, cancellationToken);
        return new(Array.ConvertAll(page.Results, HitOf), page.NextToken);
    }

    private IndexHit HitOf(GatewayState result)
    {
        var name = index.Target.StateName;
        var record = new RaftStateRecord(
            result.GrainId,
            name,
            serializerId: default,
            payload: default,
            result.ETag ?? ""
        );
        return new(result.IndexKey, record, silos.StateOf<TState>(result, name));
    }
}

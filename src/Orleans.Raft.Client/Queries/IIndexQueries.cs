namespace Orleans.Raft.Storage.Indexes;

/// <summary>
/// Reads a range of an index from all groups. Its errors are those that <see cref="RaftQuery{TState}.ToPageAsync"/>
/// documents.
/// </summary>
internal interface IIndexQueries
{
    /// <summary>Reads the next entries, sorted by index key and then by grain key.</summary>
    /// <param name="query">What to read.</param>
    /// <param name="size">1 to <see cref="IndexLimits.MaxPageSize"/>.</param>
    /// <param name="token">The token of the previous page; null for the first.</param>
    /// <param name="cancellationToken">Ends the wait.</param>
    ValueTask<IndexHits> ReadAsync(IndexQuery query, int size, string? token, CancellationToken cancellationToken);

    /// <summary>Reads the page that a program has asked for.</summary>
    ValueTask<IndexHits> ReadPageAsync(IndexQuery query, PageRequest page, CancellationToken cancellationToken) =>
        page.ReadAsync(this, query, cancellationToken);

    /// <summary>Counts the entries.</summary>
    ValueTask<long> CountAsync(IndexQuery query, CancellationToken cancellationToken);

    /// <summary>Adds up the entries. The plan's places must be those of the index.</summary>
    ValueTask<IndexTotals> TotalAsync(IndexQuery query, TotalsPlan plan, CancellationToken cancellationToken);
}

/// <summary>What the caller wants of each <see cref="IndexHit"/>.</summary>
internal enum IndexResult
{
    /// <summary>The record, with the serialized state.</summary>
    Record,

    /// <summary>Also the deserialized state. This silo must declare the index.</summary>
    State,

    /// <summary>Only the record's grain.</summary>
    Id,
}

/// <summary>A range of one version of an index.</summary>
/// <param name="Index">The index's name.</param>
/// <param name="Version">Its version.</param>
/// <param name="IndexKeys">The range. It may be empty.</param>
/// <param name="SkipsFailed">Whether states that cannot be read, or whose index keys cannot be computed, are left out,
/// instead of failing the query.</param>
internal readonly record struct IndexQuery(string Index, int Version, IndexKeyRange IndexKeys, bool SkipsFailed)
{
    /// <summary>The parts of the range that match, in ascending order; null if all of it does.</summary>
    public IndexKeyRange[]? Parts { get; init; }

    /// <summary>The conditions from which the range was made; null for none.</summary>
    public IndexCondition[]? Conditions { get; init; }

    /// <inheritdoc cref="IndexKeyFilter.Check"/>
    public Func<object?[], bool>? Check { get; init; }

    /// <summary>The caller's condition on the state; null for none. This silo must declare the index.</summary>
    public Func<object?, bool>? Filter { get; init; }

    /// <summary>The index key, if the query fixes all columns to one value each; else empty.</summary>
    public ReadOnlyMemory<byte> OnlyValue { get; init; }

    public bool IsReversed { get; init; }

    public IndexResult Result { get; init; }

    /// <summary>Whether an entry may be that of a value which is only prepared.</summary>
    public bool IsTransactional { get; init; }

    /// <summary>Whether only its state can tell that an entry is a result.</summary>
    public bool NeedsStates => IsTransactional || Filter is not null || Check is not null;

    public bool NeedsPayloads => Result is not IndexResult.Id || NeedsStates;

    /// <summary>The query with other conditions on the columns.</summary>
    public IndexQuery With(IndexKeyFilter filter)
    {
        var ranges = filter.Ranges;
        return this with
        {
            IndexKeys = ranges.Length == 0 ? default : new IndexKeyRange(ranges[0].From, ranges[^1].To),
            Parts = ranges.Length > 1 ? ranges : null,
            Conditions = filter.Conditions,
            Check = filter.Check,
            OnlyValue = filter.FixesAll && ranges is [var only] ? only.From : default,
        };
    }
}

/// <summary>An entry, with the version of the state that it belongs to.</summary>
internal readonly record struct IndexHit(ReadOnlyMemory<byte> IndexKey, RaftStateRecord Record, object? State = null);

/// <summary>A page of entries. The token is null on the last page.</summary>
internal sealed record IndexHits(IReadOnlyList<IndexHit> Hits, string? NextToken);

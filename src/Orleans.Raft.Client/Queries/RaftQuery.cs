using System.Numerics;
using System.Runtime.CompilerServices;
using Orleans.Raft.Storage.Indexes;

namespace Orleans.Raft;

/// <summary>
/// A query of one index. It fixes leading columns with <see cref="Equal"/> or <see cref="In"/>, and may then limit the
/// next column to a range or a prefix. Queries are immutable: each condition returns a new one.
/// </summary>
/// <remarks>
/// A query sees every write that was acknowledged before it began, and activates no grain. It is not a snapshot: a
/// state whose indexed values change while the query runs may be returned twice or not at all. Bounds compare values,
/// whatever the column's direction, and a range never contains null. The types of values are checked when a condition
/// is added, and not by the compiler. An aggregate without <see cref="Where"/> reads each group as of one moment, and so
/// counts each state once.
/// </remarks>
/// <typeparam name="TState">The type of the state.</typeparam>
public sealed class RaftQuery<TState>
{
    private const int StreamPageSize = 256;

    private readonly IIndexQueries _reader;
    private readonly RaftIndex<TState> _index;
    private readonly IndexKeyFilter _filter;
    private readonly IndexQuery _query;
    private readonly long _skipped;

    internal RaftQuery(IIndexQueries reader, RaftIndex<TState> index)
        : this(
            reader,
            index,
            new(index.Name, index.Columns),
            new(index.Name, index.VersionNumber, IndexKeyRange.All, SkipsFailed: false),
            skipped: 0
        ) { }

    private RaftQuery(
        IIndexQueries reader,
        RaftIndex<TState> index,
        IndexKeyFilter filter,
        IndexQuery query,
        long skipped
    )
    {
        _reader = reader;
        _index = index;
        _filter = filter;
        _query = query;
        _skipped = skipped;
    }

    private Aggregates Aggregates => new(_index.Name, _index.Values);

    /// <summary>Fixes the next column to a value, which may be null.</summary>
    /// <exception cref="ArgumentException">The value does not fit the column, or no column is left for this
    /// condition.</exception>
    public RaftQuery<TState> Equal(object? value) => With(_filter.Equal(value));

    /// <summary>
    /// Fixes the next column to any of some values. The results stay in the order of the index. Without values, nothing
    /// matches. A query can have 256 combinations of values.
    /// </summary>
    /// <typeparam name="TValue">The type of the values.</typeparam>
    /// <param name="values">The values, which may include null. A single string is one value.</param>
    /// <exception cref="ArgumentException">A value does not fit the column, there are too many, or no column is left
    /// for this condition.</exception>
    public RaftQuery<TState> In<TValue>(params IEnumerable<TValue> values)
    {
        ArgumentNullException.ThrowIfNull(values);
        return values is string text ? Equal(text) : With(_filter.In(values.Select(static value => (object?)value)));
    }

    /// <summary>Limits the next column to values from one, which is included, up to another, which is not.</summary>
    /// <inheritdoc cref="Equal" path="/exception"/>
    public RaftQuery<TState> Between(object from, object to) => AtLeast(from).LessThan(to);

    /// <summary>Limits the next column to a value and those above it. An upper bound may be added.</summary>
    /// <inheritdoc cref="Equal" path="/exception"/>
    public RaftQuery<TState> AtLeast(object value) => With(_filter.Above(value, inclusive: true));

    /// <summary>Limits the next column to the values above one. An upper bound may be added.</summary>
    /// <inheritdoc cref="Equal" path="/exception"/>
    public RaftQuery<TState> GreaterThan(object value) => With(_filter.Above(value, inclusive: false));

    /// <summary>Limits the next column to a value and those below it. A lower bound may be added.</summary>
    /// <inheritdoc cref="Equal" path="/exception"/>
    public RaftQuery<TState> AtMost(object value) => With(_filter.Below(value, inclusive: true));

    /// <summary>Limits the next column to the values below one. A lower bound may be added.</summary>
    /// <inheritdoc cref="Equal" path="/exception"/>
    public RaftQuery<TState> LessThan(object value) => With(_filter.Below(value, inclusive: false));

    /// <summary>Limits the next column, which must hold strings, to those that begin with a prefix.</summary>
    /// <inheritdoc cref="Equal" path="/exception"/>
    public RaftQuery<TState> StartsWith(string prefix) => With(_filter.StartsWith(prefix));

    /// <summary>
    /// Keeps only the results whose state meets a condition. It runs in this process, on each state that the other
    /// conditions match. A page examines at most 2,000 states, so it can be short or empty although more results
    /// follow.
    /// </summary>
    /// <param name="predicate">The condition. Its exceptions reach the caller of the query.</param>
    public RaftQuery<TState> Where(Func<TState, bool> predicate)
    {
        ArgumentNullException.ThrowIfNull(predicate);
        var earlier = _query.Filter;
        return With(_query with { Filter = state => earlier?.Invoke(state) is not false && predicate((TState)state!) });
    }

    /// <summary>Returns the results in the opposite order. That costs no more.</summary>
    public RaftQuery<TState> Reverse() => With(_query with { IsReversed = !_query.IsReversed });

    /// <summary>
    /// Leaves out stored states that cannot be deserialized, or on which a selector fails. Without this, such a state
    /// fails the query.
    /// </summary>
    public RaftQuery<TState> SkipFailedStates() => With(_query with { SkipsFailed = true });

    /// <summary>
    /// Leaves out the first results, as for a numbered page. It reads no states for them, unless a condition needs
    /// them or they have a recent transaction, but its cost grows with their number. It applies after all conditions
    /// and <see cref="Reverse"/>, and not again to a page that is asked for with a token.
    /// </summary>
    /// <param name="count">0 or more.</param>
    /// <exception cref="ArgumentOutOfRangeException">The count is negative.</exception>
    public RaftQuery<TState> Skip(int count)
    {
        ArgumentOutOfRangeException.ThrowIfNegative(count);
        return new(_reader, _index, _filter, _query, _skipped + count);
    }

    /// <summary>Groups the results by the first column that is not fixed, for an aggregate of each of its values.</summary>
    /// <typeparam name="TKey">The type of that column. Make it nullable if the column is.</typeparam>
    /// <exception cref="ArgumentException">All columns are fixed, or the type is not that of the column.</exception>
    /// <exception cref="InvalidOperationException">The query skips results.</exception>
    public RaftGroupedQuery<TKey> GroupByNext<TKey>() => new(_reader, Unskipped(), Aggregates, _filter);

    /// <summary>Reads the first result; null if there is none.</summary>
    /// <param name="cancellationToken">Ends the wait.</param>
    /// <exception cref="RaftIndexNotReadyException">The index is incomplete.</exception>
    /// <exception cref="RaftException">A group could not answer, or the state cannot be deserialized.</exception>
    public async Task<RaftQueryResult<TState>?> FirstOrDefaultAsync(CancellationToken cancellationToken = default)
    {
        var page = await ReadAsync(IndexResult.State, size: 1, token: null, cancellationToken);
        while (page is { Hits: [], NextToken: { } token })
        {
            page = await ReadAsync(IndexResult.State, size: 1, token, cancellationToken);
        }

        return page.Hits is [var first, ..] ? ResultOf(first) : null;
    }

    /// <summary>Reads one page. Only a null <see cref="RaftQueryPage{TState}.NextToken"/> marks the end.</summary>
    /// <param name="size">The largest number of results, 1 to 1,000.</param>
    /// <param name="token">The token of the previous page; null or empty for the first page.</param>
    /// <param name="cancellationToken">Ends the wait.</param>
    /// <exception cref="ArgumentException">The size is out of range, or the token is damaged or belongs to another
    /// query.</exception>
    /// <exception cref="RaftIndexNotReadyException">The index is incomplete.</exception>
    /// <exception cref="RaftException">A group could not answer, or a state cannot be deserialized.</exception>
    public async Task<RaftQueryPage<TState>> ToPageAsync(
        int size,
        string? token = null,
        CancellationToken cancellationToken = default
    )
    {
        var page = await ReadAsync(IndexResult.State, size, token, cancellationToken);
        return new RaftQueryPage<TState>(page.Hits.Select(ResultOf).ToArray(), page.NextToken);
    }

    /// <summary>
    /// Reads one page of the grains' ids. It reads no states, unless a condition needs them. Its tokens and those of
    /// <see cref="ToPageAsync"/> serve for each other.
    /// </summary>
    /// <inheritdoc cref="ToPageAsync" path="/*[not(self::summary)]"/>
    public async Task<RaftQueryIdPage> ToIdPageAsync(
        int size,
        string? token = null,
        CancellationToken cancellationToken = default
    )
    {
        var page = await ReadAsync(IndexResult.Id, size, token, cancellationToken);
        return new RaftQueryIdPage(page.Hits.Select(static hit => hit.Record.GrainId).ToArray(), page.NextToken);
    }

    /// <summary>Streams all results, and reads them a page at a time.</summary>
    /// <param name="cancellationToken">Ends the stream.</param>
    /// <exception cref="RaftIndexNotReadyException">The index is incomplete.</exception>
    /// <exception cref="RaftException">A group could not answer, or a state cannot be deserialized.</exception>
    public IAsyncEnumerable<RaftQueryResult<TState>> ToAsyncEnumerable(CancellationToken cancellationToken = default) =>
        StreamAsync(IndexResult.State, StreamPageSize, cancellationToken).Select(ResultOf);

    /// <summary>Streams the grains' ids. It reads no states, unless a condition needs them.</summary>
    /// <inheritdoc cref="ToAsyncEnumerable" path="/*[not(self::summary)]"/>
    public IAsyncEnumerable<GrainId> ToIdAsyncEnumerable(CancellationToken cancellationToken = default) =>
        StreamAsync(IndexResult.Id, IndexLimits.MaxPageSize, cancellationToken)
            .Select(static hit => hit.Record.GrainId);

    /// <summary>
    /// Counts the results. It reads no states, unless a condition needs them. The cost grows with the count.
    /// </summary>
    /// <param name="cancellationToken">Ends the wait.</param>
    /// <exception cref="RaftIndexNotReadyException">The index is incomplete.</exception>
    /// <exception cref="RaftException">A group could not answer.</exception>
    /// <exception cref="InvalidOperationException">The query skips results.</exception>
    public async Task<long> CountAsync(CancellationToken cancellationToken = default) =>
        await _reader.CountAsync(Unskipped(), cancellationToken);

    /// <summary>
    /// Adds up a number over the results, and leaves nulls out. Without values, the sum is 0. Integers and decimals are
    /// added exactly. Only a sum with more digits than its type has is rounded, once.
    /// </summary>
    /// <typeparam name="TValue">The type of the sum: any type of number for integers, <see cref="decimal"/> or
    /// <see cref="double"/> for decimals, and <see cref="double"/> or <see cref="float"/> for those.</typeparam>
    /// <param name="name">The name of an included value, or of a column.</param>
    /// <param name="cancellationToken">Ends the wait, and the work of the groups.</param>
    /// <exception cref="ArgumentException">The index has no such value, or the type does not fit it.</exception>
    /// <exception cref="OverflowException">The result is too large for the type.</exception>
    /// <exception cref="RaftIndexNotReadyException">The index is incomplete.</exception>
    /// <exception cref="RaftException">A group could not answer.</exception>
    /// <exception cref="InvalidOperationException">The query skips results.</exception>
    public Task<TValue> SumAsync<TValue>(string name, CancellationToken cancellationToken = default)
        where TValue : INumber<TValue> => ComputeAsync(Aggregates.Sum<TValue>(name), cancellationToken);

    /// <summary>The average of a number over the results, without the nulls; null if there is no other value.</summary>
    /// <typeparam name="TValue">The type of the average: <see cref="double"/>, or <see cref="decimal"/> for integers
    /// and decimals.</typeparam>
    /// <inheritdoc cref="SumAsync" path="/*[self::param or self::exception]"/>
    public Task<TValue?> AverageAsync<TValue>(string name, CancellationToken cancellationToken = default)
        where TValue : struct, IFloatingPoint<TValue> =>
        ComputeAsync(Aggregates.Average<TValue>(name), cancellationToken);

    /// <summary>The least value among the results, without the nulls; null if there is no other value.</summary>
    /// <typeparam name="TValue">The type of the value, which is no text. Instants are returned in UTC.</typeparam>
    /// <inheritdoc cref="SumAsync" path="/*[self::param or self::exception]"/>
    public Task<TValue?> MinAsync<TValue>(string name, CancellationToken cancellationToken = default)
        where TValue : struct => ComputeAsync(Aggregates.Extreme<TValue>(name, isLeast: true), cancellationToken);

    /// <summary>The greatest value among the results, without the nulls; null if there is no other value.</summary>
    /// <inheritdoc cref="MinAsync" path="/*[not(self::summary)]"/>
    public Task<TValue?> MaxAsync<TValue>(string name, CancellationToken cancellationToken = default)
        where TValue : struct => ComputeAsync(Aggregates.Extreme<TValue>(name, isLeast: false), cancellationToken);

    private static RaftQueryResult<TState> ResultOf(IndexHit hit) =>
        new(hit.Record.GrainId, hit.Record.ETag, (TState)hit.State!);

    private IndexQuery Unskipped() =>
        _skipped == 0
            ? _query
            : throw new InvalidOperationException(
                $"An aggregate of index '{_index.Name}' covers all results. Compute it from the query without Skip."
            );

    private async Task<T> ComputeAsync<T>(Aggregate<T> aggregate, CancellationToken cancellationToken)
    {
        var totals = await _reader.TotalAsync(Unskipped(), new(GroupedBy: null, aggregate.Value), cancellationToken);
        return aggregate.ResultOf(totals.Whole);
    }

    private ValueTask<IndexHits> ReadAsync(
        IndexResult result,
        int size,
        string? token,
        CancellationToken cancellationToken
    ) => _reader.ReadPageAsync(_query with { Result = result }, new(size, token, _skipped), cancellationToken);

    private async IAsyncEnumerable<IndexHit> StreamAsync(
        IndexResult result,
        int size,
        [EnumeratorCancellation] CancellationToken cancellationToken
    )
    {
        string? token = null;
        do
        {
            var page = await ReadAsync(result, size, token, cancellationToken);
            foreach (var hit in page.Hits)
            {
                yield return hit;
            }

            token = page.NextToken;
        } while (token is not null);
    }

    private RaftQuery<TState> With(IndexKeyFilter filter) =>
        new(_reader, _index, filter, _query.With(filter), _skipped);

    private RaftQuery<TState> With(IndexQuery query) => new(_reader, _index, _filter, query, _skipped);
}

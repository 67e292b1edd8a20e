using System.Runtime.CompilerServices;
using Orleans.Raft.Storage.Provider;

namespace Orleans.Raft;

/// <summary>
/// A query of one index. It fixes leading columns with <see cref="Equal"/>, and may then limit the next column to a
/// range or a prefix. Queries are immutable: each condition returns a new one.
/// </summary>
/// <remarks>
/// A query sees every write that was acknowledged before it began, and activates no grain. It is not a snapshot: a
/// state whose indexed values change while the query runs may be returned twice or not at all. Bounds compare values,
/// whatever the column's direction, and a range never contains null.
/// </remarks>
/// <typeparam name="TState">The type of the state.</typeparam>
public sealed class RaftQuery<TState>
{
    private const int StreamPageSize = 256;

    private readonly IIndexReader _reader;
    private readonly RaftIndex<TState> _index;
    private readonly TermFilter _filter;
    private readonly bool _skipsFailed;

    internal RaftQuery(IIndexReader reader, RaftIndex<TState> index)
        : this(reader, index, new TermFilter(index.Name, index.Columns), skipsFailed: false) { }

    private RaftQuery(IIndexReader reader, RaftIndex<TState> index, TermFilter filter, bool skipsFailed)
    {
        (_reader, _index, _filter, _skipsFailed) = (reader, index, filter, skipsFailed);
    }

    private IndexQuery Query => new(_index.Name, _index.VersionNumber, _filter.Range, _skipsFailed);

    /// <summary>Fixes the next column to a value, which may be null.</summary>
    /// <exception cref="ArgumentException">The value does not fit the column, or no column is left for this
    /// condition.</exception>
    public RaftQuery<TState> Equal(object? value) => With(_filter.Equal(value));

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
    /// Leaves out stored states on which a selector fails. Without this, such a state fails the query.
    /// </summary>
    public RaftQuery<TState> SkipFailedStates() => new(_reader, _index, _filter, skipsFailed: true);

    /// <summary>Reads one page. Only a null <see cref="RaftQueryPage{TState}.NextToken"/> marks the end.</summary>
    /// <param name="size">The largest number of results, 1 to 1,000.</param>
    /// <param name="token">The token of the previous page; null or empty for the first page.</param>
    /// <param name="cancellationToken">Ends the wait.</param>
    /// <exception cref="ArgumentException">The size is out of range, or the token is damaged or belongs to another
    /// query.</exception>
    /// <exception cref="RaftIndexNotReadyException">The index is incomplete.</exception>
    /// <exception cref="RaftException">A group could not answer.</exception>
    public async Task<RaftQueryPage<TState>> ToPageAsync(
        int size,
        string? token = null,
        CancellationToken cancellationToken = default
    )
    {
        ArgumentOutOfRangeException.ThrowIfLessThan(size, 1);
        ArgumentOutOfRangeException.ThrowIfGreaterThan(size, IndexLimits.MaxPageSize);
        var page = await _reader.ReadAsync(Query, size, token is "" ? null : token, cancellationToken);
        var items = new RaftQueryResult<TState>[page.Hits.Count];
        for (var at = 0; at < items.Length; at++)
        {
            var record = page.Hits[at].Record;
            items[at] = new RaftQueryResult<TState>(record.GrainId, record.ETag, record.GetState<TState>()!);
        }

        return new RaftQueryPage<TState>(items, page.NextToken);
    }

    /// <summary>Streams all results, and reads them a page at a time.</summary>
    /// <param name="cancellationToken">Ends the stream.</param>
    /// <exception cref="RaftIndexNotReadyException">The index is incomplete.</exception>
    /// <exception cref="RaftException">A group could not answer.</exception>
    public async IAsyncEnumerable<RaftQueryResult<TState>> ToAsyncEnumerable(
        [EnumeratorCancellation] CancellationToken cancellationToken = default
    )
    {
        string? token = null;
        do
        {
            var page = await ToPageAsync(StreamPageSize, token, cancellationToken);
            foreach (var item in page.Items)
            {
                yield return item;
            }

            token = page.NextToken;
        } while (token is not null);
    }

    /// <summary>Counts the results without reading the states. The cost grows with the count.</summary>
    /// <param name="cancellationToken">Ends the wait.</param>
    /// <exception cref="RaftIndexNotReadyException">The index is incomplete.</exception>
    /// <exception cref="RaftException">A group could not answer.</exception>
    public async Task<long> CountAsync(CancellationToken cancellationToken = default) =>
        await _reader.CountAsync(Query, cancellationToken);

    private RaftQuery<TState> With(TermFilter filter) => new(_reader, _index, filter, _skipsFailed);
}

using System.Numerics;
using Orleans.Raft.Storage.Indexes;

namespace Orleans.Raft;

/// <summary>
/// A query whose aggregates are computed for each value of one column. <see cref="RaftQuery{TState}.GroupByNext"/>
/// returns it. Each method does for each value what the query's method of the same name does for all.
/// </summary>
/// <remarks>
/// The results are in the order of the query. Only values that some entry has are listed, and null is one of them. A
/// column that ignores case gives its values in upper case. A <see cref="RaftException"/> refuses more than 10,000
/// values, a text that is longer than an entry keeps, and a null that <typeparamref name="TKey"/> cannot hold.
/// </remarks>
/// <typeparam name="TKey">The type of the column.</typeparam>
public sealed class RaftGroupedQuery<TKey>
{
    private readonly IIndexQueries _reader;
    private readonly IndexQuery _query;
    private readonly Aggregates _aggregates;
    private readonly RaftIndexColumn _column;
    private readonly int _place;

    internal RaftGroupedQuery(IIndexQueries reader, IndexQuery query, Aggregates aggregates, IndexKeyFilter filter)
    {
        _reader = reader;
        _query = query;
        _aggregates = aggregates;
        _column = filter.Next;
        _place = filter.Fixed;
        ColumnValues.Require<TKey>(_column);
    }

    /// <inheritdoc cref="RaftQuery{TState}.CountAsync"/>
    public Task<IReadOnlyList<KeyValuePair<TKey, long>>> CountAsync(CancellationToken cancellationToken = default) =>
        ComputeAsync(Aggregates.Count, cancellationToken);

    /// <inheritdoc cref="RaftQuery{TState}.SumAsync"/>
    public Task<IReadOnlyList<KeyValuePair<TKey, TValue>>> SumAsync<TValue>(
        string name,
        CancellationToken cancellationToken = default
    )
        where TValue : INumber<TValue> => ComputeAsync(_aggregates.Sum<TValue>(name), cancellationToken);

    /// <inheritdoc cref="RaftQuery{TState}.AverageAsync"/>
    public Task<IReadOnlyList<KeyValuePair<TKey, TValue?>>> AverageAsync<TValue>(
        string name,
        CancellationToken cancellationToken = default
    )
        where TValue : struct, IFloatingPoint<TValue> =>
        ComputeAsync(_aggregates.Average<TValue>(name), cancellationToken);

    /// <inheritdoc cref="RaftQuery{TState}.MinAsync"/>
    public Task<IReadOnlyList<KeyValuePair<TKey, TValue?>>> MinAsync<TValue>(
        string name,
        CancellationToken cancellationToken = default
    )
        where TValue : struct => ComputeAsync(_aggregates.Extreme<TValue>(name, isLeast: true), cancellationToken);

    /// <inheritdoc cref="RaftQuery{TState}.MaxAsync"/>
    public Task<IReadOnlyList<KeyValuePair<TKey, TValue?>>> MaxAsync<TValue>(
        string name,
        CancellationToken cancellationToken = default
    )
        where TValue : struct => ComputeAsync(_aggregates.Extreme<TValue>(name, isLeast: false), cancellationToken);

    private async Task<IReadOnlyList<KeyValuePair<TKey, T>>> ComputeAsync<T>(
        Aggregate<T> aggregate,
        CancellationToken cancellationToken
    )
    {
        var totals = await _reader.TotalAsync(_query, new(_place, aggregate.Value), cancellationToken);
        var ordered = _query.IsReversed ? totals.InOrder.Reverse() : totals.InOrder;
        return ordered.Select(one => KeyValuePair.Create(KeyOf(one.Key), aggregate.ResultOf(one.Value))).ToArray();
    }

    private TKey KeyOf(byte[] encoded)
    {
        var reader = new IndexKeyReader(encoded);
        reader.Skip(_column.Shape);
        if (reader.EndsCut)
        {
            throw new RaftException(
                $"Index '{_query.Index}' has only the beginning of a long text in column {_column.Name}, and cannot "
                    + "group by it. Index a shorter text, or an id."
            );
        }

        if (new IndexKeyReader(encoded).Read(_column) is { } value)
        {
            return ColumnValues.As<TKey>(value);
        }

        return default(TKey) is null
            ? default!
            : throw new RaftException(
                $"Index '{_query.Index}' has a null in column {_column.Name}. Group by {typeof(TKey).Name}?, or "
                    + "give the column a bound, which leaves nulls out."
            );
    }
}

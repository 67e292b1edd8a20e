using System.Collections;
using System.Collections.Immutable;
using System.Runtime.CompilerServices;
using Orleans.Raft.Storage.Indexes;

namespace Orleans.Raft;

/// <summary>
/// The declaration of an index. Add it to <c>RaftGrainStorageOptions.Indexes</c>, and pass it to
/// <see cref="IRaftStateReader.Query{TState}"/>. Entries are sorted by their columns, and then by the grain's key.
/// </summary>
/// <typeparam name="TState">The type of the state.</typeparam>
public sealed class RaftIndex<TState> : RaftIndex
{
    // One for each column. That of a collection's column returns the collection.
    private readonly ImmutableArray<Func<TState, object?>> _selectors;
    private readonly ImmutableArray<(RaftIndexColumn Value, Func<TState, object?> Selector)> _included;

    internal RaftIndex(
        IndexedState target,
        string name,
        int version,
        ImmutableArray<RaftIndexColumn> columns,
        ImmutableArray<Func<TState, object?>> selectors,
        ImmutableArray<(RaftIndexColumn Value, Func<TState, object?> Selector)> included,
        bool isUnique = false
    )
        : base(target, name, version, columns)
    {
        if (isUnique && !included.IsEmpty)
        {
            throw new ArgumentException(
                $"Index '{name}' cannot be unique and also include values. Declare a second index for the values."
            );
        }

        _selectors = selectors;
        _included = included;
        Included = [.. included.Select(static one => one.Value)];
        IsUnique = isUnique;
    }

    /// <summary>The index's name.</summary>
    public string Name => GivenName!;

    internal override IEnumerable<Delegate> Selectors =>
        [.. _selectors, .. _included.Select(static one => one.Selector)];

    internal override ImmutableArray<RaftIndexColumn> Included { get; }

    /// <summary>Adds a column in ascending order. An index may have 8 columns.</summary>
    /// <typeparam name="TValue">One of the types that <see cref="RaftIndexBuilder{TState}.On"/> takes.</typeparam>
    /// <param name="selector">Selects the column's value.</param>
    /// <param name="column">The column's name in messages and tools. The compiler supplies it.</param>
    /// <exception cref="ArgumentException">The type cannot be indexed, or the index cannot take another such
    /// column.</exception>
    public RaftIndex<TState> ThenBy<TValue>(
        Func<TState, TValue> selector,
        [CallerArgumentExpression(nameof(selector))] string? column = null
    ) => With(RaftIndexColumn.Of(typeof(TValue), column, descending: false, each: false), selector);

    /// <summary>Adds a column in descending order.</summary>
    /// <inheritdoc cref="ThenBy" path="/*[not(self::summary)]"/>
    public RaftIndex<TState> ThenByDescending<TValue>(
        Func<TState, TValue> selector,
        [CallerArgumentExpression(nameof(selector))] string? column = null
    ) => With(RaftIndexColumn.Of(typeof(TValue), column, descending: true, each: false), selector);

    /// <summary>
    /// Adds a column with one entry for each distinct member of a collection. An index may have one such column.
    /// </summary>
    /// <inheritdoc cref="ThenBy" path="/*[not(self::summary)]"/>
    public RaftIndex<TState> ThenByEach<TValue>(
        Func<TState, IEnumerable<TValue>?> selector,
        [CallerArgumentExpression(nameof(selector))] string? column = null
    ) => With(RaftIndexColumn.Of(typeof(TValue), column, descending: false, each: true), selector);

    /// <summary>Adds such a column over a collection in descending order.</summary>
    /// <inheritdoc cref="ThenBy" path="/*[not(self::summary)]"/>
    public RaftIndex<TState> ThenByEachDescending<TValue>(
        Func<TState, IEnumerable<TValue>?> selector,
        [CallerArgumentExpression(nameof(selector))] string? column = null
    ) => With(RaftIndexColumn.Of(typeof(TValue), column, descending: true, each: true), selector);

    /// <summary>
    /// Makes the last column ignore case, in its order and in the conditions of queries. It compares the results of
    /// <see cref="string.ToUpperInvariant"/>.
    /// </summary>
    /// <exception cref="ArgumentException">The column does not hold strings or characters.</exception>
    public RaftIndex<TState> IgnoreCase() =>
        new(
            Target,
            Name,
            VersionNumber,
            Columns.SetItem(Columns.Length - 1, Columns[^1].WithoutCase()),
            _selectors,
            _included,
            IsUnique
        );

    /// <summary>
    /// Lets each entry carry a value by which it is not sorted, so that a query can compute its sum, average, minimum
    /// or maximum without reading states. An index may include 8 values, unless it is unique.
    /// </summary>
    /// <typeparam name="TValue">A type that <see cref="RaftIndexBuilder{TState}.On"/> takes, except for strings and
    /// characters. It may be nullable.</typeparam>
    /// <param name="name">The name by which queries ask for the value, of 1 to 100 characters.</param>
    /// <param name="selector">Selects the value.</param>
    /// <exception cref="ArgumentException">The name is taken or too long, the type cannot be included, or the index
    /// cannot take the value.</exception>
    public RaftIndex<TState> Include<TValue>(string name, Func<TState, TValue> selector)
    {
        ArgumentException.ThrowIfNullOrWhiteSpace(name);
        ArgumentOutOfRangeException.ThrowIfGreaterThan(name.Length, IndexLimits.MaxNameLength, nameof(name));
        ArgumentNullException.ThrowIfNull(selector);
        if (Values.Any(other => other.Name == name))
        {
            throw new ArgumentException($"Index '{Name}' already has '{name}'. Choose another name.", nameof(name));
        }

        if (_included.Length == IndexLimits.MaxColumns)
        {
            throw new ArgumentException(
                $"Index '{Name}' includes {IndexLimits.MaxColumns} values, and can take no more. Declare a second index."
            );
        }

        var included = _included.Add((RaftIndexColumn.OfIncluded(typeof(TValue), name), state => selector(state)));
        return new(Target, Name, VersionNumber, Columns, _selectors, included, IsUnique);
    }

    /// <summary>
    /// Lets no two states have the same values in all columns, unless one of them is null. Such a write
    /// throws <c>RaftDuplicateValueException</c>, and is not applied. Declare the index on all silos.
    /// <c>RaftIndexStatus.IsUnique</c> says whether the states that were stored before are unique too.
    /// </summary>
    /// <exception cref="ArgumentException">The index includes values.</exception>
    public RaftIndex<TState> Unique() =>
        new(Target, Name, VersionNumber, Columns, _selectors, _included, isUnique: true);

    /// <summary>
    /// Sets the version, which is 1 by default. Raise it whenever you change the columns, the included values, or what
    /// a selector returns. Each version is built as a separate index.
    /// </summary>
    /// <param name="version">1 or more.</param>
    public RaftIndex<TState> Version(int version)
    {
        ArgumentOutOfRangeException.ThrowIfLessThan(version, 1);
        return new(Target, Name, version, Columns, _selectors, _included, IsUnique);
    }

    internal override byte[][] IndexKeysOf(object state)
    {
        var indexKeys = new SortedSet<byte[]>(IndexKey.Order);
        foreach (var values in ValuesOf(state))
        {
            if (indexKeys.Add(IndexKey.Encode(Columns, values)) && indexKeys.Count > IndexLimits.MaxEntries)
            {
                throw new ArgumentException(
                    $"Column {Columns.First(static column => column.IsCollection).Name} has more than "
                        + $"{IndexLimits.MaxEntries} distinct members."
                );
            }
        }

        return [.. indexKeys];
    }

    internal override IEnumerable<object?[]> ValuesOf(object state)
    {
        var values = new object?[Columns.Length];
        var each = -1;
        for (var at = 0; at < values.Length; at++)
        {
            values[at] = _selectors[at]((TState)state);
            if (Columns[at].IsCollection)
            {
                each = at;
            }
        }

        if (each < 0)
        {
            yield return values;
            yield break;
        }

        foreach (var member in (IEnumerable?)values[each] ?? Array.Empty<object>())
        {
            values[each] = member;
            yield return values;
        }
    }

    internal override byte[] IncludedOf(object state) =>
        IndexKey.Encode(Included, [.. _included.Select(one => one.Selector((TState)state))]);

    internal override object? StateOf(RaftStateRecord record) => record.GetState<TState>();

    private RaftIndex<TState> With<TValue>(RaftIndexColumn column, Func<TState, TValue> selector)
    {
        ArgumentNullException.ThrowIfNull(selector);
        if (Columns.Length == IndexLimits.MaxColumns)
        {
            throw new ArgumentException($"Index '{Name}' has {IndexLimits.MaxColumns} columns, and can have no more.");
        }

        return column.IsCollection && Columns.Any(other => other.IsCollection)
            ? throw new ArgumentException($"Index '{Name}' has a column over a collection, and can have only one.")
            : new(
                Target,
                Name,
                VersionNumber,
                Columns.Add(column),
                _selectors.Add(state => selector(state)),
                _included,
                IsUnique
            );
    }
}

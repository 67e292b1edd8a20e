using System.Runtime.CompilerServices;
using Orleans.Raft.Storage.Indexes;

namespace Orleans.Raft;

#pragma warning disable RS0026 // The overloads differ in their required parameters, so no call is ambiguous.

/// <summary>
/// One state of a grain type, for which indexes and an expiry can be declared, and whose changes can be followed. A
/// selector must depend only on the state, and must give the same value on every silo.
/// </summary>
/// <typeparam name="TState">The type of the state.</typeparam>
public sealed class RaftIndexBuilder<TState>
{
    internal RaftIndexBuilder(IndexedState target)
    {
        Target = target;
    }

    internal IndexedState Target { get; }

    /// <summary>Declares an index whose first column is in ascending order.</summary>
    /// <typeparam name="TValue">A string, character, number, boolean, enum, <see cref="Guid"/>,
    /// <see cref="DateTimeOffset"/>, <see cref="DateTime"/>, <see cref="DateOnly"/>, <see cref="TimeOnly"/> or
    /// <see cref="TimeSpan"/>. It may be nullable.</typeparam>
    /// <param name="name">The index's name within the provider: 1 to 100 ASCII letters, digits, hyphens, underscores
    /// and dots, beginning with a letter or digit.</param>
    /// <param name="selector">Selects the column's value.</param>
    /// <param name="column">The column's name in messages and tools. The compiler supplies it.</param>
    /// <exception cref="ArgumentException">The name is not valid, or the type cannot be indexed.</exception>
    public RaftIndex<TState> On<TValue>(
        string name,
        Func<TState, TValue> selector,
        [CallerArgumentExpression(nameof(selector))] string? column = null
    ) => Named(name).ThenBy(selector, column);

    /// <summary>Declares an index whose first column is in descending order.</summary>
    /// <inheritdoc cref="On" path="/*[not(self::summary)]"/>
    public RaftIndex<TState> OnDescending<TValue>(
        string name,
        Func<TState, TValue> selector,
        [CallerArgumentExpression(nameof(selector))] string? column = null
    ) => Named(name).ThenByDescending(selector, column);

    /// <summary>
    /// Declares an index with one entry for each distinct member of a collection. A query returns a state once for each
    /// member that matches. A collection that is null or empty has no entries.
    /// </summary>
    /// <inheritdoc cref="On" path="/*[not(self::summary)]"/>
    public RaftIndex<TState> OnEach<TValue>(
        string name,
        Func<TState, IEnumerable<TValue>?> selector,
        [CallerArgumentExpression(nameof(selector))] string? column = null
    ) => Named(name).ThenByEach(selector, column);

    /// <summary>Declares such an index over a collection in descending order.</summary>
    /// <inheritdoc cref="On" path="/*[not(self::summary)]"/>
    public RaftIndex<TState> OnEachDescending<TValue>(
        string name,
        Func<TState, IEnumerable<TValue>?> selector,
        [CallerArgumentExpression(nameof(selector))] string? column = null
    ) => Named(name).ThenByEachDescending(selector, column);

    /// <summary>Declares that a state is deleted when it has not been written for some time.</summary>
    /// <param name="span">The time from the last write, 1 second to 100 years. Reading does not extend it.</param>
    /// <exception cref="ArgumentOutOfRangeException">The span is outside that range.</exception>
    public RaftExpiry ExpireAfter(TimeSpan span) => Expiry(span, TimeSpan.FromSeconds(1), null, "last write");

    /// <summary>Declares that a state is deleted some time after a time that it contains.</summary>
    /// <param name="span">What is added to the selected time, zero to 100 years.</param>
    /// <param name="selector">Selects the time. If it is null or the type's default value, the state does not
    /// expire.</param>
    /// <param name="column">The time's name in messages and tools. The compiler supplies it.</param>
    /// <exception cref="ArgumentOutOfRangeException">The span is outside that range.</exception>
    public RaftExpiry ExpireAfter(
        TimeSpan span,
        Func<TState, DateTimeOffset?> selector,
        [CallerArgumentExpression(nameof(selector))] string? column = null
    )
    {
        ArgumentNullException.ThrowIfNull(selector);
        return Expiry(span, TimeSpan.Zero, state => selector((TState)state), column);
    }

    /// <summary>
    /// Declares that a state is deleted some time after a time that it contains. One without a kind counts as UTC.
    /// </summary>
    /// <inheritdoc cref="ExpireAfter(TimeSpan, Func{TState, DateTimeOffset?}, string)" path="/*[not(self::summary)]"/>
    public RaftExpiry ExpireAfter(
        TimeSpan span,
        Func<TState, DateTime?> selector,
        [CallerArgumentExpression(nameof(selector))] string? column = null
    )
    {
        // Without this overload the compiler would convert the time, in the time zone of each silo.
        ArgumentNullException.ThrowIfNull(selector);
        return ExpireAfter(span, state => selector(state) is { } time ? ColumnValues.InstantOf(time) : null, column);
    }

    private RaftExpiry Expiry(TimeSpan span, TimeSpan least, Func<object, DateTimeOffset?>? selector, string? column)
    {
        ArgumentOutOfRangeException.ThrowIfLessThan(span, least);
        ArgumentOutOfRangeException.ThrowIfGreaterThan(span, IndexLimits.MaxLifetime);
        var time = RaftIndexColumn.Of(typeof(DateTimeOffset), column, descending: false, each: false);
        return new RaftExpiry(Target, 1, time, span, selector, record => record.GetState<TState>());
    }

    private RaftIndex<TState> Named(string name)
    {
        ArgumentNullException.ThrowIfNull(name);
        return
            name.Length is > 0 and <= IndexLimits.MaxNameLength
            && char.IsAsciiLetterOrDigit(name[0])
            && name.All(letter => char.IsAsciiLetterOrDigit(letter) || letter is '-' or '_' or '.')
            ? new RaftIndex<TState>(Target, name, 1, [], [], [])
            : throw new ArgumentException(
                $"'{name}' cannot name an index. Use 1 to {IndexLimits.MaxNameLength} ASCII letters, digits, hyphens, "
                    + "underscores and dots, and begin with a letter or digit.",
                nameof(name)
            );
    }
}

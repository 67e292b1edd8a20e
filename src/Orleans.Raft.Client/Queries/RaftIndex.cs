using System.Collections.Immutable;
using Orleans.Raft.Storage.Indexes;

namespace Orleans.Raft;

/// <summary>
/// The declaration of an index or of an expiry. Begin one with <see cref="For{TGrain, TState}"/>, and add it to
/// <c>RaftGrainStorageOptions.Indexes</c>. Declarations are immutable: each method returns a new
/// one.
/// </summary>
/// <example>
/// <code>
/// using Orleans.Raft;
///
/// var byCustomer = RaftIndex.For&lt;OrderGrain, Order&gt;("order")
///     .On("by-customer", order => order.Customer)
///     .ThenByDescending(order => order.Placed);
/// siloBuilder.AddRaftGrainStorageAsDefault(options => options.Indexes.Add(byCustomer));
///
/// public record Order(string Customer, DateTimeOffset Placed);
///
/// public class OrderGrain([PersistentState("order")] IPersistentState&lt;Order&gt; order) : Grain;
/// </code>
/// </example>
public abstract class RaftIndex
{
    private protected RaftIndex(IndexedState target, string? name, int version, ImmutableArray<RaftIndexColumn> columns)
    {
        Target = target;
        GivenName = name;
        VersionNumber = version;
        Columns = columns;
    }

    internal IndexedState Target { get; }

    /// <summary>Null for an expiry, which is named after its state.</summary>
    internal string? GivenName { get; }

    internal int VersionNumber { get; }

    internal ImmutableArray<RaftIndexColumn> Columns { get; }

    /// <summary>The values that its entries carry, and by which they are not sorted.</summary>
    internal virtual ImmutableArray<RaftIndexColumn> Included => [];

    /// <summary>Its columns, and then the included values. Aggregates name one by its place here.</summary>
    internal ImmutableArray<RaftIndexColumn> Values => Columns.AddRange(Included);

    /// <summary>
    /// All that a client's declaration must share with the silo's. The names of columns come from source text, and may
    /// differ.
    /// </summary>
    internal string Signature =>
        field ??= $"{Target.ClassSignature} by {string.Join(", ", Values.Select(static value => value.Signature))}";

    /// <summary>Whether no two states may have the same values.</summary>
    internal bool IsUnique { get; private protected init; }

    /// <summary>The functions that give its values.</summary>
    internal abstract IEnumerable<Delegate> Selectors { get; }

    /// <summary>The span of an expiry; null for an index.</summary>
    internal virtual TimeSpan? Lifetime => null;

    /// <summary>Whether this is an expiry that counts from the last write, and so has no selector.</summary>
    internal virtual bool CountsFromLastWrite => false;

    /// <summary>False for an index that the silo declares by itself.</summary>
    internal virtual bool CountsTowardLimits => true;

    /// <summary>Whether each transactional state that has a prepared value has an entry in it.</summary>
    internal virtual bool ListsOpenTransactions => false;

    /// <summary>
    /// Begins a declaration for one state of a grain. A silo does not start with a declaration whose grain has no such
    /// state.
    /// </summary>
    /// <typeparam name="TGrain">The grain's class, or an interface that exactly one class of each silo implements.
    /// Classes that derive from that class are not included.</typeparam>
    /// <typeparam name="TState">The type of the state, as the grain declares it.</typeparam>
    /// <param name="stateName">The name of the state, as in the grain's <c>[PersistentState]</c>. The state of a
    /// <see cref="Grain{TGrainState}"/> is named <c>state</c>, and that of an event-sourced grain has the full name of
    /// its class.</param>
    /// <exception cref="ArgumentException">The name is empty.</exception>
    public static RaftIndexBuilder<TState> For<TGrain, TState>(string stateName)
        where TGrain : IAddressable
    {
        ArgumentException.ThrowIfNullOrEmpty(stateName);
        return new(new IndexedState(typeof(TGrain), default, stateName, typeof(TState)));
    }

    /// <summary>
    /// Begins a declaration for one state of a grain type, for code that cannot refer to the class. A silo that has the
    /// class checks the declaration against it when it starts.
    /// </summary>
    /// <typeparam name="TState">The type of the state, as the grain declares it.</typeparam>
    /// <param name="grainType">The type in the grains' ids.</param>
    /// <param name="stateName">The name of the state, as in the grain's <c>[PersistentState]</c>.</param>
    public static RaftIndexBuilder<TState> For<TState>(GrainType grainType, string stateName)
    {
        ArgumentException.ThrowIfNullOrEmpty(stateName);
        return grainType.IsDefault
            ? throw new ArgumentException("The grain type is empty.", nameof(grainType))
            : new(new IndexedState(null, grainType, stateName, typeof(TState)));
    }

    /// <inheritdoc/>
    public override string ToString() =>
        $"{(GivenName is null ? "expiry" : $"index '{GivenName}'")} (version {VersionNumber}) of {Target}";

    /// <summary>Runs the selectors, and returns the distinct index keys in ascending order.</summary>
    internal abstract byte[][] IndexKeysOf(object state);

    /// <summary>Runs the selectors of an index, and returns the values of each entry. They share one array.</summary>
    internal virtual IEnumerable<object?[]> ValuesOf(object state) => [];

    /// <summary>Runs the selectors of the included values, and encodes those like an index key.</summary>
    internal virtual byte[] IncludedOf(object state) => [];

    /// <summary>Reads a stored state as the type that the selectors take.</summary>
    internal abstract object? StateOf(RaftStateRecord record);
}

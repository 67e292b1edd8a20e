using System.Collections.Immutable;

namespace Orleans.Raft.Replication;

/// <summary>
/// What queries have read from rows that rarely change, such as the definition of an index
/// (docs/safety/indexes.md#joint-reads). Without it, those lookups would cost a short query as much as its results.
/// </summary>
/// <remarks>
/// The state machine says which rows are <see cref="IKeyedStateMachine.IsSteady">steady</see>. A replica drops this object
/// before it changes one of them, and makes an empty one when that change is visible. So if the replica has the same
/// object before and after a view is opened, the view has the steady rows from which the values were read.
/// </remarks>
/// <param name="generation">The rows that it is for.</param>
internal sealed class StableRowCache(long generation)
{
    private ImmutableDictionary<ulong, object> _values = [];

    /// <summary>The rows that it is for.</summary>
    public long Generation => generation;

    /// <summary>The value with a number; null if no query has kept one.</summary>
    public object? Find(ulong number) => Volatile.Read(ref _values).GetValueOrDefault(number);

    /// <summary>Keeps a value that depends on steady rows only, and never changes.</summary>
    public void Keep(ulong number, object value) => ImmutableInterlocked.TryAdd(ref _values, number, value);
}

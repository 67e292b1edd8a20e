using System.Collections.Immutable;

namespace Orleans.Raft;

/// <summary>
/// A state store that loses everything when the process ends. Its flush does nothing: what is written
/// counts as durable.
/// </summary>
internal sealed class MemoryStateStore : IStateStore
{
    private readonly Lock _lock = new();
    private ImmutableSortedDictionary<long, MemoryState> _states = ImmutableSortedDictionary<long, MemoryState>.Empty;

    /// <inheritdoc/>
    event Action<LogStoreException>? IStateStore.Failed
    {
        // Memory does not fail, so the event is never raised.
        add { }
        remove { }
    }

    /// <inheritdoc/>
    public IReadOnlyCollection<long> Generations => [.. _states.Keys];

    /// <inheritdoc/>
    public AppliedState GetApplied(long generation) => State(generation).Applied;

    /// <inheritdoc/>
    public AppliedState GetDurableApplied(long generation) => State(generation).Applied;

    /// <inheritdoc/>
    public byte[]? Get(long generation, ReadOnlySpan<byte> key) => State(generation).Get(key);

    /// <inheritdoc/>
    public ValueTask WriteAsync(StateBatch batch)
    {
        ArgumentNullException.ThrowIfNull(batch);
        lock (_lock)
        {
            _states = _states.SetItem(batch.Generation, State(batch.Generation).With(batch));
        }

        return ValueTask.CompletedTask;
    }

    /// <inheritdoc/>
    public ValueTask FlushAsync(CancellationToken cancellationToken) => ValueTask.CompletedTask;

    /// <inheritdoc/>
    public IStateView OpenView(long generation) => State(generation);

    /// <inheritdoc/>
    public ValueTask DeleteAsync(long generation)
    {
        lock (_lock)
        {
            _states = _states.Remove(generation);
        }

        return ValueTask.CompletedTask;
    }

    /// <inheritdoc/>
    public ValueTask DisposeAsync() => ValueTask.CompletedTask;

    /// <summary>A copy of the store; free, because the stored data is immutable.</summary>
    internal MemoryStateStore Fork() => new() { _states = _states };

    private MemoryState State(long generation) => _states.GetValueOrDefault(generation, MemoryState.Empty);
}

/// <summary>
/// Rows of one generation at one moment; never changes, so it is its own view. Readers get a copy, as from a
/// disk: state machines may change in place what they are given.
/// </summary>
/// <param name="Applied">The position in the log that the rows reflect.</param>
/// <param name="Rows">Compared by their keys alone. Unlike a sorted dictionary, a set can seek the start of a scan.</param>
internal sealed record MemoryState(AppliedState Applied, ImmutableSortedSet<StateRow> Rows) : IStateView, IBackwardView
{
    public static readonly MemoryState Empty = new(
        AppliedState.None,
        ImmutableSortedSet.Create<StateRow>(
            Comparer<StateRow>.Create(static (one, other) => KeyComparer.Instance.Compare(one.Key, other.Key))
        )
    );

    public byte[]? Get(ReadOnlySpan<byte> key) =>
        Rows.TryGetValue(new StateRow(key.ToArray(), []), out var row) ? row.Value.AsSpan().ToArray() : null;

    public IEnumerable<StateRow> Scan(ReadOnlyMemory<byte> from, ReadOnlyMemory<byte> to)
    {
        var end = to.IsEmpty ? Rows.Count : CountBefore(to);
        for (var index = CountBefore(from); index < end; index++)
        {
            var row = Rows[index];
            yield return new StateRow(row.Key, row.Value.AsSpan().ToArray());
        }
    }

    public IEnumerable<StateRow> ScanBackward(ReadOnlyMemory<byte> from, ReadOnlyMemory<byte> to)
    {
        var first = CountBefore(from);
        for (var index = (to.IsEmpty ? Rows.Count : CountBefore(to)) - 1; index >= first; index--)
        {
            var row = Rows[index];
            yield return new StateRow(row.Key, row.Value.AsSpan().ToArray());
        }
    }

    public MemoryState With(StateBatch batch)
    {
        var rows = Rows.ToBuilder();
        foreach (var (key, value) in batch.Rows)
        {
            var row = new StateRow(key, value ?? []);
            rows.Remove(row);
            if (value is not null)
            {
                rows.Add(row);
            }
        }

        return new MemoryState(batch.Applied ?? Applied, rows.ToImmutable());
    }

    public void Dispose()
    {
        // Nothing is held: the view is the state itself.
    }

    private int CountBefore(ReadOnlyMemory<byte> key)
    {
        var index = Rows.IndexOf(new StateRow(key.ToArray(), []));
        return index < 0 ? ~index : index;
    }
}

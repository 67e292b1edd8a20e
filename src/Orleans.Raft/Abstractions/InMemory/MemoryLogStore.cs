using Orleans.Raft.Core;

namespace Orleans.Raft;

/// <summary>
/// A log store that loses everything when the process ends: for tests, and for clusters that may lose their state
/// together. Writes complete at once, on the caller's thread.
/// </summary>
internal sealed class MemoryLogStore : ILogStore
{
    private readonly Lock _lock = new();
    private readonly Dictionary<RaftGroupId, MemoryGroupLog> _groups = [];
    private readonly Dictionary<RaftGroupId, List<ReplicaId>> _removed = [];
    private long _lastOwner;
    private long _lastGeneration;
    private long _sequence;
    private LogStoreException? _failure;

    /// <summary>Creates an empty store under a new identity.</summary>
    public MemoryLogStore()
        : this(new StoreIdentity(Platform.Current.NewGuid(), 1)) { }

    /// <summary>Creates an empty store under the given identity, for runs that must be repeatable.</summary>
    public MemoryLogStore(StoreIdentity identity) => Identity = identity;

    /// <inheritdoc/>
    public event Action<LogStoreException>? Failed;

    /// <inheritdoc/>
    public StoreIdentity Identity { get; }

    /// <inheritdoc/>
    public IReadOnlyCollection<RaftGroupId> Groups
    {
        get
        {
            lock (_lock)
            {
                return [.. _groups.Keys];
            }
        }
    }

    /// <inheritdoc/>
    public bool IsFull => false;

    /// <inheritdoc/>
    public ValueTask<GroupLog> OpenAsync(RaftGroupId group, CancellationToken cancellationToken)
    {
        if (group.IsDefault)
        {
            throw new ArgumentException("A default group id names no group.", nameof(group));
        }

        cancellationToken.ThrowIfCancellationRequested();
        lock (_lock)
        {
            if (_failure is not null)
            {
                throw _failure;
            }

            if (!_groups.TryGetValue(group, out var log))
            {
                _groups.Add(group, log = new MemoryGroupLog(group, ++_lastGeneration));
            }

            return new ValueTask<GroupLog>(log.TakeOver(++_lastOwner));
        }
    }

    /// <inheritdoc/>
    public ValueTask WriteAsync(WriteBatch batch)
    {
        ArgumentNullException.ThrowIfNull(batch);
        lock (_lock)
        {
            if ((_failure ?? Check(batch)) is { } refusal)
            {
                return ValueTask.FromException(refusal);
            }

            foreach (ref readonly var operation in batch.Span)
            {
                Apply(in operation);
            }

            _sequence++;
        }

        return ValueTask.CompletedTask;
    }

    /// <inheritdoc/>
    public IReadOnlyCollection<ReplicaId> GetRemovedReplicas(RaftGroupId group)
    {
        lock (_lock)
        {
            return _removed.TryGetValue(group, out var removed) ? [.. removed] : [];
        }
    }

    /// <inheritdoc/>
    public long NewGeneration()
    {
        lock (_lock)
        {
            return ++_lastGeneration;
        }
    }

    /// <inheritdoc/>
    public LogStoreStatus GetStatus()
    {
        lock (_lock)
        {
            return new LogStoreStatus
            {
                Failure = _failure,
                LastSequence = _sequence,
                LiveBytes = _groups.Values.Sum(static group => group.Bytes),
            };
        }
    }

    /// <summary>Behaves from now on like a store whose disk has failed. For tests.</summary>
    public void Fail(string reason)
    {
        var failure = new LogStoreException(reason);
        lock (_lock)
        {
            if (_failure is not null)
            {
                return;
            }

            _failure = failure;
        }

        ThreadPool.UnsafeQueueUserWorkItem(_ => Failed?.Invoke(failure), null);
    }

    /// <summary>Does nothing: the data stays readable when a group is opened again, as after a restart.</summary>
    public ValueTask DisposeAsync() => ValueTask.CompletedTask;

    // Why a batch does not fit its groups' logs, or null.
    private Exception? Check(WriteBatch batch)
    {
        var ranges = new Dictionary<MemoryGroupLog, LogRange>();
        foreach (ref readonly var operation in batch.Span)
        {
            var (group, owner, _) = operation.Log;
            if (!_groups.TryGetValue(group, out var log) || log.Owner != owner)
            {
                var reason = log is null ? "was removed" : $"is owned by {log.Owner}";
                return new FencedException($"{group} {reason}; owner {owner} may not write any more.");
            }

            var range = ranges.GetValueOrDefault(log, new LogRange(log.FirstIndex, log.LastIndex));
            if (range.TryApply(in operation, out var after) is { } problem)
            {
                return new InvalidOperationException(problem);
            }

            ranges[log] = after;
        }

        return null;
    }

    private void Apply(in LogOperation operation)
    {
        var log = _groups[operation.Log.Group];
        if (operation.Kind is not LogOperationKind.RemoveGroup)
        {
            log.Apply(in operation);
            return;
        }

        _groups.Remove(log.Group);
        if (!operation.Replica.IsNone)
        {
            _removed.TryAdd(log.Group, []);
            _removed[log.Group].Add(operation.Replica);
        }
    }
}

using System.Collections.Concurrent;
using Orleans.Raft.Core;

namespace Orleans.Raft.Storage.Tests.Clustering;

/// <summary>
/// Stores in memory that outlive their opening, as a directory outlives a process: the same id, a higher counter.
/// </summary>
internal sealed class KeptStores : ILogStoreFactory, IStateStoreFactory
{
    private readonly ConcurrentDictionary<string, Kept> _kept = new();

    public ValueTask<ILogStore> OpenAsync(LogStoreSettings settings, CancellationToken cancellationToken)
    {
        var kept = _kept.GetOrAdd(settings.SiloName, static _ => new Kept());
        return new ValueTask<ILogStore>(new Opened(kept, new StoreIdentity(kept.Id, ++kept.Counter)));
    }

    public ValueTask<IStateStore> OpenAsync(
        LogStoreSettings settings,
        ILogStore log,
        CancellationToken cancellationToken
    ) => new(_kept[settings.SiloName].States);

    /// <summary>The disk is lost.</summary>
    public void Wipe(string silo) => _kept.TryRemove(silo, out _);

    /// <summary>
    /// A backup of the directory is put back: contents as they are now, the counter of an earlier day.
    /// </summary>
    public void TurnBack(string silo, long counter) => _kept[silo].Counter = counter;

    /// <summary>The disk hangs: from now on a write ends only when the store is closed.</summary>
    public void Hang(string silo) => _kept[silo].Hangs = true;

    /// <summary>The disk takes writes again; what hung when its store was closed is lost.</summary>
    public void Mend(string silo) => (_kept[silo].Hangs, _kept[silo].WaitsSince) = (false, 0);

    /// <summary>The disk is slow: from now on each write takes that long, one after the other.</summary>
    public void Slow(string silo, TimeSpan write) => _kept[silo].WriteTime = write;

    /// <summary>Writes wait from now on, and are done in their order when the gate has completed.</summary>
    public void Hold(string silo, Task gate) =>
        (_kept[silo].LastWrite, _kept[silo].WriteTime) = (gate, TimeSpan.FromMilliseconds(1));

    /// <summary>True once a write waits for a disk that hangs.</summary>
    public bool IsWaiting(string silo) => _kept[silo].WaitsSince != 0;

    private sealed class Kept
    {
        public MemoryLogStore Store { get; } = new();

        public MemoryStateStore States { get; } = new();

        public Guid Id { get; } = Guid.NewGuid();

        public long Counter { get; set; }

        public bool Hangs { get; set; }

        public TimeSpan WriteTime { get; set; }

        public Task LastWrite { get; set; } = Task.CompletedTask;

        public long WaitsSince { get; set; }
    }

    private sealed class Opened(Kept kept, StoreIdentity identity) : ILogStore
    {
        private readonly MemoryLogStore _store = kept.Store;
        private readonly TaskCompletionSource _closed = new(TaskCreationOptions.RunContinuationsAsynchronously);

        public event Action<LogStoreException>? Failed
        {
            add => _store.Failed += value;
            remove => _store.Failed -= value;
        }

        public StoreIdentity Identity { get; } = identity;

        public IReadOnlyCollection<RaftGroupId> Groups => _store.Groups;

        public bool IsFull => _store.IsFull;

        public ValueTask<GroupLog> OpenAsync(RaftGroupId group, CancellationToken cancellationToken) =>
            _store.OpenAsync(group, cancellationToken);

        public ValueTask WriteAsync(WriteBatch batch)
        {
            if (!kept.Hangs)
            {
                return kept.WriteTime == TimeSpan.Zero
                    ? _store.WriteAsync(batch)
                    : new ValueTask(kept.LastWrite = WriteSlowlyAsync(kept.LastWrite, batch));
            }

            kept.WaitsSince = kept.WaitsSince == 0 ? TimeProvider.System.GetTimestamp() : kept.WaitsSince;
            return new ValueTask(_closed.Task);
        }

        private async Task WriteSlowlyAsync(Task before, WriteBatch batch)
        {
            await before;
            using var timer = new PeriodicTimer(kept.WriteTime);
            await timer.WaitForNextTickAsync();
            await _store.WriteAsync(batch);
        }

        public IReadOnlyCollection<ReplicaId> GetRemovedReplicas(RaftGroupId group) => _store.GetRemovedReplicas(group);

        public long NewGeneration() => _store.NewGeneration();

        public LogStoreStatus GetStatus() =>
            _store.GetStatus() with
            {
                OldestPendingAge =
                    kept.WaitsSince == 0 ? TimeSpan.Zero : TimeProvider.System.GetElapsedTime(kept.WaitsSince),
            };

        public ValueTask DisposeAsync()
        {
            _closed.TrySetException(new LogStoreException("The store was closed while its disk hung."));
            return ValueTask.CompletedTask;
        }
    }
}

using Orleans.Raft.Core;
using Orleans.Raft.Wire;

namespace Orleans.Raft.ClusterSimulation;

/// <summary>An open log store. Like the real one, it syncs all writes that are waiting as one batch.</summary>
internal sealed class SimLog(World world, SimDisk disk) : ILogStore
{
    private readonly DiskContent _content = disk.Content;
    private readonly Queue<PendingWrite> _pending = new();
    private LogStoreException? _failure;
    private int _syncing;

    public event Action<LogStoreException>? Failed
    {
        add { }
        remove { }
    }

    public StoreIdentity Identity { get; } = new(disk.Content.Id, disk.Content.Openings);

    public long? DurableSequence => _content.Sequence;

    public IReadOnlyCollection<RaftGroupId> Groups => _content.Log.Groups;

    public bool IsFull => disk.IsFull;

    public ValueTask<GroupLog> OpenAsync(RaftGroupId group, CancellationToken cancellationToken) =>
        new(EnqueueAsync(log => log.OpenAsync(group, default).AsTask()));

    public ValueTask WriteAsync(WriteBatch batch)
    {
        var own = CopyOf(batch);
        return new(
            EnqueueAsync(async log =>
            {
                await log.WriteAsync(own);
                return true;
            })
        );
    }

    public IReadOnlyCollection<ReplicaId> GetRemovedReplicas(RaftGroupId group) =>
        _content.Log.GetRemovedReplicas(group);

    public long NewGeneration() => _content.ChangeLog(static log => log.NewGeneration());

    public LogStoreStatus GetStatus() =>
        new()
        {
            OldestPendingAge = _pending.TryPeek(out var oldest) ? world.Now - oldest.Since : TimeSpan.Zero,
            Shortage =
                !disk.IsFull ? null
                : disk.LacksFiles ? WireTexts.NoFiles
                : "the volume is full",
            LacksFiles = disk.IsFull && disk.LacksFiles,
            LastSequence = _content.Sequence,
        };

    public async ValueTask DisposeAsync()
    {
        var closing = EnqueueAsync(static _ => Task.FromResult(true));
        _failure = new LogStoreException("The log is closed.");
        await closing;
    }

    /// <summary>The batch that is being synced may have reached the disk, although no writer hears of it.</summary>
    public void Crash()
    {
        if (_syncing > 0 && world.Random.Percent(50))
        {
            Store();
        }

        if (_pending.Count > 0)
        {
            world.Count(RarePaths.UnsyncedWriteLost);
        }
    }

    private static WriteBatch CopyOf(WriteBatch batch)
    {
        var copy = new WriteBatch();
        foreach (var one in batch.Operations)
        {
            Action add = one.Kind switch
            {
                LogOperationKind.Append => () => copy.Append(one.Log, [.. one.Entries!]),
                LogOperationKind.HardState => () => copy.SetHardState(one.Log, one.HardState),
                LogOperationKind.ConfState => () => copy.SetConfState(one.Log, one.ConfState!),
                LogOperationKind.Reset => () => copy.ResetTo(one.Log, one.Position, one.ConfState!, one.Generation),
                LogOperationKind.Compact => () => copy.CompactTo(one.Log, one.Position),
                LogOperationKind.RemoveGroup => () => copy.RemoveGroup(one.Log, one.Replica),
                LogOperationKind.Metadata => () => copy.SetMetadata(one.Log, one.Data.ToArray()),
            };
            add();
        }

        return copy;
    }

    private Task<T> EnqueueAsync<T>(Func<MemoryLogStore, Task<T>> change)
    {
        if (_failure is not null)
        {
            return Task.FromException<T>(_failure);
        }

        var (done, result) = (new TaskCompletionSource<T>(), default(Task<T>));
        _pending.Enqueue(new(world.Now, () => result = _content.ChangeLog(change), () => done.SetFromTask(result!)));
        BeginSync();
        return done.Task;
    }

    private void BeginSync()
    {
        if (_syncing == 0 && _pending.Count > 0)
        {
            _syncing = _pending.Count;
            world.Running.After(disk.NextLatency(), () =>
            {
                var stored = Store();
                BeginSync();
                stored.ForEach(static write => write.Complete());
            });
        }
    }

    private List<PendingWrite> Store()
    {
        var stored = new List<PendingWrite>(_syncing);
        for (_content.Sequence++; _syncing > 0; _syncing--)
        {
            stored.Add(_pending.Dequeue());
            stored[^1].Apply();
        }

        return stored;
    }

    private readonly record struct PendingWrite(TimeSpan Since, Action Apply, Action Complete);
}

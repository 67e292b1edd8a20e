using Orleans.Raft.Core;

namespace Orleans.Raft.Testing;

/// <summary>
/// A store in memory whose disk can be made to hang: writes are taken and nothing more happens to them until it is let
/// go.
/// </summary>
internal sealed class GatedLogStore(MemoryLogStore inner) : ILogStore
{
    private readonly Lock _gate = new();
    private readonly Queue<(WriteBatch Batch, TaskCompletionSource Done)> _held = new();
    private bool _isHanging;
    private TimeSpan _age;

    public event Action<LogStoreException>? Failed
    {
        add => inner.Failed += value;
        remove => inner.Failed -= value;
    }

    public StoreIdentity Identity => inner.Identity;

    public IReadOnlyCollection<RaftGroupId> Groups => inner.Groups;

    /// <summary>More is queued than the bound, as far as whoever asks is told.</summary>
    public bool IsFull
    {
        get => field || Shortage is not null;
        set;
    }

    /// <summary>The disk has too little room, as far as whoever asks is told; null while it has enough.</summary>
    public string? Shortage { get; set; }

    /// <summary>A write whose entries have more bytes is refused.</summary>
    public long MostBytes { get; set; } = long.MaxValue;

    /// <summary>Groups with entries that can't be read any more, as far as whoever asks is told.</summary>
    public IReadOnlyCollection<RaftGroupId> DamagedGroups { get; set; } = [];

    /// <summary>Whoever waits for a write goes on while it is let go, so that a test on one thread can be repeated.</summary>
    public bool ContinuesAtOnce { get; set; }

    /// <summary>Writes that wait.</summary>
    public int HeldCount
    {
        get
        {
            lock (_gate)
            {
                return _held.Count;
            }
        }
    }

    /// <summary>The disk hangs from now on. Says how old the writes that wait are, whenever somebody asks.</summary>
    public void Hang(TimeSpan age = default)
    {
        lock (_gate)
        {
            _isHanging = true;
            _age = age;
        }
    }

    /// <summary>The disk goes on.</summary>
    public void LetGo()
    {
        lock (_gate)
        {
            _isHanging = false;
            while (_held.TryDequeue(out var write))
            {
                Finish(inner.WriteAsync(write.Batch), write.Done);
            }
        }
    }

    /// <summary>The disk fails, and with it every write that waits.</summary>
    public void Fail(string reason)
    {
        inner.Fail(reason);
        LetGo();
    }

    /// <summary>What becomes of the readers of logs that are opened from now on.</summary>
    public Func<ILogReader, ILogReader> Reads { get; set; } = static reader => reader;

    public async ValueTask<GroupLog> OpenAsync(RaftGroupId group, CancellationToken cancellationToken)
    {
        var log = await inner.OpenAsync(group, cancellationToken);
        return log with { Reader = Reads(log.Reader) };
    }

    public ValueTask WriteAsync(WriteBatch batch)
    {
        var bytes = batch.Operations.Sum(operation => operation.Entries?.Sum(entry => (long)entry.Data.Length) ?? 0);
        if (bytes > MostBytes)
        {
            return ValueTask.FromException(new InvalidOperationException($"a write of {bytes} bytes"));
        }

        lock (_gate)
        {
            if (!_isHanging)
            {
                return inner.WriteAsync(batch);
            }

            var done = new TaskCompletionSource(
                ContinuesAtOnce ? TaskCreationOptions.None : TaskCreationOptions.RunContinuationsAsynchronously
            );
            _held.Enqueue((batch, done));
            return new ValueTask(done.Task);
        }
    }

    public IReadOnlyCollection<ReplicaId> GetRemovedReplicas(RaftGroupId group) => inner.GetRemovedReplicas(group);

    public long NewGeneration() => inner.NewGeneration();

    public LogStoreStatus GetStatus()
    {
        lock (_gate)
        {
            return inner.GetStatus() with
            {
                OldestPendingAge = _held.Count > 0 ? _age : TimeSpan.Zero,
                DamagedGroups = DamagedGroups,
                Shortage = Shortage,
            };
        }
    }

    public ValueTask DisposeAsync()
    {
        LetGo();
        return inner.DisposeAsync();
    }

    // The store in memory ends every write within the call.
    private static void Finish(ValueTask write, TaskCompletionSource done)
    {
        if (write.IsCompletedSuccessfully)
        {
            done.SetResult();
        }
        else
        {
            done.SetException(write.AsTask().Exception!.InnerException!);
        }
    }
}

namespace Orleans.Raft.Tests.Hosting;

/// <summary>
/// A state store in memory that can fall behind: what is written then is neither seen nor done until it is let go, in
/// order. A crash loses it.
/// </summary>
internal sealed class LateStateStore(MemoryStateStore inner) : IStateStore, IStateStoreBacklog, IBackgroundRowReads
{
    private readonly Queue<(Func<ValueTask> Write, TaskCompletionSource Done)> _held = new();

    event Action<LogStoreException>? IStateStore.Failed
    {
        // Memory does not fail, so nobody is ever told.
        add { }
        remove { }
    }

    /// <summary>True while what comes waits.</summary>
    public bool IsLate { get; set; }

    public double Debt { get; set; }

    /// <summary>Says of a row's key whether it is on the disk only; null while reads are quick.</summary>
    public Func<byte[], bool>? IsCold { get; set; }

    /// <summary>Reads that wait for the disk, until the test runs them.</summary>
    public Queue<Action> Aside { get; } = new();

    bool IBackgroundRowReads.IsSlow => IsCold is not null;

    public RowPrefixCache? Prefixes { get; set; }

    public int RowsPerRead { get; set; } = 1;

    /// <summary>The keys of the rows that were read, without a view.</summary>
    public List<byte[]> Read { get; } = [];

    /// <summary>True while no row can be read.</summary>
    public bool IsDamaged { get; set; }

    public IReadOnlyCollection<long> Generations => inner.Generations;

    /// <summary>What waits is written, the oldest first.</summary>
    public void LetGo(int most = int.MaxValue)
    {
        for (var i = 0; i < most && _held.TryDequeue(out var held); i++)
        {
            // In memory a write ends within the call, and whoever waits for it goes on within the next one.
            held.Write().GetAwaiter().GetResult();
            held.Done.SetResult();
        }
    }

    /// <summary>The process ends before anything that waits is written.</summary>
    public void Lose() => _held.Clear();

    public AppliedState GetApplied(long generation) => inner.GetApplied(generation);

    public AppliedState GetDurableApplied(long generation) => inner.GetDurableApplied(generation);

    public byte[]? Get(long generation, ReadOnlySpan<byte> key)
    {
        Read.Add(key.ToArray());
        return IsDamaged
            ? throw new CorruptionException("state/000012.sst", 0, "a row", "a block checksum mismatch")
            : inner.Get(generation, key);
    }

    bool IBackgroundRowReads.TryGetCached(long generation, ReadOnlySpan<byte> key, out byte[]? row)
    {
        var isCached = !IsCold!(key.ToArray());
        row = isCached ? Get(generation, key) : null;
        return isCached;
    }

    bool IBackgroundRowReads.TryReadAside(Action read, bool isUrgent)
    {
        Aside.Enqueue(read);
        return true;
    }

    public ValueTask WriteAsync(StateBatch batch) => Enqueue(() => inner.WriteAsync(batch));

    public ValueTask FlushAsync(CancellationToken cancellationToken) => Enqueue(() => ValueTask.CompletedTask);

    public IStateView OpenView(long generation) => inner.OpenView(generation);

    public ValueTask DeleteAsync(long generation) => Enqueue(() => inner.DeleteAsync(generation));

    public ValueTask DisposeAsync() => inner.DisposeAsync();

    private ValueTask Enqueue(Func<ValueTask> write)
    {
        if (!IsLate && _held.Count == 0)
        {
            return write();
        }

        var done = new TaskCompletionSource();
        _held.Enqueue((write, done));
        return new ValueTask(done.Task);
    }
}

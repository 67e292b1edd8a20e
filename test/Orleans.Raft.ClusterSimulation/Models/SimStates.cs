using Orleans.Raft.Storage.States;

namespace Orleans.Raft.ClusterSimulation;

/// <summary>
/// An open state store. Writes are visible before they are durable, and may have to wait for the disk.
/// </summary>
internal sealed class SimStates(SimMachine machine)
    : IStateStore,
        IBackgroundRowReads,
        ISizedStateStore,
        IStateStoreBacklog,
        IMultiViewStore
{
    private const long VolumeBytes = 100L << 30;

    private readonly World _world = machine.World;
    private readonly DiskContent _content = machine.Disk.Content;
    private readonly MemoryStateStore _rows = machine.Disk.Content.States.Fork();
    private Task _lastWrite = Task.CompletedTask;

    // What the store has flushed of its own accord, if that is more than it was asked to.
    private MemoryStateStore? _flushed;

    public event Action<LogStoreException>? Failed
    {
        add { }
        remove { }
    }

    public IReadOnlyCollection<long> Generations => _rows.Generations;

    /// <summary>How many snapshots a real store would have taken.</summary>
    public int Snapshots { get; private set; }

    /// <summary>How many records of grain states were read from joint views.</summary>
    public int JointRecords { get; private set; }

    /// <summary>How long reads beside the replicas' loops take; null for the disk's latency.</summary>
    public TimeSpan? AsideTime { get; set; }

    public bool IsSlow => machine.Mix.HasColdRows;

    public double Debt => machine.Disk.Debt;

    public int RowsPerRead => 2;

    // Small, so that heads push each other out.
    public RowPrefixCache? Prefixes => machine.Mix.ExceedsCache ? field ??= new RowPrefixCache(capacity: 32) : null;

    public AppliedState GetApplied(long generation) => _rows.GetApplied(generation);

    public AppliedState GetDurableApplied(long generation) => _content.States.GetApplied(generation);

    public byte[]? Get(long generation, ReadOnlySpan<byte> key)
    {
        if (key is [Replication.StateKeys.User, .. var row] && RecordRow.IsRecord(row))
        {
            machine.Silo!.Process.Cores.Charge(machine.RecordCost);
        }

        return _rows.Get(generation, key);
    }

    public IStateView OpenView(long generation)
    {
        Snapshots++;
        return _rows.OpenView(generation);
    }

    public IStateView[] OpenViews(long[] generations, bool isCachedOnly)
    {
        if (isCachedOnly && (IsSlow || AsideTime is not null))
        {
            throw new IOException("A row is not in the cache.");
        }

        Snapshots++;
        _world.Count(RarePaths.JointRead);
        return [.. generations.Select(generation => new CountingView(this, _rows.OpenView(generation)))];
    }

    public ValueTask WriteAsync(StateBatch batch) =>
        new(
            _lastWrite = InTurnAsync(async () =>
            {
                await _rows.WriteAsync(batch);
                machine.Cluster.OnApplied(machine, batch);
            })
        );

    public ValueTask DeleteAsync(long generation) => new(_lastWrite = InTurnAsync(() => _rows.DeleteAsync(generation)));

    public async ValueTask FlushAsync(CancellationToken cancellationToken)
    {
        await _lastWrite;
        await _world.WaitAsync(machine.Disk.NextLatency()).WaitAsync(cancellationToken);
        (_content.States, _flushed) = (_rows.Fork(), null);
    }

    public ValueTask DisposeAsync() => FlushAsync(default);

    public void Crash() => _content.States = _flushed ?? _content.States;

    public bool TryGetCached(long generation, ReadOnlySpan<byte> key, out byte[]? row)
    {
        var isCached = !IsSlow || _world.Random.Percent(70);
        row = isCached ? Get(generation, key) : null;
        return isCached;
    }

    public bool TryReadAside(Action read, bool isUrgent)
    {
        _world.Running.After(AsideTime ?? machine.Disk.NextLatency(), read);
        return true;
    }

    public long MeasureRows(long generation) => 100L * ((MemoryState)_rows.OpenView(generation)).Rows.Count;

    public (long Free, long Size)? MeasureVolume() =>
        (machine.Disk is { IsFull: true, LacksFiles: false } ? 0 : VolumeBytes / 2, VolumeBytes);

    private async Task InTurnAsync(Func<ValueTask> write)
    {
        await _lastWrite;
        if (_world.Random.Percent(machine.Mix.StalledWritePercent))
        {
            await _world.WaitAsync(machine.Disk.NextLatency());
        }

        await write();
        _flushed = _world.Random.Percent(2) ? _rows.Fork() : _flushed;
    }

    private sealed class CountingView(SimStates store, IStateView view) : IStateView, IBackwardView
    {
        public AppliedState Applied => view.Applied;

        public byte[]? Get(ReadOnlySpan<byte> key)
        {
            store.JointRecords += Storage.States.RecordRow.IsRecord(key[1..]) ? 1 : 0;
            return view.Get(key);
        }

        public IEnumerable<StateRow> Scan(ReadOnlyMemory<byte> from, ReadOnlyMemory<byte> to) => view.Scan(from, to);

        public IEnumerable<StateRow> ScanBackward(ReadOnlyMemory<byte> from, ReadOnlyMemory<byte> to) =>
            IBackwardView.Scan(view, from, to);

        public void Dispose() => view.Dispose();
    }
}

namespace Orleans.Raft.ClusterSimulation;

/// <summary>What is durable in a data directory.</summary>
internal sealed class DiskContent(Guid id, bool canBeCopied)
{
    // A copy of the log is made by repeating its changes.
    private readonly List<Action<MemoryLogStore>> _changes = [];

    public Guid Id => id;

    public long Openings { get; set; }

    /// <summary>The number of the log's last synced batch.</summary>
    public long Sequence { get; set; }

    public bool IsDamaged { get; set; }

    public MemoryLogStore Log { get; } = new(new StoreIdentity(id, 1));

    /// <summary>Is replaced, and never changed.</summary>
    public MemoryStateStore States { get; set; } = new();

    public T ChangeLog<T>(Func<MemoryLogStore, T> change)
    {
        if (canBeCopied)
        {
            _changes.Add(log => change(log));
        }

        return change(Log);
    }

    /// <summary>Takes a snapshot of the volume.</summary>
    public DiskContent Copy()
    {
        var copy = new DiskContent(id, canBeCopied)
        {
            Openings = Openings,
            Sequence = Sequence,
            States = States,
        };
        copy._changes.AddRange(_changes);
        _changes.ForEach(change => change(copy.Log));
        return copy;
    }
}

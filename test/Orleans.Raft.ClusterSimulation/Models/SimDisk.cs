namespace Orleans.Raft.ClusterSimulation;

/// <summary>A silo's volume: what is durable on it, and how it behaves now. It outlasts the silo's processes.</summary>
internal sealed class SimDisk(SimMachine machine)
    : ILogStoreFactory,
        IStateStoreFactory,
        IDataDirectories,
        IDataDirectory
{
    private SimLog? _log;
    private bool _isRenewing;

    public DiskContent Content { get; set; } = new(machine.World.Outside.NewGuid(), machine.Mix.Has(Fault.RollBack));

    /// <summary>The state store that is open.</summary>
    public SimStates? States { get; private set; }

    /// <summary>How many times longer than usual an access takes. With 0, it takes no time.</summary>
    public int Slowness { get; set; } = 1;

    public TimeSpan HangsUntil { get; set; }

    /// <summary>The stores can make no file.</summary>
    public bool IsFull { get; set; }

    /// <summary>Whether the cause of that is the process's limit of open files, while the volume has room.</summary>
    public bool LacksFiles { get; set; }

    /// <summary>What the state store announces, from 0 to 1.</summary>
    public double Debt { get; set; }

    /// <summary>If set, a scrub takes so long, and then finds damage that nothing else shows.</summary>
    public TimeSpan? ScrubFailsAfter { get; set; }

    /// <summary>The duration of an access that begins now.</summary>
    public TimeSpan NextLatency() =>
        (machine.World.Random.Between(machine.Mix.DiskLatency, 4 * machine.Mix.DiskLatency) * Slowness)
        + (HangsUntil > machine.World.Now ? HangsUntil - machine.World.Now : TimeSpan.Zero);

    /// <summary>Keeps some of what was written and not synced, and loses the rest.</summary>
    public void Crash()
    {
        _log?.Crash();
        States?.Crash();
        (_log, States) = (null, null);
    }

    public void Wipe() => Content = new(machine.World.Outside.NewGuid(), machine.Mix.Has(Fault.RollBack));

    public async ValueTask<ILogStore> OpenAsync(LogStoreSettings settings, CancellationToken cancellationToken)
    {
        await machine.World.WaitAsync(NextLatency());
        Content.Openings++;
        return _log = Content.IsDamaged
            ? throw new InvalidDataException("a file of the log is missing")
            : new SimLog(machine.World, this);
    }

    public ValueTask<IStateStore> OpenAsync(
        LogStoreSettings settings,
        ILogStore log,
        CancellationToken cancellationToken
    ) => new(States = new SimStates(machine));

    IDataDirectory IDataDirectories.At(LogStoreSettings settings) => this;

    Guid? IDataDirectory.ReadStoreId() => Content.Id;

    bool IDataDirectory.IsDamage(Exception failure) => failure is InvalidDataException;

    string? IDataDirectory.FindMissing() => Content.IsDamaged ? "a file of the log is missing" : null;

    async Task<string?> IDataDirectory.ScrubAsync(ILogStore log, Func<long, Task> pace)
    {
        await machine.World.WaitAsync(ScrubFailsAfter ?? NextLatency());
        return ScrubFailsAfter is null ? ((IDataDirectory)this).FindMissing() : "a checksum is wrong";
    }

    string IDataDirectory.SetAside(string damage)
    {
        _isRenewing = true;
        Wipe();
        return "damaged";
    }

    bool IDataDirectory.IsRenewing() => _isRenewing;

    void IDataDirectory.EndRenewal() => _isRenewing = false;

    string IDataDirectory.SaveEvidence(string subject, string report) => $"damaged/{subject}";
}

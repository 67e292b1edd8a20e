using Orleans.Storage;

namespace Orleans.Raft.ClusterSimulation;

[GenerateSerializer]
internal sealed class Ticket
{
    [Id(0)]
    public DateTimeOffset? ValidUntil { get; set; }
}

/// <summary>
/// A grain whose state expires, with what it knows of its writes. It never clears its state, so only expiry can remove it.
/// </summary>
/// <param name="cluster">Its cluster.</param>
/// <param name="id">Its type tells whether the span counts from the last write or from a time in the state.</param>
internal sealed class ExpiringGrain(SimCluster cluster, GrainId id)
{
    public const string StateName = "ticket";

    public static readonly GrainType ByWrite = GrainType.Create("session");
    public static readonly GrainType ByTime = GrainType.Create("ticket");
    public static readonly TimeSpan Span = Seconds(4);

    private readonly World _world = cluster.World;
    private readonly List<Write> _writes = [];
    private Activation? _activation;

    public GrainId Id => id;

    public bool IsActive => _activation is { Silo.IsActive: true };

    // The drift of the clocks, once for the time of a write and once for the deadline.
    private TimeSpan Tolerance =>
        Millis(1) + (2 * _world.Now * cluster.Machines.Max(static machine => Math.Abs(machine.ClockRate - 1)));

    // A silo that is a cluster by itself has only its own clock.
    private bool IsTimeReliable => cluster.Mix.Founders > 1 || !cluster.Injected.HasFlag(Fault.WrongClocks);

    public static void Declare(IList<RaftIndex> indexes)
    {
        indexes.Add(RaftIndex.For<Ticket>(ByWrite, StateName).ExpireAfter(Span));
        indexes.Add(RaftIndex.For<Ticket>(ByTime, StateName).ExpireAfter(Span, static ticket => ticket.ValidUntil));
    }

    public static IRaftStorageCatalog CatalogOf(SimSilo silo) =>
        silo.Services.GetRequiredKeyedService<IRaftStorageCatalog>(SiloServices.Storage);

    public async Task ActivateAsync(Load load)
    {
        Deactivate();
        var silo = await cluster.AnyAsync();
        var (activation, began) = (_activation = new Activation(silo), _world.Now);
        var mustExpire = !cluster.Mix.Has(Fault.WrongClocks);
        activation.Grains.Add(id);
        var reading = silo.Process.CallAsync(() =>
            activation.Storage.ReadStateAsync(StateName, id, activation.State, load.NextToken())
        );
        if (await Outcomes.OfAsync(reading) is not Outcome.Done)
        {
            Deactivate();
            return;
        }

        _world.Tell($"{id} is activated on {silo.Name}, ETag {activation.State.ETag}", isDetail: true);
        if (!activation.State.RecordExists)
        {
            OnAbsent(began);
        }
        else if (mustExpire && id.Type == ByTime && activation.State.State!.ValidUntil + Span < SimClock.DateAt(began))
        {
            throw new ViolationException($"{id} has activated after its deadline, and has found its state");
        }

        activation.Since = _world.Now;
    }

    public void Deactivate()
    {
        _activation?.Grains.Remove(id);
        _activation = null;
    }

    public async Task WriteAsync(Load load)
    {
        var (activation, random) = (_activation!, _world.Random);
        TimeSpan? until = random.Percent(10) ? null : _world.Now + Seconds(random.OneOf(-100, -4, -3, 0, 3));
        var write = new Write(_world.Now, (id.Type == ByWrite ? _world.Now : until) + Span);
        activation.State.State = new Ticket { ValidUntil = until is { } time ? SimClock.DateAt(time) : null };
        _writes.Add(write);
        var outcome = await Outcomes.OfAsync(
            activation.Silo.Process.CallAsync(() =>
                activation.Storage.WriteStateAsync(StateName, id, activation.State, load.NextToken())
            )
        );
        _world.Tell($"{id} writes, with the deadline {write.Deadline?.TotalSeconds:f3}: {outcome}", isDetail: true);
        write.Acknowledged = outcome is Outcome.Done ? _world.Now : null;
        if (outcome is Outcome.Conflict or Outcome.Failed)
        {
            _writes.Remove(write);
        }

        if (outcome is Outcome.Conflict)
        {
            Deactivate();
        }
    }

    /// <summary>Looks at the stored state without expiring it. Null if that fails, else whether the state is due to go.</summary>
    public async Task<bool?> LookAsync()
    {
        var began = _world.Now;
        var reading = cluster.CallAsync(async silo =>
            await CatalogOf(silo).ReadAsync(id, StateName, RaftReadOptions.Linearizable, default)
        );
        if (await Outcomes.OfAsync(reading) is not Outcome.Done)
        {
            return null;
        }

        if (await reading is { } record)
        {
            return !IsActive && (id.Type == ByWrite || record.GetState<Ticket>()!.ValidUntil is not null);
        }

        OnAbsent(began);
        return false;
    }

    // The last write that was acknowledged before the read, or a later one, has been deleted.
    private void OnAbsent(TimeSpan readBegan)
    {
        var last = _writes.FindLastIndex(write => write.Acknowledged < readBegan);
        if (last < 0 || !IsTimeReliable)
        {
            return;
        }

        var overdue = _writes.Skip(last).Where(write => write.Deadline - Tolerance <= _world.Now).ToArray();
        if (overdue is [])
        {
            throw new ViolationException($"the state of {id} has been deleted before its deadline");
        }

        if (overdue.All(IsProtected))
        {
            throw new ViolationException($"the state of {id} has been deleted while its grain was active");
        }

        _world.Count(RarePaths.StateExpired);
    }

    // The sweeper asks the silos that it knows to be running, after it has seen a version and its deadline pass.
    private bool IsProtected(Write write) =>
        _activation is { Silo.IsActive: true, Since: { } since } activation
        && (since <= write.Began || since < write.Deadline - Tolerance)
        && cluster.Membership.Table.GetSiloStatus(activation.Silo.SiloAddress) is SiloStatus.Active
        && !cluster.Mix.Has(Fault.LateMembership);

    private sealed class Write(TimeSpan began, TimeSpan? deadline)
    {
        public TimeSpan Began => began;

        /// <summary>The earliest time at which it may expire; null for never.</summary>
        public TimeSpan? Deadline => deadline;

        public TimeSpan? Acknowledged { get; set; }
    }

    private sealed record Activation(SimSilo Silo)
    {
        public HashSet<GrainId> Grains { get; } = Silo.Services.GetRequiredService<SimActivations>().Grains;

        public IGrainStorage Storage => Silo.Services.GetRequiredKeyedService<IGrainStorage>(SiloServices.Storage);

        public GrainState<Ticket> State { get; } = new(new Ticket());

        /// <summary>When its first read ended.</summary>
        public TimeSpan? Since { get; set; }
    }
}

namespace Orleans.Raft.ClusterSimulation;

/// <summary>The machines of one cluster, and what lies between them.</summary>
internal sealed class SimCluster
{
    public SimCluster(World world, Mix mix, SimSink sink, string prefix = "s")
    {
        (World, Mix, Sink, Prefix) = (world, mix, sink, prefix);
        (Network, Membership) = (new SimNetwork(world, mix), new SimMembership(this));
        for (var count = 0; count < mix.Silos; count++)
        {
            world.Outside.After(world.Random.Between(Millis(1), Seconds(1)), AddMachine().Start);
        }
    }

    /// <summary>Is raised in a silo when a batch of its rows has become visible.</summary>
    public event Action<SimMachine, StateBatch>? Applied;

    /// <summary>Is raised in a silo when it sends a request to another.</summary>
    public event Action<PeerRequest>? Asked;

    public World World { get; }

    public Mix Mix { get; }

    /// <summary>How the names of its silos begin.</summary>
    public string Prefix { get; }

    public SimSink Sink { get; }

    /// <summary>Whether all silos count as listed in <c>Voters</c>, so that the first groups are spread over all of them.</summary>
    public bool AwaitsAllSilos { get; init; }

    public SimNetwork Network { get; }

    public SimMembership Membership { get; }

    public List<SimMachine> Machines { get; } = [];

    /// <summary>All processes that were ever started.</summary>
    public Dictionary<SiloAddress, SimSilo> Processes { get; } = [];

    /// <summary>The kinds of fault that have occurred.</summary>
    public Fault Injected { get; private set; }

    public IEnumerable<SimMachine> Present => Machines.Where(static machine => !machine.IsGone);

    public IEnumerable<SimSilo> Living =>
        Machines.Where(static machine => machine.IsRunning).Select(static machine => machine.Silo!);

    public IEnumerable<SimSilo> Active => Living.Where(static silo => silo.IsActive);

    /// <summary>The newest catalog that an active silo has had when this was read.</summary>
    public Catalog? Catalog =>
        field = Active
            .Select(static silo => silo.Local.Opened.Catalog.Current)
            .Prepend(field)
            .MaxBy(static catalog => catalog?.Version ?? -1);

    public SimMachine this[string name] => Machines.Find(machine => machine.Name == name)!;

    public SimMachine AddMachine()
    {
        Machines.Add(new SimMachine(this, Machines.Count + 1));
        return Machines[^1];
    }

    /// <summary>Some active silo. Waits while there is none.</summary>
    public async Task<SimSilo> AnyAsync()
    {
        await World.UntilAsync("no silo is active", Seconds(600), () =>
            Active.Any() ? null : "all are down or starting"
        );
        return World.Random.Pick(Active)!;
    }

    /// <summary>Runs code in some active silo.</summary>
    public async Task<T> CallAsync<T>(Func<SimSilo, Task<T>> code)
    {
        var silo = await AnyAsync();
        return await silo.Process.CallAsync(() => code(silo));
    }

    /// <inheritdoc cref="CallAsync{T}"/>
    public async Task CallAsync(Func<SimSilo, Task> code)
    {
        var silo = await AnyAsync();
        await silo.Process.CallAsync(() => code(silo));
    }

    /// <summary>A silo whose replica takes itself for the leader of a group.</summary>
    public SimSilo? LeaderOf(RaftGroupId group) =>
        World.Random.Pick(Active.Where(silo => silo.Local.Opened.Groups.ReplicaOf(group) is { IsLeader: true }));

    /// <summary>Repeats a call until it succeeds, as it soon must in a healthy cluster.</summary>
    public async Task<T> InsistAsync<T>(string failure, Func<SimSilo, Task<T>> code)
    {
        Task<T> call = null!;
        await World.UntilAsync(failure, Seconds(30), async () =>
            await Outcomes.OfAsync(call = CallAsync(code)) is Outcome.Done
                ? null
                : $"{call.Exception?.InnerException?.Message}"
        );
        return await call;
    }

    /// <summary>Records that a fault begins.</summary>
    public void Note(Fault kind, string subject)
    {
        Injected |= kind;
        World.Count($"fault: {kind}");
        World.Tell($"BEGIN {kind}: {subject}");
    }

    public void OnAsked(PeerRequest request) => Asked?.Invoke(request);

    public void OnApplied(SimMachine machine, StateBatch batch) => Applied?.Invoke(machine, batch);

    public void Destroy()
    {
        foreach (var machine in Machines)
        {
            machine.IsGone = true;
            machine.Silo?.Kill();
        }
    }
}

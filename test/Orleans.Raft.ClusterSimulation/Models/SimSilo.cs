using System.Diagnostics.Metrics;
using System.Net;

namespace Orleans.Raft.ClusterSimulation;

/// <summary>
/// One process of a silo: the product's services, as an application registers them, taken through the stages of Orleans'
/// lifecycle.
/// </summary>
internal sealed class SimSilo : ILocalSiloDetails, ISiloLifecycle
{
    private readonly SortedDictionary<int, List<ILifecycleObserver>> _stages = [];
    private ServiceProvider? _services;

    public SimSilo(SimMachine machine)
    {
        Machine = machine;
        Process = new SimProcess(machine.World, machine.Name, machine.ClockRate);

        // Only a name: the simulation opens no socket.
        SiloAddress = SiloAddress.New(IPAddress.Loopback, machine.Number, machine.Cluster.Processes.Count + 1);
        Membership = new SimMembership.View(machine.Cluster, this);
    }

    public SimMachine Machine { get; }

    public SimProcess Process { get; }

    public SimMembership.View Membership { get; }

    public IServiceProvider Services => _services!;

    public LocalRaft Local => field ??= Services.GetRequiredService<LocalRaft>();

    /// <summary>The scheduler of the endpoint; null while that takes no calls.</summary>
    public SimScheduler? Endpoint { get; private set; }

    /// <summary>Whether Orleans would place grains here.</summary>
    public bool IsActive
    {
        get => field && Process.IsAlive;
        private set;
    }

    /// <summary>The silo's replicas; none while its stores are not open.</summary>
    public IEnumerable<Replica> Replicas => _services is not null && Local.IsOpen ? Local.Opened.Groups.Replicas : [];

    public string Name => Machine.Name;

    /// <summary>What a full backup would have had at the marks of this process's increments.</summary>
    public Dictionary<(string Family, long Records), byte[]> Twins { get; } = [];

    public SiloAddress SiloAddress { get; }

    string ILocalSiloDetails.ClusterId => "simulation";

    string ILocalSiloDetails.DnsHostName => Name;

    SiloAddress ILocalSiloDetails.GatewayAddress => SiloAddress;

    int ISiloLifecycle.HighestCompletedStage => throw new NotSupportedException();

    int ISiloLifecycle.LowestStoppedStage => throw new NotSupportedException();

    public async Task StartAsync(SimSilo? former)
    {
        _services = SiloServices.Build(this);
        SubscribeOrleans(former);
        foreach (var participant in _services.GetServices<ILifecycleParticipant<ISiloLifecycle>>())
        {
            participant.Participate(this);
        }

        try
        {
            foreach (var stage in _stages.Values)
            {
                await Task.WhenAll(stage.Select(static observer => observer.OnStart(default)));
                await Machine.World.WaitAsync(Process.Random.Between(Millis(1), Millis(64)));
            }

            IsActive = true;
        }
        catch (Exception exception) when (exception is OrleansConfigurationException or InvalidDataException)
        {
            Refusal = exception.Message;
            Machine.Restart(this, exception.Message);
        }
    }

    /// <summary>Why its start has failed; null if it has not.</summary>
    public string? Refusal { get; private set; }

    public async Task StopAsync()
    {
        IsActive = false;
        using var limit = new CancellationTokenSource(Seconds(30), Process.Clock);
        foreach (var stage in _stages.Values.Reverse())
        {
            await Task.WhenAll(stage.Select(observer => observer.OnStop(limit.Token)));
        }
    }

    public void Kill()
    {
        Process.Kill();

        // Meters are in a list of the whole process, and would keep the silo in memory.
        _services?.GetRequiredService<IMeterFactory>().Dispose();
    }

    public IDisposable Subscribe(string observerName, int stage, ILifecycleObserver observer)
    {
        _stages.TryAdd(stage, []);
        _stages[stage].Add(observer);
        return Stream.Null;
    }

    private void SubscribeOrleans(SimSilo? former)
    {
        this.Subscribe("endpoint", ServiceLifecycleStage.RuntimeGrainServices, async _ =>
        {
            Local.StartOn(Endpoint = new SimScheduler(this));
            if (former is not null)
            {
                Machine.Cluster.Membership.Set(former, SiloStatus.Dead);
            }

            await Membership.AwaitTableAsync();
        });
        this.Subscribe("joining", ServiceLifecycleStage.AfterRuntimeGrainServices, _ =>
            BecomeAsync(SiloStatus.Joining)
        );
        this.Subscribe(
            "active",
            ServiceLifecycleStage.BecomeActive,
            _ => BecomeAsync(SiloStatus.Active),
            _ => BecomeAsync(SiloStatus.ShuttingDown)
        );
    }

    private async Task BecomeAsync(SiloStatus status)
    {
        Machine.Cluster.Membership.Set(this, status);
        await Membership.AwaitTableAsync();
    }
}

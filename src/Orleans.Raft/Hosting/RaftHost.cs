using Microsoft.Extensions.DependencyInjection;
using Orleans.Raft.Cluster;
using Orleans.Raft.Replication;

namespace Orleans.Raft.Hosting;

/// <summary>
/// Ties a silo's <see cref="LocalRaft"/> to Orleans: to the stages of the lifecycle, and to the replica grains. Replicas
/// do not belong to their grains, since Raft must answer before the silo's first grain and after its last
/// (docs/safety/liveness.md#replicas-before-grains, #stopping).
/// </summary>
internal sealed class RaftHost : ILifecycleParticipant<ISiloLifecycle>, IAsyncDisposable
{
    private readonly IServiceProvider _services;
    private volatile ReplicaGrainScheduling? _scheduling;

    public RaftHost(IServiceProvider services, LocalRaft raft)
    {
        _services = services;
        Local = raft;
        raft.Opening += ConnectGrains;
    }

    /// <summary>The silo's Raft.</summary>
    public LocalRaft Local { get; }

    /// <summary>Connects replicas with their grains.</summary>
    /// <exception cref="RaftUnavailableException">The silo has not opened its store yet.</exception>
    public ReplicaGrainScheduling Scheduling =>
        _scheduling ?? throw new RaftUnavailableException($"The silo {Local.Silo} has not opened its store yet.");

    /// <inheritdoc cref="LocalRaft.Opened"/>
    public RaftSilo Opened => Local.Opened;

    /// <inheritdoc cref="LocalRaft.Groups"/>
    public RaftGroupFactory Groups => Local.Groups;

    /// <inheritdoc cref="LocalRaft.Finder"/>
    public GroupFinder Finder => Local.Finder;

    /// <inheritdoc cref="LocalRaft.TryFind"/>
    public bool TryFind(RaftGroupId id, out GroupRuntime runtime) => Local.TryFind(id, out runtime);

    /// <inheritdoc cref="LocalRaft.GetHealth"/>
    public RaftHealth GetHealth() => Local.GetHealth();

    /// <inheritdoc cref="LocalRaft.StartOn"/>
    public void StartOn(IReplicaScheduler endpoint) => Local.StartOn(endpoint);

    /// <inheritdoc/>
    public void Participate(ISiloLifecycle observer)
    {
        observer.Subscribe(nameof(RaftHost), SiloStages.OpenStores, Quiet(OpenAsync), _ => DisposeAsync().AsTask());
        observer.Subscribe(nameof(RaftHost), SiloStages.Join, Quiet(Local.JoinAsync));
        observer.Subscribe(nameof(RaftHost), SiloStages.CheckCluster, Quiet(Local.CheckAsync), token =>
            Opened.Exit.DrainAsync(token)
        );
        observer.Subscribe(nameof(RaftHost), ServiceLifecycleStage.Active, OnActiveAsync);
        observer.Subscribe(nameof(RaftHost), SiloStages.HandOver, static _ => Task.CompletedTask, Local.HandOverAsync);

        Func<CancellationToken, Task> Quiet(Func<CancellationToken, Task> stage) =>
            InterruptedStart.Quiet(stage, _services);
    }

    /// <inheritdoc cref="LocalRaft.DisposeAsync"/>
    public ValueTask DisposeAsync() => Local.DisposeAsync();

    private Task OpenAsync(CancellationToken cancellationToken)
    {
        CallFilterAdapter.Apply(_services, _services.GetRequiredService<CallRejections>());
        return Local.OpenAsync(cancellationToken);
    }

    private void ConnectGrains(RaftSilo opening)
    {
        var grains = new Lazy<IGrainFactory>(_services.GetRequiredService<IGrainFactory>);
        var scheduling = _scheduling = new ReplicaGrainScheduling(
            opening,
            Local.Silo,
            grains,
            Local.Time,
            Local.Logger
        );
        opening.Ticked += scheduling.OnTick;
        opening.Replicas.Started += scheduling.Request;
    }

    private Task OnActiveAsync(CancellationToken cancellationToken)
    {
        Local.EnterService();
        Scheduling.Request();
        return Task.CompletedTask;
    }
}

using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Options;
using Orleans.Configuration;
using Orleans.Raft.Cluster;
using Orleans.Raft.Replication;

namespace Orleans.Raft.Hosting;

/// <summary>
/// Opens, runs and closes a silo's Raft in the stages of the lifecycle. Replicas belong to it, not to their grains,
/// since Raft must answer before the silo's first grain and after its last (docs/safety.md#replicas-before-grains,
/// #stopping).
/// </summary>
internal sealed class RaftHost : ILifecycleParticipant<ISiloLifecycle>, IAsyncDisposable
{
    /// <summary>Before the endpoint answers (8000) and after the silo's services are there.</summary>
    private const int OpenStage = ServiceLifecycleStage.RuntimeGrainServices - 500;

    /// <summary>
    /// Membership has been read, and the silo is not in it yet: no other silo has seen one that has to go.
    /// </summary>
    private const int PeerCheckStage = ServiceLifecycleStage.RuntimeGrainServices + 50;

    /// <summary>
    /// Starting: the silo's row is there, so others show, and it is not active yet, so it can still refuse. Stopping:
    /// its last grain is gone.
    /// </summary>
    private const int CheckStage = ServiceLifecycleStage.BecomeActive - 10;

    /// <summary>The last stage in which the silo is still active when it stops.</summary>
    private const int HandOverStage = ServiceLifecycleStage.Active + 1;

    private readonly IServiceProvider _services;
    private readonly RaftOptions _options;
    private readonly SiloDirectory _silos;
    private readonly CallRejections _rejections;
    private readonly RaftSiloSettings _settings;
    private readonly GroupRegistry _groups;
    private readonly SiloProgress _progress = new();
    private Parts? _parts;

    public RaftHost(IServiceProvider services, IOptions<RaftOptions> options, SiloDirectory silos)
    {
        (_services, _options, _silos) = (services, options.Value, silos);
        _rejections = services.GetRequiredService<CallRejections>();
        _settings = RaftSettings.Of(_options, services);
        _groups = new GroupRegistry(_settings.Time, _settings.Errors);
        Finder = new GroupFinder(_settings, _groups, _progress);
        Groups = new RaftGroupFactory(this);
    }

    /// <summary>This silo's stable name.</summary>
    public string Silo => _settings.Silo;

    /// <summary>Where this silo keeps its replicas.</summary>
    public string DataDirectory => _settings.DataDirectory;

    /// <summary>Handles of groups.</summary>
    public RaftGroupFactory Groups { get; }

    /// <summary>Finds groups, and waits for those that are not there yet.</summary>
    public GroupFinder Finder { get; }

    /// <summary>The part of another package that answers questions from other silos; null if there is none.</summary>
    public ISiloExtension? Extension { get; set; }

    /// <summary>The silo's replicas, channels, and part in the cluster.</summary>
    /// <exception cref="RaftUnavailableException">The silo has not opened its store yet.</exception>
    public RaftSilo Opened => Present.Opened;

    /// <summary>The state of the cluster, and requests to it.</summary>
    /// <exception cref="RaftUnavailableException">The silo has not opened its store yet.</exception>
    public RaftManagement Management => Present.Management;

    /// <summary>Connects replicas with their grains.</summary>
    /// <exception cref="RaftUnavailableException">The silo has not opened its store yet.</exception>
    public GrainAdoption Adoption => Present.Adoption;

    private Parts Present =>
        _parts ?? throw new RaftUnavailableException($"The silo {Silo} has not opened its store yet.");

    /// <summary>How long a request to a family's groups may take.</summary>
    public TimeSpan TimeoutOf(string family) => _settings.TimeoutOf(family);

    /// <summary>What this silo has of a group, if it knows the group already.</summary>
    public bool TryFind(RaftGroupId id, out GroupRuntime runtime) => _groups.TryFind(id, out runtime!);

    /// <summary>What is wrong in this silo now.</summary>
    public RaftHealth GetHealth() =>
        (_parts?.Health.Report() ?? new RaftHealth { Silo = Silo, Waits = _progress.Waiting }) with
        {
            Rejection = _rejections.Current,
        };

    /// <summary>What is wrong in this silo, and what the groups of the whole cluster lack.</summary>
    public async Task<RaftHealth> GetHealthWithClusterAsync(CancellationToken cancellationToken)
    {
        var cluster = _parts is { } parts
            ? await parts.Opened.Survey.JudgeAnewAsync(cancellationToken)
            : CopyFindings.None;
        return GetHealth() with { Cluster = cluster };
    }

    /// <inheritdoc/>
    public void Participate(ISiloLifecycle observer)
    {
        observer.Subscribe(nameof(RaftHost), OpenStage, OpenAsync, _ => DisposeAsync().AsTask());
        observer.Subscribe(nameof(RaftHost), PeerCheckStage, CheckPeersAsync);
        observer.Subscribe(nameof(RaftHost), CheckStage, CheckAsync, token => Opened.Exit.DrainAsync(token));
        observer.Subscribe(nameof(RaftHost), ServiceLifecycleStage.Active, OnActiveAsync);
        observer.Subscribe(nameof(RaftHost), HandOverStage, static _ => Task.CompletedTask, HandOverAsync);
    }

    /// <summary>The endpoint answers from now on. The replicas run beside it, and have no channels yet.</summary>
    public void StartOn(IReplicaScheduler endpoint) => Opened.StartReplicas(endpoint);

    /// <summary>
    /// Closes the silo's Raft. Also after a start that failed, since Orleans does not stop what that leaves behind: the
    /// replicas would go on, and the directory would stay in use.
    /// </summary>
    public ValueTask DisposeAsync() => _parts is { } parts ? new(parts.Opened.CloseAsync()) : default;

    private async Task OpenAsync(CancellationToken cancellationToken)
    {
        FilterWrapping.Apply(_services, _rejections, _settings.Logger);
        var directory = new LogStoreSettings(_settings.DataDirectory, _settings.ServiceId, Silo);
        var logs = _options.InMemory ? new MemoryLogStoreFactory() : _services.GetRequiredService<ILogStoreFactory>();
        var states = _options.InMemory ? new MemoryStateStoreFactory() : _services.GetService<IStateStoreFactory>();
        var store = await logs.OpenAsync(directory, cancellationToken);
        IStateStore stateStore;
        try
        {
            stateStore = await (states ?? new MemoryStateStoreFactory()).OpenAsync(directory, store, cancellationToken);
        }
        catch
        {
            await store.DisposeAsync();
            throw;
        }

        var endpoints = new EndpointPeers(_services.GetRequiredService<RaftEndpointClient>(), _silos, _rejections);
        var raft = new RaftSilo(_settings, store, stateStore, _silos, endpoints, endpoints, _groups, Finder, _progress);
        var grains = new Lazy<IGrainFactory>(_services.GetRequiredService<IGrainFactory>);
        _parts = new Parts(
            raft,
            new RaftManagement(_settings, raft, Finder, _silos, _progress),
            new RaftHealthReporter(Silo, raft, store, _silos, _progress),
            new GrainAdoption(raft, Silo, grains, _settings.Time, _settings.Logger)
        );
        raft.Ticked += _parts.Adoption.OnTick;
        raft.Replicas.Started += _parts.Adoption.Request;
        RaftFigures.Show(_settings.Metrics, raft, store);
        await RefuseAsync(await raft.OpenAsync(cancellationToken));
    }

    // A copied directory is detected before its replicas send anything: they lack votes and entries that the original
    // has acknowledged (docs/safety.md#openings).
    private async Task CheckPeersAsync(CancellationToken cancellationToken)
    {
        await RefuseAsync(await Opened.Join.FindDuplicateAsync());
        await RefuseAsync(await Opened.Join.FindOtherProtocolAsync());
        Opened.Start();
    }

    private async Task CheckAsync(CancellationToken cancellationToken)
    {
        await RefuseAsync(await Opened.Join.FindDuplicateAsync());

        // Both at once, since each waits for silos that do not answer.
        var found = await Task.WhenAll(
            Opened.Join.FindOtherClusterAsync(),
            Opened.AwaitRecoveriesAsync(cancellationToken)
        );
        await RefuseAsync(found[0] ?? found[1]);
    }

    private Task OnActiveAsync(CancellationToken cancellationToken)
    {
        Opened.IsInService = true;
        Adoption.Request();
        return Task.CompletedTask;
    }

    private Task HandOverAsync(CancellationToken cancellationToken)
    {
        Opened.IsInService = false;
        return Opened.Exit.HandOverAsync(cancellationToken);
    }

    private async Task RefuseAsync(string? reason)
    {
        if (reason is not null)
        {
            await DisposeAsync();
            throw new OrleansConfigurationException(reason);
        }
    }

    /// <summary>What there is once the stores are open.</summary>
    private sealed record Parts(
        RaftSilo Opened,
        RaftManagement Management,
        RaftHealthReporter Health,
        GrainAdoption Adoption
    );
}

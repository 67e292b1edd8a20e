using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Logging;
using Microsoft.Extensions.Options;
using Orleans.Configuration;
using Orleans.Raft.Cluster;
using Orleans.Raft.Replication;
using Orleans.Raft.Wire;

namespace Orleans.Raft.Hosting;

/// <summary>
/// This silo's Raft. It opens, renews and closes the <see cref="RaftSilo"/>. Only Hosting, Admin and Testing use it;
/// features see it through <see cref="IFeatureHost"/>. It needs no running Orleans silo: it reaches the other silos
/// through <see cref="ISiloLinks"/>, and <see cref="RaftHost"/> tells it when to take each step.
/// </summary>
internal sealed partial class LocalRaft : IHealthFindings, IAsyncDisposable
{
    private readonly IServiceProvider _services;
    private readonly RaftOptions _options;
    private readonly SiloDirectory _silos;
    private readonly CallRejections _rejections;
    private readonly TaskCompletionSource _closing = new(TaskCreationOptions.RunContinuationsAsynchronously);

    // These three are replaced when the data directory is renewed.
    private volatile RaftSiloSettings _settings;
    private volatile Lookup _lookup;
    private volatile Parts? _parts;

    // Why the stores could not be opened, while the start has yet to find out whether the directory may be renewed.
    private Exception? _damage;
    private IReplicaScheduler? _endpoint;
    private Task _renewing = Task.CompletedTask;
    private volatile string? _renewalFailure;
    private volatile bool _isInService;

    public LocalRaft(IServiceProvider services, IOptions<RaftOptions> options, SiloDirectory silos)
    {
        _services = services;
        _options = options.Value;
        _silos = silos;
        _rejections = services.GetRequiredService<CallRejections>();
        _settings = services.GetRequiredService<RaftSiloSettings>();
        _lookup = new Lookup(_settings);
        Groups = new RaftGroupFactory(this);
        services.GetRequiredService<PlacementSource>().IsPaused = () => PausedUntil is not null;
    }

    /// <summary>Raised before the groups of new stores open: at the start, and in each renewal.</summary>
    public event Action<RaftSilo>? Opening;

    /// <summary>This silo's stable name.</summary>
    public string Silo => _settings.Silo;

    /// <summary>Where this silo keeps its replicas.</summary>
    public string DataDirectory => _settings.DataDirectory;

    /// <summary>Handles of groups.</summary>
    public RaftGroupFactory Groups { get; }

    /// <summary>Finds groups, and waits for those that are not there yet.</summary>
    public GroupFinder Finder => _lookup.Finder;

    /// <summary>False until the stores are open.</summary>
    public bool IsOpen => _parts is not null;

    /// <summary>Where features enter how they answer other silos.</summary>
    public FeatureRequestHandlers Answers => _settings.Answers;

    /// <summary>The silo's replicas, channels, and part in the cluster.</summary>
    /// <exception cref="RaftUnavailableException">The silo has not opened its store yet.</exception>
    public RaftSilo Opened => Present.Opened;

    /// <summary>The state of the cluster, and requests to it.</summary>
    /// <exception cref="RaftUnavailableException">The silo has not opened its store yet.</exception>
    public RaftManagement Management => Present.Management;

    /// <summary>The replicas of this silo that lead their groups now.</summary>
    public Replica[] Leaders => [.. _lookup.Groups.Replicas.Where(static replica => replica.IsLeader)];

    /// <summary>The log of the silo's Raft.</summary>
    public ILogger Logger => _settings.Logger;

    // Resolved on first use, since features depend on this class.
    private IHealthFindings[] Features => field ??= [this, .. _services.GetServices<IHealthFindings>()];

    private Parts Present =>
        _parts ?? throw new RaftUnavailableException($"The silo {Silo} has not opened its store yet.");

    /// <summary>How long a request to a family's groups may take.</summary>
    public TimeSpan TimeoutOf(string family) => _settings.TimeoutOf(family);

    /// <summary>Its part in the membership table; null without Raft clustering.</summary>
    public IClusteringVote? Vote => _settings.Vote;

    /// <summary>Whether this silo is a voter of the membership table, and does not vote.</summary>
    public bool LacksVote =>
        _settings.Vote?.Report() is { IsWorking: false } vote
        && vote.Voters.Contains(vote.Name, StringComparer.OrdinalIgnoreCase);

    /// <summary>The initial silos that are not in membership.</summary>
    public IEnumerable<string> AbsentFounders =>
        _settings.InitialSilos.Where(silo => silo != Silo && _silos.IsGone(silo));

    /// <summary>The silo's time.</summary>
    public TimeProvider Time => _settings.Time;

    /// <summary>Whether a family's rows are in slots, which splits move.</summary>
    public bool HasSlots(string family) => _settings.Families.GetValueOrDefault(family)?.Splitting is not null;

    /// <summary>What this silo has of a group, if it knows the group already.</summary>
    public bool TryFind(RaftGroupId id, out GroupRuntime runtime) => _lookup.Groups.TryFind(id, out runtime!);

    /// <summary>What is wrong in this silo now.</summary>
    public RaftHealth GetHealth()
    {
        var health = _parts?.Health.Report() ?? new RaftHealth { Silo = Silo };
        return health with
        {
            Waits = _lookup.Progress.Waiting,
            StoreFailure = _renewalFailure ?? health.StoreFailure,
            Rejection = _rejections.Current,
            Closure = IsOpen
                ? _services
                    .GetServices<IServiceGate>()
                    .Select(static one => one.Closure)
                    .FirstOrDefault(static one => one is not null)
                : null,
            Voters = _settings.Vote?.Survey,
            RejectingVoters = _settings.Vote?.Rejections ?? [],
        };
    }

    /// <summary>The end of the autopilot's pause; null if it is not paused, as far as this silo knows.</summary>
    public DateTimeOffset? PausedUntil =>
        _parts?.Opened.Catalog.Current?.PausedUntil is { } until && until > Time.GetUtcNow() ? until : null;

    /// <summary>What is wrong in this silo, and what the groups of the whole cluster lack.</summary>
    public async Task<RaftHealth> GetHealthWithClusterAsync(CancellationToken cancellationToken)
    {
        var cluster = _parts is { } parts
            ? await parts.Opened.Survey.JudgeAnewAsync(cancellationToken)
            : ReplicaFindings.None;
        var health = Judge(cluster);
        return ReferenceEquals(cluster, ReplicaFindings.None)
            ? health with
            {
                Waits = health.Waits ?? "it has not asked the other silos for their state yet",
            }
            : health;
    }

    /// <summary>
    /// What is wrong in this silo, and the health status of the cluster by the findings of a survey. The status, the
    /// check <c>raft</c> and the gauge behind the alerts all show this result.
    /// </summary>
    public RaftHealth Judge(ReplicaFindings cluster)
    {
        var health = GetHealth();
        var input = HealthInputOf(cluster) with
        {
            FewCopies = _parts?.Opened.Requests.Missing?.Diagnose(_silos.IsActive) ?? [],
            Rejections = health.RejectingVoters,
            Others =
            [
                .. health.Closure is var (reason, remedy)
                    ? [Finding.Unavailable(reason, remedy)]
                    : Array.Empty<Finding>(),
                .. IsOpen ? Features.Where(static one => one.IsFromCatalog).SelectMany(static one => one.Find()) : [],
            ],
        };
        return health with { Cluster = cluster, Findings = Diagnosis.Of(input) };
    }

    /// <summary>The findings of a survey, with what membership and this silo's voter know of the silos.</summary>
    public HealthInput HealthInputOf(ReplicaFindings cluster)
    {
        var catalog = _parts?.Opened.Catalog.Current;
        var vote = _settings.Vote;
        var holders = catalog is null ? [] : Holders.Of(catalog).ToHashSet(StringComparer.Ordinal);
        var members =
            from one in _silos.Members
            where one.Value.Status is not SiloStatus.Dead
            let state = one.Value.Status switch
            {
                SiloStatus.Active => SiloState.Live,
                var status when status.IsTerminating() => SiloState.Stopping,
                _ => SiloState.Joining,
            }
            select new SiloHealthInput(one.Key, state)
            {
                HasReplicas = catalog is not null && Opened.Roster.Occupied(catalog).Contains(one.Key),
                IsHolder = holders.Contains(one.Key),
                IsConnected = one.Key == Silo || vote?.IsConnected(one.Key) is true,
            };
        var input = HealthInput.Of(cluster, vote?.Survey, members);

        // A new process connects its voter long before membership shows it.
        return input with
        {
            Silos =
            [
                .. input.Silos.Select(one =>
                    one.State is SiloState.Dead && vote?.IsConnected(one.Name) is true
                        ? one with
                        {
                            State = SiloState.Joining,
                        }
                        : one
                ),
            ],
            Rejections = vote?.Rejections ?? [],
        };
    }

    /// <inheritdoc/>
    IEnumerable<Finding> IHealthFindings.Find() => GetHealth().OwnFinding is { } own ? [own] : [];

    /// <inheritdoc cref="SiloFindings.OnFailed"/>
    public void OnFailed(string name, TimeSpan waited, string error) =>
        _parts?.Opened.Findings.OnFailed(name, waited, error);

    /// <summary>The endpoint answers from now on. The replicas run beside it, and have no channels yet.</summary>
    public void StartOn(IReplicaScheduler endpoint)
    {
        _endpoint = endpoint;
        _parts?.Opened.StartReplicas(endpoint);
    }

    /// <summary>Takes a batch from another silo.</summary>
    public void Receive(byte[] batch) => _parts?.Opened.Channels.Receive(batch);

    /// <summary>Answers another silo.</summary>
    public Task<PeerAnswer> AnswerAsync(PeerRequest request) =>
        _parts?.Opened.AnswerAsync(request)
        ?? Task.FromResult(new PeerAnswer { Failure = "its data directory is damaged" });

    /// <summary>
    /// Closes the silo's Raft. Also after a start that failed, since Orleans does not stop what that leaves behind: the
    /// replicas would go on, and the directory would stay in use.
    /// </summary>
    public async ValueTask DisposeAsync()
    {
        _closing.TrySetResult();
        await _renewing;
        await (_parts?.Opened.CloseAsync() ?? Task.CompletedTask);
    }

    private LogStoreSettings StoreSettings => new(_settings.DataDirectory, _settings.ServiceId, Silo);

    /// <summary>Opens the stores. Those of a damaged directory open only in <see cref="JoinAsync"/>.</summary>
    public async Task OpenAsync(CancellationToken cancellationToken)
    {
        if (
            !_options.InMemory
            && _services.GetService<ILogStoreFactory>() is IDataDirectories engine
            && ReferenceEquals(engine, _services.GetService<IStateStoreFactory>())
        )
        {
            _settings = _settings with { Files = engine.At(StoreSettings) };
            if (LocalFiles.IsOpenToAll(_settings.DataDirectory))
            {
                LogOpenToAll(Logger, _settings.FullDirectory);
            }
        }

        try
        {
            await OpenStoresAsync(cancellationToken);
        }
        catch (Exception exception) when (_settings.Files?.IsDamage(exception) is true)
        {
            // The other silos can't be asked before the endpoint is there.
            _damage = exception;
            if (_lookup.Groups.Count > 0)
            {
                ForgetGroups();
            }
        }
    }

    /// <summary>
    /// Begins to take part in the cluster. A copied directory is detected before its replicas send anything: they lack
    /// votes and entries that the original has acknowledged (docs/safety/history.md#openings).
    /// </summary>
    public async Task JoinAsync(CancellationToken cancellationToken)
    {
        if (_damage is { } damage)
        {
            await RenewAtStartAsync(damage, cancellationToken);
        }

        if (
            (
                _services.GetRequiredService<MistypedSettings>().Refusal
                ?? _services.GetRequiredService<PortKeys>().Weakness
            )
                is { } mistyped
            && await Opened.Join.WouldFoundAsync()
        )
        {
            await RefuseAsync(mistyped);
        }

        await RefuseAsync(await Opened.Join.FindDuplicateAsync());
        await RefuseAsync(await Opened.Join.FindOtherProtocolAsync());
        await RefuseAsync(await Opened.Floor.FindOlderSilosAsync());
        await Opened.CheckLoneCopyAsync();
        Opened.Start();
    }

    /// <summary>Throws if the other silos show that this one must not serve grains.</summary>
    public async Task CheckAsync(CancellationToken cancellationToken)
    {
        await RefuseAsync(await Opened.Join.FindDuplicateAsync());

        // All at once, since each waits for silos that do not answer.
        var found = await Task.WhenAll(
            Opened.Join.FindOtherClusterAsync(),
            Opened.Floor.FindOlderSilosAsync(),
            Opened.AwaitRecoveriesAsync(cancellationToken)
        );
        await RefuseAsync(found[0] ?? found[1] ?? found[2]);
    }

    /// <summary>From now on the silo requests leadership, and renews a directory that is damaged.</summary>
    public void EnterService()
    {
        Opened.IsInService = _isInService = true;
        _renewing = Task.Run(RenewWhenDueAsync, CancellationToken.None);
    }

    /// <summary>Leaves service, and hands the leadership of all groups to other silos.</summary>
    public Task HandOverAsync(CancellationToken cancellationToken)
    {
        Opened.IsInService = _isInService = false;
        return Opened.Exit.HandOverAsync(cancellationToken);
    }

    private async Task OpenStoresAsync(CancellationToken cancellationToken)
    {
        var directory = StoreSettings;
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

        var endpoints = NewPeers();
        var groups = _lookup.Groups;
        var progress = _lookup.Progress;
        var former = _parts;
        var raft = new RaftSilo(_settings, store, stateStore, _silos, endpoints, endpoints, groups, Finder, progress);
        raft.Findings.Features = () => Features.Where(static feature => !feature.IsFromCatalog);
        Opening?.Invoke(raft);
        _parts = new Parts(
            raft,
            new RaftManagement(_settings, raft, Finder, _silos, progress),
            new RaftHealthReporter(Silo, raft, progress)
        );
        try
        {
            if ((await raft.OpenAsync(cancellationToken) ?? AttachPorts(raft)) is { } reason)
            {
                throw new OrleansConfigurationException(reason);
            }
        }
        catch
        {
            _parts = former;
            await TryAsync(raft.CloseAsync);
            throw;
        }

        if (former is null)
        {
            RaftGauges.Show(_settings.Metrics, () => Opened);
            RaftGauges.ShowCertificate(_settings.Metrics, _services.GetRequiredService<CertificateMonitor>());
            RaftGauges.ShowFindings(_settings.Metrics, () => Opened, () => Judge(Opened.Survey.Judge()).Findings);
            RaftGauges.ShowOutages(_settings.Metrics, () => HealthInputOf(Opened.Survey.Judge()), _settings.Vote);
            _settings.Vote?.Describe(
                _settings.FullDirectory,
                () => Opened.Record.Genesis is not null,
                () => _isInService && Opened.Findings.Serves
            );
        }
    }

    private string? AttachPorts(RaftSilo raft) =>
        _options.InMemory
            ? null
            : _services
                .GetRequiredService<PortState>()
                .Attach(_settings.DataDirectory, raft.Record.Genesis is not null);

    private ISiloLinks NewPeers() => _services.GetRequiredService<ISiloLinks>();

    private async Task RefuseAsync(string? reason)
    {
        if (reason is not null)
        {
            await DisposeAsync();
            throw new OrleansConfigurationException(reason);
        }
    }

    /// <summary>What callers use before the stores are open, to wait for their groups.</summary>
    private sealed class Lookup
    {
        public Lookup(RaftSiloSettings settings)
        {
            Groups = new GroupRegistry(settings.Time, settings.Errors);
            Finder = new GroupFinder(settings, Groups, Progress);
        }

        public SiloJoinProgress Progress { get; } = new();

        public GroupRegistry Groups { get; }

        public GroupFinder Finder { get; }
    }

    [LoggerMessage(
        EventId = (int)RaftEvent.DirectoryOpenToAll,
        Level = LogLevel.Warning,
        Message = "Every user of this machine may read the data directory {Directory}. Close it with 'chmod o-rwx'."
    )]
    private static partial void LogOpenToAll(ILogger logger, string directory);

    /// <summary>What there is once the stores are open.</summary>
    private sealed record Parts(RaftSilo Opened, RaftManagement Management, RaftHealthReporter Health);
}

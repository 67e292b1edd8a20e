using Microsoft.Extensions.Logging;
using Orleans.Raft.Core;
using Orleans.Raft.Replication;
using Orleans.Raft.Wire;

namespace Orleans.Raft.Cluster;

/// <summary>
/// A silo's Raft parts: groups and replicas over its stores, channels to the other silos, and its share in the
/// cluster's decisions. Puts the parts together and runs them, from opening the stores to closing them.
/// </summary>
internal sealed partial class RaftSilo
{
    // How long CloseAsync waits for background work and for replicas to end, and for its last records to be written.
    private static readonly TimeSpan BackgroundLimit = TimeSpan.FromSeconds(5);
    private static readonly TimeSpan ReplicaLimit = TimeSpan.FromSeconds(10);
    private static readonly TimeSpan MetadataLimit = TimeSpan.FromSeconds(1);

    private readonly RaftSiloSettings _settings;
    private readonly ILogStore _store;
    private readonly IStateStore _states;
    private readonly IClusterMembers _members;
    private readonly IChannelTransport _transport;
    private readonly CancellationTokenSource _stopping = new();
    private readonly UnstartedScheduler _unstarted = new();
    private readonly ReplicaRequests _requests;
    private readonly SiloReporter _reporter;
    private readonly FailingCalls _calls;
    private readonly StallMonitor _stalls;
    private readonly ReplicaKeeper _keeper;
    private readonly RestoredCopyRecovery _restored;
    private readonly HighWaterMarkKeeper _highWaterMarks;
    private readonly CatalogFollower _follower;
    private readonly PlacementController _placement;
    private readonly LeaderBalancer? _balancer;
    private IReplicaScheduler _scheduler = PoolScheduler.Instance;
    private RaftTicker? _ticker;
    private Task _background = Task.CompletedTask;
    private bool _isClosed;

    public RaftSilo(
        RaftSiloSettings settings,
        ILogStore store,
        IStateStore states,
        IClusterMembers members,
        IPeers peers,
        IChannelTransport transport,
        GroupRegistry groups,
        GroupFinder finder,
        SiloJoinProgress progress
    )
    {
        _settings = settings;
        _store = store;
        _states = states;
        _members = members;
        _transport = transport;
        Progress = progress;
        Groups = groups;

        // The channels and requests to other silos, and what watches them.
        _calls = new(settings.Clock);
        _stalls = new(settings);
        Router = NewRouter();
        Channels = new ChannelHub(settings.Clock, Router, Router);
        Peers = new PeerClient(settings, members, peers, AnswerItselfAsync);
        DirectReads = new DirectReads(settings, groups, Channels, Peers);
        Catalog = new CatalogView(settings, members, Peers, progress);
        Successors = new Successors(settings, members, Channels);
        Links = new LinkMonitor(settings, members, Channels, Peers, groups, Successors);
        Load = new LoadMonitor(settings, states, groups, Channels, Successors) { IsBridge = () => Peers.IsBridge };
        Admission = new Admission(Load.DebtOf) { FindCaller = FindCaller, SilenceOf = Load.SilenceOf };
        Pacer = new Pacer(settings.Time, () => Load.Restraint);
        Findings = new SiloFindings(settings, groups, _calls, Links, _stalls, Admission.Overload);

        // The replicas.
        Shared = ShareSettings();
        Replicas = new ReplicaFactory(
            Shared,
            NewClientSettings,
            NewNode,
            Channels,
            _unstarted,
            settings.Clock,
            settings.Logger
        );

        // The catalog, the plans that change it, and this silo's entry in it.
        Control = new ControlGroup(settings, groups, finder, progress);
        Record = new SiloRecord(settings.Silo, store);
        Roster = new SiloRoster(settings, Record, Catalog, members, Peers);
        Survey = new ReplicaSurvey(settings, Catalog, groups, Roster, members, Peers);
        Autopilot = new Autopilot(settings, Control, Survey, progress);
        Requests = new ClusterRequests(settings, finder, Control, Catalog, Roster, members, Peers, Survey);
        Join = new ClusterJoin(settings, store, Record, members, Peers, progress);
        Registration = new StoreRegistration(
            settings,
            store,
            Record,
            Catalog,
            Control,
            groups,
            members,
            Peers,
            progress
        );
        _restored = new RestoredCopyRecovery(settings, store, Record, Catalog, Control, groups, progress);
        _highWaterMarks = new HighWaterMarkKeeper(settings, Record, Catalog, Channels, progress);
        _keeper = new ReplicaKeeper(settings, store, states, Record, Catalog, groups, finder, Replicas, progress);

        // The upkeep of the groups, and the answers to other silos.
        Exit = new SiloShutdownSequence(settings, groups, Channels, members, Successors);
        Disk = new DiskMonitor(settings, store, groups, Successors, _stalls);
        _reporter = new SiloReporter(settings, states, groups, Record, Disk, progress, store.Identity.OpenCounter > 1);
        Splits = new SiloSplits(settings, this, _reporter.Rows, _reporter.Loads);
        _follower = NewFollower();
        Audit = new SiloAudit(settings, this, members);
        _requests = new ReplicaRequests(settings, groups, Channels, progress, _reporter, Audit, Findings);
        Backups = new BackupRequests(settings, groups);
        Compactor = new LogCompactor(settings, Shared, groups);
        _placement = new PlacementController(settings, Catalog, groups, Control, Peers, progress);
        _balancer = settings.LeaderBalancingInterval is { } interval ? NewBalancer(interval) : null;
        Subscribe();
    }

    /// <summary>The silo's groups.</summary>
    public GroupRegistry Groups { get; }

    /// <summary>Its channels.</summary>
    public ChannelHub Channels { get; }

    /// <summary>Hands what arrives on the channels to the groups.</summary>
    public ChannelRouter Router { get; }

    /// <summary>Sends requests to other silos.</summary>
    public PeerClient Peers { get; }

    /// <summary>Confirms reads without the replicas' loops.</summary>
    public DirectReads DirectReads { get; }

    /// <summary>Finds links that are cut.</summary>
    public LinkMonitor Links { get; }

    /// <summary>Reports what only this silo can see.</summary>
    public SiloFindings Findings { get; }

    /// <summary>What is decided, as known here.</summary>
    public CatalogView Catalog { get; }

    /// <summary>Reads and changes the catalog.</summary>
    public ControlGroup Control { get; }

    /// <summary>Knows which silos are holders, and which have left.</summary>
    public SiloRoster Roster { get; }

    /// <summary>Knows which groups of the cluster lack copies.</summary>
    public ReplicaSurvey Survey { get; }

    /// <summary>Plans where replicas go.</summary>
    public Autopilot Autopilot { get; }

    /// <summary>Splits groups.</summary>
    public SiloSplits Splits { get; }

    /// <summary>Finds damaged replicas and files.</summary>
    public SiloAudit Audit { get; }

    /// <summary>Finds out whether a silo can be stopped or removed.</summary>
    public DepartureChecks Departures => new(_settings, Control, Roster, _members, Peers);

    /// <summary>Describes and finishes an upgrade.</summary>
    public HeldUpgradeFinisher Upgrade => new(_settings, Control, Peers);

    /// <summary>Finds silos of releases that this one can't run beside.</summary>
    public LevelFloor Floor => new(_settings, Record, Catalog, Control, _members, Peers, Progress);

    /// <summary>Deletes families that no silo registers.</summary>
    public FamilyDrops Drops => new(_settings, Control, _members, Peers);

    /// <summary>Writes down what operators ask for.</summary>
    public ClusterRequests Requests { get; }

    /// <summary>What the silo keeps beside the control group's log.</summary>
    public SiloRecord Record { get; }

    /// <summary>What the silo waits for.</summary>
    public SiloJoinProgress Progress { get; }

    /// <summary>Registers the silo's store with the cluster.</summary>
    public StoreRegistration Registration { get; }

    /// <summary>Finds the cluster.</summary>
    public ClusterJoin Join { get; }

    /// <summary>What all replicas have in common.</summary>
    public SiloSettings Shared { get; }

    /// <summary>Makes replicas.</summary>
    public ReplicaFactory Replicas { get; }

    /// <summary>Hands leadership to other silos.</summary>
    public Successors Successors { get; }

    /// <summary>Hands over and drains when the silo stops.</summary>
    public SiloShutdownSequence Exit { get; }

    /// <summary>Watches the disk.</summary>
    public DiskMonitor Disk { get; }

    /// <summary>Measures how far the disk and the state store are behind.</summary>
    public LoadMonitor Load { get; }

    /// <summary>Slows callers down in an overload.</summary>
    public Admission Admission { get; }

    /// <summary>Slows background work down while callers suffer.</summary>
    public Pacer Pacer { get; }

    /// <summary>Takes part in backups.</summary>
    public BackupRequests Backups { get; }

    /// <summary>Cuts logs.</summary>
    public LogCompactor Compactor { get; }

    /// <inheritdoc cref="SiloReporter.ReadVolume"/>
    public (long Free, long Size)? Volume => _reporter.ReadVolume();

    /// <summary>The bytes of a replica's files, roughly.</summary>
    public long EstimateBytes(Replica replica) => _reporter.BytesOf(replica);

    /// <summary>The rows of a replica as of now.</summary>
    public IStateView OpenView(Replica replica) => _states.OpenView(replica.Generation);

    /// <summary>Whether the silo is in full service: from then on it requests the leadership of its groups.</summary>
    public bool IsInService
    {
        get => _reporter.IsInService;
        set => _reporter.IsInService = value;
    }

    /// <summary>Runs with each tick.</summary>
    public event Action? Ticked;

    /// <summary>
    /// Opens the groups that the store has. Their replicas take no part before <see cref="StartReplicas"/>. Returns
    /// null, or the reason why the groups must not be opened.
    /// </summary>
    public async Task<string?> OpenAsync(CancellationToken cancellationToken)
    {
        await Join.OpenAsync(cancellationToken);
        if (Record.Genesis is not null)
        {
            if (Record.Value.IsRecovering)
            {
                return $"Raft on {_settings.Silo}: the recovery of this directory was interrupted. Run orleans-raft "
                    + "recover --from-survivor again.";
            }

            if (await OpenGroupsAsync(cancellationToken) is { } refusal)
            {
                return $"Raft on {_settings.Silo}: {refusal}";
            }
        }

        string place;
        if (_settings.IsInMemory)
        {
            place = "starts empty, in memory";
        }
        else if (_store.Identity.OpenCounter == 1)
        {
            place = $"created {_settings.FullDirectory}, and starts empty";
        }
        else
        {
            place = $"opened {_settings.FullDirectory}";
        }

        LogOpened(_settings.Logger, _settings.Silo, place, _store.Identity, Groups.Count, Groups.Replicas.Count());
        return null;
    }

    /// <summary>
    /// Lets the replicas run on the thread pool. On the channels' scheduler, a state machine that does not return would
    /// keep the whole silo from receiving messages.
    /// </summary>
    /// <param name="scheduler">Runs the channels, one piece of work at a time.</param>
    public void StartReplicas(IReplicaScheduler scheduler)
    {
        _scheduler = scheduler;
        _unstarted.GoOnWith(PoolScheduler.Instance);
        Replicas.Scheduler = PoolScheduler.Instance;
        foreach (var replica in Groups.Replicas)
        {
            replica.MoveTo(PoolScheduler.Instance);
        }
    }

    /// <summary>
    /// Recognizes a copy of the directory from the time when this silo was alone, whose replicas would elect themselves
    /// and serve its grains (docs/safety/history.md#lone-copies). Call it before <see cref="Start"/>.
    /// </summary>
    public async Task CheckLoneCopyAsync()
    {
        if (Groups.ReplicaOf(CatalogGroups.MetaId) is { } own && own.MayDecide(silo => silo == _settings.Silo))
        {
            await Catalog.CatchUpAsync(Record.Value.Genesis);
            if (Catalog.Current is { } known)
            {
                Registration.Check(known);
                _restored.CompareLog(known, _states.GetApplied(own.Generation));
            }
        }
    }

    /// <summary>Opens the channels, and begins to join the cluster and to follow its decisions.</summary>
    public void Start()
    {
        if (Record.Genesis is not null)
        {
            OpenChannels();
        }

        _ticker = new RaftTicker(
            _settings.Time,
            _settings.TickInterval,
            () => Groups.IsSpread,
            () => Groups.IsIdle ? Channels.BeginIdle() : null,
            OnSlot
        );
        Groups.TicksNeeded += _ticker.Resume;
        Channels.TicksNeeded += _ticker.Resume;
        Router.TicksNeeded += _ticker.Resume;
        _background = RunBackgroundAsync(_stopping.Token);
    }

    private Task RunBackgroundAsync(CancellationToken stopping)
    {
        List<Task> loops = [FollowAsync()];
        if (_settings.Compacts)
        {
            loops.Add(Compactor.RunAsync(stopping));
            loops.Add(Compactor.Files.RunAsync(stopping));
        }

        loops.Add(_placement.RunAsync(stopping));
        loops.Add(Audit.RunAsync(stopping));
        loops.Add(Links.RunAsync(() => Survey.Unanswered, stopping));
        if (!_settings.HasFixedSilos)
        {
            loops.Add(Task.Run(() => _stalls.RunAsync(stopping), CancellationToken.None));
            loops.Add(Survey.RunAsync(stopping));
            loops.Add(Autopilot.RunAsync(stopping));
        }

        if (_balancer is not null)
        {
            loops.Add(BalanceAsync(_balancer));
        }

        return Task.WhenAll(loops);
    }

    /// <summary>
    /// Waits until this silo runs no replica that a recovery has removed while it was away. Returns null, or why the
    /// silo must not serve grains.
    /// </summary>
    public Task<string?> AwaitRecoveriesAsync(CancellationToken cancellationToken) =>
        _keeper.AwaitRecoveriesAsync(cancellationToken);

    /// <summary>Answers another silo.</summary>
    public async Task<PeerAnswer> AnswerAsync(PeerRequest request)
    {
        if (request.Protocol != ChannelCodec.ProtocolVersion)
        {
            var reason = ProtocolVersions.Describe(request.Silo, request.Protocol);
            Router.Refused(request.Silo, DropReason.OtherProtocol, reason);
            return new PeerAnswer { Bootstrap = Bootstrapper.RefuseProtocol(_settings.Silo) };
        }

        if (request.Terms is not null)
        {
            return DirectReads.Answer(request);
        }

        _members.Heard(request.Silo, request.Address);
        return await AnswerItselfAsync(request);
    }

    /// <summary>Stops the replicas and closes the stores.</summary>
    public async Task CloseAsync()
    {
        if (Interlocked.Exchange(ref _isClosed, true))
        {
            return;
        }

        // The replicas are stopped and the stores closed however the background work ends. The wait is bounded: on a
        // hanging disk a write ends only when the store is closed, below.
        await WithinAsync(Task.WhenAll(CancelAsync(), _background), BackgroundLimit);
        if (_ticker is not null)
        {
            // Waits for a running tick, which could otherwise undo the clients' final GiveUp below.
            await _ticker.DisposeAsync();
        }

        // Needed if the start failed before the replicas ran: a replica with a pending request would wait for its
        // scheduler for ever, and this method would wait for the replica.
        _unstarted.GoOnWith(PoolScheduler.Instance);
        foreach (var group in Groups.All)
        {
            group.Client.GiveUp($"the silo {_settings.Silo} has stopped");
            group.Replica?.MoveTo(PoolScheduler.Instance);
            group.Replica?.PostStop();
        }

        // Bounded too: a replica may be in a read on a hanging disk, or in a command of its state machine.
        await WithinAsync(Task.WhenAll(Groups.Replicas.Select(replica => replica.Stopped)), ReplicaLimit);
        Channels.Close();
        await WithinAsync(SaveMetadataAsync(), MetadataLimit);
        try
        {
            await _states.DisposeAsync();
        }
        finally
        {
            // The log gets its closing marker even if the state store can't be closed.
            await _store.DisposeAsync();
            LogClosed(_settings.Logger, _settings.Silo);
        }
    }

    // The record has one writer at a time, so this leaves it alone while the follower may still write.
    private async Task SaveMetadataAsync()
    {
        if (_ticker is not null && _background.IsCompleted && Record.Genesis is not null && !Disk.IsStalled)
        {
            await _restored.RecordAsync();
            await _highWaterMarks.SaveAsync(isClosing: true);
        }
    }

    private async Task<PeerAnswer> AnswerItselfAsync(PeerRequest request)
    {
        var answer = request.QuestionCase switch
        {
            PeerRequest.QuestionOneofCase.Bootstrap => new PeerAnswer { Bootstrap = Join.Answer() },
            PeerRequest.QuestionOneofCase.Digest or PeerRequest.QuestionOneofCase.Evidence => await Audit.AnswerAsync(
                request
            ),
            PeerRequest.QuestionOneofCase.Catalog => new PeerAnswer
            {
                Catalog = Catalog.Answer(request.Catalog, request.TakesDelta, request.WantsVersion),
            },
            PeerRequest.QuestionOneofCase.Forward => await Peers.ForwardAsync(request.Forward),
            PeerRequest.QuestionOneofCase.Family => await _keeper.DescribeAsync(request.Family),
            PeerRequest.QuestionOneofCase.Findings => await Survey.ShareAsync(),
            PeerRequest.QuestionOneofCase.Barrier => await Backups.AnswerAsync(request),
            _ => await _requests.AnswerAsync(request),
        };
        if (request.Forward is null)
        {
            answer.HolderSetting = (uint)Roster.OwnSetting;
            answer.Zone = _settings.Placement().Zone;
        }

        return answer;
    }

    private void Subscribe()
    {
        Peers.IntermediariesOf = Links.IntermediariesOf;
        Channels.Dropped += Router.Forget;
        Channels.Dropped += _members.Forget;
        Router.ProcessChanged += (peer, source) => _members.Heard(peer, source.Address);
        _store.Failed += Disk.OnFailed;
        _states.Failed += Disk.OnFailed;
    }

    // Nothing repeats the work of a silo's start or stop.
    private Caller FindCaller() => IsInService ? _settings.FindCaller() : Caller.Unrepeated;

    private ChannelRouter NewRouter() =>
        new(
            _settings.Silo,
            _store.Identity,
            Groups,
            (GroupDescriptor group, in ChannelItem item, PeerProcess source) =>
                SenderGuard.WhyRefused(Catalog.Current, group, item, source),
            _settings.ElectionTimeout / 2,
            _settings.Clock,
            _settings.Metrics,
            _settings.Logger
        )
        {
            IsDeadAt = _members.IsDeadAt,
        };

    private CatalogFollower NewFollower()
    {
        CatalogMaintenance? upkeep = null;
        SiloSplits? splits = null;
        if (!_settings.HasFixedSilos)
        {
            upkeep = new(_settings, Control, Roster, _members, Channels);
            splits = Splits;
        }

        return new(
            _settings,
            Record,
            Catalog,
            Groups,
            Floor,
            Registration,
            _restored,
            _highWaterMarks,
            _keeper,
            new CommandSkipper(_settings, _store, Groups, _keeper, Control, Progress),
            upkeep,
            new FamilyCreator(_settings, Control, Roster, Progress),
            splits,
            Progress
        );
    }

    private async Task FollowAsync()
    {
        var stopping = _stopping.Token;
        try
        {
            if (Record.Genesis is null)
            {
                await Join.RunAsync(stopping);
                await OpenGroupsAsync(stopping);
                OpenChannels();
            }

            await _follower.RunAsync(stopping);
        }
        catch (Exception exception)
            when (stopping.IsCancellationRequested
                && exception is OperationCanceledException or LogStoreException or ObjectDisposedException
            )
        {
            // The silo stops. If its disk hangs, it has closed the stores without waiting for this round.
        }
        catch (Exception exception)
        {
            // Open groups keep working, but no new groups are opened. Only a restart helps, so status and log show the
            // failure.
            Progress.WaitsFor = Progress.Failure = $"it has stopped following the catalog: {exception.Message}";
            LogFollowingFailed(_settings.Logger, _settings.Silo, exception);
        }
    }

    // Returns why the settings do not fit the stored groups. A silo that has just joined has none.
    private async Task<string?> OpenGroupsAsync(CancellationToken cancellationToken)
    {
        Channels.RestoredCopies.Load(Record.Value.Copies.HighWaterMarks);
        await _restored.OpenAsync();
        _keeper.OpenControlGroup();
        if (await _keeper.OpenOthersAsync(cancellationToken) is { } refusal)
        {
            return refusal;
        }

        _restored.StopVoidReplicas();
        Registration.HadReplicas = Groups.Replicas.Any();
        return null;
    }

    /// <summary>Opens the channels to the cluster's silos.</summary>
    internal void OpenChannels()
    {
        // Every group elects or learns its leader at a start, which tells an operator nothing.
        var settled = Deadline.After(StartLogPolicy.Limit, _settings.Time);
        Shared.ElectionLevel = () => settled.HasPassed ? LogLevel.Information : LogLevel.Debug;
        Join.CompareInitialSilos();
        var genesis = Record.Value.Genesis;
        var incarnation = _store.Identity;
        var settings = new ChannelSettings
        {
            Header = new ChannelHeader(
                ChannelCodec.ProtocolVersion,
                genesis.Incarnation,
                _settings.Silo,
                incarnation.StoreId,
                incarnation.OpenCounter,
                Guid.Empty,
                0,
                0,
                0
            )
            {
                FromAddress = _settings.Address,
                FromProcess = _settings.Process,
                FromRegistered = Record.Value.Registered,
            },
            Deadline = _settings.ElectionTimeout / 2,
            BeatInterval = _settings.TickInterval,
            ReceiptTicks = _settings.ReceiptTicks,
            MaxBatchBytes = _settings.MaxEntryBytes,
            MaxFrameBytes = _settings.MaxFrameBytes,
            WindowBytes = _settings.WindowBytes,
            Log = () => _restored.Sequences,
            Load = () => Load.Own,
            OnShortOf = _restored.OnShortOf,
            HasAddress = peer => _members.Find(peer) is not null,
            Neighbors = () => Groups.Neighbors,
            IsEarlierCopy = (peer, store, registered) =>
                Catalog.Current?.BindingOf(peer) is { } binding
                && SenderGuard.IsEarlierCopy(binding, store, registered),
            Metrics = _settings.Metrics,
        };
        Channels.Open(settings, _transport, _scheduler, genesis.Silos.Select(binding => binding.Silo));
        Progress.WaitsFor = "the meta group has no leader yet, or has not created the family";
    }

    private Task BalanceAsync(LeaderBalancer balancer) =>
        RoundLoop.RunAsync(
            _settings.LeaderBalancingInterval!.Value,
            _settings.Time,
            balancer.RunAsync,
            exception => RoundLoop.LogFailed(_settings.Logger, _settings.Silo, "asking for leaders", exception),
            _stopping.Token
        );

    private void OnSlot(int slot)
    {
        Groups.Tick(slot);
        if (slot == 0)
        {
            var status = Disk.Status;
            Load.Watch(status, Admission.IsCrowded);
            Admission.OnTick(Load.IsAnyInDebt);
            Disk.Watch(status);
            Compactor.OnTick(status);
            Shared.Snapshots.OnTick(
                status,
                _settings.Clock.Now,
                status.LiveBytes > LogBudget.TotalOf(_settings, status)
            );
            Router.WatchSilos(Channels);
            Channels.PostTick();
            Exit.FailCallsWithoutMajority();
            _placement.OnTick();
            Ticked?.Invoke();
        }
    }

    private SiloSettings ShareSettings() =>
        new()
        {
            Name = _settings.Silo,
            Errors = _settings.Errors,
            Incarnation = _store.Identity,
            Store = _store,
            StateStore = _states,
            MaxReads = _settings.MaxWaiting,
            MaxAnswerBytes = _settings.MaxRequestBytes,
            MaxFrameBytes = _settings.MaxFrameBytes,
            TailEntries = _settings.TailEntries,
            Snapshots = new SnapshotTraffic(_settings.MaxSnapshots, _settings.SnapshotBytesPerSecond)
            {
                MaxPartBytes = SnapshotTransfer.LargestPart(_settings.MaxFrameBytes),
                ReadsAhead = true,
            },
            ReadTimeoutTicks = _settings.ElectionTicks,
            LostReadTicks = (long)(
                _settings.Families.Values.Select(family => family.RequestTimeout).Append(_settings.RequestTimeout).Max()
                / _settings.TickInterval
            ),
            MayLead = Successors.CanLead,
            IsAlive = Channels.IsAlive,
            OnEntriesLost = (group, replica, evidence) => _restored.OnEntriesLost(group, replica, evidence),
            SleepAfterTicks = _settings.SleepAfterTicks,
            GivesHints = _settings.GivesHints,
            AnyLeadsFirst = _settings.AnyLeadsFirst,
            Stopping = _stopping.Token,
            Metrics = _settings.Metrics,
        };

    private LeaderBalancer NewBalancer(TimeSpan interval)
    {
        var preferred = new PreferredLeaderGroups(
            _settings,
            Catalog,
            Groups,
            Channels,
            Peers,
            _stalls,
            Load.Gathering,
            () =>
                IsInService
                && Progress is { Refusal: null, Damage: null }
                && !Disk.IsStalled
                && !Load.IsBehind
                && !Links.HasCuts
                && !Links.IsAvoided
                && !(Catalog.Current?.PausedUntil > _settings.Time.GetUtcNow())
        );
        return new LeaderBalancer(preferred, _settings.Clock, interval);
    }

    private RaftConfig NewNode(string family) =>
        _settings.Node(family) with
        {
            AsyncStorageWrites = true,
            VoteRequestsWaitForDisk = true,
            ExplainRefusals = true,
            LeaveJointAfterTransfer = true,
            StepDownOnRemoval = true,
            DisableProposalForwarding = true,
            RefuseConfChanges = true,
            CoalesceAppends = true,
            GatherReads = true,
            ReadRequestsConfirm = true,

            // The meta group announces commits at once: silos act on the catalog when their replica applies it.
            DeferCommitNews = !string.Equals(family, CatalogGroups.MetaId.Name, StringComparison.Ordinal),
        };

    private GroupClientSettings NewClientSettings(string family) =>
        new()
        {
            Silo = _settings.Silo,
            Errors = _settings.Errors,
            Budget = _settings.TimeoutOf(family),
            CallerTimeout = new[] { _settings.ResponseTimeout, _settings.TimeoutOf(family) }.Max(),
            ResendAfter = _settings.ElectionTimeout,
            RetryAfter = _settings.TickInterval,
            MaxBatchBytes = _settings.MaxEntryBytes,
            MaxRequestBytes = _settings.MaxRequestBytes,
            MaxWaiting = _settings.MaxWaitingOf(family),
            Admission = family == CatalogGroups.MetaId.Name ? null : Admission,
            Calls = family == CatalogGroups.MetaId.Name ? null : _calls,
            Latencies = family == CatalogGroups.MetaId.Name ? null : Load.Callers.Latencies,
            EntryFormatOf = family == CatalogGroups.MetaId.Name ? MetaCodec.EntryFormatOf : null,
            FirstRequest = ReplicaFactory.RandomNumber() >> 1,
            Metrics = _settings.Metrics,
        };

    // Cancelling also runs callbacks of backing storages' drivers, which may wait for their database, or throw.
    private async Task CancelAsync()
    {
        try
        {
            await _stopping.CancelAsync();
        }
        catch (Exception exception)
        {
            LogCancellationFailed(_settings.Logger, _settings.Silo, exception);
        }
    }

    private Task<bool> WithinAsync(Task task, TimeSpan limit) =>
        task.CompletesWithinAsync(limit, _settings.Time, CancellationToken.None);

    [LoggerMessage(
        EventId = (int)RaftEvent.HostOpened,
        Level = LogLevel.Information,
        Message = "Raft on {Silo}: {Place}. Store {Store} is open, {Groups} groups are known, {Replicas} have a replica here."
    )]
    private static partial void LogOpened(
        ILogger logger,
        string silo,
        string place,
        StoreIdentity store,
        int groups,
        int replicas
    );

    [LoggerMessage(
        EventId = (int)RaftEvent.HostClosed,
        Level = LogLevel.Information,
        Message = "Raft on {Silo}: store is closed."
    )]
    private static partial void LogClosed(ILogger logger, string silo);

    [LoggerMessage(
        EventId = (int)RaftEvent.CancellationFailed,
        Level = LogLevel.Error,
        Message = "Raft on {Silo}: something that was under way threw when the silo's stop cancelled it; the silo "
            + "closes all the same."
    )]
    private static partial void LogCancellationFailed(ILogger logger, string silo, Exception exception);

    [LoggerMessage(
        EventId = (int)RaftEvent.FollowingFailed,
        Level = LogLevel.Critical,
        Message = "Raft on {Silo}: has stopped following the catalog; restart the silo."
    )]
    private static partial void LogFollowingFailed(ILogger logger, string silo, Exception exception);
}

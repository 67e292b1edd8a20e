using Google.Protobuf;
using Microsoft.Extensions.Logging;
using Orleans.Raft.Cluster;
using Orleans.Raft.Core;
using Orleans.Raft.Replication;
using Orleans.Raft.Wire;

namespace Orleans.Raft.Storage.Clustering;

/// <summary>
/// A voter: this silo's replica of the control group that holds the membership table. It uses TCP and a separate
/// directory, since it must run before Orleans does. Serves the silos and clients that ask for the table. A spare runs
/// the same without a replica, and passes requests on.
/// </summary>
internal sealed partial class Voter : ILocalVoter, ITransportHandler
{
    // Most batches queued for the channels; further batches are dropped, as on any network.
    private const int MaxQueued = 4096;

    // Most entries by which the table may lag for a read that asks no majority.
    private const int MaxLag = 8;

    // Covers the time from a silo's read to its write: a round trip and an fsync. Kept short, since a stopping silo
    // waits for two seconds in all.
    private static readonly TimeSpan WriterTurn = TimeSpan.FromSeconds(0.5);
    private static readonly TimeSpan BetweenSteps = TimeSpan.FromMilliseconds(100);

    private readonly VoterSettings _settings;
    private readonly ILogStore _store;
    private readonly VoterDirectory _voters;
    private readonly TimeProvider _time;
    private readonly SummarizingLogger _logger;
    private readonly RaftSilo _silo;
    private readonly RaftSiloSettings _siloSettings;
    private readonly TableWriterQueue _turns;
    private readonly SerialScheduler _channels;
    private readonly Listener _listener;
    private readonly CancellationTokenSource _stopping = new();
    private readonly ClusteringNode _node;
    private volatile TableMachine? _machine;
    private volatile string _address;
    private volatile string? _unreachable;
    private Task _planning = Task.CompletedTask;
    private int _queued;

    private Voter(
        VoterSettings settings,
        ILogStore store,
        IStateStore states,
        ClusteringNode node,
        ILoggerFactory loggers
    )
    {
        _settings = settings;
        _store = store;
        _voters = node.Links;
        _time = node.Time;
        _node = node;
        _address = settings.Process.Voters.GetValueOrDefault(Name, "");
        _logger = new(loggers.CreateLogger<Voter>(), _time, RepeatingEvents.Subjects, RepeatingEvents.Contains);
        _listener = new Listener(node.Handshake, this, settings.ServerTls, _time, loggers.CreateLogger<Listener>())
        {
            Network = settings.Process.Network,
            Security = settings.Process.Security,
        };
        _turns = new TableWriterQueue(WriterTurn, _time);
        _channels = new SerialScheduler(failure => LogFailed(failure, Name));
        _siloSettings = NewSettings(settings, node, _logger) with { ControlMachine = NewMachine };
        var groups = new GroupRegistry(_time, _siloSettings.Errors);
        var progress = new SiloJoinProgress { Renewal = settings.Renewal };
        var members = new VoterMembers(node);
        _silo = new RaftSilo(
            _siloSettings,
            store,
            states,
            members,
            members,
            members,
            groups,
            new GroupFinder(_siloSettings, groups, progress),
            progress
        );
        Pilot = new VoterAutopilot(settings, _siloSettings, _silo, node);
    }

    /// <inheritdoc/>
    public string Name => _settings.Process.Name;

    /// <summary>What this voter says of itself to others.</summary>
    public PeerIdentity Self =>
        new(
            Name,
            _store.Identity.StoreId,
            _store.Identity.OpenCounter,
            _silo.Record.Genesis?.Incarnation ?? default,
            _siloSettings.Process,
            _address
        );

    /// <summary>Its part in deciding which silos vote.</summary>
    public VoterAutopilot Pilot { get; }

    /// <inheritdoc/>
    public ReadOnlyMemory<byte> Addresses => HasLeader && Table is { } table ? _voters.EncodeAddresses(table) : default;

    /// <inheritdoc/>
    public bool IsSpare =>
        Replica is null && _silo.Progress.IsSettled && Placement?.StayingOn(_siloSettings.Silo) is null;

    /// <summary>Why it takes no part; empty while it does, or is a spare.</summary>
    public string Finding
    {
        get
        {
            if (_silo.Progress is { Refusal: null, Restoring: { } restoring })
            {
                return restoring;
            }

            if (Replica is { Fault: { } fault })
            {
                return $"Voter {Name} of the clustering group has stopped: {fault}";
            }

            if ((_silo.Progress.Refusal ?? _unreachable) is { } obstacle)
            {
                return obstacle;
            }

            if (HasLeader || IsSpare)
            {
                return "";
            }

            if (_voters.All.Select(static link => link.Refusal).OfType<string>().FirstOrDefault() is { } refusal)
            {
                return refusal;
            }

            if (Replica is not null)
            {
                return "";
            }

            return _silo.Registration.IsDone ? "it has only just joined the voters' group" : _silo.Progress.WaitsFor;
        }
    }

    /// <inheritdoc/>
    public string? OtherCluster => _machine?.OtherCluster;

    /// <summary>Whether it votes and knows a leader.</summary>
    public bool HasLeader => Replica?.WhyNotReady(long.MaxValue) is null && Replica is not null;

    /// <inheritdoc/>
    public bool IsReadyHere => HasLeader;

    /// <summary>Whether it leads the group.</summary>
    public bool IsLeader => Replica is { IsLeader: true };

    /// <summary>The table as applied here; null while this silo has no replica of the group.</summary>
    public TableView? Table => Replica is null ? null : _machine?.View;

    private Replica? Replica => _silo.Groups.ReplicaOf(CatalogGroups.MetaId);

    private GroupPlacement? Placement => _silo.Catalog.Current?.PlacementOf(CatalogGroups.MetaId);

    /// <summary>Connections of other processes that are open.</summary>
    public int ConnectionCount => _listener.ConnectionCount;

    /// <summary>Ends when the table has judged this start, the directory is refused, or the voter stops.</summary>
    public Task Announcing { get; private set; } = Task.CompletedTask;

    /// <inheritdoc/>
    public string? Damage => _silo.Progress.Damage;

    /// <inheritdoc cref="DataDirectoryMonitor.Renewable"/>
    public Task<string> Renewable => _silo.Audit.Directory.Renewable;

    /// <inheritdoc/>
    public Task<VoterOpener> Successor { get; set; } = new TaskCompletionSource<VoterOpener>().Task;

    /// <summary>How a process opens its voter; null where it has none.</summary>
    /// <param name="settings">The voter's settings; null in a silo that does not vote.</param>
    /// <param name="stores">Opens the log.</param>
    /// <param name="stateStores">Opens the saved states.</param>
    /// <param name="loggers">For the logs of voter and listener.</param>
    public static VoterOpener? Opener(
        VoterSettings? settings,
        ILogStoreFactory stores,
        IStateStoreFactory stateStores,
        ILoggerFactory loggers
    )
    {
        if (settings is null)
        {
            return null;
        }

        // A voter that the list does not name is about to lose its vote, and needs no new directory.
        if (settings.Listen is not null && stores is IDataDirectories engine && ReferenceEquals(engine, stateStores))
        {
            settings = settings with
            {
                Files = engine.At(new(settings.Directory, settings.ServiceId, settings.Process.Name)),
            };
        }

        return new VoterDirectoryRenewal(
            settings,
            (own, node, token) => OpenAsync(own, stores, stateStores, node, loggers, token),
            loggers
        ).OpenAsync;
    }

    /// <summary>Opens a voter's directory. The voter takes no part before <see cref="Start"/>.</summary>
    /// <exception cref="InvalidOperationException">The directory must not be used.</exception>
    private static async Task<Voter> OpenAsync(
        VoterSettings settings,
        ILogStoreFactory stores,
        IStateStoreFactory stateStores,
        ClusteringNode node,
        ILoggerFactory loggers,
        CancellationToken cancellationToken
    )
    {
        var directory = new LogStoreSettings(settings.Directory, settings.ServiceId, settings.Process.Name)
        {
            IsSmall = true,
        };
        var store = await stores.OpenAsync(directory, cancellationToken).ConfigureAwait(false);
        IStateStore? states = null;
        try
        {
            PreviewDirectory.RequireConvertible(store, settings);
            states = await stateStores.OpenAsync(directory, store, cancellationToken).ConfigureAwait(false);
            await PreviewTable
                .ConvertAsync(store, states, settings.Process.Cluster, cancellationToken)
                .ConfigureAwait(false);
            var voter = new Voter(settings, store, states, node, loggers);
            if (await voter._silo.OpenAsync(cancellationToken).ConfigureAwait(false) is { } reason)
            {
                throw new InvalidOperationException(reason);
            }

            var hasCluster = voter._silo.Record.Genesis is not null;
            return settings.Process.Security?.State.Attach(settings.Directory, hasCluster) is { } closed
                ? throw new OrleansConfigurationException(closed)
                : voter;
        }
        catch
        {
            if (states is not null)
            {
                await states.DisposeAsync().ConfigureAwait(false);
            }

            await store.DisposeAsync().ConfigureAwait(false);
            throw;
        }
    }

    /// <inheritdoc/>
    public void Listen() => _settings.StartListening(_listener, _settings.Listen!);

    /// <inheritdoc/>
    public void Start()
    {
        // The saved state may name voters that the configuration lacks, and without links to them no entry commits.
        _voters.Learn(Table?.Voters.Values ?? []);
        _silo.StartReplicas(_channels);
        _silo.Start();
        _silo.IsInService = true;
        Announcing = Task.Run(AnnounceAsync);
        _planning = Pilot.RunAsync(_stopping.Token);
    }

    /// <inheritdoc/>
    public async ValueTask DisposeAsync()
    {
        await _stopping.CancelAsync().ConfigureAwait(false);
        await Task.WhenAll(Announcing, _planning).ConfigureAwait(false);
        await _silo.Exit.HandOverAsync(CancellationToken.None).ConfigureAwait(false);
        try
        {
            await _silo.CloseAsync().ConfigureAwait(false);
        }
        finally
        {
            // Frees the port even if the store can't be closed.
            await _listener.DisposeAsync().ConfigureAwait(false);
        }

        _stopping.Dispose();
        _logger.Dispose();
    }

    /// <inheritdoc/>
    public string? Admit(PeerIdentity peer)
    {
        var mine = Self.Incarnation;
        if (mine != Guid.Empty && peer.Incarnation != Guid.Empty && peer.Incarnation != mine)
        {
            return $"it belongs to group {peer.Incarnation}, this voter to {mine}; two clusters of one name were "
                + "created, and both may be in use. Correct the addresses in Voters, and give each cluster its own "
                + "ClusterId and Secret.";
        }

        if (!peer.IsVoter)
        {
            return null;
        }

        if (peer.Store == _store.Identity.StoreId)
        {
            return $"it has this voter's own store {peer.Store:N}: the data directory was copied. Empty the copy.";
        }

        if (
            _voters.LinkTo(peer.Silo)?.Peer is { } live
            && live.Store == peer.Store
            && live.OpenCounter < peer.OpenCounter
        )
        {
            // After a power cut the old connection times out within seconds; the new process dials until then.
            return $"opening {live.OpenCounter} of store {peer.Store:N} still answers at its address, this is "
                + $"{peer.OpenCounter}: its directory was copied, or it has only just ended.";
        }

        if (
            Table?.Voters.Values.FirstOrDefault(voter => voter.Store == peer.Store) is { } last
            && last.IsAheadOf(peer.OpenCounter, peer.Process)
        )
        {
            return $"store {peer.Store:N} has been started {last.OpenCounter} times, but counts only "
                + $"{peer.OpenCounter} starts: its directory was restored or copied. Empty its folder clustering.";
        }

        _voters.OnConnected(peer);
        return null;
    }

    /// <inheritdoc/>
    public void OnBatch(PeerIdentity peer, ReadOnlyMemory<byte> body)
    {
        if (!peer.IsVoter)
        {
            throw new TransportException($"{peer} has no store, and sends a message of the group.");
        }

        _voters.OnHeard(peer.Silo);

        // Two processes have the same name. Drops the batch of the process that the link does not lead to: its
        // handshakes would break the channel to the other.
        if (_voters.LinkTo(peer.Silo) is { Peer: { } live } link && live.Store != peer.Store)
        {
            // If the sender has the bound store, the link reached the wrong process while the voter was away, and would
            // never leave it by itself.
            var bound = _silo.Catalog.Current?.BindingOf(peer.Silo.ToLowerInvariant());
            if (bound?.Store == peer.Store && peer.Address != live.Address)
            {
                link.MoveTo(peer.Address);
            }

            return;
        }

        if (Interlocked.Increment(ref _queued) > MaxQueued)
        {
            Interlocked.Decrement(ref _queued);
            return;
        }

        _channels.Post(
            static state =>
            {
                var (voter, batch) = ((Voter, byte[]))state!;
                Interlocked.Decrement(ref voter._queued);
                voter._silo.Channels.Receive(batch);
            },
            (this, body.ToArray())
        );
    }

    /// <inheritdoc/>
    public Task<Answer> AskAsync(FrameKind kind, ReadOnlyMemory<byte> body, CancellationToken cancellationToken) =>
        AnswerAsync(Self, kind, body, cancellationToken);

    /// <inheritdoc/>
    public async Task<Answer> AnswerAsync(
        PeerIdentity peer,
        FrameKind kind,
        ReadOnlyMemory<byte> body,
        CancellationToken cancellationToken
    )
    {
        if (peer.IsVoter)
        {
            // A spare sends no batches, but reads the table and the catalog every second.
            _voters.OnHeard(peer.Silo);
        }

        if (kind is FrameKind.Peer)
        {
            var request = SchemaBytes.Read<PeerRequest>(body);
            var answer = await _silo.AnswerAsync(request).ConfigureAwait(false);
            return Answer.Ok(answer.ToByteArray());
        }

        if (_stopping.IsCancellationRequested || !_silo.Groups.TryFind(CatalogGroups.MetaId, out var group))
        {
            return Answer.NotReady(
                _stopping.IsCancellationRequested ? "the silo is stopping" : _silo.Progress.WaitsFor
            );
        }

        try
        {
            return kind switch
            {
                FrameKind.Read => await ReadAsync(group, body, cancellationToken).ConfigureAwait(false),
                FrameKind.Submit => await ChangeAsync(peer, group, body, cancellationToken).ConfigureAwait(false),
                FrameKind.Replace => FindLeader(group)
                    ?? await ReplaceAsync(VoterBinding.Decode(body), cancellationToken).ConfigureAwait(false),
                _ => throw new TransportException(
                    $"A request of kind {(int)kind} is not known here; upgrade this voter."
                ),
            };
        }
        catch (TableUnavailableException unavailable)
        {
            return Answer.Busy(unavailable.Message);
        }
    }

    private async Task<Answer> ReadAsync(
        GroupRuntime group,
        ReadOnlyMemory<byte> body,
        CancellationToken cancellationToken
    )
    {
        var mode = body.IsEmpty ? ReadMode.Linearizable : (ReadMode)body.Span[0];
        if (mode is ReadMode.Local or ReadMode.LocalAlone && Table is { } table)
        {
            return mode is ReadMode.LocalAlone || Replica?.WhyNotReady(MaxLag) is null
                ? Answer.Ok(table.Encode())
                : Answer.NotReady($"{Name} knows no leader, or has not caught up");
        }

        if (mode is ReadMode.Spares)
        {
            return FindLeader(group) ?? Pilot.ListSpares();
        }

        if (body.Length is > 1 and <= SchemaBytes.MaxTextBytes)
        {
            // All writers take their turns at the same voter: the leader.
            if (FindLeader(group) is { } elsewhere)
            {
                return elsewhere;
            }

            var writer = System.Text.Encoding.UTF8.GetString(body.Span[1..]);
            await _turns.WaitAsync(writer, cancellationToken).ConfigureAwait(false);
        }

        // On a voter without a replica, the group's client asks the voters that have one.
        var read = await group.Client.ReadAsync(TableMachine.TableQuery, cancellationToken).ConfigureAwait(false);
        return Answer.Ok(read);
    }

    // Null if this voter leads; else the answer that redirects to the leader, or says that there is none.
    private Answer? FindLeader(GroupRuntime group)
    {
        if (IsLeader)
        {
            return null;
        }

        var leader = group.Descriptor.SiloOf(group.Client.Leader);
        return leader is null || leader == _siloSettings.Silo
            ? Answer.Busy("the group has no leader")
            : new Answer(AnswerStatus.NotLeader) { Leader = leader };
    }

    private static async Task<Answer> ChangeAsync(
        PeerIdentity peer,
        GroupRuntime group,
        ReadOnlyMemory<byte> body,
        CancellationToken cancellationToken
    )
    {
        var command = TableCommand.Decode(body);
        if (command.Kind is TableCommandKind.VoterStarted or TableCommandKind.OpenSession || command.Session != 0)
        {
            throw new TransportException($"{peer} may not submit {command.Kind}.");
        }

        if (command.Row is { } row && !TableMapping.IsReadable(row))
        {
            throw new TransportException($"{peer} submits a row with an invalid silo address: '{row.Silo}'.");
        }

        var proposal = TableMachine.Wrap(body.Span);
        return Answer.Ok(await group.Client.ProposeAsync(proposal, cancellationToken).ConfigureAwait(false));
    }

    // One step of replacing a voter; the client asks again until the replacement is done. Runs on the leader: the
    // newcomer has to find the leader, and does so when the leader dials it.
    private async Task<Answer> ReplaceAsync(VoterBinding request, CancellationToken cancellationToken)
    {
        var catalog = await _silo.Control.ReadAsync(cancellationToken).ConfigureAwait(false);
        var placement = catalog.PlacementOf(CatalogGroups.MetaId)!;
        var newcomer = request.Key;
        var old = placement.Replicas.FirstOrDefault(placed => placed.Replica == request.Replica);
        if (old is { IsLeaving: true } && !placement.IsOn(newcomer))
        {
            return Answer.Refused(
                $"{old.Silo} is being replaced already. If its successor is lost, replace that one by {request.Name}; "
                    + $"the latest newcomer is {placement.Replicas[^1].Silo}"
            );
        }

        if (old is null && placement.Replicas.All(static placed => !placed.IsLeaving))
        {
            return placement.IsOn(newcomer)
                ? Answer.Ok()
                : Answer.Refused($"replica {request.Replica} is none of the voters");
        }

        if (old is null || old.IsLeaving)
        {
            return Answer.Busy($"{request.Name} takes the place of replica {request.Replica}");
        }

        _voters.Learn([request]);
        _voters.OnHeard(request.Name);
        if (await _silo.Peers.AskBootstrapAsync(newcomer).ConfigureAwait(false) is not { } answer)
        {
            return Answer.Busy(VoterReplacementWait.DescribeSilence(request.Name, _voters.LinkTo(newcomer)?.Failure));
        }

        var store = answer.Store.ToIdentity();
        var isSameName = old.Silo == newcomer;
        if (isSameName && store == old.Store)
        {
            return Answer.Refused($"{request.Name} is alive and has the store that votes");
        }

        if (!isSameName && catalog.BindingOf(newcomer) is null)
        {
            return Answer.Busy($"{request.Name} has not registered yet");
        }

        MetaCommand command = isSameName
            ? new MetaCommand.Announce(new SiloBinding(default, newcomer, store, 0, default), old.Store)
            : new MetaCommand.Move
            {
                Changes = [new PlacementChange(CatalogGroups.MetaId, [newcomer], [old.Silo])],

                // The group's feature level follows the voters that are in service.
                Retire = old.Silo,
                Admit = newcomer,
            };
        var (isDecided, refusal) = await _silo
            .Control.TryProposeAsync(command, cancellationToken)
            .ConfigureAwait(false);
        if (refusal is not null && isSameName)
        {
            // The newcomer may have registered since the catalog was read, which begins the same replacement.
            catalog = await _silo.Control.ReadAsync(cancellationToken).ConfigureAwait(false);
            if (catalog.BindingOf(newcomer)?.Store == store)
            {
                refusal = null;
            }
        }

        if (refusal is not null)
        {
            return Answer.Refused(refusal);
        }

        if (isDecided)
        {
            return Answer.Busy("the voter is being replaced");
        }

        return Answer.Busy("the group has not answered in time");
    }

    // Records this voter's address and silo in the table, which ends the rows of the voter's earlier processes.
    private async Task AnnounceAsync()
    {
        try
        {
            while (
                !_stopping.IsCancellationRequested && !(TryListen() && await TryAnnounceAsync().ConfigureAwait(false))
            )
            {
                await Task.Delay(BetweenSteps, _time, _stopping.Token).ConfigureAwait(false);
            }
        }
        catch (OperationCanceledException)
        {
            // The voter stopped before the start was recorded; its next start makes up for that.
        }
    }

    // A voter that its list no longer names listens at the address that it announced last. True once it listens.
    private bool TryListen()
    {
        if (_address.Length > 0)
        {
            return true;
        }

        var own = new[] { _node.LastRead, Table }
            .SelectMany(static table => table?.Voters.Values ?? [])
            .FirstOrDefault(voter => voter.Key == _siloSettings.Silo && voter.Address.Length > 0);
        try
        {
            if (own is not null)
            {
                _settings.StartListening(_listener, VoterSettings.Bind(_settings.BindAddress, own.Address));
                _address = own.Address;
                _unreachable = null;

                // Only a handshake tells the address to a spare, which has no table.
                _voters.Reconnect();
            }
        }
        catch (InvalidOperationException failure)
        {
            _unreachable = failure.Message;
        }

        return _address.Length > 0;
    }

    private TableCommand DescribeStart() =>
        new()
        {
            Kind = TableCommandKind.VoterStarted,
            Nonce = _siloSettings.Process,
            Cluster = _settings.Process.Cluster,
            Voter = new VoterBinding
            {
                Name = Name,
                Store = _store.Identity.StoreId,
                OpenCounter = _store.Identity.OpenCounter,
                Process = _siloSettings.Process,
                Address = Self.Address,
            },
            OwnSilo = _settings.Process.OwnSilo,
        };

    private async Task<bool> TryAnnounceAsync()
    {
        try
        {
            // A refusal can come with the registration or without it, so it is read afterwards.
            var isRegistered = _silo.Registration.IsDone;
            if (_silo.Progress.Refusal is not null)
            {
                // A refused directory records no start. The table judges by the counter alone: it would take an earlier
                // copy that was started often enough for the voter's latest opening, end the original's silo, and
                // refuse the original from then on.
                return true;
            }

            if (!isRegistered || !_silo.Groups.TryFind(CatalogGroups.MetaId, out var group))
            {
                return false;
            }

            // A conflict is final: the name has another store by now, or this store a later opening.
            var start = TableMachine.Wrap(DescribeStart().Encode());
            await group.Client.ProposeAsync(start, _stopping.Token).ConfigureAwait(false);
            return true;
        }
        catch (TableUnavailableException)
        {
            // No majority has answered; the caller tries again shortly.
            return false;
        }
    }

    /// <summary>The settings of the voters' group in this process, without its state machine.</summary>
    public static RaftSiloSettings NewSettings(VoterSettings settings, ClusteringNode node, ILogger logger)
    {
        var name = settings.Process.Name.ToLowerInvariant();
        return new RaftSiloSettings
        {
            Silo = name,
            Address = name,
            ServiceId = $"clustering\n{settings.Process.Cluster}",
            DataDirectory = settings.Directory,
            Files = settings.Files,
            Voters = [.. settings.Process.Voters.Keys.Select(static voter => voter.ToLowerInvariant())],
            FounderCount = settings.ReadList().Count,
            Placement = settings.Placement,
            Vote = new ClusteringVote(node),
            Errors = new TableErrors(),
            Node = _ => new RaftConfig
            {
                Id = default,
                ElectionTicks = settings.ElectionTicks,
                HeartbeatTicks = VoterSettings.HeartbeatTicks,
                PreVote = true,
                CheckQuorum = true,

                MaxSizePerMessage = 1 << 20,
                MaxInflightMessages = 64,
                MaxUncommittedSize = 16 << 20,
            },
            TickInterval = settings.Tick,
            ElectionTicks = settings.ElectionTicks,

            // This group never sleeps, so its next heartbeat can carry a receipt. That must arrive before the sender
            // probes, which it does after an eighth of the election timeout.
            ReceiptTicks = Math.Clamp(settings.ElectionTicks / 10, 1, VoterSettings.HeartbeatTicks),
            RequestTimeout = settings.RequestTimeout,
            ReplacementDelay = settings.ReplacementDelay,
            AnyLeadsFirst = true,
            HasFixedSilos = true,
            FeatureLevel = FeatureLevels.OfVoters,
            LastResort =
                "empty the clustering directories of all silos and start them together: the silos then create a "
                + "new membership table. If their other data is lost too, see 'orleans-raft status'",
            MaxWaiting = 2048,
            MaxRequestBytes = TransportLimits.MaxFrameBytes / 4,
            MaxFrameBytes = TransportLimits.MaxFrameBytes / 2,
            MaxEntryBytes = 1 << 20,
            WindowBytes = (int)TransportLimits.MaxQueuedBytes / 2,
            CompactionEntries = settings.SnapshotEntries,
            TailEntries = settings.TailEntries,
            Time = node.Time,
            Metrics = RaftMetrics.Unobserved,
            Logger = logger,
        };
    }

    private TableMachine NewMachine(MetaMachine catalog)
    {
        var machine = new TableMachine(catalog, _settings.Process.Cluster);
        machine.Changed += silo =>
        {
            _voters.Learn(machine.View.Voters.Values);
            _turns.End(silo);
        };
        _machine = machine;
        return machine;
    }

    [LoggerMessage(
        Level = LogLevel.Error,
        Message = "Clustering voter {Voter}: a message could not be processed and was dropped."
    )]
    private partial void LogFailed(Exception failure, string voter);
}

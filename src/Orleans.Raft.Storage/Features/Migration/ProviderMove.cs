using Microsoft.Extensions.Logging;
using Orleans.Raft.Cluster;
using Orleans.Raft.Replication;
using Orleans.Raft.Storage.Backup;
using Orleans.Raft.Storage.Metadata;
using Orleans.Raft.Storage.States;
using Orleans.Raft.Wire;
using Orleans.Storage;

namespace Orleans.Raft.Storage.Migration;

/// <summary>What the parts of a provider's move have in common on one silo.</summary>
/// <remarks>
/// <para>
/// A move takes a provider's states from another grain storage into Raft, or out of it, while grains use them. It moves
/// no replica. A <see cref="MoveState"/> in the catalog has its phase. <see cref="MoveManagement"/> changes it
/// for an operator, and the <see cref="MoveDriver"/> carries each phase out. <c>MovingGrainStorage</c> sends the
/// grains' calls to the storage that serves.
/// </para>
/// <para>
/// A silo may have an outdated phase, so safety does not depend on it. The groups have gates
/// (<see cref="MoveRows"/>), and the other storage has a marker (<see cref="NonRaftStorage"/>). While Raft serves,
/// <see cref="StateTransfer"/> copies each state before its first use, and the <see cref="MoveMirror"/> writes
/// each change back. Neither the other storage nor its listing is trusted: <see cref="MoveMonitor"/> notices lost
/// writes, and <see cref="MoveCheck"/> compares before the end.
/// </para>
/// </remarks>
internal sealed class ProviderMove
{
    /// <summary>The weight of the work on one state for the pacer.</summary>
    public const double StateWeight = 1.0 / MovePass.DefaultParallelism;

    /// <summary>Failures that have gone on for so long are reported in the health status.</summary>
    public static readonly TimeSpan StuckLimit = TimeSpan.FromSeconds(10);

    private static readonly TimeSpan RefreshInterval = TimeSpan.FromMilliseconds(250);

    private readonly MoveParts _parts;
    private readonly IFeatureHost _host;
    private Task _refresh = Task.CompletedTask;
    private volatile bool _isKnownEmpty;
    private StorageProbe? _probe;
    private int _openCalls;

    public ProviderMove(string provider, IMoveOptions options, MoveParts parts)
    {
        _parts = parts;
        _host = parts.Host;
        Provider = provider;
        Options = options;
        Declared = options.Move!;
        Other = new(Declared.OtherProvider, parts.Other, provider, Time);
        Groups = new(Router);
        Traces = new(provider);
        Inserts = new(this);
        Monitor = new(this);
        Held = new(this, parts.Contexts);
        Transfer = new(this, parts.Activators);
    }

    public string Provider { get; }

    public IMoveOptions Options { get; }

    public RaftMove Declared { get; }

    public GroupRouter Router => _parts.Router;

    public StateSerializers Serializers => _parts.Serializers;

    public ICheckedSerializer Foreign => _parts.Foreign;

    public ClusterMetadataStore MetadataStore => _parts.MetadataStore;

    public ILogger Logger => _parts.Logger;

    public NonRaftStorage Other { get; }

    public MoveGroups Groups { get; }

    public StateTypeResolver Classes => _parts.Classes;

    public ReadTraces Traces { get; }

    public MirrorInsertGate Inserts { get; }

    public MoveMonitor Monitor { get; }

    public OutstandingETags Held { get; }

    public StateTransfer Transfer { get; }

    /// <summary>This silo's name.</summary>
    public string Silo => _host.Silo;

    /// <summary>Whether this silo is the one that carries the phases out.</summary>
    public bool IsDriver => _host.LeadsControlGroup;

    /// <summary>The provider's groups; null while they do not exist.</summary>
    public CatalogFamily? Family => _host.Catalog?.FamilyOf(Provider);

    /// <summary>This silo's replicas that lead one of those groups.</summary>
    public IFeatureHost Host => _host;

    public Pacer Pacer => _host.Pacer;

    public MovePeers Peers => field ??= new(Provider, _host.Peers);

    public TimeProvider Time => _host.Time;

    /// <summary>The move state as this silo knows it. Before the first move, the declaration says which storage serves.</summary>
    public MoveState State => StateIn(_host.IsOpen ? MetadataStore.Known : new());

    /// <summary>Whether <see cref="RequireEmptyAsync"/> has passed on this silo.</summary>
    public bool IsKnownEmpty => _isKnownEmpty;

    /// <summary>Whether this silo has calls of the other storage under way, for grains or for the mirror.</summary>
    public bool HasOpenCalls => Volatile.Read(ref _openCalls) > 0;

    /// <summary>Which ids the other storage gives one row. This silo finds that out once.</summary>
    public Task<KeyCollisionKinds> FindFoldingAsync(CancellationToken cancellationToken) =>
        LazyInitializer
            .EnsureInitialized(ref _probe, () => new(this, $"rules-{Silo}"))
            .FindFoldingAsync(cancellationToken);

    /// <inheritdoc cref="MoveParts.StoragesOf"/>
    public IGrainStorage[] StoragesOf(string name) => _parts.StoragesOf(name);

    /// <summary>Yields to callers after the work on one state, which began at a timestamp.</summary>
    public Task RestAsync(long began, Func<bool>? isUrgent, CancellationToken cancellationToken) =>
        Pacer.RestAsync(Time.GetElapsedTime(began), StateWeight, isUrgent, cancellationToken);

    /// <summary>Records a failed call of a grain, for the health check.</summary>
    public void OnFailed(TimeSpan waited, string error) => _host.Groups.OnFailed(Provider, waited, error);

    public void CountOpenCalls(int change) => Interlocked.Add(ref _openCalls, change);

    /// <summary>The move state as decided by now.</summary>
    public async Task<MoveState> ReadMoveStateAsync(CancellationToken cancellationToken) =>
        StateIn(await MetadataStore.ReadAsync(cancellationToken));

    /// <summary>Replaces the move state if it is still the given one. Returns whether it has reached the new epoch.</summary>
    public async Task<bool> TryChangeAsync(MoveState from, MoveState to, CancellationToken cancellationToken)
    {
        // Recording the declaration changes nothing that a command has checked.
        var now = await UpdateAsync(
            moveState =>
                moveState == from || (moveState.Epoch == 0 && moveState with { Incarnation = 0 } == from)
                    ? to
                    : moveState,
            cancellationToken
        );
        return now.Epoch > to.Epoch || (now.Epoch == to.Epoch && now.Phase == to.Phase);
    }

    /// <summary>Changes the move state atomically, and returns it. The function must leave its own result as it is.</summary>
    public async Task<MoveState> UpdateAsync(Func<MoveState, MoveState> change, CancellationToken cancellationToken)
    {
        var (metadata, _) = await MetadataStore.ChangeAsync(
            all =>
            {
                var now = StateIn(all);
                var next = change(now);
                return next == now ? all : all.WithMove(Provider, next);
            },
            cancellationToken
        );
        return StateIn(metadata);
    }

    /// <summary>
    /// Records a move in that has not started, and closes the groups, so that a silo without the declaration serves no empty
    /// states. False if the cluster is not ready for that.
    /// </summary>
    public async Task<bool> TryRecordAsync(CancellationToken cancellationToken)
    {
        if (
            !_host.IsOpen
            || !MetadataStore.HasCatalog
            || MetadataStore.WhyClosed is not null
            || Family is not { } family
        )
        {
            return false;
        }

        await RequireEmptyAsync(cancellationToken);
        var moveState = await UpdateAsync(
            now => now.Epoch == 0 ? now with { Incarnation = family.Incarnation } : now,
            cancellationToken
        );
        if (moveState.Epoch == 0)
        {
            await Groups.SetAsync(MoveGroups.GateOf(moveState, MoveStage.Closed), cancellationToken);
        }

        return true;
    }

    /// <summary>Begins to read the move state, for calls that wait. If that fails, a later pause of theirs begins it again.</summary>
    public void Refresh()
    {
        if (_refresh.IsCompleted)
        {
            (_refresh = Task.Run(ReadAfterPauseAsync)).Ignore();
        }

        async Task ReadAfterPauseAsync()
        {
            await Task.Delay(RefreshInterval, Time);
            await ReadMoveStateAsync(CancellationToken.None);
        }
    }

    /// <summary>The states that the application lists for the other storage.</summary>
    public IAsyncEnumerable<RaftStateId> ListAsync(CancellationToken cancellationToken)
    {
        var listing = Declared
            .List(new RaftMoveContext(_parts.ListingServices, _parts.ServiceId, this), cancellationToken)
            .Where(static id => id.StateName != NonRaftStorage.MarkerName)
            .Select(Resolve)
            .Select(RestoreCheckedAsync)
            .Where(id => Declared.OwnerRuleOf(id)?.Invoke(id.GrainId) is not false);
        return Declared.IsOutward
            ? new CollidingRows(this, new(this, "listing")).ExceptOwnAsync(listing, cancellationToken)
            : listing;
    }

    /// <summary>The state that an id from a text means. A grain type may contain slashes.</summary>
    public RaftStateId Resolve(RaftStateId id) => id with { GrainId = _parts.Texts.Restore(id.GrainId) };

    /// <summary>Requires that a provider which has never moved is empty, since its states would be hidden and then lost.</summary>
    public async Task RequireEmptyAsync(CancellationToken cancellationToken)
    {
        // The move state is read afterwards, because a move that this silo does not know of yet has states too.
        if (
            await FamilyMetadata.FindStatesAsync(Router, cancellationToken) is not []
            && (await ReadMoveStateAsync(cancellationToken)).Epoch == 0
        )
        {
            throw new RaftException(
                $"Raft grain storage '{Provider}' has states of its own, so it cannot take over those of '{Other.Name}'. "
                    + "If they were restored from a backup or imported, remove MoveFrom. To move them out, use MoveTo."
            );
        }

        _isKnownEmpty = true;
    }

    /// <summary>Requires that no earlier cluster has finished a move out, which would make this one's states outdated.</summary>
    public async Task RequireNotMovedOutAsync(CancellationToken cancellationToken)
    {
        if (
            State is { Epoch: 0, Phase: RaftMovePhase.InRaft }
            && await Other.ReadMarkerAsync(cancellationToken) is { Turn: > 0, IsMoved: false }
            && (await ReadMoveStateAsync(cancellationToken)).Epoch == 0
        )
        {
            throw new RaftException(
                $"An earlier cluster has left the states of '{Provider}' to '{Other.Name}', so those in Raft are outdated. "
                    + $"Register that storage as '{Provider}'. If Raft does have the current states, move them to an empty storage."
            );
        }
    }

    /// <summary>Applies the rule of <see cref="RaftMove.WithKeys"/>, if there is one.</summary>
    public RaftStateId RestoreKey(RaftStateId listed) =>
        Declared.KeyRules.TryGetValue(listed.GrainId.Type, out var restore)
            ? listed with
            {
                GrainId = GrainId.Create(listed.GrainId.Type, restore($"{listed.GrainId.Key}")),
            }
            : listed;

    // A key that leads to another row would count as a state that does not exist.
    private async ValueTask<RaftStateId> RestoreCheckedAsync(RaftStateId listed, CancellationToken cancellationToken)
    {
        var id = RestoreKey(listed);
        if (id == listed)
        {
            return listed;
        }

        var folding = await FindFoldingAsync(cancellationToken);
        return folding.RowOf(id) == folding.RowOf(listed)
            ? id
            : throw new RaftException(
                $"The rule of {nameof(RaftMove.WithKeys)} for '{id.GrainId.Type}' has returned the key of another row. It may "
                    + $"change only what '{Other.Name}' does not store exactly, such as the leading zeros of a number in ADO.NET."
            );
    }

    private MoveState StateIn(ClusterMetadata metadata) =>
        metadata.MoveOf(Provider) switch
        {
            null => Declared.IsOutward ? MoveState.InRaft : MoveState.InOther,
            { IsAbandoned: true } former when !Declared.IsOutward => MoveState.InOther with
            {
                FormerEpoch = former.Epoch,
            },
            var moveState => moveState,
        };
}

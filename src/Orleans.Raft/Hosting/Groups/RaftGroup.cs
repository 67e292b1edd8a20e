using System.Collections.Concurrent;
using Orleans.Raft.Cluster;
using Orleans.Raft.Core;
using Orleans.Raft.Replication;
using Orleans.Raft.Wire;

namespace Orleans.Raft.Hosting;

/// <inheritdoc cref="IRaftGroup"/>
internal sealed class RaftGroup(RaftGroupId id, LocalRaft raft) : IRaftGroup, IReplicaReads
{
    private GroupRuntime? _runtime;

    /// <inheritdoc/>
    public RaftGroupId Id { get; } = id;

    private bool IsEmptied => EmptiedGroups.Contains(raft.Opened.Catalog.Current, Id);

    private bool IsRefused => IsEmptied && !EmptiedGroups.IsInRestore;

    private DirectReads DirectReads => raft.Opened.DirectReads;

    // Null unless a request can be sent at once.
    private GroupRuntime? Serving => _runtime is { IsReplaced: false } runtime && !IsRefused ? runtime : null;

    // A request that was waiting for a leader goes to the recovered group. Its answer is checked where it arrives,
    // because an async method around each request would cost a task on the grain's scheduler.
    private Func<Exception?>? WriteVeto =>
        EmptiedGroups.IsInRestore
            ? null
            : field ??= () =>
                IsEmptied ? new OutcomeUnknownException(DescribeEmptied("A restore may replace this write.")) : null;

    private Func<Exception?>? ReadVeto =>
        EmptiedGroups.IsInRestore ? null : field ??= () => IsEmptied ? Refusal() : null;

    /// <inheritdoc/>
    public ValueTask<ReadOnlyMemory<byte>> ProposeAsync(
        ReadOnlyMemory<byte> command,
        CancellationToken cancellationToken
    ) => ProposeAsync(command, heldBytes: 0, cancellationToken);

    /// <summary>Proposes to any group, for a caller that <see cref="QueuedRequest.HeldBytes">holds more</see>.</summary>
    public static ValueTask<ReadOnlyMemory<byte>> ProposeAsync(
        IRaftGroup group,
        ReadOnlyMemory<byte> command,
        long heldBytes,
        CancellationToken cancellationToken
    ) =>
        group is RaftGroup own
            ? own.ProposeAsync(command, heldBytes, cancellationToken)
            : group.ProposeAsync(command, cancellationToken);

    private ValueTask<ReadOnlyMemory<byte>> ProposeAsync(
        ReadOnlyMemory<byte> command,
        long heldBytes,
        CancellationToken cancellationToken
    ) =>
        RaftActivities.IsObserved
            ? new(ProposeObservedAsync(command, heldBytes, cancellationToken))
            : new(
                Serving is { } runtime
                    ? runtime.Client.ProposeAsync(command, skipsLine: false, heldBytes, WriteVeto, cancellationToken)
                    : FindAndProposeAsync(command, heldBytes, cancellationToken)
            );

    /// <inheritdoc/>
    public ValueTask<ReadOnlyMemory<byte>> ReadAsync(
        ReadOnlyMemory<byte> query,
        RaftReadOptions options,
        CancellationToken cancellationToken
    )
    {
        if (Serving is not { } runtime || options is RaftReadOptions.Local || RaftActivities.IsObserved)
        {
            return FindAndReadAsync(query, options, cancellationToken);
        }

        return FindDirect(runtime, query) is { } replica
            ? ReadDirectlyAsync(runtime, replica, query, cancellationToken)
            : new(runtime.Client.ReadAsync(query, isElsewhere: false, ReadVeto, cancellationToken));
    }

    // The own replica, if a direct read of it is worth trying.
    private Replica? FindDirect(GroupRuntime runtime, ReadOnlyMemory<byte> query) =>
        runtime.Replica is { } replica && DirectReads.IsPromising(runtime, replica) && replica.MayQueryDirectly(query)
            ? replica
            : null;

    private async ValueTask<ReadOnlyMemory<byte>> ReadDirectlyAsync(
        GroupRuntime runtime,
        Replica replica,
        ReadOnlyMemory<byte> query,
        CancellationToken cancellationToken
    )
    {
        cancellationToken.ThrowIfCancellationRequested();
        var began = runtime.Client.Now;

        // The caller's scheduler runs the query, so that one slow query holds up no other.
        var isConfirmed = await DirectReads.ConfirmAsync(runtime, replica).WaitAsync(cancellationToken);
        if (isConfirmed && Serving == runtime && DirectReads.TryQuery(runtime, replica, query, out var answer))
        {
            runtime.Client.OnDirectRead(began, isOfSeries: false);
            return answer;
        }

        return await FindAndReadAsync(query, RaftReadOptions.Linearizable, cancellationToken);
    }

    private async ValueTask<ReadOnlyMemory<byte>> FindAndReadAsync(
        ReadOnlyMemory<byte> query,
        RaftReadOptions options,
        CancellationToken cancellationToken
    )
    {
        // Handles are handed out before the host is open and before the group is made.
        var runtime = await FindServingAsync(cancellationToken);
        if (options == RaftReadOptions.Local && runtime.Replica is { Fault: null } replica)
        {
            try
            {
                return await replica
                    .QueryAsync(query)
                    .WaitAsync(raft.TimeoutOf(Id.Name), Platform.Current.Time, cancellationToken);
            }
            catch (Exception exception)
                when (exception is StateElsewhereException or CorruptionException or RaftException)
            {
                // This replica lacks the rows for now, can't read them, or has just stopped; the read goes to another
                // one.
            }
            catch (TimeoutException exception)
            {
                throw new RaftUnavailableException(
                    $"{Id}: this silo's replica did not answer the local read within {raft.TimeoutOf(Id.Name)}.",
                    exception
                );
            }
        }

        var activity = RaftActivities.Start("read", Id);
        var operation = runtime.Client.ReadAsync(query, isElsewhere: false, ReadVeto, cancellationToken);
        return await (activity is null ? operation : RaftActivities.UntilAsync(activity, operation));
    }

    /// <inheritdoc cref="IFamilyCatalog.Reject"/>
    public Exception? Reject(RequestKind kind) =>
        _runtime is { IsReplaced: false } runtime ? runtime.Client.Reject(kind) : null;

    /// <summary>Proposes a command that may <see cref="QueuedRequest.SkipsLine">skip the line</see>.</summary>
    public async ValueTask<ReadOnlyMemory<byte>> ProposeAtOnceAsync(
        ReadOnlyMemory<byte> command,
        CancellationToken cancellationToken
    )
    {
        var runtime = await FindServingAsync(cancellationToken);
        return await runtime.Client.ProposeAsync(command, skipsLine: true, heldBytes: 0, WriteVeto, cancellationToken);
    }

    /// <summary>Answers a query on any replica but this silo's own.</summary>
    public async Task<ReadOnlyMemory<byte>> ReadElsewhereAsync(
        ReadOnlyMemory<byte> query,
        CancellationToken cancellationToken
    )
    {
        var runtime = await FindServingAsync(cancellationToken);
        return await runtime.Client.ReadAsync(query, isElsewhere: true, ReadVeto, cancellationToken);
    }

    /// <inheritdoc/>
    public async Task<ReplicaAnswer> ReadOnAsync(
        ReadOnlyMemory<byte> query,
        ReplicaId replica,
        CancellationToken cancellationToken
    )
    {
        var runtime = await FindServingAsync(cancellationToken);
        if (replica.IsNone && FindDirect(runtime, query) is { } own)
        {
            var began = runtime.Client.Now;
            var isConfirmed = await DirectReads.ConfirmAsync(runtime, own).WaitAsync(cancellationToken);
            if (isConfirmed && Serving == runtime && DirectReads.TryQuery(runtime, own, query, out var answer))
            {
                runtime.Client.OnDirectRead(began, isOfSeries: true);
                return new ReplicaAnswer(own.Id, answer);
            }
        }

        return await runtime.Client.ReadOnAsync(query, replica, ReadVeto, cancellationToken);
    }

    /// <summary>Whether this silo's replica has applied every write that was acknowledged before the call.</summary>
    /// <exception cref="RaftException">No replica could answer.</exception>
    public async Task<bool> ConfirmAsync(GroupRuntime runtime, Replica own)
    {
        var began = runtime.Client.Now;
        if (DirectReads.IsPromising(runtime, own) && await DirectReads.ConfirmAsync(runtime, own).ConfigureAwait(false))
        {
            runtime.Client.OnDirectRead(began, isOfSeries: true);
            return true;
        }

        var probe = runtime.Client.ReadOnAsync(
            ReadOnlyMemory<byte>.Empty,
            ReplicaId.None,
            veto: null,
            CancellationToken.None
        );
        return (await probe.ConfigureAwait(false)).By == own.Id;
    }

    /// <inheritdoc/>
    public async Task<RaftGroupStatus> GetStatusAsync(CancellationToken cancellationToken)
    {
        var runtime = await FindAsync(cancellationToken);
        return await raft.Management.GetStatusAsync(runtime, cancellationToken);
    }

    /// <inheritdoc/>
    public async Task TransferLeadershipAsync(string silo, CancellationToken cancellationToken)
    {
        ArgumentException.ThrowIfNullOrEmpty(silo);
        var runtime = await FindAsync(cancellationToken);
        await raft.Management.TransferAsync(runtime, silo, cancellationToken);
    }

    /// <inheritdoc/>
    public Task AddReplicaAsync(
        string silo,
        IProgress<RaftGroupStatus>? progress,
        CancellationToken cancellationToken
    ) => MoveAsync(new PlacementChange(Id, [silo], []), progress, cancellationToken);

    /// <inheritdoc/>
    public Task RemoveReplicaAsync(
        string silo,
        IProgress<RaftGroupStatus>? progress,
        CancellationToken cancellationToken
    ) => MoveAsync(new PlacementChange(Id, [], [silo]), progress, cancellationToken);

    /// <inheritdoc/>
    public Task ReplaceReplicaAsync(
        string oldSilo,
        string newSilo,
        IProgress<RaftGroupStatus>? progress,
        CancellationToken cancellationToken
    ) => MoveAsync(new PlacementChange(Id, [newSilo], [oldSilo]), progress, cancellationToken);

    private async ValueTask<GroupRuntime> FindAsync(CancellationToken cancellationToken) =>
        _runtime is { IsReplaced: false } runtime
            ? runtime
            : _runtime = await raft.Finder.FindAsync(Id, cancellationToken);

    private async ValueTask<GroupRuntime> FindServingAsync(CancellationToken cancellationToken)
    {
        var runtime = await FindAsync(cancellationToken);
        return IsRefused ? throw Refusal() : runtime;
    }

    private RaftUnavailableException Refusal() => new(DescribeEmptied("Nothing was done."));

    private string DescribeEmptied(string outcome) =>
        $"{Id} has lost its data, and serves nothing until that is restored. {outcome} {Remedies.GroupEmptied($"{Id}")}";

    private async Task MoveAsync(
        PlacementChange change,
        IProgress<RaftGroupStatus>? progress,
        CancellationToken cancellationToken
    )
    {
        var runtime = await FindAsync(cancellationToken);
        await raft.Management.MoveAsync(change, runtime, progress, cancellationToken);
    }

    // Async, so that Activity.Current is restored on return. Otherwise each span would be the parent of the caller's
    // next one, and the whole chain would stay in memory.
    private async Task<ReadOnlyMemory<byte>> ProposeObservedAsync(
        ReadOnlyMemory<byte> command,
        long heldBytes,
        CancellationToken cancellationToken
    )
    {
        var activity = RaftActivities.Start("propose", Id);
        var operation = FindAndProposeAsync(command, heldBytes, cancellationToken);
        return await (activity is null ? operation : RaftActivities.UntilAsync(activity, operation));
    }

    private async Task<ReadOnlyMemory<byte>> FindAndProposeAsync(
        ReadOnlyMemory<byte> command,
        long heldBytes,
        CancellationToken cancellationToken
    )
    {
        var runtime = await FindServingAsync(cancellationToken);
        return await runtime.Client.ProposeAsync(command, skipsLine: false, heldBytes, WriteVeto, cancellationToken);
    }
}

/// <inheritdoc cref="IRaftGroupFactory"/>
internal sealed class RaftGroupFactory(LocalRaft raft) : IFamilyCatalog
{
    private readonly ConcurrentDictionary<RaftGroupId, RaftGroup> _groups = new();

    /// <inheritdoc/>
    public IRaftGroup GetGroup(string name, int index)
    {
        ArgumentException.ThrowIfNullOrEmpty(name);
        ArgumentOutOfRangeException.ThrowIfNegative(index);
        return Get(new RaftGroupId(name, index));
    }

    /// <summary>The handle of a group, with the reads that users don't have.</summary>
    public RaftGroup Get(RaftGroupId id) => _groups.GetOrAdd(id, static (id, owner) => new RaftGroup(id, owner), raft);

    /// <inheritdoc/>
    public int FeatureLevel => raft.Opened.Catalog.Current?.FeatureLevel ?? 0;

    /// <inheritdoc/>
    public bool IsOfCluster => true;

    /// <inheritdoc/>
    public bool IsCrowded => raft.Opened.Admission.IsCrowded;

    /// <inheritdoc/>
    public Exception? Reject(IRaftGroup group, RequestKind kind) => Get(group.Id).Reject(kind);

    /// <inheritdoc/>
    public ValueTask<int> CountGroupsAsync(string name, CancellationToken cancellationToken) =>
        raft.Finder.CountAsync(name, cancellationToken);

    /// <inheritdoc/>
    public ValueTask<CatalogFamily> FindFamilyAsync(string name, CancellationToken cancellationToken) =>
        raft.Finder.FindFamilyAsync(name, cancellationToken);

    /// <inheritdoc/>
    public CatalogFamily? Find(string name) => raft.Finder.TryGet(name, out var family) ? family : null;

    /// <inheritdoc/>
    public (TimeSpan Timeout, TimeProvider Time) BudgetOf(string name) => (raft.TimeoutOf(name), raft.Time);

    /// <inheritdoc/>
    public void OnFailed(string name, TimeSpan waited, string error) => raft.OnFailed(name, waited, error);

    /// <inheritdoc/>
    public void OnUnreadable(string name, string state, string key) =>
        raft.Opened.Findings.OnUnreadable(name, state, key);
}

using Orleans.Raft.Core;
using Orleans.Raft.Replication;
using Orleans.Raft.Storage.Tests.Provider;
using Orleans.Raft.Wire;

namespace Orleans.Raft.Storage.Tests.Splits;

/// <summary>
/// A group with real state machines and no Raft. Requests and answers travel as events. A command may lose its answer, or
/// arrive long after its sender has given up. Local reads go to a second replica, which lags, and which they often find
/// between applying a batch and storing it.
/// </summary>
internal sealed class ModelGroup(RaftGroupId id, Func<IStoredStateMachine> create, EventOrder order)
    : IRaftGroup,
        IReplicaReads
{
    private readonly LocalGroup _leader = new(create());
    private readonly LocalGroup _follower = new(create());
    private int _followed;

    public RaftGroupId Id => id;

    public List<ReadOnlyMemory<byte>> Log { get; } = [];

    /// <summary>How many reads it has answered.</summary>
    public int Reads { get; private set; }

    /// <summary>Sees each read before it is answered.</summary>
    public Action<ReadOnlyMemory<byte>>? OnRead { get; set; }

    /// <summary>One in so many commands has an unknown outcome; 0 for none.</summary>
    public int LosesOneIn { get; set; }

    /// <summary>Whether commands wait for good, as on full disks.</summary>
    public bool IsFull { get; set; }

    /// <summary>The term of the leader's next commands. The second replica does not follow a change.</summary>
    public long Term { get; set; } = 1;

    public SplitAnswer Status => SplitCodec.ReadAnswer(Query(SplitCodec.Status));

    /// <summary>All rows, whether the group owns them or not.</summary>
    public List<StateRow> Rows => _leader.Rows;

    public ReadOnlyMemory<byte> Apply(ReadOnlyMemory<byte> command)
    {
        Log.Add(command);
        return _leader.ApplyAlone(new CommandPosition(Term, Log.Count, 0), command);
    }

    public ReadOnlyMemory<byte> Query(ReadOnlyMemory<byte> query) => _leader.Query(query);

    public async ValueTask<ReadOnlyMemory<byte>> ProposeAsync(
        ReadOnlyMemory<byte> command,
        CancellationToken cancellationToken
    )
    {
        await (IsFull ? new TaskCompletionSource().Task : Task.CompletedTask);
        if (LosesOneIn > 0 && order.Random.Next(LosesOneIn) == 0)
        {
            // The session drops a caller's late command once a later one is applied; nothing drops a driver's.
            var late = ApplyLateAsync(command, order.Random.Next(2) * order.Random.Next(60));
            await (SplitCodec.IsMessage(command) ? order.YieldAsync() : late);
            throw new OutcomeUnknownException($"{id} did not answer.");
        }

        await order.YieldAsync();
        var answer = Apply(command);
        await order.YieldAsync();
        return answer;
    }

    public async ValueTask<ReadOnlyMemory<byte>> ReadAsync(
        ReadOnlyMemory<byte> query,
        RaftReadOptions options,
        CancellationToken cancellationToken
    )
    {
        await order.YieldAsync();
        Reads++;
        OnRead?.Invoke(query);
        var answer = options == RaftReadOptions.Local ? QueryFollower(query) : Query(query);
        await order.YieldAsync();
        return answer;
    }

    public async Task<ReplicaAnswer> ReadOnAsync(
        ReadOnlyMemory<byte> query,
        ReplicaId replica,
        CancellationToken cancellationToken
    ) => new(new ReplicaId(1), await ReadAsync(query, RaftReadOptions.Linearizable, cancellationToken));

    public Task<RaftGroupStatus> GetStatusAsync(CancellationToken cancellationToken) =>
        throw new NotSupportedException();

    public Task TransferLeadershipAsync(string silo, CancellationToken cancellationToken) =>
        throw new NotSupportedException();

    public Task AddReplicaAsync(
        string silo,
        IProgress<RaftGroupStatus>? progress,
        CancellationToken cancellationToken
    ) => throw new NotSupportedException();

    public Task RemoveReplicaAsync(
        string silo,
        IProgress<RaftGroupStatus>? progress,
        CancellationToken cancellationToken
    ) => throw new NotSupportedException();

    public Task ReplaceReplicaAsync(
        string oldSilo,
        string newSilo,
        IProgress<RaftGroupStatus>? progress,
        CancellationToken cancellationToken
    ) => throw new NotSupportedException();

    /// <summary>Lets the follower store all there is.</summary>
    public void CatchUp()
    {
        Follow(Log.Count);
        _follower.Commit(_followed);
    }

    private async Task ApplyLateAsync(ReadOnlyMemory<byte> command, int turns)
    {
        await order.YieldAsync(1 + turns);
        Apply(command);
    }

    private ReadOnlyMemory<byte> QueryFollower(ReadOnlyMemory<byte> query)
    {
        if (order.Random.Next(8) == 0)
        {
            _follower.Commit(_followed);
            Follow(order.Random.Next(_followed, Log.Count + 1));
        }

        return _follower.Query(query);
    }

    private void Follow(int end)
    {
        for (; _followed < end; _followed++)
        {
            _follower.Apply(new CommandPosition(1, _followed + 1, 0), Log[_followed]);
        }
    }
}

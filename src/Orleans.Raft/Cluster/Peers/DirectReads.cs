using System.Collections.Concurrent;
using Orleans.Raft.Core;
using Orleans.Raft.Replication;
using Orleans.Raft.Wire;

namespace Orleans.Raft.Cluster;

/// <summary>Confirms reads of this silo's replicas without their loops (docs/safety/reads.md#direct-reads).</summary>
/// <remarks>
/// <para>
/// A read is current if a leader and a follower that are a quorum were both in one term after it began, and if the
/// replica has applied what that leader had committed by then. An ordinary read finds this out by Raft messages, which
/// pass a group client, two channels and two loops. But each replica also publishes its term and its commit index. So
/// this class asks the other silo for those in one call, a <b>round</b>, which serves all waiting reads of all groups.
/// Reads that arrive during a round share the next one. The caller then runs the query on its own thread.
/// </para>
/// <para>
/// A <b>direct read</b> never waits for entries, and never fails. If it can't be confirmed at once, the caller makes an
/// ordinary read, and so do the group's next callers for a moment.
/// </para>
/// </remarks>
/// <param name="settings">This silo.</param>
/// <param name="groups">Its groups.</param>
/// <param name="channels">Know which silos answer.</param>
/// <param name="peers">Carries the calls.</param>
internal sealed class DirectReads(
    RaftSiloSettings settings,
    GroupRegistry groups,
    ChannelHub channels,
    PeerClient peers
)
{
    // Further reads go to their group clients, which reject them in an overload.
    private const int MaxInRound = 1024;

    // Each restart of a silo leaves one behind. A forgotten lane still ends its rounds.
    private const int MaxLanes = 1024;

    // In place of a commit index: no replica has applied so much.
    private const long Unconfirmed = long.MaxValue;

    private static readonly Task<bool> Yes = Task.FromResult(true);
    private static readonly Task<bool> No = Task.FromResult(false);

    // After a group's read has found it behind, and after a silo has not answered.
    private static readonly TimeSpan GroupPause = TimeSpan.FromMilliseconds(100);
    private static readonly TimeSpan SiloPause = TimeSpan.FromSeconds(1);

    private readonly ConcurrentDictionary<string, Lane> _lanes = new(StringComparer.Ordinal);

    private TimeSpan Now => settings.Clock.Now;

    /// <summary>Whether a direct read of a replica is worth trying now.</summary>
    /// <remarks>Beside writes, the messages of an ordinary read travel with those of the entries.</remarks>
    public bool IsPromising(GroupRuntime group, Replica replica) =>
        Now >= group.DirectFrom
        && replica is { ExceedsCache: false, Published.Standing: { } standing }
        && group is { ReadsLocally: true, Client.TakesDirectReads: true }
        && (standing.IsAlone || (replica.IsQuiet && FindLane(standing) is not null));

    /// <summary>Whether a replica is known to have applied every write that was acknowledged before this call.</summary>
    public Task<bool> ConfirmAsync(GroupRuntime group, Replica replica)
    {
        var (standing, committed) = replica.Published;
        if (standing is { IsAlone: true })
        {
            return replica.Applied >= committed ? Yes : No;
        }

        if (standing is null || FindLane(standing) is not { } lane)
        {
            return No;
        }

        lock (lane.Gate)
        {
            if (lane.Readers++ >= MaxInRound)
            {
                return No;
            }

            if (!lane.Next.TryGetValue(replica, out var asked))
            {
                asked = new Asked(group, replica);
                lane.Next.Add(replica, asked);
            }

            if (!lane.IsRunning)
            {
                lane.IsRunning = true;
                PostRound(lane);
            }

            return asked.Result.Task;
        }
    }

    /// <summary>Answers a short query of a confirmed read. False if the caller has to make an ordinary read.</summary>
    public bool TryQuery(
        GroupRuntime group,
        Replica replica,
        ReadOnlyMemory<byte> query,
        out ReadOnlyMemory<byte> answer
    )
    {
        if (replica.TryQueryDirectly(query, out answer))
        {
            return true;
        }

        group.DirectFrom = Now + GroupPause;
        return false;
    }

    /// <summary>Answers another silo's round.</summary>
    public PeerAnswer Answer(PeerRequest request)
    {
        var answer = new TermsAnswer();
        foreach (var asked in request.Terms.Groups)
        {
            answer.Committed.Add(CommitFor(asked, request.Address));
        }

        return new PeerAnswer { Terms = answer };
    }

    private long CommitFor(TermQuestion asked, string address)
    {
        if (
            !groups.TryFind(new RaftGroupId(asked.Family, asked.Index), out var group)
            || group.Descriptor.Incarnation != asked.Incarnation
            || group.Replica is not { } replica
            || replica.Id != new ReplicaId(asked.To)
        )
        {
            return Unconfirmed;
        }

        var (standing, committed) = replica.Published;
        var isPartner = standing?.Term == asked.Term && PartnerAt(standing, address) == new ReplicaId(asked.From);
        return isPartner ? committed : Unconfirmed;
    }

    private static ReplicaId PartnerAt(ReplicaStanding? standing, string address)
    {
        foreach (var partner in standing?.Partners ?? [])
        {
            if (partner.Address == address)
            {
                return partner.Id;
            }
        }

        return ReplicaId.None;
    }

    // Between zones, one round at a time would add half a round trip to each read.
    private Lane? FindLane(ReplicaStanding standing)
    {
        foreach (var partner in channels.NetworkDelay.Places == 0 ? standing.Partners : [])
        {
            var lane = LaneTo(partner.Address);
            if (Now >= lane.OpenFrom && channels.IsAlive(partner.Silo))
            {
                return lane;
            }
        }

        return null;
    }

    private Lane LaneTo(string address)
    {
        if (_lanes.TryGetValue(address, out var lane))
        {
            return lane;
        }

        if (_lanes.Count >= MaxLanes)
        {
            _lanes.Clear();
        }

        return _lanes.GetOrAdd(address, new Lane(address));
    }

    // Behind the pool's other work, which mostly brings further reads.
    private void PostRound(Lane lane) => PoolScheduler.Instance.PostFlush(state => _ = RunAsync((Lane)state!), lane);

    private async Task RunAsync(Lane lane)
    {
        Asked[] round;
        lock (lane.Gate)
        {
            round = [.. lane.Next.Values];
            lane.Next.Clear();
            lane.Readers = 0;
        }

        try
        {
            if (Now >= lane.OpenFrom)
            {
                await AskAsync(lane, round).ConfigureAwait(false);
            }
        }
        finally
        {
            Array.ForEach(round, static asked => asked.Result.TrySetResult(false));
            lock (lane.Gate)
            {
                lane.IsRunning = lane.Next.Count > 0;
                if (lane.IsRunning)
                {
                    PostRound(lane);
                }
            }
        }
    }

    // The own standings are read here, after all reads of the round have begun.
    private async Task AskAsync(Lane lane, Asked[] round)
    {
        var question = new TermsQuestion();
        foreach (var asked in round)
        {
            (var standing, asked.Committed) = asked.Replica.Published;
            question.Groups.Add(
                new TermQuestion
                {
                    Family = asked.Replica.Group.Name,
                    Index = asked.Replica.Group.Index,
                    Incarnation = asked.Replica.GroupIncarnation,
                    From = asked.Replica.Id.Value,
                    To = PartnerAt(standing, lane.Address).Value,
                    Term = standing?.Term ?? 0,
                }
            );
        }

        var request = new PeerRequest { Terms = question };
        var answer = await peers.AskAtAsync(lane.Address, request, settings.TickInterval).ConfigureAwait(false);
        if (answer?.Terms?.Committed is not { } committed || committed.Count != round.Length)
        {
            lane.OpenFrom = Now + SiloPause;
            return;
        }

        for (var at = 0; at < round.Length; at++)
        {
            var asked = round[at];
            var isCurrent = asked.Replica.Applied >= Math.Max(asked.Committed, committed[at]);
            if (!isCurrent)
            {
                asked.Group.DirectFrom = Now + GroupPause;
            }

            asked.Result.SetResult(isCurrent);
        }
    }

    /// <summary>The rounds with one process of another silo.</summary>
    private sealed class Lane(string address)
    {
        public Lock Gate { get; } = new();

        public string Address => address;

        /// <summary>The replicas of the round that has not begun.</summary>
        public Dictionary<Replica, Asked> Next { get; } = [];

        /// <summary>The reads of that round.</summary>
        public int Readers { get; set; }

        public bool IsRunning { get; set; }

        public TimeSpan OpenFrom { get; set; } = TimeSpan.MinValue;
    }

    /// <summary>One replica in a round.</summary>
    private sealed class Asked(GroupRuntime group, Replica replica)
    {
        public GroupRuntime Group => group;

        public Replica Replica => replica;

        /// <summary>Its own commit index when the round began.</summary>
        public long Committed { get; set; }

        public TaskCompletionSource<bool> Result { get; } = new(TaskCreationOptions.RunContinuationsAsynchronously);
    }
}

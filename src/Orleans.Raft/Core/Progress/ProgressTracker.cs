using System;
using System.Collections.Generic;
using System.Collections.Immutable;
using System.Text;

namespace Orleans.Raft.Core;

/// <summary>
/// The configuration in force, the progress of each member, and the votes of the election that is going on.
/// </summary>
internal sealed class ProgressTracker(int maxInflightMessages, long maxInflightBytes)
{
    // Created on the first answer of an election; most nodes are idle and hold no election.
    private Dictionary<ReplicaId, bool>? _votes;
    private PeerProgress[] _peers = [];

    public MembershipConfig Config { get; private set; } = MembershipConfig.Empty;

    /// <summary>All members, this replica included, by ascending id.</summary>
    public ReadOnlySpan<PeerProgress> Peers => _peers;

    public int Count => _peers.Length;

    /// <summary>Answers counted in the election that is going on.</summary>
    public int VoteCount => _votes?.Count ?? 0;

    /// <summary>
    /// The member at a position, for loops that send messages and so may change the members' progress.
    /// </summary>
    public PeerProgress At(int position) => _peers[position];

    /// <summary>Progress of a member, or null for any other replica.</summary>
    public PeerProgress? Find(ReplicaId id)
    {
        // Linear: a group has a handful of replicas.
        foreach (var peer in _peers)
        {
            if (peer.Id == id)
            {
                return peer;
            }
        }

        return null;
    }

    /// <summary>
    /// Creates the progress of a new member. Its log is unknown, so the leader probes from the end of its own log; the
    /// member's rejection then shows where the logs agree.
    /// </summary>
    public PeerProgress NewPeer(ReplicaId id, long lastIndex, bool isLearner) =>
        new(id, 0, Math.Max(lastIndex, 1), isLearner, maxInflightMessages, maxInflightBytes)
        {
            // Counts as active: else the next quorum check could depose the leader before the new member had a
            // chance to answer.
            IsRecentlyActive = true,
        };

    /// <summary>Replaces configuration and progress together, so that no caller sees half of a change.</summary>
    public void Install(MembershipConfig config, PeerProgress[] peers)
    {
        // A voter must have progress, or it would be counted as having nothing and never be sent anything.
        Invariant.Holds(config.Voters.Incoming.Count <= peers.Length, $"{peers.Length} members for {config}");
        Config = config;
        _peers = peers;
    }

    /// <summary>The highest index that a quorum has acknowledged as durable.</summary>
    public long Committed() => Config.Voters.CommittedIndex(new MatchOf(this));

    /// <summary>
    /// The latest round of heartbeats that a quorum has answered. The leader counts as having answered every round.
    /// </summary>
    public long AnsweredRound(ReplicaId self) => Config.Voters.CommittedIndex(new RoundOf(this, self));

    /// <summary>
    /// Until when no other leader can be elected without a transfer: the least promise of a quorum
    /// (docs/safety/reads.md#leases).
    /// </summary>
    public TimeSpan LeaseEnd(ReplicaId self) =>
        TimeSpan.FromTicks(Config.Voters.CommittedIndex(new PromiseOf(this, self)));

    /// <summary>True when a quorum has answered since the last check. Learners don't count.</summary>
    public bool IsQuorumActive() => Config.Voters.VoteResult(new ActivityOf(this)) is VoteResult.Won;

    /// <summary>True when two replicas are a quorum without any other. Learners don't count.</summary>
    public bool IsQuorum(ReplicaId one, ReplicaId other) =>
        Config.Voters.VoteResult(new Pair(one, other)) is VoteResult.Won;

    /// <summary>
    /// True when the member is not a quorum by itself, and no other member has acknowledged more than it has.
    /// </summary>
    public bool NeedsOthersToCommit(ReplicaId id)
    {
        var match = Find(id)?.Match ?? 0;
        foreach (var peer in _peers)
        {
            if (peer.Match > match)
            {
                return false;
            }
        }

        return !IsQuorum(id, id);
    }

    /// <summary>Forgets the votes, so that answers to an earlier election don't count in the next.</summary>
    public void ResetVotes() => _votes = null;

    /// <summary>Counts a vote; only the first answer of a voter counts.</summary>
    public VoteResult RecordVote(ReplicaId voter, bool granted)
    {
        // A voter's vote is durable and never changes, so a second, different answer is a late answer to another
        // request (etcd also keeps the first).
        Invariant.Holds(!voter.IsNone && !voter.IsLocalThread, $"{voter} is no voter of {Config}");
        _votes ??= [];
        _votes.TryAdd(voter, granted);
        return Config.Voters.VoteResult(new VoteIn(_votes));
    }

    /// <summary>The configuration as it is stored.</summary>
    public ConfState ConfState() =>
        new()
        {
            Voters = [.. Config.Voters.Incoming.Voters],
            VotersOutgoing = [.. Config.Voters.Outgoing.Voters],
            Learners = [.. Config.Learners],
            LearnersNext = [.. Config.LearnersNext],
            AutoLeave = Config.AutoLeave,
        };

    public string Describe()
    {
        var text = new StringBuilder(Config.ToString());
        foreach (var peer in _peers)
        {
            text.Append('\n').Append(peer);
        }

        return text.ToString();
    }

    /// <summary>Checks the invariants of the configuration and of its members' progress.</summary>
    public void AssertInvariants()
    {
        Config.AssertInvariants();
        for (var i = 0; i < _peers.Length; i++)
        {
            var peer = _peers[i];
            Invariant.Holds(
                i == 0 || _peers[i - 1].Id.CompareTo(peer.Id) < 0,
                $"members ascend and are distinct: {peer.Id} at {i}"
            );
            Invariant.Holds(
                Config.Voters.Contains(peer.Id) != peer.IsLearner,
                $"{peer} votes and learns, or neither, in {Config}"
            );
            Invariant.Holds(!peer.IsLearner || Config.Learners.Contains(peer.Id), $"{peer} is no learner of {Config}");
            peer.AssertInvariants();
        }

        // Every voter needs progress, or it would get no entries and a quorum might never be reached.
        foreach (var voter in Config.Voters.Incoming.Voters)
        {
            Invariant.Holds(Find(voter) is not null, $"voter {voter} of {Config} has no progress");
        }

        foreach (var voter in Config.Voters.Outgoing.Voters)
        {
            Invariant.Holds(Find(voter) is not null, $"outgoing voter {voter} of {Config} has no progress");
        }

        foreach (var learner in Config.Learners)
        {
            Invariant.Holds(Find(learner) is not null, $"learner {learner} of {Config} has no progress");
        }
    }

    // Structs instead of delegates: quorums are counted with every acknowledgement, and a delegate would be garbage
    // each time.
    private readonly struct MatchOf(ProgressTracker tracker) : IReplicaIndex
    {
        public long IndexOf(ReplicaId id) => tracker.Find(id)?.Match ?? 0;
    }

    private readonly struct RoundOf(ProgressTracker tracker, ReplicaId self) : IReplicaIndex
    {
        public long IndexOf(ReplicaId id) => id == self ? long.MaxValue : tracker.Find(id)?.AnsweredRound ?? 0;
    }

    private readonly struct PromiseOf(ProgressTracker tracker, ReplicaId self) : IReplicaIndex
    {
        public long IndexOf(ReplicaId id) =>
            id == self ? long.MaxValue : tracker.Find(id)?.PromisedUntil.Ticks ?? long.MinValue;
    }

    private readonly struct ActivityOf(ProgressTracker tracker) : IReplicaVotes
    {
        public bool? VoteOf(ReplicaId id) => tracker.Find(id)?.IsRecentlyActive;
    }

    private readonly struct Pair(ReplicaId one, ReplicaId other) : IReplicaVotes
    {
        public bool? VoteOf(ReplicaId id) => id == one || id == other;
    }

    private readonly struct VoteIn(Dictionary<ReplicaId, bool> votes) : IReplicaVotes
    {
        public bool? VoteOf(ReplicaId id) => votes.TryGetValue(id, out var granted) ? granted : null;
    }
}

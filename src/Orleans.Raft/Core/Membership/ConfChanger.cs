using System;
using System.Collections.Generic;
using System.Collections.Immutable;

namespace Orleans.Raft.Core;

/// <summary>
/// Works out the configuration that follows from a change (Raft §6; thesis §4.1, §4.3), on a copy: nothing happens to
/// the tracker unless the change is possible.
/// </summary>
internal sealed class ConfChanger
{
    private readonly ProgressTracker _tracker;
    private readonly long _lastIndex;
    private readonly SortedSet<ReplicaId> _incoming;
    private readonly SortedSet<ReplicaId> _outgoing;
    private readonly SortedSet<ReplicaId> _learners;
    private readonly SortedSet<ReplicaId> _learnersNext;
    private readonly SortedDictionary<ReplicaId, Member> _members = [];
    private bool _autoLeave;

    /// <summary>Begins a change on a copy; <see cref="Finish"/> puts it in force.</summary>
    public ConfChanger(ProgressTracker tracker, long lastIndex)
    {
        _tracker = tracker;
        _lastIndex = lastIndex;
        _incoming = [.. tracker.Config.Voters.Incoming.Voters];
        _outgoing = [.. tracker.Config.Voters.Outgoing.Voters];
        _learners = [.. tracker.Config.Learners];
        _learnersNext = [.. tracker.Config.LearnersNext];
        _autoLeave = tracker.Config.AutoLeave;
        foreach (var peer in tracker.Peers)
        {
            _members.Add(peer.Id, new Member(peer, peer.IsLearner));
        }
    }

    /// <summary>Applies a change to the tracker. Returns null, or why the change is impossible.</summary>
    public static string? TryApply(ProgressTracker tracker, long lastIndex, ConfChangeV2 change)
    {
        var changer = new ConfChanger(tracker, lastIndex);
        return changer.Work(change) is { } problem ? problem : changer.Finish();
    }

    /// <summary>Whether a change could be applied to the tracker now. Returns null, or why not.</summary>
    public static string? Check(ProgressTracker tracker, ConfChangeV2 change) =>
        new ConfChanger(tracker, 0).Work(change);

    /// <summary>
    /// Installs a stored configuration in the tracker, at a start or from a snapshot. Returns null, or why the
    /// configuration is invalid.
    /// </summary>
    public static string? Restore(ProgressTracker tracker, long lastIndex, ConfState state)
    {
        tracker.Install(MembershipConfig.Empty, []);
        // Starts from the empty configuration: a replica that the snapshot does not name is no member, and progress
        // from another configuration does not carry over.
        var changer = new ConfChanger(tracker, lastIndex);
        changer._incoming.UnionWith(state.Voters);
        changer._outgoing.UnionWith(state.VotersOutgoing);
        changer._learners.UnionWith(state.Learners);
        changer._learnersNext.UnionWith(state.LearnersNext);
        changer._autoLeave = state.AutoLeave;
        foreach (var voter in state.Voters.AddRange(state.VotersOutgoing))
        {
            changer._members.TryAdd(voter, new Member(null, false));
        }

        foreach (var learner in state.Learners)
        {
            changer._members.TryAdd(learner, new Member(null, true));
        }

        return changer.Finish();
    }

    // An empty change leaves a joint configuration. Several operations, or a joint transition, enter one. Any other
    // change is a single step (thesis §4.3).
    private string? Work(ConfChangeV2 change)
    {
        if (change.LeavesJoint)
        {
            return LeaveJoint();
        }

        if (change.EntersJoint)
        {
            return EnterJoint(change.Transition is not ConfChangeTransition.JointExplicit, change.Changes);
        }

        return Simple(change.Changes);
    }

    // The old configuration becomes the outgoing half, whole; the changes are made to the incoming half.
    private string? EnterJoint(bool autoLeave, ImmutableArray<ConfChangeSingle> changes)
    {
        if (_outgoing.Count > 0)
        {
            return "the configuration is joint already";
        }

        if (_incoming.Count == 0)
        {
            return "a configuration without voters cannot become joint";
        }

        // Both halves start as the old voters. So every quorum of the joint configuration includes a majority of the
        // old one, and no committed entry is lost.
        _outgoing.UnionWith(_incoming);
        Invariant.Holds(
            _learnersNext.Count == 0 && !_autoLeave,
            $"something of an earlier joint configuration is left: {_tracker.Config}"
        );
        var problem = Apply(changes);
        _autoLeave = autoLeave;
        Invariant.Holds(
            _outgoing.Count == _tracker.Config.Voters.Incoming.Count,
            $"the half that is left is not the one that was in force: {_tracker.Config}"
        );
        return problem;
    }

    // Demotes the voters whose demotion was deferred, and drops the replicas that were only in the outgoing half.
    private string? LeaveJoint()
    {
        if (_outgoing.Count == 0)
        {
            return "the configuration is not joint";
        }

        foreach (var id in _learnersNext)
        {
            Invariant.Holds(_members.ContainsKey(id), $"{id} is to be demoted and is no member: {_tracker.Config}");
            _learners.Add(id);
            _members[id].IsLearner = true;
        }

        _learnersNext.Clear();
        foreach (var id in _outgoing)
        {
            if (!_incoming.Contains(id) && !_learners.Contains(id))
            {
                _members.Remove(id);
            }
        }

        _outgoing.Clear();
        _autoLeave = false;
        Invariant.Holds(
            _members.Count == _incoming.Count + _learners.Count,
            $"a replica in neither half is still a member: {_tracker.Config}"
        );
        return null;
    }

    // Changes at most one voter, so that every old majority shares a voter with every new majority.
    public string? Simple(ImmutableArray<ConfChangeSingle> changes)
    {
        if (_outgoing.Count > 0)
        {
            return "the configuration is joint";
        }

        var before = new SortedSet<ReplicaId>(_incoming);
        if (Apply(changes) is { } problem)
        {
            return problem;
        }

        Invariant.Holds(
            _outgoing.Count == 0 && _learnersNext.Count == 0,
            $"a single step has an outgoing half: {_tracker.Config}"
        );

        // Majorities of two sets that differ in one voter overlap; with more they need not (thesis §4.1).
        before.SymmetricExceptWith(_incoming);
        return before.Count > 1 ? "more than one voter changes without a joint configuration" : null;
    }

    // Applies the operations in order, each to the result of the one before; adding a new replica and removing it again
    // is allowed and has no effect. Etcd uses the same order, so the same entry gives the same configuration in both.
    private string? Apply(ImmutableArray<ConfChangeSingle> changes)
    {
        foreach (var change in changes)
        {
            if (change.Replica.IsNone)
            {
                // A host rejects an already committed change this way: every replica applies it without effect.
                continue;
            }

            switch (change.Type)
            {
                case ConfChangeType.AddNode:
                    MakeVoter(change.Replica);
                    break;
                case ConfChangeType.AddLearnerNode:
                    MakeLearner(change.Replica);
                    break;
                case ConfChangeType.RemoveNode:
                    Remove(change.Replica);
                    break;
                case ConfChangeType.UpdateNode:
                    // The replica's address or similar data changed; the host reads that from the entry's context.
                    break;
                default:
                    return $"unknown operation {change.Type}";
            }
        }

        // Without voters nothing could be committed again, not even a change that adds a voter.
        return _incoming.Count == 0 ? "no voter would be left" : null;
    }

    // A learner that is promoted keeps its progress: what it has acknowledged counts at once.
    private void MakeVoter(ReplicaId id)
    {
        _learners.Remove(id);
        _learnersNext.Remove(id);
        _incoming.Add(id);
        if (_members.TryGetValue(id, out var member))
        {
            member.IsLearner = false;
        }
        else
        {
            _members.Add(id, new Member(null, false));
        }

        Invariant.Holds(_incoming.Contains(id) && !_members[id].IsLearner, $"{id} was made a voter and is none");
    }

    // Adds a learner, demotes a voter, or keeps a learner. A voter of the outgoing half becomes a learner only when the
    // joint configuration is left (thesis §4.2.1 has learners; etcd adds LearnersNext for this case).
    private void MakeLearner(ReplicaId id)
    {
        if (!_members.TryGetValue(id, out var member))
        {
            _learners.Add(id);
            _members.Add(id, new Member(null, true));
            return;
        }

        // An existing member keeps its progress: its acknowledgements stay true whether or not it votes.
        Remove(id);
        _members[id] = member;
        if (_outgoing.Contains(id))
        {
            // It still votes in the outgoing half, and no replica may be voter and learner at once.
            _learnersNext.Add(id);
        }
        else
        {
            member.IsLearner = true;
            _learners.Add(id);
        }

        Invariant.Holds(
            !_incoming.Contains(id) && _members.ContainsKey(id),
            $"{id} was made a learner, and votes or is gone"
        );
    }

    // A replica of the outgoing half stays a member and gets entries: a quorum may need it until the joint
    // configuration is left.
    private void Remove(ReplicaId id)
    {
        _incoming.Remove(id);
        _learners.Remove(id);
        _learnersNext.Remove(id);
        if (!_outgoing.Contains(id))
        {
            _members.Remove(id);
        }
    }

    /// <summary>Installs the copy in the tracker if it is valid. Returns null, or why it is invalid.</summary>
    public string? Finish()
    {
        if (CheckInvariants() is { } problem)
        {
            return problem;
        }

        var peers = new PeerProgress[_members.Count];
        var position = 0;
        foreach (var (id, member) in _members)
        {
            var peer = member.Existing ?? _tracker.NewPeer(id, _lastIndex, member.IsLearner);
            Invariant.Holds(peer.Id == id, $"progress of {peer} stands for {id}");
            peer.IsLearner = member.IsLearner;
            peers[position++] = peer;
        }

        Invariant.Holds(position == peers.Length, $"{position} of {peers.Length} members have progress");

        // Installs everything at the end, so that a failed change leaves the tracker untouched and no quorum is counted
        // in a half-changed configuration.
        var voters = new JointConfig(new MajorityConfig([.. _incoming]), new MajorityConfig([.. _outgoing]));
        _tracker.Install(new MembershipConfig(voters, [.. _learners], [.. _learnersNext], _autoLeave), peers);
        return null;
    }

    // Returns the problem instead of faulting: a proposed or stored configuration may be invalid although this replica
    // is intact.
    private string? CheckInvariants()
    {
        foreach (var (id, member) in _members)
        {
            if (id.IsNone || id.IsLocalThread || id.Value < 0)
            {
                return $"{id.Value} is no replica number";
            }

            var votes = _incoming.Contains(id) || _outgoing.Contains(id);
            if (_learners.Contains(id) ? votes || !member.IsLearner : !votes)
            {
                return $"replica {id} must be either voter or learner";
            }
        }

        foreach (var id in _learnersNext)
        {
            if (!_outgoing.Contains(id) || _incoming.Contains(id) || _learners.Contains(id))
            {
                return $"replica {id} can be demoted on leaving only if it is in the outgoing half and not in the incoming one";
            }
        }

        return _outgoing.Count == 0 && _autoLeave ? "only a joint configuration is left by itself" : null;
    }

    // A member of the copy. Its progress is the tracker's own object, which is not touched before the change is known
    // to be possible.
    private sealed class Member(PeerProgress? existing, bool isLearner)
    {
        public PeerProgress? Existing { get; } = existing;

        public bool IsLearner { get; set; } = isLearner;
    }
}

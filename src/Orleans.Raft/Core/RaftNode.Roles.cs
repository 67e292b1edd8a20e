using System;

namespace Orleans.Raft.Core;

/// <content>Start, ticks, and the transitions between roles (Raft figure 4).</content>
public sealed partial class RaftNode
{
    /// <summary>
    /// A replica restarts as a follower without a leader (Raft §5.2), from the persistent state of figure 2.
    /// Inconsistent state means that the disk or an operator has lost or mixed up data. Such a replica must not vote,
    /// so it faults and has to rejoin as a new member.
    /// </summary>
    private void Recover(ILogReader log)
    {
        var (hardState, confState) = log.InitialState;
        var applied = _config.Applied ?? _log.Applied;
        Invariant.Holds(
            applied >= _log.Applied,
            $"applied={applied} is before the log's first={_log.FirstIndex}: its state is lost, it must be added anew"
        );
        Invariant.Holds(
            applied <= _log.LastIndex,
            $"applied={applied} is beyond last={_log.LastIndex}: its log is lost, it must be added anew"
        );

        // A change of only the commit index is not synced, so after a power loss the applied index may be higher. Every
        // applied entry was committed.
        _log.CommitTo(Math.Max(hardState.Commit, applied));
        _log.AppliedTo(applied, 0);
        var problem = ConfChanger.Restore(_tracker, _log.LastIndex, confState);
        Invariant.Holds(problem is null, $"stored configuration {confState}: {problem}");
        Invariant.Holds(hardState.Term >= 0, $"stored {hardState}");
        Invariant.Holds(hardState.Term > 0 || hardState.Vote.IsNone, $"a stored vote in no term: {hardState}");

        // Restores the vote with the term: otherwise a restarted replica could vote twice in a term and elect a second
        // leader (Raft §5.2, figure 2).
        Term = hardState.Term;
        _vote = hardState.Vote;
        BecomeFollower(Term);
        Invariant.Holds(_log.Applied <= _log.Committed && _log.Committed <= _log.LastIndex, $"started with {_log}");
        _readySoftState = CurrentSoftState;
        // Starts from the stored hard state, so that the first Ready stores a commit index that was raised above.
        _readyHardState = hardState.IsEmpty ? CurrentHardState : hardState;
    }

    /// <summary>
    /// A tick of a replica that does not lead. After an election timeout without a leader, a follower campaigns and a
    /// candidate campaigns again (Raft §5.2).
    /// </summary>
    private void TickElection()
    {
        // Ticks count even while the replica may not campaign, so a promoted learner need not wait a whole timeout.
        _electionElapsed++;
        if (_electionElapsed >= _electionTimeout && IsPromotable() && !HasPromised)
        {
            // Reset even if StartElection refuses, so that the next attempt comes after a whole timeout, not on every
            // tick.
            _electionElapsed = 0;
            StartElection(_config.PreVote ? CampaignKind.PreElection : CampaignKind.Election);
        }
    }

    /// <summary>
    /// A tick of a leader. The quorum check comes before the heartbeats, so a leader that has lost its quorum sends no
    /// heartbeat that would keep followers from voting.
    /// </summary>
    private void TickLeader()
    {
        Invariant.Holds(
            Leader == Id && _provenLeader == Id,
            $"it leads, and knows another leader of the term: {_provenLeader} and {this}"
        );
        foreach (var peer in _tracker.Peers)
        {
            peer.IsReading = false;
        }

        _heartbeatElapsed++;
        _electionElapsed++;
        if (_electionElapsed >= _config.ElectionTicks)
        {
            _electionElapsed = 0;
            if (_config.CheckQuorum)
            {
                CheckQuorum();
            }

            // The target did not take over in an election timeout: go on leading (thesis §3.10).
            AbortTransfer();
            if (_config.LeaveJointAfterTransfer)
            {
                LeaveJointByItself();
            }
        }

        // False if the quorum check has just made this replica step down, since that resets the counter.
        if (_heartbeatElapsed >= _config.HeartbeatTicks)
        {
            _heartbeatElapsed = 0;
            BroadcastHeartbeat();
        }
    }

    // Thesis §6.2: a leader that reaches no quorum can serve no request, and its clients would wait for ever.
    private void CheckQuorum()
    {
        Invariant.Holds(Role is RaftRole.Leader, $"only a leader needs answers of a quorum: {this}");
        if (!_hasJustWoken && !_tracker.IsQuorumActive())
        {
            // The term stays: stepping down does not start a new term, and any replica with a quorum may win the next
            // one.
            BecomeFollower(Term);
        }

        // The flags are cleared after each check, so an answer between two checks counts in the second. A leader
        // notices a lost quorum after two timeouts at the latest.
        _hasJustWoken = false;
        ForgetAnswers();
    }

    private void ForgetAnswers()
    {
        foreach (var peer in _tracker.Peers)
        {
            if (peer.Id != Id)
            {
                peer.IsRecentlyActive = false;
            }
        }
    }

    // Restarts the timers: the time that a group slept does not count towards a timeout.
    private void OnWake(bool isLeaderLost)
    {
        _electionElapsed = 0;
        if (Role is RaftRole.Leader)
        {
            // A peer may have stopped while the group slept, so its earlier answers mean nothing. Many groups wake at
            // once, so the peers get one more timeout for their new answers.
            ForgetAnswers();
            _hasJustWoken = true;
            BroadcastHeartbeat();
        }
        else if (isLeaderLost)
        {
            // Only the random part of the timeout remains, so that the followers don't all campaign at once.
            Leader = ReplicaId.None;
            _electionElapsed = _config.ElectionTicks;
        }
    }

    // The leader stays unknown until its first message arrives (see FollowLeader).
    private void BecomeFollower(long term)
    {
        Reset(term);
        Role = RaftRole.Follower;

        // A former leader can no longer confirm the reads that wait.
        RefuseAllReads();
        Trace(TraceKind.RoleEntered);
    }

    private void BecomePreCandidate()
    {
        Invariant.Holds(Role is not RaftRole.Leader, $"a leader does not ask for votes: {this}");

        // Neither term nor vote nor timeout change: a pre-candidate has promised nothing.
        _tracker.ResetVotes();
        Role = RaftRole.PreCandidate;
        Leader = ReplicaId.None;
        Trace(TraceKind.RoleEntered);
    }

    private void BecomeCandidate()
    {
        Invariant.Holds(Role is not RaftRole.Leader, $"a leader does not ask for votes: {this}");
        // The candidate counts its own vote only once term and vote are durable: the vote is a message that waits for
        // the disk (see Campaign).
        Reset(Term + 1);
        Invariant.Holds(_vote.IsNone, $"a vote of {_vote} in a term that has just begun: {this}");
        _vote = Id;
        Role = RaftRole.Candidate;
        Trace(TraceKind.RoleEntered);
    }

    private void BecomeLeader()
    {
        Invariant.Holds(Role is RaftRole.Candidate, $"only a candidate becomes leader: {this}");
        var self = _tracker.Find(Id);
        Invariant.Holds(self is not null, $"a leader is a member of its configuration: {_tracker.Config}");
        Invariant.Holds(_vote == Id, $"elected in term {Term}, in which it voted for {_vote}");
        Invariant.Holds(
            _provenLeader.IsNone,
            $"elected in term {Term}, in which {_provenLeader} leads (election safety, Raft §5.2)"
        );
        Reset(Term);
        Role = RaftRole.Leader;
        Leader = Id;
        _provenLeader = Id;
        _hasSentTimeoutNow = false;
        // The leader knows its own log, so it needs no probe. It probes the other logs, starting at its last entry
        // (Raft figure 2, nextIndex).
        self.BecomeReplicate();
        self.IsRecentlyActive = true;
        Trace(TraceKind.RoleEntered);

        // The tail may hold a configuration change, so the leader accepts no new change until the whole tail is
        // applied.
        _pendingConfIndex = _log.LastIndex;
        _ownFirstIndex = _log.LastIndex + 1;

        // Thesis §6.4, Raft §8: by committing an entry of its own term the leader learns what is committed. The entry
        // has no payload, so no limit can refuse it.
        AppendOwn(new Entry(0, 0, EntryType.EntryNormal, default));
        Invariant.Holds(_log.LastIndex == _ownFirstIndex, $"the term's first entry is to be {_ownFirstIndex}: {_log}");
        Invariant.Holds(
            !HasCommittedInTerm,
            $"a leader that has just been elected has committed an entry already: first={_ownFirstIndex} {_log}"
        );
    }

    // Runs on every change of term or role, except to pre-candidate, so that no state is carried over by mistake.
    private void Reset(long term)
    {
        Invariant.Holds(term >= Term, $"terms never fall: from {Term} to {term} (Raft §5.1)");
        if (Term != term)
        {
            // The vote and the proven leader belong to the term, so a change of role within a term keeps them.
            Term = term;
            _vote = ReplicaId.None;
            _provenLeader = ReplicaId.None;
        }

        Leader = ReplicaId.None;
        _electionElapsed = 0;
        _heartbeatElapsed = 0;
        DrawElectionTimeout();
        AbortTransfer();
        _tracker.ResetVotes();
        var last = _log.LastIndex;
        // The other replicas' logs are unknown again; this replica's own log matches up to its last entry.
        foreach (var peer in _tracker.Peers)
        {
            peer.Reset(peer.Id == Id ? last : 0, last + 1);
        }

        _pendingConfIndex = 0;
        _uncommittedSize = 0;
        _isBroadcastDue = _isOwnAckDue = false;
        _hasJustWoken = false;
    }

    // Drawn again in every term (Raft §5.2): two replicas with the same timeout would otherwise split every vote.
    private void DrawElectionTimeout()
    {
        _electionTimeout = _config.ElectionTicks + _jitter.Next(_config.ElectionTicks);
        Invariant.Holds(
            _electionTimeout < 2 * _config.ElectionTicks,
            $"drew {_electionTimeout} ticks, {_config.ElectionTicks} to twice that are allowed"
        );
    }

    // The leader accepts proposals again. A TimeoutNow may still be in flight; its receiver then campaigns, which is
    // safe.
    private void AbortTransfer()
    {
        if (!_transferee.IsNone)
        {
            Invariant.Holds(Role is RaftRole.Leader, $"leadership is handed to {_transferee} by {this}");
            Trace(TraceKind.TransferEnded, _transferee);
            _transferee = ReplicaId.None;
        }
    }
}

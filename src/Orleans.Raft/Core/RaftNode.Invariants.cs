using System;
using System.Diagnostics;
using System.Text;

namespace Orleans.Raft.Core;

/// <content>Code that runs before and after every verb, faults, and the checks of invariants.</content>
public sealed partial class RaftNode
{
    /// <summary>Everything about the node, over several lines.</summary>
    public string Describe()
    {
        var text = new StringBuilder(ToString());
        text.Append("\nvote=").Append(_vote).Append(" transferee=").Append(_transferee);
        text.Append(" electionElapsed=").Append(_electionElapsed).Append('/').Append(_electionTimeout);
        text.Append(" pendingConfIndex=").Append(_pendingConfIndex).Append(" uncommitted=").Append(_uncommittedSize);
        text.Append(" reads=").Append(_reads.PendingCount).Append(" round=").Append(_reads.Round);
        return text.Append('\n').Append(_tracker.Describe()).ToString();
    }

    /// <summary>Runs at the start of every verb that takes the time.</summary>
    private bool Enter(in Input input, TimeSpan now)
    {
        if (!_hasStarted)
        {
            // An earlier incarnation may have promised not to vote just before it ended.
            _hasStarted = true;
            _now = now;
            _promisedUntil = now + _config.VotePromise;
        }

        // Time never goes back here: clock readings that a host passes out of order must not shorten a promise or
        // lengthen a lease.
        if (now > _now)
        {
            _now = now;
        }

        return EnterUntimed(input);
    }

    private bool EnterUntimed(in Input input)
    {
        if (_fault is not null)
        {
            return false;
        }

        // Recorded before it is processed, so that the last input in a fault report is the one that caused the fault.
        _inputs.Add(input, _now);
        return true;
    }

    /// <summary>Runs at the end of every verb that did not throw.</summary>
    private StepResult Leave(StepResult result)
    {
        AssertInvariants();
        if (_trace is not null)
        {
            TraceOutcome(result.Reason);
        }

        return result;
    }

    /// <summary>
    /// Turns a verb's exception into a fault. A process holds thousands of groups, so only this replica stops. Output
    /// that was not handed out yet is dropped, since the broken invariant may have affected it.
    /// </summary>
    private StepResult Fail(Exception exception)
    {
        // After any exception the node's state may be half changed, so no further output is reliable.
        var message = exception is InvariantViolationException ? exception.Message : exception.ToString();
        string state;
        try
        {
            state = Describe();
        }
        catch (Exception second) // Evidence is worth less than the fault itself: what is broken may not be printable.
        {
            state = $"replica={Id}; its state cannot be described: {second.Message}";
        }

        _fault = new RaftFault($"replica={Id} term={Term}: {message}", state, _inputs.Describe());
        _messages.Clear();
        _afterAppend.Clear();
        _readStates.Clear();
        Trace(TraceKind.Faulted);
        return Refuse(RefusalReason.Faulted);
    }

    private StepResult Accept() => StepResult.Accepted(Leader);

    private StepResult Ignore(RefusalReason reason) => StepResult.Ignored(reason, Leader);

    private StepResult Refuse(RefusalReason reason) => StepResult.Refused(reason, Leader);

    [Conditional("DEBUG")]
    private void AssertInvariants() => Sweep();

    /// <summary>
    /// Checks every invariant that holds between two verbs. Debug builds run this after every verb, the simulator after
    /// every step in any build. Cheap checks also run in all builds where the decision is made
    /// (<see cref="Invariant"/>); this sweep covers the rest.
    /// </summary>
    private void Sweep()
    {
        _log.AssertInvariants();
        _tracker.AssertInvariants();
        _reads.AssertInvariants();
        SweepTerm();
        SweepOutput();
        if (Role is RaftRole.Leader)
        {
            SweepLeader();
        }
        else
        {
            SweepOthers();
        }
    }

    /// <summary>
    /// Checks term, vote and promise, on which other replicas rely. A violation can lead to two leaders in one term.
    /// </summary>
    private void SweepTerm()
    {
        Invariant.Holds(Term >= 0, $"terms start at 0: {Term}");
        Invariant.Holds(
            Term > 0 || (_vote.IsNone && Role is RaftRole.Follower or RaftRole.PreCandidate),
            $"no votes and no leader in term 0: vote={_vote} {Role}"
        );
        Invariant.Holds(
            !_vote.IsLocalThread && !Leader.IsLocalThread,
            $"local threads are no replicas: vote={_vote} leader={Leader}"
        );
        Invariant.Holds(
            _electionElapsed >= 0 && _heartbeatElapsed >= 0,
            $"ticks are counted upwards: {_electionElapsed} {_heartbeatElapsed}"
        );
        Invariant.Holds(
            _electionTimeout >= _config.ElectionTicks,
            $"a shorter timeout would break the promise that voters stick to: {_electionTimeout}"
        );

        // Raft §5.4.2: an entry was written by the leader of its term, whose message brought that term here. (A replica
        // that starts from only a snapshot has seen no term yet.)
        Invariant.Holds(
            Term == 0 || !_log.TryGetTerm(_log.LastIndex, out var last) || last <= Term,
            $"the log holds an entry of a term to come: {_log} in {Term}"
        );

        // Otherwise the host has stored a hard state that the node has since taken back.
        Invariant.Holds(_readyHardState.Term <= Term, $"handed out {_readyHardState}, now in term {Term}");
        Invariant.Holds(
            _readyHardState.Commit <= _log.Committed,
            $"handed out {_readyHardState}, now committed={_log.Committed}"
        );
        Invariant.Holds(
            _readyHardState.Term < Term || _readyHardState.Vote.IsNone || _readyHardState.Vote == _vote,
            $"handed out {_readyHardState}, now vote={_vote}: a second vote in one term (Raft §5.2)"
        );

        // A replica promises no more than it states in its answers to heartbeats, so a group without a leader waits no
        // longer than that.
        Invariant.Holds(
            !_hasStarted || _promisedUntil <= _now + _config.VotePromise,
            $"promised until {_promisedUntil}, now {_now}"
        );
    }

    /// <summary>
    /// Checks the output that waits to be handed out. After a violation a message could be sent by mistake, twice, or
    /// before its content is durable.
    /// </summary>
    private void SweepOutput()
    {
        Invariant.Holds(
            _stepsOnAdvance.Count == 0 || _isAdvancePending,
            $"{_stepsOnAdvance.Count} answers wait for an Advance that is not pending"
        );
        Invariant.Holds(
            !_isAdvancePending || !_config.AsyncStorageWrites,
            $"asynchronous mode knows no Advance: {this}"
        );
        Invariant.Holds(
            HasReady
                || _isAdvancePending
                || _fault is not null
                || !(_isBroadcastDue || _isOwnAckDue || _log.Unstable.HasNextSnapshot),
            $"there is work that no Ready will hand out: {this}"
        );
        Invariant.Holds(
            _config.CoalesceAppends || (!_isBroadcastDue && !_isOwnAckDue),
            $"only gathered appends are due: {this}"
        );
        foreach (var message in _messages)
        {
            Invariant.Holds(
                !message.To.IsNone && message.To != Id,
                $"a message without a receiver, or to itself without waiting for the disk: {message}"
            );
            Invariant.Holds(!message.IsInPool, $"a message was given back before it was handed out: {message}");
            Invariant.Holds(
                !message.To.IsLocalThread && message.Responses.Count == 0,
                $"work for a local thread is made with the Ready that carries it: {message}"
            );
            Invariant.Holds(
                !message.Type.WaitsForDisk(),
                $"an answer would leave before it is true after a power cut: {message}"
            );
            Invariant.Holds(
                message.Type is MessageType.MsgPreVote or MessageType.MsgPreVoteResp || message.Term <= Term,
                $"a message of a term to come: {message}"
            );

            // A field that does not belong to the message's type is left over from an earlier use of the pooled
            // message.
            Invariant.Holds(
                (message.Type is MessageType.MsgSnap) == (message.Snapshot is not null),
                $"a snapshot travels in a message of its own: {message}"
            );
            Invariant.Holds(
                message.Entries.Count == 0 || message.Type is MessageType.MsgApp or MessageType.MsgProp,
                $"entries travel in appends and proposals: {message}"
            );
            Invariant.Holds(!message.Reject || message.Type.IsResponse(), $"only an answer refuses: {message}");
        }

        SweepWaitingOutput();
    }

    private void SweepWaitingOutput()
    {
        foreach (var message in _afterAppend)
        {
            Invariant.Holds(!message.To.IsNone, $"an answer without a receiver: {message}");
            Invariant.Holds(!message.IsInPool, $"an answer was given back before it was handed out: {message}");
            Invariant.Holds(
                message.Type.WaitsForDisk() || message.Type is MessageType.MsgVote,
                $"what promises nothing about the disk need not wait for it: {message}"
            );
            Invariant.Holds(
                message.Entries.Count == 0 && message.Snapshot is null,
                $"an answer carries no log: {message}"
            );
        }

        foreach (var message in _stepsOnAdvance)
        {
            Invariant.Holds(message.To == Id, $"what is for another replica waits for this one's Advance: {message}");
        }
    }

    /// <summary>
    /// Checks that the parts of a Ready are consistent. The host carries them out unchecked, so no later step would
    /// notice an error.
    /// </summary>
    [Conditional("DEBUG")]
    private void AssertReady(Ready ready)
    {
        var entries = ready.Entries;
        Invariant.Holds(
            entries.Count == 0 || ready.MustSync,
            $"entries up to {_log.LastIndex} are to be written, and nothing waits for the disk"
        );
        Invariant.Holds(
            entries.Count == 0 || entries[^1].Index == _log.LastIndex,
            $"entries to write end at {entries[^1].Id}: {_log}"
        );
        Invariant.Holds(
            entries.Count == 0 || entries[0].Index + entries.Count - 1 == _log.LastIndex,
            $"entries to write start at {entries[0].Id}: {_log}"
        );
        Invariant.Holds(
            ready.HardState is not { } hardState || hardState == CurrentHardState,
            $"an old hard state is to be stored: {ready.HardState}"
        );
        Invariant.Holds(
            ready.Snapshot is not { } snapshot || snapshot.Id.Index <= _log.Committed,
            $"a snapshot of what is not committed: {ready.Snapshot}"
        );
        var writes = 0;
        foreach (var message in ready.MessageList)
        {
            writes += message.To == ReplicaId.AppendThread ? 1 : 0;
            Invariant.Holds(message.To != Id, $"a replica's message to itself waits for its disk: {message}");
            Invariant.Holds(
                !message.To.IsLocalThread || _config.AsyncStorageWrites,
                $"there are no local threads: {message}"
            );
            Invariant.Holds(
                !_config.AsyncStorageWrites || !message.Type.WaitsForDisk(),
                $"with asynchronous writes an answer travels with the write that it waits for: {message}"
            );
        }

        // Two writes would run one after the other, and the answers of the first would confirm what only the second
        // makes durable.
        Invariant.Holds(writes <= 1, $"one Ready has {writes} writes");
        Invariant.Holds(
            writes == 1 || !_config.AsyncStorageWrites || !ready.MustSync,
            $"what must be synced is in no write: {this}"
        );
    }

    /// <summary>
    /// Checks a leader's state. After a violation it could lead another replica's term, or credit peers with more than
    /// they have acknowledged.
    /// </summary>
    private void SweepLeader()
    {
        Invariant.Holds(Leader == Id, $"a leader knows no other leader (election safety): {Leader}");
        Invariant.Holds(_provenLeader == Id, $"a leader is the only one that has led its term: {_provenLeader}");
        Invariant.Holds(_vote == Id, $"a leader voted for itself in its term: {_vote}");
        Invariant.Holds(
            _heartbeatElapsed < _config.HeartbeatTicks,
            $"heartbeats are due and were not sent: {_heartbeatElapsed}"
        );
        Invariant.Holds(
            _electionElapsed < _config.ElectionTicks,
            $"the quorum check is due and was not made: {_electionElapsed}"
        );
        Invariant.Holds(_uncommittedSize >= 0, $"more was applied than proposed: {_uncommittedSize}");
        Invariant.Holds(
            _pendingConfIndex <= _log.LastIndex,
            $"a pending configuration change that is not in the log: {_pendingConfIndex} {_log}"
        );
        Invariant.Holds(_transferee != Id, $"a leader hands leadership to itself: {_transferee}");

        Invariant.Holds(
            !_log.HasPendingSnapshot,
            $"a replica that installs a snapshot has no log to lead with: {_log}"
        );
        Invariant.Holds(
            _transferee.IsNone || !_tracker.Config.Voters.Contains(Id) || _tracker.Config.Voters.Contains(_transferee),
            $"leadership is handed to {_transferee}, which does not vote: {_tracker.Config}"
        );

        // Leader append-only: all entries from the leader's first one on are its own, since it steps down before it
        // accepts entries of a later leader.
        Invariant.Holds(
            _ownFirstIndex > 0 && _ownFirstIndex <= _log.LastIndex,
            $"the entry that starts its term is gone: {_ownFirstIndex} {_log}"
        );
        Invariant.Holds(
            !_log.TryGetTerm(_log.LastIndex, out var last) || last == Term,
            $"its last entry is of term {last}, it leads {Term}"
        );
        Invariant.Holds(
            _reads.AwaitingCommitCount == 0 || !HasCommittedInTerm,
            $"{_reads.AwaitingCommitCount} reads wait for a first commit that has come: {_log}"
        );
        foreach (var peer in _tracker.Peers)
        {
            Invariant.Holds(
                peer.Match <= _log.LastIndex,
                $"no peer can match beyond the leader's own log: {peer} {_log}"
            );
            Invariant.Holds(
                peer.Next <= _log.LastIndex + 1 || peer.State is not ProgressState.Replicate,
                $"sent beyond the log: {peer} {_log}"
            );
            Invariant.Holds(
                peer.AnsweredRound <= _reads.Round,
                $"a round was answered before it started: {peer.AnsweredRound} of {_reads.Round}"
            );
            Invariant.Holds(
                peer.PromisedUntil <= _now + LongestPromise,
                $"a lease rests on a promise until {peer.PromisedUntil}, and it is {_now}"
            );
            Invariant.Holds(peer.Id != Id || peer.Inflights.Count == 0, $"a leader sends entries to itself: {peer}");
        }
    }

    /// <summary>
    /// Checks that a replica that does not lead keeps no leader state, which would take effect when it leads again.
    /// </summary>
    private void SweepOthers()
    {
        Invariant.Holds(Leader != Id, $"it follows itself: {this}");
        Invariant.Holds(_reads.PendingCount == 0, $"only a leader keeps reads: {_reads.PendingCount}");
        Invariant.Holds(_transferee.IsNone, $"only a leader hands leadership over: {_transferee}");
        Invariant.Holds(_uncommittedSize == 0, $"only a leader counts what is uncommitted: {_uncommittedSize}");
        Invariant.Holds(_pendingConfIndex == 0, $"only a leader guards configuration changes: {_pendingConfIndex}");
        Invariant.Holds(!_isBroadcastDue && !_isOwnAckDue, $"only a leader gathers appends: {this}");
        Invariant.Holds(Role is RaftRole.Follower || Leader.IsNone, $"a candidate knows no leader: {this}");
        Invariant.Holds(Role is not RaftRole.Candidate || _vote == Id, $"a candidate votes for itself: {_vote}");
        Invariant.Holds(Role is not RaftRole.Candidate || Term > 0, $"a candidate has left the first term: {Term}");
        Invariant.Holds(
            Role is not RaftRole.Follower || _tracker.VoteCount == 0,
            $"a follower counts votes: {_tracker.VoteCount}"
        );
        Invariant.Holds(_heartbeatElapsed == 0, $"only a leader waits for its next heartbeats: {_heartbeatElapsed}");
        Invariant.Holds(_reads.Round == 0, $"only a leader has rounds of heartbeats: {_reads.Round}");
        foreach (var peer in _tracker.Peers)
        {
            Invariant.Holds(
                peer.State is ProgressState.Probe,
                $"only a leader sends anything to be replicated: {peer}"
            );
            Invariant.Holds(
                peer.AnsweredRound == 0 && peer.PromisedUntil == TimeSpan.MinValue,
                $"a lease of a former leadership would come back: {peer}"
            );
        }
    }
}

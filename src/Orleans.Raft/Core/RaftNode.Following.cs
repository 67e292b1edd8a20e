using System;

namespace Orleans.Raft.Core;

/// <content>The follower's side of the log (Raft §5.3, §7), and what the local threads report.</content>
public sealed partial class RaftNode
{
    // A candidate that gets a message from a leader of its term has lost (Raft §5.2).
    private StepResult FollowNewLeader(Message message)
    {
        Invariant.Holds(
            Role is RaftRole.Candidate or RaftRole.PreCandidate,
            $"{message} ends an election that is not going on: {this}"
        );
        BecomeFollower(Term);
        return FollowLeader(message);
    }

    /// <summary>
    /// A message that only the leader of this term sends: whatever its content, the leader is alive, and the election
    /// timer starts anew.
    /// </summary>
    private StepResult FollowLeader(Message message)
    {
        if (message.Type is not MessageType.MsgSnap)
        {
            // A snapshot proves nothing: any replica that has one may send it.
            Invariant.Holds(
                _provenLeader.IsNone || _provenLeader == message.From,
                $"two leaders in one term, {_provenLeader} and {message}"
            );
            _provenLeader = message.From;
        }

        // An old message proves it too: its term is the present one. And so does one that is refused below: leadership
        // has nothing to do with how far the logs agree.
        Invariant.Holds(Role is RaftRole.Follower && message.From != Id, $"{message} is followed by {this}");
        _electionElapsed = 0;
        Leader = message.From;
        return OnLeaderMessage(message);
    }

    private StepResult OnLeaderMessage(Message message) =>
        message.Type is MessageType.MsgApp ? OnAppend(message)
        : message.Type is MessageType.MsgHeartbeat ? OnHeartbeat(message)
        : OnSnapshot(message);

    /// <summary>
    /// AppendEntries, receiver (Raft figure 2). Rules 1 and 2 are the gate and the log's match, 3 and 4 are
    /// <see cref="RaftLog.TryAppend"/>, 5 is its commit. A leader without answers would have to guess, so all get an
    /// answer but one that is a leader no more.
    /// </summary>
    private StepResult OnAppend(Message message)
    {
        Invariant.Holds(message.Term == Term, $"entries of term {message.Term} reach a follower of term {Term}");
        var slice = new LogSlice(message.Term, new EntryId(message.LogTerm, message.Index), message.Entries);
        if (!slice.IsWellFormed())
        {
            return Refuse(RefusalReason.MalformedMessage);
        }

        if (slice.Previous.Index < _log.Committed)
        {
            // Old or repeated. What is committed agrees with every leader to come, but not with every one from before:
            // this replica may have its commit index from others. Such a leader can't commit anything more, and would
            // answer any answer about this log by sending the same again at once.
            if (_log.HasCommittedOther(slice))
            {
                return Ignore(RefusalReason.OldTerm);
            }

            // Its log may end before what is committed here, if that was learned from others.
            var known = _config.ExplainRefusals ? Math.Max(slice.LastIndex, message.Commit) : _log.Committed;
            Post(MessageType.MsgAppResp, message.From, 0, Math.Min(known, _log.Committed));
        }
        else if (_log.TryAppend(slice, message.Commit))
        {
            // Not this log's end: what is behind the slice was never compared with the leader's log.
            Invariant.Holds(
                slice.LastIndex <= _log.LastIndex,
                $"entries up to {slice.LastIndex} would be acknowledged, which are not there: {_log}"
            );
            Post(MessageType.MsgAppResp, message.From, 0, slice.LastIndex);
        }
        else
        {
            // Entries of later terms than the leader's there can't agree: the leader skips them all at once, instead of
            // one probe each.
            var hint = _log.FindConflictByTerm(Math.Min(slice.Previous.Index, _log.LastIndex), slice.Previous.Term);
            // The index that was refused goes back too: by it the leader distinguishes this answer from that to an
            // earlier probe.
            Invariant.Holds(
                hint.Index >= 0 && hint.Index <= slice.Previous.Index,
                $"the hint {hint} is beyond what was refused: {slice}"
            );
            var answer = NewMessage(MessageType.MsgAppResp, message.From);
            (answer.Index, answer.Reject, answer.RejectHint, answer.LogTerm) = (
                slice.Previous.Index,
                true,
                hint.Index,
                hint.Term
            );
            Send(answer);
            Trace(TraceKind.AppendRejected, message.From, hint);
        }

        return Accept();
    }

    // An append without entries would do, and does in the paper. A message of its own needs no previous entry, so that
    // it can be sent to a follower whose log is not known yet, and is the same for all of a round but for the commit
    // index.
    private StepResult OnHeartbeat(Message message)
    {
        Invariant.Holds(message.Term == Term, $"a heartbeat of term {message.Term} reaches a follower of term {Term}");

        // Not beyond what this replica has acknowledged; if it has less now, it has lost its log, and that is an
        // invariant of CommitTo.
        _log.CommitTo(message.Commit);

        // From now, the arrival, not from the sending: the leader reckons from its sending, and so ends its lease
        // before this ends.
        var until = _now + _config.VotePromise;
        Invariant.Holds(
            until >= _promisedUntil,
            $"a promise until {_promisedUntil} is taken back: now {_now}, and until {until}"
        );
        _promisedUntil = until;

        // Waits for no disk, unlike all other answers: it confirms that this replica is alive, follows and will not
        // vote, and nothing of its log.
        var answer = NewMessage(MessageType.MsgHeartbeatResp, message.From);
        (answer.Context, answer.Promise) = (message.Context, _config.VotePromise);
        if (_log.Committed > message.Commit)
        {
            // Its leader may have won in a joint configuration that is over without knowing it, and the majority that
            // it still counts on is gone (simulator, seed 39002134).
            NameCommit(answer);
        }

        Send(answer);
        return Accept();
    }

    /// <summary>
    /// InstallSnapshot (Raft figure 13). The state itself is the host's business; here it takes the place of the log
    /// that leads to it.
    /// </summary>
    private StepResult OnSnapshot(Message message)
    {
        // No leader holds an entry of a later term than its own, and no log is so long that there is no index behind
        // it. An empty snapshot is only of no use: its sender has installed one and applied nothing since. A replica
        // in no term yet may start from one of term 1.
        if (
            message.Snapshot is not { } snapshot
            || snapshot.Id.Index is < 0 or long.MaxValue
            || snapshot.Id.Term < 0
            || (snapshot.Id.Term == 0) != (snapshot.Id.Index == 0)
            || snapshot.Id.Term > Math.Max(message.Term, 1)
        )
        {
            return Refuse(RefusalReason.MalformedMessage);
        }

        Invariant.Holds(message.Term == Term, $"a snapshot of term {message.Term} reaches a follower of term {Term}");
        var isRestored = TryRestore(snapshot);
        if (isRestored)
        {
            Invariant.Holds(
                _log.LastIndex == snapshot.Id.Index && _log.Committed == snapshot.Id.Index,
                $"snapshot {snapshot.Id} became {_log}"
            );
            Trace(TraceKind.SnapshotRestored, message.From, snapshot.Id);
        }

        // Refused or not, the leader gets this replica's position. Without an answer it would stay in state Snapshot.
        Post(MessageType.MsgAppResp, message.From, 0, isRestored ? _log.LastIndex : _log.Committed);
        return Accept();
    }

    /// <summary>
    /// False when the snapshot is of no use here: older than what is committed, not meant for this replica, or of a
    /// prefix of its own log.
    /// </summary>
    private bool TryRestore(Snapshot snapshot)
    {
        // Nothing that is committed is given up for a snapshot, and a replica that the snapshot does not name is being
        // sent another replica's.
        if (snapshot.Id.Index <= _log.Committed || !Names(snapshot.ConfState, Id))
        {
            return false;
        }

        // Log matching: a log with the last entry of the snapshot has all of them, and what it has behind that it may
        // have acknowledged (Raft §7: "retains log entries following it and replies"). To drop them could un-commit
        // them.
        if (_log.Matches(snapshot.Id))
        {
            // The log has it all; only the commit index was behind.
            _log.CommitTo(snapshot.Id.Index);
            return false;
        }

        _log.Restore(snapshot);
        if (_log.Applying == _log.Applied)
        {
            // No change from before it is still being applied, and none will be: its configuration is in force at once.
            AdoptConfiguration(snapshot);
        }

        return true;
    }

    private void AdoptConfiguration(Snapshot snapshot)
    {
        var problem = ConfChanger.Restore(_tracker, _log.LastIndex, snapshot.ConfState);
        Invariant.Holds(problem is null, $"configuration of snapshot {snapshot.Id}: {problem}");
    }

    // LearnersNext are outgoing voters, so they are named.
    private static bool Names(ConfState state, ReplicaId id) =>
        state.Voters.Contains(id) || state.Learners.Contains(id) || state.VotersOutgoing.Contains(id);

    /// <summary>The append thread has made durable what the message names.</summary>
    private StepResult OnAppendStored(Message message)
    {
        // By term and index: the tail may have been replaced while the write was under way. Etcd has the schedule in a
        // comment of newStorageAppendRespMsg; a message of an old term never comes here at all. Index 0, where only a
        // snapshot or a hard state was written, is no entry of any tail.
        Invariant.Holds(message.LogTerm <= Term, $"durable in a term that has not begun: {message} and {this}");
        _log.StableTo(new EntryId(message.LogTerm, message.Index));
        if (message.Snapshot is { } snapshot)
        {
            OnSnapshotStored(snapshot);
        }

        return Accept();
    }

    /// <summary>
    /// The snapshot is on the disk, and the state machine holds what it holds: from here on its configuration is in
    /// force, if it was not before, and the log starts behind it.
    /// </summary>
    private void OnSnapshotStored(Snapshot snapshot)
    {
        // When it arrived the host may still have been applying configuration changes from before it, each on top of
        // the one before. Until now this replica could not campaign, and a follower needs no configuration. Not where
        // changes from behind the snapshot may have been applied already, nor where another snapshot has come since.
        _log.StableSnapshotTo(snapshot.Id.Index);
        if (snapshot.Id.Index > _log.Applied && !_log.HasPendingSnapshot)
        {
            AdoptConfiguration(snapshot);
        }

        MoveApplied(snapshot.Id.Index, 0);
    }

    /// <summary>
    /// The apply thread has applied what the message holds, in order. The report comes after
    /// <see cref="ApplyConfChange"/> of the same entries and may come long after: "applied" here means that the host
    /// never has to be given those entries again in this incarnation.
    /// </summary>
    private StepResult OnEntriesApplied(Message message)
    {
        if (message.Entries.Count > 0)
        {
            Invariant.Holds(
                message.Entries[^1].Index <= _log.Applying,
                $"{message} was never handed out to be applied: {_log}"
            );
            var (size, payload) = (0L, 0L);
            for (var i = 0; i < message.Entries.Count; i++)
            {
                var entry = message.Entries[i];
                size += EntrySize.Of(entry);
                payload += entry.Data.Length;
            }

            MoveApplied(message.Entries[^1].Index, size);
            // Entries of earlier leaders were never added, so it may not become negative.
            _uncommittedSize = Math.Max(0, _uncommittedSize - payload);
        }

        return Accept();
    }

    private void MoveApplied(long index, long size)
    {
        // A snapshot may have overtaken entries that were being applied; their completion is old news.
        var applied = Math.Max(index, _log.Applied);
        _log.AppliedTo(applied, size);
        LeaveJointByItself();
    }

    /// <summary>
    /// Thesis §4.3: the leader appends the next configuration once the joint one is in force. Whichever leader: the one
    /// that entered it may be gone (etcd issue 12136). And not before the change is reported as applied, or it would be
    /// refused as one change too many.
    /// </summary>
    private void LeaveJointByItself()
    {
        if (_tracker.Config.AutoLeave && _log.Applied >= _pendingConfIndex && Role is RaftRole.Leader)
        {
            // It may be refused while leadership is handed over; the next applied entry tries again, here or at the
            // next leader, or the end of the transfer. Empty, as the whole next configuration is known already: it has
            // no payload, so no limit refuses it.
            OneEntry[0] = new Entry(0, 0, EntryType.EntryConfChangeV2, default);
            AppendProposals(OneEntry);
        }
    }
}

using System;

namespace Orleans.Raft.Core;

/// <content>The follower's side of replication (Raft §5.3, §7), and the reports of the local threads.</content>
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
    /// Handles a message from the leader of this term. Whatever the message contains, it shows that the leader is
    /// alive, so the election timer restarts.
    /// </summary>
    private StepResult FollowLeader(Message message)
    {
        if (message.Type is not MessageType.MsgSnap)
        {
            // A snapshot does not prove that its sender leads: any replica that has one may send it.
            Invariant.Holds(
                _provenLeader.IsNone || _provenLeader == message.From,
                $"two leaders in one term, {_provenLeader} and {message}"
            );
            _provenLeader = message.From;
        }

        // This also holds for a delayed message, since it has the current term, and for a message that is refused
        // below, since leadership does not depend on how far the logs agree.
        Invariant.Holds(Role is RaftRole.Follower && message.From != Id, $"{message} is followed by {this}");
        _electionElapsed = 0;
        Leader = message.From;
        return OnLeaderMessage(message);
    }

    private StepResult OnLeaderMessage(Message message)
    {
        if (message.Type is MessageType.MsgApp)
        {
            return OnAppend(message);
        }

        return message.Type is MessageType.MsgHeartbeat ? OnHeartbeat(message) : OnSnapshot(message);
    }

    /// <summary>
    /// AppendEntries, receiver (Raft figure 2). <see cref="StepWithTerm"/> implements rule 1, and
    /// <see cref="RaftLog.TryAppend"/> rules 2 to 5. Every well-formed append is answered, so that the leader need not
    /// guess, unless the append shows that its sender is deposed.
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
            // An old or repeated append. Committed entries agree with every future leader's log, but not with every
            // past leader's, and this replica may have learned its commit index from other replicas. A leader that
            // contradicts them can commit nothing more, and would react to any answer by resending the same append at
            // once.
            if (_log.HasCommittedOther(slice))
            {
                return Ignore(RefusalReason.OldTerm);
            }

            // The leader's log may end before this replica's commit index, if that was learned from other replicas.
            var known = _config.ExplainRefusals ? Math.Max(slice.LastIndex, message.Commit) : _log.Committed;
            Post(MessageType.MsgAppResp, message.From, 0, Math.Min(known, _log.Committed));
        }
        else if (_log.TryAppend(slice, message.Commit))
        {
            // Acknowledges only up to the end of the slice: later entries were never compared with the leader's log.
            Invariant.Holds(
                slice.LastIndex <= _log.LastIndex,
                $"entries up to {slice.LastIndex} would be acknowledged, which are not there: {_log}"
            );
            Post(MessageType.MsgAppResp, message.From, 0, slice.LastIndex);
        }
        else
        {
            // Entries with a later term than the leader's previous entry can't match. The hint lets the leader skip
            // them all at once, instead of probing each.
            var hint = _log.FindConflictByTerm(Math.Min(slice.Previous.Index, _log.LastIndex), slice.Previous.Term);
            // The answer also carries the rejected index, by which the leader tells it from the answer to an earlier
            // probe.
            Invariant.Holds(
                hint.Index >= 0 && hint.Index <= slice.Previous.Index,
                $"the hint {hint} is beyond what was refused: {slice}"
            );
            var answer = NewMessage(MessageType.MsgAppResp, message.From);
            answer.Index = slice.Previous.Index;
            answer.Reject = true;
            answer.RejectHint = hint.Index;
            answer.LogTerm = hint.Term;
            Send(answer);
            Trace(TraceKind.AppendRejected, message.From, hint);
        }

        return Accept();
    }

    // The paper uses an empty append as heartbeat. A separate message needs no previous entry, so the leader can send
    // it without knowing the follower's log, and the heartbeats of a round differ only in the commit index.
    private StepResult OnHeartbeat(Message message)
    {
        Invariant.Holds(message.Term == Term, $"a heartbeat of term {message.Term} reaches a follower of term {Term}");

        // The leader sends no commit index beyond what this replica has acknowledged. If the log is shorter now,
        // entries were lost, and CommitTo faults.
        _log.CommitTo(message.Commit);

        // The promise counts from the heartbeat's arrival. The leader counts its lease from the sending, so the lease
        // ends first.
        var until = _now + _config.VotePromise;
        Invariant.Holds(
            until >= _promisedUntil,
            $"a promise until {_promisedUntil} is taken back: now {_now}, and until {until}"
        );
        _promisedUntil = until;

        // Unlike answers to appends and votes, this answer does not wait for the disk. It says nothing about the log,
        // only that this replica is alive, follows and will not vote.
        var answer = NewMessage(MessageType.MsgHeartbeatResp, message.From);
        answer.Context = message.Context;
        answer.Promise = _config.VotePromise;
        if (_log.Committed > message.Commit)
        {
            // The leader may have won in a joint configuration without knowing that it has ended, and may still wait
            // for a majority of voters that are gone.
            NameCommit(answer);
        }

        Send(answer);
        return Accept();
    }

    /// <summary>
    /// InstallSnapshot (Raft figure 13). The host installs the state; the node only replaces its log by the snapshot.
    /// </summary>
    private StepResult OnSnapshot(Message message)
    {
        // A snapshot is malformed if its term is later than its sender's, or if no index can follow its own. An empty
        // snapshot is only useless: its sender has installed a snapshot and applied nothing since. A replica in term 0
        // may start from a snapshot of term 1.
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

        // Answers with this replica's position even if the snapshot was not used; otherwise the leader would keep this
        // peer in state Snapshot.
        Post(MessageType.MsgAppResp, message.From, 0, isRestored ? _log.LastIndex : _log.Committed);
        return Accept();
    }

    /// <summary>
    /// False when the snapshot is of no use: it is not beyond the commit index, does not name this replica, or covers
    /// only a prefix of this log.
    /// </summary>
    private bool TryRestore(Snapshot snapshot)
    {
        // A snapshot never replaces committed entries. A snapshot that does not name this replica was meant for another
        // replica.
        if (snapshot.Id.Index <= _log.Committed || !Names(snapshot.ConfState, Id))
        {
            return false;
        }

        // By log matching, a log that has the snapshot's last entry has all earlier ones. This replica may have
        // acknowledged later entries, and dropping them could un-commit them (Raft §7: "retains log entries following
        // it and replies").
        if (_log.Matches(snapshot.Id))
        {
            // The log has it all; only the commit index was behind.
            _log.CommitTo(snapshot.Id.Index);
            return false;
        }

        _log.Restore(snapshot);
        if (_log.Applying == _log.Applied)
        {
            // The host is applying no earlier configuration change and will get none, so the snapshot's configuration
            // takes effect at once.
            AdoptConfiguration(snapshot);
        }

        return true;
    }

    private void AdoptConfiguration(Snapshot snapshot)
    {
        var problem = ConfChanger.Restore(_tracker, _log.LastIndex, snapshot.ConfState);
        Invariant.Holds(problem is null, $"configuration of snapshot {snapshot.Id}: {problem}");
    }

    // LearnersNext needs no check: its members are all outgoing voters.
    private static bool Names(ConfState state, ReplicaId id) =>
        state.Voters.Contains(id) || state.Learners.Contains(id) || state.VotersOutgoing.Contains(id);

    /// <summary>The append thread has made durable what the message names.</summary>
    private StepResult OnAppendStored(Message message)
    {
        // Matches by term and index, because the tail may have been replaced during the write (etcd gives the schedule
        // at newStorageAppendRespMsg). Reports of an old term never get here. A write of only a snapshot or a hard
        // state reports index 0, which matches no entry.
        Invariant.Holds(message.LogTerm <= Term, $"durable in a term that has not begun: {message} and {this}");
        _log.StableTo(new EntryId(message.LogTerm, message.Index));
        if (message.Snapshot is { } snapshot)
        {
            OnSnapshotStored(snapshot);
        }

        return Accept();
    }

    /// <summary>
    /// The snapshot is durable and the state machine has its state. Its configuration takes effect now, if it has not
    /// yet, and the log starts after it.
    /// </summary>
    private void OnSnapshotStored(Snapshot snapshot)
    {
        // When the snapshot arrived, the host may still have been applying earlier configuration changes, each based on
        // the one before. The delay was harmless: this replica could not campaign, and a follower needs no
        // configuration. Skipped if later changes may have been applied already, or if a newer snapshot is pending.
        _log.StableSnapshotTo(snapshot.Id.Index);
        if (snapshot.Id.Index > _log.Applied && !_log.HasPendingSnapshot)
        {
            AdoptConfiguration(snapshot);
        }

        MoveApplied(snapshot.Id.Index, 0);
    }

    /// <summary>
    /// The apply thread has applied the message's entries, in order. This report comes after
    /// <see cref="ApplyConfChange"/> for the same entries, possibly much later. "Applied" means that this incarnation
    /// never has to hand those entries to the host again.
    /// </summary>
    private StepResult OnEntriesApplied(Message message)
    {
        if (message.Entries.Count > 0)
        {
            Invariant.Holds(
                message.Entries[^1].Index <= _log.Applying,
                $"{message} was never handed out to be applied: {_log}"
            );
            var size = 0L;
            var payload = 0L;
            for (var i = 0; i < message.Entries.Count; i++)
            {
                var entry = message.Entries[i];
                size += EntrySize.Of(entry);
                payload += entry.Data.Length;
            }

            MoveApplied(message.Entries[^1].Index, size);
            // Entries of earlier leaders were never counted, so the difference could be negative.
            _uncommittedSize = Math.Max(0, _uncommittedSize - payload);
        }

        return Accept();
    }

    private void MoveApplied(long index, long size)
    {
        // A snapshot may have overtaken the entries that were being applied; the applied index must not go back.
        var applied = Math.Max(index, _log.Applied);
        _log.AppliedTo(applied, size);
        LeaveJointByItself();
    }

    /// <summary>
    /// Thesis §4.3: once the joint configuration is in force, the leader appends the change that leaves it. Any leader
    /// does so, since the leader that entered it may be gone (etcd issue 12136). The leader waits until the previous
    /// change is reported as applied, because only one change may be pending.
    /// </summary>
    private void LeaveJointByItself()
    {
        if (_tracker.Config.AutoLeave && _log.Applied >= _pendingConfIndex && Role is RaftRole.Leader)
        {
            // The proposal is refused during a leadership transfer. The next applied entry, here or at the next leader,
            // or the end of the transfer retries it. The entry is empty because the next configuration is known
            // already, so no size limit refuses it.
            OneEntry[0] = new Entry(0, 0, EntryType.EntryConfChangeV2, default);
            AppendProposals(OneEntry);
        }
    }
}

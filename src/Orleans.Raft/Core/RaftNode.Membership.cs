using System;
using System.Collections.Generic;

namespace Orleans.Raft.Core;

/// <content>Configuration changes (Raft §6; thesis §4) and handing leadership over (thesis §3.10).</content>
public sealed partial class RaftNode
{
    // A configuration change is an ordinary entry (Raft §6): it is replicated, committed and applied in order with the
    // commands.
    private ProposeResult ProposeConfChange(EntryType type, byte[] data, TimeSpan now)
    {
        OneEntry[0] = new Entry(0, 0, type, data);
        return Propose(OneEntry, now);
    }

    /// <summary>
    /// Whether a change may be appended now. Allowing one change at a time keeps the old and new majorities
    /// overlapping.
    /// </summary>
    private RefusalReason JudgeConfChange(in Entry entry)
    {
        Invariant.Holds(Role is RaftRole.Leader, $"only the leader knows what is pending: {this}");
        if (!ConfChangeCodec.TryDecode(entry, out var change))
        {
            // Every replica would skip this entry when applying it. Refusing it here gives the proposer an error.
            return RefusalReason.ConfChangeMalformed;
        }

        if (_config.DisableConfChangeValidation)
        {
            return RefusalReason.None;
        }

        // Compares with the applied index, not the commit index: a change takes effect when it is applied, and the next
        // change must build on it. (In thesis §4.1 a change takes effect when it is appended, so a change that is never
        // committed has to be undone.)
        var isLeaving = change.Changes.IsEmpty;
        if (_pendingConfIndex > _log.Applied)
        {
            return RefusalReason.ConfChangePending;
        }

        if (_tracker.Config.Voters.IsJoint && !isLeaving)
        {
            return RefusalReason.ConfChangeJoint;
        }

        if (!_tracker.Config.Voters.IsJoint && isLeaving)
        {
            return RefusalReason.ConfChangeNotJoint;
        }

        if (_config.RefuseConfChanges && ConfChanger.Check(_tracker, change) is not null)
        {
            return RefusalReason.ConfChangeImpossible;
        }

        return RefusalReason.None;
    }

    /// <summary>
    /// Puts a change into effect. All replicas do so at the same log index but at different times, which is why joint
    /// majorities are needed (Raft §6).
    /// </summary>
    private void OnConfChangeApplied(ConfChangeV2 change)
    {
        // Whether a change is possible follows from the log only, so that every replica skips the same ones.
        var isPossible = ConfChanger.TryApply(_tracker, _log.LastIndex, change) is null;
        Invariant.Holds(
            !isPossible || !_tracker.Config.Voters.Incoming.IsEmpty,
            $"no voter is left to decide anything, not even a way back: {_tracker.Config}"
        );
        Trace(
            isPossible ? TraceKind.ConfigurationChanged : TraceKind.ConfigurationKept,
            position: new EntryId(0, _log.Applied)
        );
        if (isPossible)
        {
            OnConfigurationChanged();
        }
    }

    // Only a leader has to react: followers count no quorum, and a demoted candidate still can't win without a
    // majority.
    private void OnConfigurationChanged()
    {
        if (Role is not RaftRole.Leader)
        {
            return;
        }

        if (_tracker.Find(Id) is not { IsLearner: false })
        {
            // Without StepDownOnRemoval a removed or demoted leader keeps leading, as in etcd: a leader must replicate
            // the entry that removes it. A removed leader refuses proposals.
            if (_config.StepDownOnRemoval)
            {
                BecomeFollower(Term);
            }

            return;
        }

        // The quorum may have shrunk, which can confirm reads and commit entries. If the leader is now the only voter,
        // no later answer would count, so its waiting reads must be answered here.
        AnswerConfirmedReads();
        if (TryCommit())
        {
            BroadcastAppend();
        }
        else
        {
            ProbeAllPeers();
        }

        if (!_transferee.IsNone && !_tracker.Config.Voters.Contains(_transferee))
        {
            // The target can no longer win, and the leader would refuse proposals until the timeout.
            AbortTransfer();
        }
    }

    private void ProbeAllPeers()
    {
        // Probes at once, so that new members need not wait for a heartbeat or a proposal. Their answers show where
        // their logs end; most are empty, and then a snapshot follows.
        for (var i = 0; i < _tracker.Count; i++)
        {
            var peer = _tracker.At(i);
            if (peer.Id != Id)
            {
                TrySendAppend(peer, mayBeEmpty: false);
            }
        }
    }

    // The host's request; a candidate has no leader to forward it to.
    private StepResult OnHostTransfer(ReplicaId to) =>
        Role is RaftRole.Candidate or RaftRole.PreCandidate
            ? Refuse(RefusalReason.ElectionInProgress)
            : OnTransferRequest(to);

    /// <summary>
    /// Thesis §3.10: the leader refuses new entries, brings the target's log up to date, then makes the target
    /// campaign. The leader keeps leading until it sees the target's new term, so a target that crashes or loses costs
    /// at most an election timeout without writes.
    /// </summary>
    private StepResult OnTransferRequest(ReplicaId to)
    {
        if (Role is not RaftRole.Leader)
        {
            return ForwardTransfer(to);
        }

        if (_tracker.Find(to) is not { } peer)
        {
            return Refuse(RefusalReason.UnknownPeer);
        }

        // A learner would not campaign, and the leader would refuse proposals for an election timeout in vain.
        if (peer.IsLearner)
        {
            return Refuse(RefusalReason.Learner);
        }

        if (_transferee == to)
        {
            return Ignore(RefusalReason.TransferInProgress);
        }

        // A new target replaces the earlier one. If the new target is this replica, the request only ends the transfer.
        AbortTransfer();
        if (to == Id)
        {
            return Refuse(RefusalReason.AlreadyLeader);
        }

        Invariant.Holds(_transferee.IsNone, $"leadership is being handed to {_transferee} and now to {to}");

        // The transfer has a whole election timeout.
        _electionElapsed = 0;
        _transferee = to;
        Trace(TraceKind.TransferStarted, to);
        if (peer.Match == _log.LastIndex)
        {
            // The target has the whole log, which it needs to win (Raft §5.4.1). The leader refuses proposals from now
            // on, so the target stays up to date.
            SendTimeoutNow(to);
        }
        else
        {
            TrySendAppend(peer, mayBeEmpty: true);
        }

        return Accept();
    }

    private StepResult ForwardTransfer(ReplicaId to)
    {
        if (Leader.IsNone)
        {
            return Refuse(RefusalReason.NoLeader);
        }

        Invariant.Holds(Leader != Id, $"a follower would ask itself to hand over: {this}");

        // From holds the target, not the sender, so forwarding does not change the request.
        var message = NewMessage(MessageType.MsgTransferLeader, Leader);
        message.From = to;
        Send(message);
        return Accept();
    }

    private void SendTimeoutNow(ReplicaId to)
    {
        Invariant.Holds(Role is RaftRole.Leader && to != Id, $"TimeoutNow to {to} from {this}");
        Invariant.Holds(
            _tracker.Find(to)?.Match == _log.LastIndex,
            $"TimeoutNow to {to} before it has all that {this} has"
        );

        // The message may arrive at any later time, and the campaign that it starts ignores a working leader. So the
        // leader has no lease for the rest of its term.
        _hasSentTimeoutNow = true;
        Post(MessageType.MsgTimeoutNow, to, 0);
        Trace(TraceKind.TimeoutNowSent, to);
    }

    // For hosts that learn before the timeout that the leader is gone (etcd: MsgForgetLeader). With pre-vote and quorum
    // check, a follower would otherwise refuse to vote until an election timeout has passed.
    private StepResult OnForgetLeader()
    {
        if (Role is not RaftRole.Follower)
        {
            return Ignore(Role is RaftRole.Leader ? RefusalReason.AlreadyLeader : RefusalReason.ElectionInProgress);
        }

        if (_config.ReadOnlyOption is ReadOnlyOption.LeaseBased)
        {
            return Refuse(RefusalReason.LeaseBasedReads);
        }

        // Lease reads are refused above because this replica could then vote while a lease still relies on it. Term and
        // vote stay: if the leader is alive, its next message makes it known again.
        Leader = ReplicaId.None;
        return Accept();
    }
}

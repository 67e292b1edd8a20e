namespace Orleans.Raft.Core;

/// <content>
/// Validation of incoming messages, the rules about terms (Raft §5.1), and dispatch by role and message type.
/// </content>
public sealed partial class RaftNode
{
    /// <summary>
    /// Validates a message, which comes from a network and may be old, damaged or forged. Refuses any message that,
    /// judged by its content alone, no correct replica sends; the handlers rely on this. A message that contradicts
    /// this replica's state is a different case: then the sender or this replica has lost data.
    /// </summary>
    private StepResult Admit(Message message)
    {
        Invariant.Holds(!message.IsInPool, $"a message was given back, and comes again: {message}");
        if (message.From.IsLocalThread)
        {
            if (message.Type is not (MessageType.MsgStorageAppendResp or MessageType.MsgStorageApplyResp))
            {
                // The local threads only report completed work; they take no other part in the protocol.
                return Refuse(RefusalReason.MalformedMessage);
            }
        }
        else
        {
            if (message.Type.IsLocal())
            {
                // A local message from the network could acknowledge entries that this replica's disk does not have.
                return Refuse(RefusalReason.LocalMessage);
            }

            if (message.Type.IsResponse() && _tracker.Find(message.From) is null)
            {
                // A removed replica may still answer, but it counts in no quorum and has no progress to update.
                return Refuse(RefusalReason.UnknownPeer);
            }
        }

        return IsMalformed(message) ? Refuse(RefusalReason.MalformedMessage) : StepWithTerm(message);
    }

    /// <summary>
    /// True for a message that no correct replica sends. Such a message must not be answered or taken for one of the
    /// current term.
    /// </summary>
    private bool IsMalformed(Message message)
    {
        if (
            message.Term < 0
            || message.LogTerm < 0
            || message.Index < 0
            || message.Commit < 0
            || message.RejectHint < 0
            || message.From.Value < 0
        )
        {
            return true;
        }

        return message.Type switch
        {
            // A leader or candidate is never in term 0 and never sends these to itself.
            MessageType.MsgApp
            or MessageType.MsgHeartbeat
            or MessageType.MsgVote
            or MessageType.MsgPreVote
            or MessageType.MsgTimeoutNow => message.Term == 0 || message.From == Id || message.From.IsNone,

            // A host may pass a snapshot with term 0 before the first election.
            MessageType.MsgSnap => (message.Term == 0 && Term > 0) || message.From == Id || message.From.IsNone,

            // A replica sends only two answers to itself: its vote and its acknowledgement, once they are durable.
            MessageType.MsgVoteResp => message.Term == 0,
            MessageType.MsgAppResp => message.Term == 0 || (message.From == Id && message.Reject),
            MessageType.MsgHeartbeatResp => message.Term == 0 || message.From == Id,

            // A replica that has seen no term yet may refuse a pre-vote or a read.
            MessageType.MsgPreVoteResp or MessageType.MsgReadIndexResp => message.Term == 0 && !message.Reject,

            // Forwarded messages carry no term and keep their original sender. A read without a sender could not be
            // answered.
            MessageType.MsgReadIndex => message.From.IsNone,
            MessageType.MsgProp or MessageType.MsgTransferLeader => false,
            MessageType.MsgHup
            or MessageType.MsgBeat
            or MessageType.MsgUnreachable
            or MessageType.MsgSnapStatus
            or MessageType.MsgCheckQuorum
            or MessageType.MsgForgetLeader
            or MessageType.MsgStorageAppend
            or MessageType.MsgStorageAppendResp
            or MessageType.MsgStorageApply
            or MessageType.MsgStorageApplyResp => false,
        };
    }

    /// <summary>
    /// Rules for all servers (Raft figure 2, §5.1): the node adopts a higher term, and answers or ignores a message of
    /// a lower term. Only messages of the current term, without a term, or of a pre-vote reach the handlers of the
    /// roles.
    /// </summary>
    private StepResult StepWithTerm(Message message)
    {
        if (message.Term > Term)
        {
            if (IsVoteRequest(message) && !message.IsCampaignTransfer && HasLeaderContact())
            {
                // Stickiness (thesis §4.2.3): a replica that was cut off or removed must not depose a working leader.
                // The request is dropped unanswered, and this replica keeps its term.
                return Ignore(RefusalReason.LeaderAlive);
            }

            AdoptTerm(message);
        }
        else if (message.Term != 0 && message.Term < Term)
        {
            return OnOldTerm(message);
        }
        else if (message.Type is MessageType.MsgVote && !message.IsCampaignTransfer && HasPromised)
        {
            // This replica may have adopted the term from an answer, after it gave its promise. Example: 3 campaigns
            // and 2 ignores it; 3 answers an old append of 2 with the new term, which 2 adopts; 3 asks 2 again. The
            // lease of the previous term's leader still relies on 2.
            return Ignore(RefusalReason.LeaderAlive);
        }

        Invariant.Holds(
            message.Term <= Term || message.Type is MessageType.MsgPreVote or MessageType.MsgPreVoteResp,
            $"{message} is processed in {this}"
        );
        return Role switch
        {
            RaftRole.Leader => StepLeader(message),
            RaftRole.Candidate => StepCandidate(message),
            RaftRole.PreCandidate => StepCandidate(message),
            RaftRole.Follower => StepFollower(message),
        };
    }

    private static bool IsVoteRequest(Message message) => message.Type is MessageType.MsgVote or MessageType.MsgPreVote;

    // With CheckQuorum a leader counts as alive for an election timeout in ticks, as in etcd. A promise not to vote
    // holds by the clock, regardless of ticks.
    private bool HasLeaderContact() =>
        (_config.CheckQuorum && !Leader.IsNone && _electionElapsed < _config.ElectionTicks) || HasPromised;

    private void AdoptTerm(Message message)
    {
        if (message.Type is MessageType.MsgPreVote || (message.Type is MessageType.MsgPreVoteResp && !message.Reject))
        {
            // A pre-vote carries the next term, which no replica has entered yet.
            return;
        }

        // The message proves that the term exists. If it comes from the leader, FollowLeader records the leader
        // afterwards.
        BecomeFollower(message.Term);
    }

    /// <summary>
    /// Handles a message of an earlier term, which must not change state that belongs to the current term. Some types
    /// are still answered, because the sender or this replica would otherwise be stuck (etcd answers two of these
    /// types; docs/internals/raft.md describes the others).
    /// </summary>
    private StepResult OnOldTerm(Message message)
    {
        if (
            message.Type is MessageType.MsgHeartbeat or MessageType.MsgApp
            && (_config.CheckQuorum || _config.PreVote || _config.ExplainRefusals)
        )
        {
            // This replica raised its term while it was cut off, and the others ignore its vote requests. An answer
            // with the higher term makes the leader step down, so this replica can rejoin.
            Post(MessageType.MsgAppResp, message.From, 0);
        }
        else if (
            message.Type is MessageType.MsgPreVote
            || (message.Type is MessageType.MsgVote && _config.ExplainRefusals)
        )
        {
            // Refuses explicitly. With mixed settings, or if this replica's configuration lacks the candidate, the
            // candidate would otherwise wait for ever.
            LearnNamedCommit(message);
            var answer = NewMessage(
                message.Type is MessageType.MsgVote ? MessageType.MsgVoteResp : MessageType.MsgPreVoteResp,
                message.From
            );
            answer.Term = Term;
            answer.Reject = true;
            SendCommit(answer);
            Send(answer);
        }
        else if (message.Type is MessageType.MsgStorageAppendResp && message.Snapshot is { } snapshot)
        {
            // Entries that became durable in an old term may have been replaced since, so only the snapshot counts: it
            // holds committed state.
            OnSnapshotStored(snapshot);
        }
        else if (message.Type is MessageType.MsgVoteResp or MessageType.MsgPreVoteResp)
        {
            // A replica that refuses a pre-vote answers with its own, lower term. It may be the only replica to know
            // that the candidate's configuration is outdated. Example: only 3 is left of {1,2,3,4}, and 3 has a higher
            // term and a shorter log than the replicas that know of the change.
            LearnCommitOfAnswer(message);
        }
        else if (message.Type is MessageType.MsgReadIndexResp)
        {
            // An index that was confirmed after the read began stays valid under any later leader.
            return OnReadAnswer(message);
        }

        return Ignore(RefusalReason.OldTerm);
    }

    // One switch per role. Each lists every message type, so a new type does not compile until every role handles it.
    private StepResult StepLeader(Message message) =>
        message.Type switch
        {
            MessageType.MsgAppResp => OnAppendAnswer(message),
            MessageType.MsgHeartbeatResp => OnHeartbeatAnswer(message),
            MessageType.MsgProp => OnForwardedProposal(message),
            MessageType.MsgReadIndex => OnForwardedRead(message),
            MessageType.MsgTransferLeader => OnTransferRequest(message.From),
            MessageType.MsgVote or MessageType.MsgPreVote => OnVoteRequest(message),
            MessageType.MsgStorageAppendResp => OnAppendStored(message),
            MessageType.MsgStorageApplyResp => OnEntriesApplied(message),
            MessageType.MsgApp or MessageType.MsgHeartbeat or MessageType.MsgSnap => RejectSecondLeader(message),
            MessageType.MsgVoteResp or MessageType.MsgPreVoteResp or MessageType.MsgTimeoutNow => Ignore(
                RefusalReason.AlreadyLeader
            ),
            MessageType.MsgReadIndexResp => OnReadAnswer(message),
            MessageType.MsgHup
            or MessageType.MsgBeat
            or MessageType.MsgUnreachable
            or MessageType.MsgSnapStatus
            or MessageType.MsgCheckQuorum
            or MessageType.MsgForgetLeader
            or MessageType.MsgStorageAppend
            or MessageType.MsgStorageApply => Refuse(RefusalReason.LocalMessage),
        };

    private StepResult StepCandidate(Message message) =>
        message.Type switch
        {
            MessageType.MsgApp or MessageType.MsgHeartbeat or MessageType.MsgSnap => FollowNewLeader(message),
            MessageType.MsgVoteResp when Role is RaftRole.Candidate => OnVoteAnswer(message),
            MessageType.MsgPreVoteResp when Role is RaftRole.PreCandidate => OnVoteAnswer(message),
            MessageType.MsgVoteResp or MessageType.MsgPreVoteResp => OnLateVoteAnswer(message),
            MessageType.MsgProp => Refuse(RefusalReason.ElectionInProgress),
            MessageType.MsgReadIndex => RefuseForwardedRead(message, RefusalReason.ElectionInProgress),
            MessageType.MsgVote or MessageType.MsgPreVote => OnVoteRequest(message),
            MessageType.MsgStorageAppendResp => OnAppendStored(message),
            MessageType.MsgStorageApplyResp => OnEntriesApplied(message),
            MessageType.MsgReadIndexResp => OnReadAnswer(message),
            MessageType.MsgAppResp
            or MessageType.MsgHeartbeatResp
            or MessageType.MsgTransferLeader
            or MessageType.MsgTimeoutNow => Ignore(RefusalReason.ElectionInProgress),
            MessageType.MsgHup
            or MessageType.MsgBeat
            or MessageType.MsgUnreachable
            or MessageType.MsgSnapStatus
            or MessageType.MsgCheckQuorum
            or MessageType.MsgForgetLeader
            or MessageType.MsgStorageAppend
            or MessageType.MsgStorageApply => Refuse(RefusalReason.LocalMessage),
        };

    private StepResult StepFollower(Message message) =>
        message.Type switch
        {
            MessageType.MsgApp or MessageType.MsgHeartbeat or MessageType.MsgSnap => FollowLeader(message),
            MessageType.MsgVote or MessageType.MsgPreVote => OnVoteRequest(message),
            MessageType.MsgTimeoutNow => OnTimeoutNow(),
            MessageType.MsgReadIndexResp => OnReadAnswer(message),
            MessageType.MsgProp => OnForwardedProposal(message),
            MessageType.MsgReadIndex => OnForwardedRead(message),
            MessageType.MsgTransferLeader => OnTransferRequest(message.From),
            MessageType.MsgStorageAppendResp => OnAppendStored(message),
            MessageType.MsgStorageApplyResp => OnEntriesApplied(message),
            MessageType.MsgVoteResp or MessageType.MsgPreVoteResp => OnLateVoteAnswer(message),
            MessageType.MsgAppResp or MessageType.MsgHeartbeatResp => Ignore(RefusalReason.Irrelevant),
            MessageType.MsgHup
            or MessageType.MsgBeat
            or MessageType.MsgUnreachable
            or MessageType.MsgSnapStatus
            or MessageType.MsgCheckQuorum
            or MessageType.MsgForgetLeader
            or MessageType.MsgStorageAppend
            or MessageType.MsgStorageApply => Refuse(RefusalReason.LocalMessage),
        };

    /// <summary>
    /// Two leaders in one term are impossible (Raft §5.2); if it happens a replica voted twice, and no state here is
    /// reliable.
    /// </summary>
    private StepResult RejectSecondLeader(Message message)
    {
        // Any replica that has a snapshot may send it, so a snapshot does not prove a second leader.
        Invariant.Holds(
            message.From == Id || message.Type is MessageType.MsgSnap,
            $"second leader: {message} while {this}"
        );
        return Ignore(RefusalReason.AlreadyLeader);
    }
}

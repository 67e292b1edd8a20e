using System;

namespace Orleans.Raft.Core;

/// <content>Elections (Raft §5.2, §5.4.1; thesis §9.6 pre-vote, §3.10 transfer).</content>
public sealed partial class RaftNode
{
    private enum CampaignKind
    {
        /// <summary>Asks whether a vote would be granted; changes no replica's term.</summary>
        PreElection,

        /// <summary>Asks for votes in the next term.</summary>
        Election,

        /// <summary>
        /// An election that the leader has requested. Skips pre-vote and leader stickiness, since either would stop it.
        /// </summary>
        Transfer,
    }

    // A learner or a replica outside the configuration may not lead. Nor may a replica whose snapshot is not stored
    // yet: it could not send followers what they lack.
    private bool IsPromotable() => _tracker.Find(Id) is { IsLearner: false } && !_log.HasPendingSnapshot;

    /// <summary>
    /// Starts a campaign if this replica may. The checks are shared by the timer, the host and a leadership transfer.
    /// </summary>
    private StepResult StartElection(CampaignKind kind)
    {
        if (Role is RaftRole.Leader)
        {
            return Ignore(RefusalReason.AlreadyLeader);
        }

        if (!IsPromotable())
        {
            return Ignore(RefusalReason.NotPromotable);
        }

        if (kind is not CampaignKind.Transfer && HasPromised)
        {
            // A leader's lease relies on this replica's promise (docs/safety/reads.md#leases). A transfer is
            // exempt: the leader gave up its lease before it sent TimeoutNow.
            return Ignore(RefusalReason.LeaderAlive);
        }

        if (HasUnappliedConfChange())
        {
            // The candidate would count votes in an outdated configuration (etcd raft issue 456: this check is easily
            // lost).
            return Ignore(RefusalReason.UnappliedConfChange);
        }

        Campaign(kind);
        return Accept();
    }

    /// <summary>
    /// Requests votes from all voters, in both halves of a joint configuration (Raft §5.2, §6). With pre-vote this runs
    /// twice: first for the pre-vote, which changes no state, and then, if a quorum would agree, for the election
    /// (thesis §9.6).
    /// </summary>
    private void Campaign(CampaignKind kind)
    {
        var isPreElection = kind is CampaignKind.PreElection;
        if (isPreElection)
        {
            BecomePreCandidate();
        }
        else
        {
            BecomeCandidate();
        }

        Invariant.Holds(
            isPreElection || (_vote == Id && Term > 0),
            $"a candidate asks for votes in a term without giving its own: {this}"
        );

        // A pre-vote carries the next term without entering it, so a pre-candidate that loses has disturbed no replica.
        var term = isPreElection ? Term + 1 : Term;
        var last = _log.LastId;
        foreach (var peer in _tracker.Peers)
        {
            if (!_tracker.Config.Voters.Contains(peer.Id))
            {
                // Learners may answer, but their votes don't count.
                continue;
            }

            if (peer.Id == Id)
            {
                // The candidate's own vote is a message too, so it counts only once term and vote are durable.
                Post(isPreElection ? MessageType.MsgPreVoteResp : MessageType.MsgVoteResp, Id, term);
                continue;
            }

            var request = NewMessage(isPreElection ? MessageType.MsgPreVote : MessageType.MsgVote, peer.Id);
            request.Term = term;
            request.LogTerm = last.Term;
            request.Index = last.Index;
            // Tells voters to vote although they have a working leader: that leader requested the election
            // (thesis §4.2.3, §3.10).
            request.IsCampaignTransfer = kind is CampaignKind.Transfer;
            NameCommit(request);
            Send(request);
        }
    }

    /// <summary>
    /// RequestVote, receiver (Raft figure 2). A pre-vote is judged by the same rules, as if its term had begun, but
    /// changes neither term, vote nor timer, so a replica can grant any number of pre-votes.
    /// </summary>
    private StepResult OnVoteRequest(Message message)
    {
        var isPreVote = message.Type is MessageType.MsgPreVote;
        LearnNamedCommit(message);

        // A replica that has voted in this term, or knows its leader, can only repeat the vote that it gave. A pre-vote
        // for a later term is always possible.
        var canVote = _vote == message.From || (_vote.IsNone && Leader.IsNone) || (isPreVote && message.Term > Term);

        // Learners answer vote requests too: they may have been promoted without knowing it yet. So a vote does not
        // depend on membership; the candidate, whose log is at least as recent, decides whether the vote counts.
        var isGranted = canVote && _log.IsUpToDate(new EntryId(message.LogTerm, message.Index));
        var answer = NewMessage(isPreVote ? MessageType.MsgPreVoteResp : MessageType.MsgVoteResp, message.From);

        // A grant carries the requested term, or a pre-candidate might drop it as old. A refusal carries this replica's
        // term.
        answer.Term = isGranted ? message.Term : Term;
        answer.Reject = !isGranted;
        SendCommit(answer);
        Send(answer);
        Trace(
            isGranted ? TraceKind.VoteGranted : TraceKind.VoteRefused,
            message.From,
            new EntryId(message.LogTerm, message.Index)
        );
        if (isGranted && !isPreVote)
        {
            Invariant.Holds(
                _vote.IsNone || _vote == message.From,
                $"voted for {_vote} in term {Term}, and now for {message.From} (Raft §5.2)"
            );
            Invariant.Holds(message.Term == Term, $"a vote in term {message.Term}, given in another: {this}");
            Invariant.Holds(
                Role is RaftRole.Follower or RaftRole.PreCandidate,
                $"a replica that has requested votes in a term gives none to others in it: {this}"
            );

            // After voting, a replica restarts its election timer to wait for the winner. A pre-vote must not restart
            // it, or a replica that can't win would keep the others from campaigning.
            _electionElapsed = 0;
            _vote = message.From;
        }

        return Accept();
    }

    // If a change is committed but not applied here, the others may already be voting in the next configuration.
    private bool HasUnappliedConfChange() =>
        _log.Applied < _log.Committed && _log.HasConfChange(_log.Applied + 1, _log.Committed);

    // Puts the commit position into RejectHint (term) and Commit (index). Answers to vote requests carry it in LogTerm
    // and Index instead; see SendCommit.
    private void NameCommit(Message message)
    {
        if (_config.ExplainRefusals && _log.TryGetTerm(_log.Committed, out var term))
        {
            message.RejectHint = term;
            message.Commit = _log.Committed;
        }
    }

    // Needed in this schedule: {1} becomes {1,2}. 1 commits that change alone, then loses a tail that it had sent to 2
    // before the tail was durable. 1 needs the vote of 2, which has the longer log and refuses. 2 does not know that it
    // has become a voter, and campaigns only once it learns the commit index.
    private void LearnNamedCommit(Message message) => LearnCommit(new EntryId(message.RejectHint, message.Commit));

    // Adds the commit position to a refusal. With it the candidate may reach a configuration in which it does not need
    // this replica's vote.
    private void SendCommit(Message answer)
    {
        if (answer.Reject && _config.ExplainRefusals && _log.TryGetTerm(_log.Committed, out var term))
        {
            answer.LogTerm = term;
            answer.Index = _log.Committed;
        }
    }

    /// <summary>
    /// Adopts another replica's commit position, whatever the message's term, if this log has that entry: the logs are
    /// then equal up to it (Raft §5.3).
    /// </summary>
    private void LearnCommit(EntryId known)
    {
        if (_config.ExplainRefusals && known.Index > _log.Committed && _log.Matches(known))
        {
            _log.CommitTo(known.Index);
            if (Role is RaftRole.Candidate or RaftRole.PreCandidate && HasUnappliedConfChange())
            {
                // This election counts votes in an outdated configuration, and this replica may not be in the next one.
                BecomeFollower(Term);
            }
            else if (Role is RaftRole.Leader && HasCommittedInTerm)
            {
                // The learned position may cover this leader's first entry. Then TryCommit would not start the reads
                // that wait for that entry.
                ReleaseReadsAwaitingCommit();
            }
        }
    }

    // Only refusals carry a commit position; for a grant this does nothing.
    private void LearnCommitOfAnswer(Message answer) => LearnCommit(new EntryId(answer.LogTerm, answer.Index));

    // An answer that comes when the election is over still carries a commit index.
    private StepResult OnLateVoteAnswer(Message message)
    {
        LearnCommitOfAnswer(message);
        return Ignore(RefusalReason.Irrelevant);
    }

    /// <summary>
    /// Counts an answer (Raft §5.2). The election ends as soon as the missing answers can't change its outcome.
    /// </summary>
    private StepResult OnVoteAnswer(Message message)
    {
        Invariant.Holds(
            Role is RaftRole.Candidate or RaftRole.PreCandidate,
            $"a vote is counted without an election: {message} and {this}"
        );
        LearnCommitOfAnswer(message);
        if (Role is RaftRole.Follower)
        {
            // The learned commit index ended the election: the votes were requested in an outdated configuration.
            return Accept();
        }

        // Only the first answer of each voter counts, so a late duplicate of a pre-vote answer is not counted again.
        switch (_tracker.RecordVote(message.From, !message.Reject))
        {
            case VoteResult.Won when Role is RaftRole.PreCandidate:
                Campaign(CampaignKind.Election);
                break;
            case VoteResult.Won:
                // The new leader sends its first entry at once. That establishes its authority, prevents new elections
                // (Raft §5.2), and brings its commit index up to date (§8).
                BecomeLeader();
                BroadcastAppend();
                break;
            case VoteResult.Lost:
                // Keeps the current term: the answer to a pre-vote may carry a term that has not begun.
                BecomeFollower(Term);
                break;
            case VoteResult.Pending:
                break;
        }

        return Accept();
    }

    // The leader asks this replica to take over. The request may be outdated, so the usual checks of a campaign apply,
    // except the promise not to vote.
    private StepResult OnTimeoutNow() => StartElection(CampaignKind.Transfer);
}

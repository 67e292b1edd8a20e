using System;

namespace Orleans.Raft.Core;

/// <content>Heartbeats, and the linearizable reads that they confirm (thesis §6.4).</content>
public sealed partial class RaftNode
{
    // Compares indexes, not terms: a group's initial snapshot may carry the first leader's term.
    internal bool HasCommittedInTerm => _log.Committed >= _ownFirstIndex;

    /// <summary>True when this replica and another one are a quorum without any third.</summary>
    internal bool IsQuorumWith(ReplicaId other) => _tracker.IsQuorum(Id, other);

    /// <summary>
    /// Thesis §6.4. A leader handles the read. A follower asks the leader for the read index and reads its own state
    /// once it has applied that index, so no data passes through the leader. A refusal is returned at once, whereas
    /// etcd drops such a read and lets the caller time out.
    /// </summary>
    private ReadIndexResult OnReadRequest(long context)
    {
        // A leader can't simply answer: it may have been deposed without knowing (Raft §8). A quorum must confirm every
        // answer.
        if (Role is RaftRole.Leader)
        {
            return TryTakeRead(Id, context, out var reason)
                ? new ReadIndexResult(true, false, reason, Leader)
                : RefuseRead(reason);
        }

        if (Role is not RaftRole.Follower)
        {
            return RefuseRead(RefusalReason.ElectionInProgress);
        }

        if (Leader.IsNone)
        {
            return RefuseRead(RefusalReason.NoLeader);
        }

        // The leader answers with the same context. If either message is lost there is no answer: the caller reads
        // again, under another context.
        PostReadRequest(Id, context);
        return new ReadIndexResult(true, true, RefusalReason.None, Leader);
    }

    private StepResult OnForwardedRead(Message message)
    {
        if (Role is RaftRole.Leader && HasCommittedInTerm && IsConfirmedBy(message))
        {
            AnswerRead(new PendingRead(message.From, message.Context, _log.Committed, 0));
            return Accept();
        }

        if (Role is RaftRole.Leader)
        {
            return TryTakeRead(message.From, message.Context, out var reason)
                ? Accept()
                : RefuseForwardedRead(message, reason);
        }

        // Never forwards a request back to its sender: two followers that each take the other for the leader would pass
        // it back and forth for ever.
        if (Leader.IsNone || Leader == message.From)
        {
            return RefuseForwardedRead(message, RefusalReason.NoLeader);
        }

        // Forwarded unchanged: the leader answers the first sender, and no replica in between keeps state for it.
        PostReadRequest(message.From, message.Context);
        return Accept();
    }

    // Reader and leader were both in this term after the read began. If they are a quorum, no later term had a leader
    // by then (docs/safety/reads.md#read-quorum).
    private bool IsConfirmedBy(Message request) => request.LogTerm == Term && _tracker.IsQuorum(Id, request.From);

    private void PostReadRequest(ReplicaId from, long context)
    {
        Invariant.Holds(Leader != Id, $"a follower would ask itself for a read index: {this}");
        var message = NewMessage(MessageType.MsgReadIndex, Leader);
        message.From = from;
        message.Context = context;

        // The term goes into LogTerm, not Term: the leader would drop a request with an old Term, instead of confirming
        // it by heartbeats. A replica that only forwards the request can't vouch for the reader's term.
        message.LogTerm = _config.ReadRequestsConfirm && from == Id ? Term : 0;
        Send(message);
    }

    private bool TryTakeRead(ReplicaId from, long context, out RefusalReason reason)
    {
        reason = RefusalReason.None;
        if (HasCommittedInTerm)
        {
            StartRead(from, context);
            return true;
        }

        // Before the first commit of its term a leader does not know what is committed, also when it is the only voter:
        // after a power loss its commit index may lie behind what it acknowledged.
        if (_reads.AwaitingCommitCount >= _config.MaxPendingReads)
        {
            // Bounded, unlike etcd's list: a leader that commits nothing would gather the reads of all its clients, and
            // their repetitions.
            reason = RefusalReason.PendingReadLimit;
            return false;
        }

        _reads.AwaitCommit(from, context);
        return true;
    }

    private void StartRead(ReplicaId from, long context)
    {
        // The read index is fixed now. Entries that commit during the confirmation are concurrent with the read, which
        // need not see them.
        Invariant.Holds(Role is RaftRole.Leader, $"only a leader knows what a read must see: {this}");
        Invariant.Holds(HasCommittedInTerm, $"a read is taken before the first commit of term {Term}: {_log}");
        if (_tracker.Config.Voters.IsSoleVoter(Id) || HasLeaseAt(_now))
        {
            AnswerRead(new PendingRead(from, context, _log.Committed, 0));
            return;
        }

        // Reads that come before the heartbeats of the latest round have left share it: thousands of reads cost one
        // round.
        if (!_reads.IsRoundOpen)
        {
            if (_config.GatherReads && _reads.IsConfirming)
            {
                _reads.Gather(from, context);
                return;
            }

            BroadcastHeartbeat();
        }

        _reads.AwaitRound(from, context, _log.Committed);
    }

    /// <summary>
    /// True while a quorum has promised not to vote for another replica. Each promise counts from when the leader sent
    /// the heartbeat that was answered.
    /// </summary>
    private bool HasLeaseAt(TimeSpan now) =>
        _config.ReadOnlyOption is ReadOnlyOption.LeaseBased && !_hasSentTimeoutNow && _tracker.LeaseEnd(Id) > now;

    // Starts each read as if it had just arrived, so that no heartbeat that has already left can confirm it.
    private void ReleaseReadsAwaitingCommit()
    {
        while (_reads.TryTakeCommitted(out var read))
        {
            StartRead(read.From, read.Context);
        }
    }

    private void AnswerRead(PendingRead read)
    {
        Invariant.Holds(Role is RaftRole.Leader, $"only a leader knows what a read must see: {this}");
        Invariant.Holds(read.Index <= _log.Committed, $"{read} must see what is not committed: {_log}");
        Invariant.Holds(!read.From.IsNone, $"{read} has no sender");
        if (read.From == Id)
        {
            _readStates.Add(new ReadState(read.Index, read.Context));
            return;
        }

        // The answer does not wait for the disk, and may be delayed or lost: a confirmed index stays valid for that
        // read.
        if (_config.DeferCommitNews && _tracker.Find(read.From) is { } peer)
        {
            // The peer answers the read once it has applied that index, so it needs the commit index now. Usually the
            // heartbeat that confirmed the read has carried it.
            peer.AwaitCommit(read.Index);
            peer.IsReading = true;
            if (MustSendCommit(peer) || (peer.IsHeldBack && peer.Next <= read.Index))
            {
                TrySendAppend(peer, mayBeEmpty: true);
            }
        }

        var answer = NewMessage(MessageType.MsgReadIndexResp, read.From);
        answer.Index = read.Index;
        answer.Context = read.Context;
        Send(answer);
    }

    // Refuses the reads at once, so that callers need not time out. A read has no effect, so a retry is safe.
    private void RefuseAllReads()
    {
        while (_reads.TryTakeAny(out var read))
        {
            if (read.From == Id)
            {
                _readStates.Add(new ReadState(0, read.Context, RefusalReason.LeadershipLost));
            }
            else
            {
                PostReadRefusal(read.From, read.Context);
            }
        }

        _reads.Reset();
    }

    private StepResult RefuseForwardedRead(Message message, RefusalReason reason)
    {
        // A former leader may have forwarded this replica's own request back to it. The node sends no message to
        // itself; the host retries, as after a lost message.
        if (message.From != Id && !message.From.IsNone)
        {
            PostReadRefusal(message.From, message.Context);
        }

        return Refuse(reason);
    }

    // Etcd has no such refusal. Its raftpb has the field, but an etcd follower would read the message as index 0, so
    // the refusal is only for replicas of this library.
    private void PostReadRefusal(ReplicaId to, long context)
    {
        var answer = NewMessage(MessageType.MsgReadIndexResp, to);
        answer.Reject = true;
        answer.Context = context;
        Send(answer);
    }

    private StepResult OnReadAnswer(Message message)
    {
        var reason = message.Reject ? RefusalReason.LeadershipLost : RefusalReason.None;
        _readStates.Add(new ReadState(message.Index, message.Context, reason));
        return Accept();
    }

    private ReadIndexResult RefuseRead(RefusalReason reason) => new(false, false, reason, Leader);

    // Each broadcast has a new round number, so an answer shows which broadcast its sender received. Etcd sends the
    // read's context instead, which the caller chooses, so answers to earlier heartbeats can confirm a read that reuses
    // a context (etcd issue 392).
    private void BroadcastHeartbeat()
    {
        Invariant.Holds(Role is RaftRole.Leader, $"only a leader sends heartbeats: {this}");
        var round = _reads.StartRound(_now);
        foreach (var peer in _tracker.Peers)
        {
            if (peer.Id == Id)
            {
                continue;
            }

            // Learners get heartbeats too: their answers count in no quorum, but resume sending after a loss. The
            // commit index is capped at the peer's Match: beyond that the peer may hold other entries, which it must
            // not commit.
            var commit = Math.Min(peer.Match, _log.Committed);
            var message = NewMessage(MessageType.MsgHeartbeat, peer.Id);
            message.Commit = commit;
            message.Context = round;
            Send(message);
            peer.SentCommit(commit);
        }

        while (_reads.TryTakeGathered(out var read))
        {
            _reads.AwaitRound(read.From, read.Context, _log.Committed);
        }
    }

    /// <summary>
    /// Handles a follower's answer to a heartbeat. The answer resumes paused replication, counts for the quorum check,
    /// confirms the reads of its round, and carries the promise on which a lease rests.
    /// </summary>
    private StepResult OnHeartbeatAnswer(Message message)
    {
        if (_tracker.Find(message.From) is not { } peer)
        {
            return Ignore(RefusalReason.UnknownPeer);
        }

        Invariant.Holds(message.Term == Term, $"an answer of another term would confirm reads in {Term}: {message}");

        Invariant.Holds(
            Role is RaftRole.Leader && peer.Id != Id,
            $"an answer to a heartbeat that this replica cannot have sent: {message} and {this}"
        );

        LearnNamedCommit(message);

        // Messages get through again. The answer that paused replication waits for may have been lost, so sending
        // resumes.
        peer.IsRecentlyActive = true;
        peer.IsFlowPaused = false;
        if ((peer.Match < _log.LastIndex && !WaitsForRun(peer)) || peer.State is ProgressState.Probe)
        {
            TrySendAppend(peer, mayBeEmpty: true);
        }

        var round = message.Context;
        if (round <= 0 || round > _reads.Round)
        {
            // The round is missing or was not started by this leader, so the answer confirms nothing.
            return Accept();
        }

        // If the round's send time is no longer known, the answer still confirms reads but extends no lease: reads need
        // only the round number.
        peer.AnsweredHeartbeat(round);
        if (message.Promise > TimeSpan.Zero && _reads.TryGetSentAt(round, out var sentAt))
        {
            // No replica promises more than a day, so a larger value is corrupt. A shorter promise is always safe.
            var promise = message.Promise < LongestPromise ? message.Promise : LongestPromise;
            peer.Promised(sentAt + (promise * ((100 - _config.ClockDriftPercent) / 100.0)));
        }

        AnswerConfirmedReads();
        return Accept();
    }

    private void AnswerConfirmedReads()
    {
        // A joint configuration needs a majority of both halves; otherwise the other half could have elected a leader
        // that has written meanwhile.
        while (true)
        {
            var confirmed = _tracker.AnsweredRound(Id);
            while (_reads.TryTakeConfirmed(confirmed, out var read))
            {
                AnswerRead(read);
            }

            if (!_reads.HasGathered || _reads.IsConfirming)
            {
                return;
            }

            // A sole voter gets no answers, so the next pass of this loop confirms the new round.
            BroadcastHeartbeat();
            if (!_tracker.Config.Voters.IsSoleVoter(Id))
            {
                return;
            }
        }
    }
}

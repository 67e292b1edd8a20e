using System;
using System.Collections.Generic;
using System.Runtime.InteropServices;

namespace Orleans.Raft.Core;

/// <content>The leader's side of the log: sending, acknowledgements, commit (Raft §5.3, §5.4.2, §7).</content>
public sealed partial class RaftNode
{
    /// <summary>The progress of all members. It means something only on a leader.</summary>
    internal ReadOnlySpan<PeerProgress> Peers => _tracker.Peers;

    /// <summary>The followers that make a quorum with the leader; all while the members change.</summary>
    internal int FollowersNeeded =>
        _tracker.Config.Voters is { Outgoing.Count: 0 } voters && voters.Contains(Id) && _pendingConfIndex <= Committed
            ? voters.Incoming.Count / 2
            : int.MaxValue;

    /// <summary>
    /// Lets a leader keep new entries from a follower until this is called again, or the follower needs them for a read
    /// or to take over. To the protocol this looks like a slow link. Needs CoalesceAppends.
    /// </summary>
    internal void HoldBack(PeerProgress peer, bool isHeld)
    {
        var isReleased = peer.IsHeldBack && !isHeld;
        peer.IsHeldBack = isHeld;
        while (isReleased && !_isBroadcastDue && TrySendAppend(peer, mayBeEmpty: false)) { }
    }

    private bool WaitsForRun(PeerProgress peer) =>
        peer is { IsHeldBack: true, State: ProgressState.Replicate, IsReading: false, LacksAwaitedCommit: false }
        && peer.Id != _transferee;

    /// <summary>
    /// Sends new entries, or a new commit index, to all members. By default it sends at once, since a write waits for
    /// the round trip. With CoalesceAppends it sends once per Ready, which adds no delay if the host handles a burst of
    /// proposals before it takes the Ready.
    /// </summary>
    private void BroadcastAppend()
    {
        if (_config.CoalesceAppends)
        {
            _isBroadcastDue = true;
            return;
        }

        // An index loop allocates nothing, and the fixed order of members makes a replay send the same messages.
        for (var i = 0; i < _tracker.Count; i++)
        {
            var peer = _tracker.At(i);
            if (peer.Id != Id)
            {
                TrySendAppend(peer, mayBeEmpty: true);
            }
        }
    }

    // With CoalesceAppends: sends what the verbs since the last Ready have put off. This changes only the number of
    // messages, not any decision.
    private void SendWhatIsDue()
    {
        Invariant.Holds(
            Role is RaftRole.Leader || (!_isBroadcastDue && !_isOwnAckDue),
            $"appends of an earlier leadership are due: {this}"
        );
        if (_isOwnAckDue)
        {
            // One acknowledgement for the whole burst: the last entry's covers all earlier entries.
            _isOwnAckDue = false;
            Post(MessageType.MsgAppResp, Id, 0, _log.LastIndex);
        }

        if (!_isBroadcastDue)
        {
            return;
        }

        _isBroadcastDue = false;
        for (var i = 0; i < _tracker.Count; i++)
        {
            var peer = _tracker.At(i);
            if (peer.Id != Id && !WaitsForRun(peer))
            {
                // The first message may be empty if the peer needs the new commit index.
                var isFirst = MustSendCommit(peer);
                while (TrySendAppend(peer, mayBeEmpty: isFirst))
                {
                    isFirst = false;
                }
            }
        }
    }

    // True when the peer needs the commit index even if there are no entries to send.
    private bool MustSendCommit(PeerProgress peer) =>
        peer.CanBumpCommit(_log.Committed) && (!_config.DeferCommitNews || peer.LacksAwaitedCommit);

    /// <summary>
    /// Sends the entries that the peer lacks, as far as its state, the window and the size limit allow. Sends a
    /// snapshot if those entries are compacted.
    /// </summary>
    /// <returns>False when nothing was sent, so that callers that fill the window stop.</returns>
    private bool TrySendAppend(PeerProgress peer, bool mayBeEmpty)
    {
        Invariant.Holds(
            Role is RaftRole.Leader && peer.Id != Id,
            $"entries are for others than the leader: {peer} and {this}"
        );
        if (peer.IsPaused)
        {
            // A probe or a snapshot is in flight, or the window is full. Sending resumes when the peer answers that
            // message or the next heartbeat.
            return false;
        }

        // The follower checks by the previous entry whether its log matches (Raft §5.3). If that entry is compacted,
        // only a snapshot helps (Raft §7).
        var previous = peer.Next - 1;
        if (!_log.TryGetTerm(previous, out var previousTerm))
        {
            return TrySendSnapshot(peer);
        }

        // Checks for nothing to send before renting a message, since most acknowledgements end here.
        var isThrottled = peer.Inflights.IsFull;
        if (!mayBeEmpty && (isThrottled || peer.Next > _log.LastIndex))
        {
            return false;
        }

        // An empty message goes out even with a full window: if all messages in the window were lost, the peer's answer
        // or rejection frees the window.
        var message = NewMessage(MessageType.MsgApp, peer.Id);
        var entries = message.OwnEntries();
        if (!isThrottled && !_log.TryRead(peer.Next, _config.MaxSizePerMessage, entries))
        {
            _pool.Return(message);
            return TrySendSnapshot(peer);
        }

        Invariant.Holds(
            entries.Count == 0 || (entries[0].Index == previous + 1 && entries[^1].Index == previous + entries.Count),
            $"the log gave {entries.Count} entries from {(entries.Count == 0 ? default : entries[0].Id)} behind "
                + $"{previous}"
        );
        Invariant.Holds(
            entries.Count == 0 || entries[^1].Term <= Term,
            $"an entry of a later term than the leader's: {entries[^1].Id} and {this}"
        );
        Invariant.Holds(
            entries.Count == 0 || entries[0].Term >= previousTerm,
            $"terms fall from {previousTerm}/{previous} to {entries[0].Id}"
        );

        // Sends the full commit index; the follower caps it at the last entry that this message has matched.
        message.LogTerm = previousTerm;
        message.Index = previous;
        message.Commit = _log.Committed;
        Send(message);
        peer.SentEntries(entries.Count, EntrySize.PayloadOf(CollectionsMarshal.AsSpan(entries)));
        peer.SentCommit(_log.Committed);
        return true;
    }

    // Raft §7. The message only refers to the snapshot: the host sends the state separately, and reports the outcome.
    private bool TrySendSnapshot(PeerProgress peer)
    {
        // A snapshot to a member that may be down is wasted work; the next answer to a heartbeat tries again.
        if (!peer.IsRecentlyActive || !_log.TryGetSnapshot(out var snapshot))
        {
            return false;
        }

        Invariant.Holds(snapshot.Id.Index > 0, $"the snapshot for peer={peer} is empty");
        if (snapshot.Id.Index <= peer.Match)
        {
            // The peer is already at or beyond this snapshot: the store has compacted its log and has no newer snapshot
            // yet. A later attempt sends that one.
            return false;
        }

        // A snapshot beyond the end of the log would mean that the snapshot and the log belong to different replicas.
        Invariant.Holds(snapshot.Id.Index <= _log.LastIndex, $"snapshot {snapshot.Id} holds more than the log: {_log}");
        peer.BecomeSnapshot(snapshot.Id.Index);
        var message = NewMessage(MessageType.MsgSnap, peer.Id);
        message.Snapshot = snapshot;
        Send(message);
        Trace(TraceKind.SnapshotSent, peer.Id, snapshot.Id);
        return true;
    }

    /// <summary>
    /// Handles the answer of a follower, or of the leader's own disk, to an append. Messages of earlier terms were
    /// filtered out before, so this leader may count the acknowledgement (Raft §5.3, §5.4.2).
    /// </summary>
    private StepResult OnAppendAnswer(Message message)
    {
        if (_tracker.Find(message.From) is not { } peer)
        {
            return Ignore(RefusalReason.UnknownPeer);
        }

        // A rejection also shows that the peer is alive.
        Invariant.Holds(message.Term == Term, $"an answer of another term would be counted in {Term}: {message}");
        peer.IsRecentlyActive = true;
        if (message.Reject)
        {
            OnAppendRejected(peer, message);
            return Accept();
        }

        // An acknowledgement beyond the leader's log in the leader's own term means that the follower is wrong or the
        // leader has lost entries.
        Invariant.Holds(
            message.Index <= _log.LastIndex,
            $"{message} acknowledges more than this leader's log has: {_log}"
        );
        // The answer to a probe may only repeat the known Match. It still shows that the logs agree there, so
        // replication starts. Any other repeated acknowledgement is ignored.
        var wasProbeHit = peer.Match == message.Index && peer.State is ProgressState.Probe;
        if (peer.TryUpdate(message.Index) || wasProbeHit)
        {
            OnMatchAdvanced(peer);
        }

        return Accept();
    }

    private void OnAppendRejected(PeerProgress peer, Message message)
    {
        // The hint is the last position at which the follower's log may agree, judged by the follower's terms. The
        // leader also skips what can't agree by its own terms, so it needs at most one probe per term of either log.
        // (The paper sketches this for one side at the end of §5.3; etcd does it on both.) Term 0 means that the
        // follower no longer knows the hint's term, as after a compaction; then the leader tries the hinted index.
        Invariant.Holds(peer.Id != Id, $"a leader's own disk refuses its entries: {message}");
        var hint = Math.Min(message.RejectHint, _log.LastIndex);
        if (message.LogTerm > 0)
        {
            hint = _log.FindConflictByTerm(hint, message.LogTerm).Index;
        }

        if (peer.TryDecreaseTo(message.Index, hint))
        {
            if (peer.State is ProgressState.Replicate)
            {
                // An append was lost or overtaken, so the follower will reject the others in flight too. The leader
                // sends one message at a time until the logs match again.
                peer.BecomeProbe();
                TracePeer(peer);
            }

            TrySendAppend(peer, mayBeEmpty: true);
        }
    }

    /// <summary>
    /// Handles a peer's higher Match, in this order: updates the peer's state, which decides what it may be sent;
    /// commits, which all members wait for; sends the peer more entries; and continues a leadership transfer that
    /// waited for the peer.
    /// </summary>
    private void OnMatchAdvanced(PeerProgress peer)
    {
        switch (peer.State)
        {
            case ProgressState.Probe:
            case ProgressState.Snapshot when peer.Match + 1 >= _log.FirstIndex:
                // The probe has matched, or the peer has installed a snapshot (any snapshot) from which the leader's
                // log can continue.
                peer.BecomeReplicate();
                TracePeer(peer);
                break;
            case ProgressState.Snapshot:
                // The acknowledgement is from before the snapshot; the entries that the peer needs next are still
                // compacted.
                break;
            case ProgressState.Replicate:
                peer.Inflights.FreeTo(peer.Match);
                break;
        }

        if (TryCommit())
        {
            BroadcastAppend();
        }
        else if (peer.Id != Id && !_isBroadcastDue && MustSendCommit(peer))
        {
            // The peer lacks the commit index of entries that were committed while it was behind. Sending it now saves
            // the wait for a heartbeat.
            TrySendAppend(peer, mayBeEmpty: true);
        }

        if (peer.Id == Id)
        {
            return;
        }

        // The window may have room for several messages now.
        while (!_isBroadcastDue && !WaitsForRun(peer) && TrySendAppend(peer, mayBeEmpty: false)) { }

        if (peer.Id == _transferee && peer.Match == _log.LastIndex)
        {
            SendTimeoutNow(peer.Id);
        }
    }

    private bool TryCommit()
    {
        // Only an entry of this term is committed by counting replicas; entries of earlier terms are committed along
        // with it (Raft §5.4.2, figure 8).
        var before = _log.Committed;
        if (!_log.TryCommit(new EntryId(Term, _tracker.Committed())))
        {
            return false;
        }

        Invariant.Holds(_log.Committed > before, $"committed fell from {before}: {_log}");
        Invariant.Holds(
            HasCommittedInTerm,
            $"committed by counting what was there before its term: first={_ownFirstIndex} {_log}"
        );

        if (
            _config.DeferCommitNews
            && (before < _ownFirstIndex || (before < _pendingConfIndex && _log.Committed >= _pendingConfIndex))
        )
        {
            // Two commits are announced at once: a new leader's first, which covers commits that its predecessor may
            // not have announced, and a configuration change, which takes effect on a replica only when applied there.
            foreach (var peer in _tracker.Peers)
            {
                peer.AwaitCommit(_log.Committed);
            }
        }

        // After its first commit the leader knows all that earlier leaders committed (Raft §8), so the reads that
        // waited for this can start.

        ReleaseReadsAwaitingCommit();
        return true;
    }

    // Only state Replicate changes: in Probe and Snapshot the leader waits for an answer anyway.
    private void OnUnreachable(ReplicaId id)
    {
        if (Role is RaftRole.Leader && _tracker.Find(id) is { State: ProgressState.Replicate } peer)
        {
            peer.BecomeProbe();
            TracePeer(peer);
        }
    }

    // Unlike a lost append, an unsent one leaves no gap, so the appends that left before it need not be resent.
    private void OnUnsent(ReplicaId id, long firstIndex)
    {
        if (Role is RaftRole.Leader && _tracker.Find(id) is { } peer)
        {
            peer.TakeBackFrom(firstIndex);
        }
    }

    // The host reports the end of a snapshot transfer; the peer's acknowledgement may come earlier, later or never.
    // With neither, the peer would stay in state Snapshot, in which it gets no entries.
    private void OnSnapshotReported(ReplicaId id, bool succeeded)
    {
        if (Role is not RaftRole.Leader || _tracker.Find(id) is not { State: ProgressState.Snapshot } peer)
        {
            return;
        }

        if (succeeded)
        {
            peer.BecomeProbe();
        }
        else
        {
            peer.AbortSnapshot();
        }

        // Wait for the peer's acknowledgement, or for the next answer to a heartbeat.
        peer.IsFlowPaused = true;
        TracePeer(peer);
    }
}

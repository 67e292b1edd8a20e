using System;

namespace Orleans.Raft.Core;

/// <summary>
/// What a leader knows about the log of one member (possibly itself), and how it sends to that member.
/// </summary>
internal sealed class PeerProgress
{
    private Inflights _inflights;

    // Highest commit index sent to the peer. A peer takes no commit index from an append that it rejects, so this falls
    // to Next - 1 when Next moves back.
    private long _sentCommit;

    // The commit index that the peer needs at once; 0 if the next append or heartbeat is soon enough.
    private long _awaitedCommit;

    // Limit on messages in flight: set to the number in flight when the peer's channel was last full, and raised by
    // each acknowledgement. Without it the leader would keep reading entries from the log that the channel then
    // discards.
    private int _window = int.MaxValue;

    public PeerProgress(
        ReplicaId id,
        long match,
        long next,
        bool isLearner,
        int maxInflightMessages,
        long maxInflightBytes
    )
    {
        Invariant.Holds(match >= 0 && match < next, $"peer={id} joins with match={match} next={next}");
        Id = id;
        Match = match;
        Next = next;
        IsLearner = isLearner;
        _inflights = new Inflights(maxInflightMessages, maxInflightBytes);
    }

    public ReplicaId Id { get; }

    /// <summary>
    /// Highest index known to be durable there, in agreement with the leader's log. Below <see cref="Next"/>.
    /// </summary>
    public long Match { get; private set; }

    /// <summary>First index to send next.</summary>
    public long Next { get; private set; }

    public ProgressState State { get; private set; }

    /// <summary>Index of the snapshot on its way, in state Snapshot.</summary>
    public long PendingSnapshot { get; private set; }

    public bool IsLearner { get; internal set; }

    /// <summary>Has answered since the last quorum check, and since the group woke.</summary>
    public bool IsRecentlyActive { get; internal set; }

    /// <summary>A probe is out, or the window is full: wait for an answer or a heartbeat's answer.</summary>
    public bool IsFlowPaused { get; internal set; }

    /// <summary>The host wants new entries to wait for a run (<see cref="RaftNode.HoldBack"/>).</summary>
    public bool IsHeldBack { get; internal set; }

    /// <summary>Has asked for a read index since the last tick, and so is likely to need its entries soon.</summary>
    public bool IsReading { get; internal set; }

    /// <summary>Latest round of heartbeats that it answered in this term.</summary>
    public long AnsweredRound { get; private set; }

    /// <summary>Until when the peer has promised not to vote, in the leader's monotonic time.</summary>
    public TimeSpan PromisedUntil { get; private set; } = TimeSpan.MinValue;

    public ref Inflights Inflights => ref _inflights;

    public bool IsPaused =>
        State switch
        {
            ProgressState.Probe or ProgressState.Replicate => IsFlowPaused,
            ProgressState.Snapshot => true,
        };

    /// <summary>A new term: nothing is known.</summary>
    public void Reset(long match, long next)
    {
        Invariant.Holds(match >= 0 && match < next, $"peer={Id} starts a term with match={match} next={next}");
        EnterState(ProgressState.Probe);
        Match = match;
        Next = next;
        _sentCommit = 0;
        _awaitedCommit = 0;
        IsRecentlyActive = false;
        AnsweredRound = 0;
        PromisedUntil = TimeSpan.MinValue;
    }

    /// <summary>Records the answer to a round. Answers may be reordered, so the highest round counts.</summary>
    public void AnsweredHeartbeat(long round)
    {
        Invariant.Holds(round > 0, $"{this} answers round {round}, and rounds start at 1");
        AnsweredRound = Math.Max(AnsweredRound, round);
    }

    /// <summary>A promise not to vote; it is never taken back, so the longest counts.</summary>
    public void Promised(TimeSpan until) => PromisedUntil = until > PromisedUntil ? until : PromisedUntil;

    /// <summary>
    /// Enters state Probe (send one message, then wait), after a lost message or a snapshot transfer.
    /// </summary>
    public void BecomeProbe()
    {
        // The pending snapshot may have arrived, so probing starts after it.
        var next = State is ProgressState.Snapshot ? Math.Max(Match + 1, PendingSnapshot + 1) : Match + 1;
        EnterState(ProgressState.Probe);
        RegressTo(next);
    }

    /// <summary>The logs agree up to <see cref="Match"/>: send without waiting.</summary>
    public void BecomeReplicate()
    {
        // Sends from Match + 1 even if later entries are in flight: the peer ignores duplicates, and those entries may
        // have been lost.
        EnterState(ProgressState.Replicate);
        Next = Match + 1;
    }

    /// <summary>Enters state Snapshot, because the entries that the peer lacks are compacted.</summary>
    public void BecomeSnapshot(long index)
    {
        Invariant.Holds(index > 0, $"the snapshot for {this} is empty");
        Invariant.Holds(
            index > Match,
            $"snapshot {index} holds nothing that {this} lacks. Is the stored snapshot older than the log's start?"
        );
        EnterState(ProgressState.Snapshot);
        PendingSnapshot = index;
        Next = index + 1;
        _sentCommit = index;
    }

    /// <summary>
    /// The snapshot did not arrive, so probing resumes from Match instead of from the snapshot's index.
    /// </summary>
    public void AbortSnapshot()
    {
        // PendingSnapshot must be cleared first, or BecomeProbe would probe after the snapshot (etcd warns of the same
        // in stepLeader).
        Invariant.Holds(State is ProgressState.Snapshot, $"no snapshot is on its way that could be lost: {this}");
        PendingSnapshot = 0;
        BecomeProbe();
        Invariant.Holds(Next == Match + 1, $"probed behind a snapshot that never arrived: {this}");
    }

    /// <summary>A message with this many entries has been sent.</summary>
    public void SentEntries(int count, long bytes)
    {
        Invariant.Holds(count >= 0 && bytes >= 0, $"{count} entries of {bytes} bytes");
        switch (State)
        {
            case ProgressState.Replicate:
                if (count > 0)
                {
                    Next += count;
                    _inflights.Add(Next - 1, bytes);
                }

                // Next advances at once, so the next message need not wait for an answer. Sending pauses until an
                // answer arrives if the window is full after this message, even if the message was empty.
                IsFlowPaused = _inflights.IsFull || _inflights.Count >= _window;
                break;
            case ProgressState.Probe:
                // Only one probe with entries may be in flight. An empty append is cheap and may carry a new commit
                // index, so it does not pause sending.
                IsFlowPaused = count > 0;
                break;
            case ProgressState.Snapshot:
                Invariant.Holds(false, $"peer={this} gets no entries while it waits for a snapshot");
                break;
        }
    }

    /// <summary>
    /// Takes back the entries from an index on, which never left. Earlier appends are still in flight, and an answer to
    /// them resumes sending.
    /// </summary>
    public void TakeBackFrom(long index)
    {
        if (State is ProgressState.Replicate)
        {
            var first = Math.Max(index, Match + 1);
            if (first < Next)
            {
                _inflights.TakeBackFrom(first);
                RegressTo(first);
            }

            // At least 1: with nothing in flight, no acknowledgement would ever widen the window.
            _window = Math.Max(1, _inflights.Count);
            IsFlowPaused = true;
        }
    }

    /// <summary>
    /// A message with this commit index has been sent; it may not arrive, and the next heartbeat carries it again.
    /// </summary>
    public void SentCommit(long commit) => _sentCommit = commit;

    /// <summary>Notes that the peer needs this commit index without delay.</summary>
    public void AwaitCommit(long index) => _awaitedCommit = Math.Max(_awaitedCommit, index);

    /// <summary>True when the awaited commit index was not sent to it yet.</summary>
    public bool LacksAwaitedCommit => _sentCommit < _awaitedCommit;

    /// <summary>True when sending the commit index would let the peer commit more.</summary>
    public bool CanBumpCommit(long committed) => committed > _sentCommit && _sentCommit < Next - 1;

    /// <summary>
    /// An acknowledgement. False when it is old: acknowledgements overtake each other, and Match never falls within a
    /// term.
    /// </summary>
    public bool TryUpdate(long index)
    {
        if (index <= Match)
        {
            return false;
        }

        // Next may be ahead of Match by the entries in flight, but never falls to an acknowledged entry.
        Match = index;
        Next = Math.Max(Next, index + 1);
        IsFlowPaused = false;
        if (_window < int.MaxValue)
        {
            _window++;
        }

        Invariant.Holds(Match < Next, $"what is matched would be sent again: {this}");
        return true;
    }

    /// <summary>
    /// Handles the rejection of the append after index <paramref name="rejected"/>. False when the rejection is stale.
    /// </summary>
    public bool TryDecreaseTo(long rejected, long hint)
    {
        Invariant.Holds(rejected >= 0 && hint >= 0, $"{this} rejects what is behind {rejected} and hints at {hint}");
        if (State is ProgressState.Replicate)
        {
            if (rejected <= Match)
            {
                // Stale: the peer has also acknowledged that index, and messages may be reordered.
                return false;
            }

            // Goes back to Match + 1, not to the rejected index: the rejection may be older than the acknowledgement
            // that set Match, and Next must stay above Match.
            RegressTo(Match + 1);
            return true;
        }

        if (Next - 1 != rejected)
        {
            // Only one probe is in flight, so a rejection of another index answers an earlier probe.
            return false;
        }

        // Goes back at least one index, or the same probe could be rejected for ever, but never below Match + 1.
        RegressTo(Math.Max(Math.Min(rejected, hint + 1), Match + 1));
        IsFlowPaused = false;
        return true;
    }

    /// <summary>Checks the invariants of a peer's progress.</summary>
    public void AssertInvariants()
    {
        Invariant.Holds(Match >= 0, $"nothing lies before the first index: {this}");
        Invariant.Holds(Match < Next, $"what is matched is never sent again: {this}");
        Invariant.Holds(
            (PendingSnapshot > 0) == (State is ProgressState.Snapshot),
            $"a snapshot is on its way in the wrong state, or none in the right one: {this}"
        );
        Invariant.Holds(
            _inflights.Count == 0 || State is ProgressState.Replicate,
            $"only in Replicate several messages are in flight: {this}"
        );
        Invariant.Holds(_window > 0, $"nothing may ever be sent: {this}");
        Invariant.Holds(_sentCommit >= 0, $"sent commit={_sentCommit}");
        Invariant.Holds(AnsweredRound >= 0, $"answered round {AnsweredRound}");
        Invariant.Holds(!IsLearner || !Id.IsNone, $"a learner without a number");
        _inflights.AssertInvariants(Match, Next);
    }

    public override string ToString() => Status().ToString();

    public PeerStatus Status() =>
        new(
            Id,
            State,
            Match,
            Next,
            IsLearner,
            IsPaused,
            PendingSnapshot,
            IsRecentlyActive,
            _inflights.Count,
            _inflights.Bytes,
            _inflights.IsFull
        );

    // Clears the bookkeeping of the previous state, which has no meaning in the new one.
    private void EnterState(ProgressState state)
    {
        State = state;
        IsFlowPaused = false;
        IsHeldBack = false;
        PendingSnapshot = 0;
        _window = int.MaxValue;
        _inflights.Reset();
    }

    private void RegressTo(long next)
    {
        Invariant.Holds(next > Match, $"back to {next}, which {this} has acknowledged");

        // The peer has not learned the commit index from appends that it rejected or never got.
        Next = next;
        _sentCommit = Math.Min(_sentCommit, next - 1);
    }
}

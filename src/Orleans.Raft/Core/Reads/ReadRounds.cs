using System;
using System.Collections.Generic;

namespace Orleans.Raft.Core;

/// <summary>A read that waits.</summary>
/// <param name="From">The replica that sent it; this replica for a local read.</param>
/// <param name="Context">The sender's number for it.</param>
/// <param name="Index">Commit index when the read was taken.</param>
/// <param name="Round">Round of heartbeats that confirms it; 0 until the read has a round.</param>
internal readonly record struct PendingRead(ReplicaId From, long Context, long Index, long Round);

/// <summary>
/// The reads of one leadership and the rounds of heartbeats that confirm them. A read is confirmed when a quorum
/// answers any round that was sent after the read arrived. So the next round makes up for a lost answer, and a reused
/// context does no harm.
/// </summary>
internal sealed class ReadRounds
{
    // Number of rounds whose send time is kept, for leases. The promise in an answer to an older round has expired
    // anyway.
    private const int KnownRounds = 32;

    private readonly Queue<PendingRead> _confirming = [];
    private readonly Queue<PendingRead> _awaitingCommit = [];
    private readonly Queue<PendingRead> _gathered = [];

    // Of a leader only: empty until its first round.
    private TimeSpan[] _sentAt = [];

    /// <summary>Number of the latest round; 0 before the first.</summary>
    public long Round { get; private set; }

    /// <summary>
    /// True until the latest round's heartbeats leave; a read that arrives meanwhile can use that round.
    /// </summary>
    public bool IsRoundOpen { get; private set; }

    /// <summary>Number of waiting reads, in all queues.</summary>
    public int PendingCount => _confirming.Count + _awaitingCommit.Count + _gathered.Count;

    /// <summary>Reads wait for a round that is under way.</summary>
    public bool IsConfirming => _confirming.Count > 0;

    /// <summary>Reads wait for the next round.</summary>
    public bool HasGathered => _gathered.Count > 0;

    /// <summary>Reads that wait for the first commit of the term.</summary>
    public int AwaitingCommitCount => _awaitingCommit.Count;

    /// <summary>Starts a round whose heartbeats are sent not before <paramref name="now"/>.</summary>
    public long StartRound(TimeSpan now)
    {
        // Leases count from this time. If time went back, a lease could outlast the promises on which it rests.
        Invariant.Holds(
            Round == 0 || now >= _sentAt[Round % KnownRounds],
            $"round {Round + 1} starts at {now}, before round {Round}"
        );
        if (_sentAt.Length == 0)
        {
            _sentAt = new TimeSpan[KnownRounds];
        }

        Round++;
        _sentAt[Round % KnownRounds] = now;
        IsRoundOpen = true;
        return Round;
    }

    /// <summary>
    /// The heartbeats have been handed out. A read that arrives now may have begun after they were sent, so it needs
    /// the next round.
    /// </summary>
    public void CloseRound() => IsRoundOpen = false;

    /// <summary>When a round's heartbeats were sent at the earliest; false for rounds too old to matter.</summary>
    public bool TryGetSentAt(long round, out TimeSpan sentAt)
    {
        var known = round > 0 && round <= Round && round > Round - KnownRounds;
        sentAt = known ? _sentAt[round % KnownRounds] : default;
        return known;
    }

    /// <summary>Keeps a read until the leader knows what is committed.</summary>
    public void AwaitCommit(ReplicaId from, long context)
    {
        // The read has no index yet; it gets one after the first commit, as if it had arrived then.
        Invariant.Holds(!from.IsNone, $"read {context} has no sender");
        _awaitingCommit.Enqueue(new PendingRead(from, context, 0, 0));
    }

    /// <summary>
    /// Keeps a read until a quorum has answered the open round, which proves that this replica still led after the read
    /// arrived.
    /// </summary>
    public void AwaitRound(ReplicaId from, long context, long committed)
    {
        // Heartbeats that have already left could have been answered before a new leader was elected and this read
        // arrived. Confirming the read by them would allow a stale read.
        Invariant.Holds(
            IsRoundOpen,
            $"read {context} would be confirmed by round {Round}, whose heartbeats left before it came"
        );
        Invariant.Holds(
            committed > 0,
            $"read {context} is taken by a leader that has committed nothing: it cannot know what the read must see"
        );
        _confirming.Enqueue(new PendingRead(from, context, committed, Round));
    }

    /// <summary>Keeps a read for the next round, which is not open yet.</summary>
    public void Gather(ReplicaId from, long context)
    {
        // The read has no index yet; it gets the commit index when its round starts.
        Invariant.Holds(IsConfirming, $"no round is under way that would bring read {context} to its own");
        _gathered.Enqueue(new PendingRead(from, context, 0, 0));
    }

    /// <summary>Takes the oldest read that waited for a round to start.</summary>
    public bool TryTakeGathered(out PendingRead read) => _gathered.TryDequeue(out read);

    /// <summary>Takes the oldest read that waited for the first commit.</summary>
    public bool TryTakeCommitted(out PendingRead read) => _awaitingCommit.TryDequeue(out read);

    /// <summary>Takes the oldest read whose round, or a later one, a quorum has answered.</summary>
    public bool TryTakeConfirmed(long round, out PendingRead read)
    {
        // Reads are queued by round, and a round also confirms all earlier rounds, so only the head needs a check.
        Invariant.Holds(round >= 0, $"a quorum has answered round {round}");
        if (_confirming.TryPeek(out read) && read.Round <= round)
        {
            _confirming.Dequeue();
            return true;
        }

        return false;
    }

    /// <summary>Takes any read; used when leadership ends.</summary>
    public bool TryTakeAny(out PendingRead read) =>
        _confirming.TryDequeue(out read) || _awaitingCommit.TryDequeue(out read) || _gathered.TryDequeue(out read);

    /// <summary>
    /// Resets the rounds when leadership ends, after all reads were taken. Late answers to these rounds carry an old
    /// term and never get here.
    /// </summary>
    public void Reset()
    {
        Invariant.Holds(PendingCount == 0, $"{PendingCount} reads would be answered by a later leadership");
        _sentAt = [];
        Round = 0;
        IsRoundOpen = false;
    }

    /// <summary>Frees the queues' unused capacity.</summary>
    public void Shrink()
    {
        _confirming.TrimExcess();
        _awaitingCommit.TrimExcess();
        _gathered.TrimExcess();
    }

    /// <summary>Checks the invariants of the rounds and the waiting reads.</summary>
    public void AssertInvariants()
    {
        Invariant.Holds(Round >= 0, $"rounds start at 1: {Round}");
        Invariant.Holds(Round > 0 || !IsRoundOpen, $"no round is open: {Round}");
        Invariant.Holds(
            (Round > 0) == (_sentAt.Length > 0),
            $"times of {_sentAt.Length} rounds are kept, the latest is {Round}"
        );
        for (var known = Math.Max(2, Round - KnownRounds + 2); known <= Round; known++)
        {
            Invariant.Holds(
                _sentAt[(known - 1) % KnownRounds] <= _sentAt[known % KnownRounds],
                $"round {known} was sent before the one before it"
            );
        }

        var round = 0L;
        var index = 0L;
        foreach (var read in _confirming)
        {
            Invariant.Holds(
                read.Round > 0 && read.Round <= Round,
                $"{read} waits for a round that never started, latest={Round}"
            );
            Invariant.Holds(read.Round >= round, $"{read} would be confirmed after a later one");
            Invariant.Holds(read.Index >= index, $"{read} sees less than an earlier one");
            round = read.Round;
            index = read.Index;
        }

        Invariant.Holds(!HasGathered || IsConfirming, $"{_gathered.Count} reads wait for a round that nothing starts");
        foreach (var read in _awaitingCommit)
        {
            Invariant.Holds(read.Round == 0 && read.Index == 0, $"{read} has an index from before the first commit");
        }
    }
}

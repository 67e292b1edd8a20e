using Orleans.Raft.Core;
using Orleans.Raft.Wire;

namespace Orleans.Raft.Replication;

/// <content>
/// Sleep of an idle group (docs/safety/liveness.md#sleeping-groups). A sleeping replica is not ticked: it neither sends
/// heartbeats nor campaigns. The group falls asleep by its leader's message, when every voter on a silo that answers
/// holds and has applied everything. Whatever drives a sleeping replica wakes it; one that wakes wakes its leader, and
/// a leader that wakes sends heartbeats, which wake the rest. That a leader's silo is gone is noticed by channels, not
/// by groups.
/// </content>
internal sealed partial class Replica
{
    /// <summary>True while the replica needs no ticks; read from any thread.</summary>
    public bool IsAsleep => _isAsleep;

    /// <summary>
    /// True while the replica is awake or in a burst: ticks that pile up show that a burst hangs. Read from any thread.
    /// </summary>
    public bool NeedsTicks => !_isAsleep || Volatile.Read(ref _isDraining) != 0;

    /// <summary>
    /// A silo has not answered for an election timeout, or answers again, or answers in another incarnation.
    /// </summary>
    public void PostSiloChanged(string silo, bool isLost) =>
        Post(new ReplicaWork(ReplicaWorkKind.SiloChanged, Silo: silo, Number: isLost ? 1 : 0));

    private bool IsBusy =>
        _tasks is { IsEmpty: false }
        || !_appends.IsEmpty
        || _applying is not null
        || Node.Committed != Node.LastIndex
        || _applied != Node.LastIndex;

    private void SleepIfIdle()
    {
        if (
            Silo.SleepAfterTicks == 0
            || Node.Role != RaftRole.Leader
            || _context.Ticks - _lastWorkTick < Silo.SleepAfterTicks
        )
        {
            return;
        }

        // The next check comes in three ticks. That keeps it out of step with the node's quorum check, which marks all
        // peers inactive.
        _lastWorkTick = _context.Ticks - Silo.SleepAfterTicks + 3;
        _tasks?.Receiver.ForgetUnfinished();
        if (IsBusy || Node.HasReady || !MaySleep(Node.Status()))
        {
            return;
        }

        var body = ClientCodec.Encode(new QuiesceMessage(Node.Term, Node.LastIndex));
        foreach (var peer in _context.Peers.All)
        {
            if (peer.Id != Id)
            {
                _context.TrySend(peer.Silo, peer.Id, ChannelItemKind.Sleep, body, peer.Incarnation);
            }
        }

        FallAsleep();
    }

    // Silos that don't answer don't count: they are brought up to date when they do, and then the group is woken.
    private bool MaySleep(RaftStatus status)
    {
        var awaited = 1;
        foreach (var peer in status.Peers)
        {
            if (peer.Id == Id || !_context.Peers.TryFind(peer.Id, out var known) || !Silo.IsAlive(known.Silo))
            {
                continue;
            }

            if (peer.Match != status.LastIndex || !peer.IsRecentlyActive)
            {
                return false;
            }

            awaited += status.ConfState.Voters.Contains(peer.Id) ? 1 : 0;
        }

        return status.Transferee.IsNone
            && status.ConfState.VotersOutgoing.IsEmpty
            && awaited > status.ConfState.Voters.Length / 2;
    }

    private void OnSleepItem(string silo, in ChannelItem item)
    {
        var body = ClientCodec.ReadSleep(item.Body);
        var isOwnLeaders =
            item.From == Node.Leader
            && body.Term == Node.Term
            && _context.Peers.TryFind(item.From, out var peer)
            && peer.Incarnation == item.FromIncarnation;

        // A silo's loss is reported only once: after that report, the group would fall asleep without a leader.
        if (Node.Role == RaftRole.Follower && isOwnLeaders && body.LastIndex == Node.LastIndex && Silo.IsAlive(silo))
        {
            _tasks?.Receiver.ForgetUnfinished();
            if (!IsBusy)
            {
                FallAsleep();
                return;
            }
        }

        // The sender overestimates this replica's log, or no longer leads.
        _context.TrySend(silo, item.From, ChannelItemKind.Wake, default);
    }

    private void FallAsleep()
    {
        _isAsleep = true;
        ReplicaEvents.LogSleep(_context.Logger, Group, Id, Node.Term, "sleeps");
        Interlocked.Exchange(ref _ticksDue, 0);
    }

    // Frees the memory of the last work, since most groups sleep most of the time. Runs after each burst of a sleeping
    // replica, because answers to the last heartbeats arrive when it sleeps already.
    private void ShrinkAsleep()
    {
        if (IsBusy)
        {
            return;
        }

        _inbox.Shrink();
        _tasks = null;
        if (_committing.IsCompletedSuccessfully)
        {
            _committing = Task.CompletedTask;
        }

        _appends.Shrink();
        _compaction.Shrink();
        _state.Shrink();
        Node.Shrink();
    }

    private void WakeUp(bool isLeaderLost, string? wokenBy = null)
    {
        // Every event that calls this counts as work. Heartbeats and their answers don't call it while the replica is
        // awake.
        _lastWorkTick = _context.Ticks;
        if (!_isAsleep)
        {
            return;
        }

        _isAsleep = false;
        _context.Settings.NeedTicks();
        ReplicaEvents.LogSleep(
            _context.Logger,
            Group,
            Id,
            Node.Term,
            isLeaderLost ? "wakes, its leader's silo does not answer" : "wakes"
        );
        var leader = Node.Leader;
        if (leader != Id && _context.Peers.TryFind(leader, out var peer))
        {
            isLeaderLost |= !Silo.IsAlive(peer.Silo);
            if (!isLeaderLost && !string.Equals(peer.Silo, wokenBy, StringComparison.Ordinal))
            {
                _context.TrySend(peer.Silo, leader, ChannelItemKind.Wake, default);
            }
        }

        Node.Wake(isLeaderLost, _context.Now);
    }

    private void OnSiloChanged(string silo, bool isLost)
    {
        if (isLost)
        {
            _compaction.OnAbsence();
        }

        var isLeaders =
            isLost
            && Node.Leader != Id
            && _context.Peers.TryFind(Node.Leader, out var leader)
            && string.Equals(leader.Silo, silo, StringComparison.Ordinal);
        if (_isAsleep)
        {
            WakeUp(isLeaders);
        }
        else if (isLeaders && _context.Ticks - _leaderContactTick >= _context.Settings.Node.ElectionTicks / 2)
        {
            // Nothing has come over the channel for an election timeout, nor from the leader: what is left to wait is
            // the random part of the timeout.
            Node.Wake(isLeaderLost: true, _context.Now);
        }
        else if (!isLost && Node.Leader.IsNone && _context.LedTerm == Node.Term)
        {
            // It has stepped down for want of a majority, which may be back (docs/safety/liveness.md#channels).
            Node.Campaign(_context.Now);
        }
    }
}

using System;
using System.Collections.Generic;

namespace Orleans.Raft.Core;

/// <content>
/// The verbs. Each begins with <c>Enter</c>, which records the input and refuses it on a faulted replica, and each
/// turns an exception into a fault.
/// </content>
public sealed partial class RaftNode
{
    /// <summary>
    /// A message from a peer, or from a local thread. The message may be given back with <see cref="Recycle"/>
    /// afterwards.
    /// </summary>
    /// <remarks>
    /// Etcd: <c>RawNode.Step</c>. Messages may be lost, duplicated, late and out of order. They must come from the
    /// group's other replicas and be meant for this incarnation of this replica. A Raft message does not show the
    /// incarnation, so the host must drop messages for an earlier one (docs/safety/history.md#incarnations).
    /// </remarks>
    /// <param name="message">The message.</param>
    /// <param name="now">Caller's monotonic time, read after the message had arrived: promises not to vote count from
    /// it.</param>
    public StepResult Step(Message message, TimeSpan now)
    {
        ArgumentNullException.ThrowIfNull(message);
        if (!Enter(Input.Of(message), now))
        {
            return Refuse(RefusalReason.Faulted);
        }

        try
        {
            return Leave(Admit(message));
        }
        catch (Exception exception)
        {
            return Fail(exception);
        }
    }

    /// <summary>A tick has passed.</summary>
    /// <remarks>
    /// Timeouts are counted in ticks, promises in time: ticks that come late or in bursts, as after a pause, cost an
    /// election at worst and never a stale read.
    /// </remarks>
    /// <param name="now">Caller's monotonic time.</param>
    public void Tick(TimeSpan now)
    {
        if (!Enter(Input.Of(nameof(Tick)), now))
        {
            return;
        }

        try
        {
            if (Role is RaftRole.Leader)
            {
                TickLeader();
            }
            else
            {
                TickElection();
            }

            Leave(Accept());
        }
        catch (Exception exception)
        {
            Fail(exception);
        }
    }

    /// <summary>
    /// Proposes a command. On the leader the entry is appended and sent at once; on a follower it is sent to the leader
    /// unless forwarding is off.
    /// </summary>
    /// <remarks>
    /// Accepted only means appended to this leader's log. The command is done when the entry with that term and index
    /// is applied. If another entry is applied at that index, the command is lost and was not done. Until either
    /// happens, the outcome is unknown.
    /// </remarks>
    /// <param name="data">The command; must not change as long as the entry is in use.</param>
    /// <param name="now">Caller's monotonic time.</param>
    public ProposeResult Propose(ReadOnlyMemory<byte> data, TimeSpan now)
    {
        OneEntry[0] = new Entry(0, 0, EntryType.EntryNormal, data);
        return Propose(OneEntry, now);
    }

    /// <summary>
    /// Proposes several commands as consecutive entries, all or none. The list is read during the call only.
    /// </summary>
    public ProposeResult Propose(IReadOnlyList<Entry> entries, TimeSpan now)
    {
        ArgumentNullException.ThrowIfNull(entries);
        if (!Enter(Input.Of(nameof(Propose), entries.Count), now))
        {
            return ProposeResult.Refused(RefusalReason.Faulted, Leader);
        }

        try
        {
            // A refusal is reported in the ProposeResult; for Leave the verb itself has succeeded.
            var result = ProposeEntries(entries, Id);
            Leave(Accept());
            return result;
        }
        catch (Exception exception)
        {
            Fail(exception);
            return ProposeResult.Refused(RefusalReason.Faulted, Leader);
        }
    }

    /// <summary>
    /// Proposes a configuration change. It takes effect on each replica when that replica applies it. Only one change
    /// may be pending.
    /// </summary>
    /// <remarks>
    /// Several voters at once pass through a joint configuration (Raft §6); one voter changes in a single step (thesis
    /// §4.1).
    /// </remarks>
    public ProposeResult ProposeConfChange(ConfChangeV2 change, TimeSpan now) =>
        ProposeConfChange(EntryType.EntryConfChangeV2, ConfChangeCodec.Encode(change), now);

    /// <summary>Proposes a configuration change in the single-step form.</summary>
    public ProposeResult ProposeConfChange(ConfChange change, TimeSpan now) =>
        ProposeConfChange(EntryType.EntryConfChange, ConfChangeCodec.Encode(change), now);

    /// <summary>
    /// Applies a committed configuration change. The host calls this for each change, in order, before it reports the
    /// entry as applied. A change that is impossible in the current configuration has no effect, on all replicas alike.
    /// To reject a change, the host passes a change whose operations name <see cref="ReplicaId.None"/>.
    /// </summary>
    /// <returns>The configuration in force afterwards; to be stored with the applied index.</returns>
    public ConfState ApplyConfChange(ConfChangeV2 change)
    {
        ArgumentNullException.ThrowIfNull(change);
        if (!EnterUntimed(Input.Of(nameof(ApplyConfChange), change.Changes.Length)))
        {
            // A faulted replica changes nothing, and returns its last configuration.
            return _tracker.ConfState();
        }

        try
        {
            OnConfChangeApplied(change);
            Leave(Accept());
        }
        catch (Exception exception)
        {
            Fail(exception);
        }

        return _tracker.ConfState();
    }

    /// <summary>
    /// Asks from which index on local state is fresh enough for a linearizable read. The answer comes as a
    /// <see cref="ReadState"/> with the same context.
    /// </summary>
    /// <remarks>
    /// Thesis §6.4. The answer comes with the next Ready, after a round of heartbeats, or never if a message is lost;
    /// then ask again with a new context. The answer's index covers every entry that was committed and acknowledged
    /// anywhere before the read began.
    /// </remarks>
    /// <param name="context">Identifies the read. Must never have been used before, even by an earlier incarnation, so
    /// start from a random number (docs/safety/history.md#incarnations).</param>
    /// <param name="now">Caller's monotonic time, read after the read had begun: a lease is checked against it.</param>
    public ReadIndexResult ReadIndex(long context, TimeSpan now)
    {
        if (!Enter(Input.Of(nameof(ReadIndex), context), now))
        {
            return RefuseRead(RefusalReason.Faulted);
        }

        try
        {
            var result = OnReadRequest(context);
            Leave(Accept());
            return result;
        }
        catch (Exception exception)
        {
            Fail(exception);
            return RefuseRead(RefusalReason.Faulted);
        }
    }

    /// <summary>
    /// Sends heartbeats for the reads that <see cref="RaftConfig.GatherReads"/> holds back, if there are any. To the
    /// protocol this looks like an early tick.
    /// </summary>
    internal void ConfirmGatheredReads(TimeSpan now)
    {
        if (!Enter(Input.Of(nameof(ConfirmGatheredReads)), now))
        {
            return;
        }

        try
        {
            if (_reads.HasGathered)
            {
                BroadcastHeartbeat();
            }

            Leave(Accept());
        }
        catch (Exception exception)
        {
            Fail(exception);
        }
    }

    /// <summary>
    /// Asks the leader, wherever it is, to hand leadership to a replica. Given up after an election timeout.
    /// </summary>
    /// <remarks>
    /// Thesis §3.10. The leader refuses proposals during the transfer. Accepted only means that the transfer has begun;
    /// it has succeeded if the target leads the next term.
    /// </remarks>
    public TransferResult TransferLeadership(ReplicaId to, TimeSpan now)
    {
        if (!Enter(Input.Of(nameof(TransferLeadership), to.Value), now))
        {
            return new TransferResult(false, false, RefusalReason.Faulted, Leader);
        }

        try
        {
            var result = OnHostTransfer(to);
            Leave(result);
            return new TransferResult(
                result.IsAccepted,
                result.IsAccepted && Role is not RaftRole.Leader,
                result.Reason,
                Leader
            );
        }
        catch (Exception exception)
        {
            Fail(exception);
            return new TransferResult(false, false, RefusalReason.Faulted, Leader);
        }
    }

    /// <summary>Starts an election now.</summary>
    /// <remarks>
    /// Acts as if the election timer had run out (etcd: MsgHup). Pre-vote still runs, and voters that have a leader
    /// still ignore the request. The call is ignored while this replica's promise not to vote holds.
    /// </remarks>
    public StepResult Campaign(TimeSpan now)
    {
        if (!Enter(Input.Of(nameof(Campaign)), now))
        {
            return Refuse(RefusalReason.Faulted);
        }

        try
        {
            return Leave(StartElection(_config.PreVote ? CampaignKind.PreElection : CampaignKind.Election));
        }
        catch (Exception exception)
        {
            return Fail(exception);
        }
    }

    /// <summary>
    /// Makes a follower forget its leader without changing term, so that it may vote again. The leader's next message
    /// makes it follow again. Refused with lease reads.
    /// </summary>
    public StepResult ForgetLeader()
    {
        if (!EnterUntimed(Input.Of(nameof(ForgetLeader))))
        {
            return Refuse(RefusalReason.Faulted);
        }

        try
        {
            return Leave(OnForgetLeader());
        }
        catch (Exception exception)
        {
            return Fail(exception);
        }
    }

    /// <summary>
    /// Reports that the last message to a peer was probably lost. The leader sends one append at a time until the peer
    /// answers.
    /// </summary>
    public void ReportUnreachable(ReplicaId peer)
    {
        if (!EnterUntimed(Input.Of(nameof(ReportUnreachable), peer.Value)))
        {
            return;
        }

        try
        {
            OnUnreachable(peer);
            Leave(Accept());
        }
        catch (Exception exception)
        {
            Fail(exception);
        }
    }

    /// <summary>
    /// Reports that the appends from <paramref name="firstIndex"/> on never left, because the peer's channel is full.
    /// Earlier appends still count as in flight. The leader resends when the peer answers one of those, or a heartbeat.
    /// </summary>
    internal void ReportUnsent(ReplicaId peer, long firstIndex)
    {
        if (!EnterUntimed(Input.Of(nameof(ReportUnsent), peer.Value)))
        {
            return;
        }

        try
        {
            OnUnsent(peer, firstIndex);
            Leave(Accept());
        }
        catch (Exception exception)
        {
            Fail(exception);
        }
    }

    /// <summary>
    /// The transfer of a snapshot to a peer has ended. Without this report the peer would wait for ever.
    /// </summary>
    public void ReportSnapshot(ReplicaId peer, bool succeeded)
    {
        if (!EnterUntimed(Input.Of(nameof(ReportSnapshot), peer.Value)))
        {
            return;
        }

        try
        {
            OnSnapshotReported(peer, succeeded);
            Leave(Accept());
        }
        catch (Exception exception)
        {
            Fail(exception);
        }
    }

    /// <summary>
    /// The replica was not ticked for a while because its group was asleep (docs/safety/liveness.md#sleeping-groups).
    /// A leader's quorum check starts anew; a follower whose leader is lost no longer sticks to it and campaigns within
    /// one election timeout.
    /// </summary>
    /// <param name="isLeaderLost">The host knows that the leader's process is gone.</param>
    /// <param name="now">Caller's monotonic time.</param>
    public void Wake(bool isLeaderLost, TimeSpan now)
    {
        if (!Enter(Input.Of(nameof(Wake), isLeaderLost ? 1 : 0), now))
        {
            return;
        }

        try
        {
            OnWake(isLeaderLost);
            Leave(Accept());
        }
        catch (Exception exception)
        {
            Fail(exception);
        }
    }

    /// <summary>
    /// Frees buffers, because the replica will have no input for a while. Changes no decision, and drops only the
    /// inputs kept for failure reports. Invalidates the last <see cref="Ready"/>.
    /// </summary>
    internal void Shrink()
    {
        if (_fault is not null)
        {
            return;
        }

        _inputs.Shrink();
        _pool.Shrink();
        _reads.Shrink();
        _log.Shrink();
        _ready = null;
        _oneEntry = null;
        _messages.TrimExcess();
        _afterAppend.TrimExcess();
        _stepsOnAdvance.TrimExcess();
        _readStates.TrimExcess();
        foreach (var peer in _tracker.Peers)
        {
            peer.Inflights.Shrink();
        }
    }
}

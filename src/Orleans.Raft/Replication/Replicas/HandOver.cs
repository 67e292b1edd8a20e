using Orleans.Raft.Core;
using Orleans.Raft.Wire;

namespace Orleans.Raft.Replication;

/// <summary>
/// Handing leadership to another replica: before the silo stops, when its disk hangs or another store holds it up, and
/// as the last thing when its log has failed.
/// </summary>
internal sealed class HandOver(ReplicaContext context)
{
    private readonly HandOverBackoff _backoff = new(context.Silo.StallLimit);

    // The term of the last hand-over that began here; 0 before the first.
    private long _givenAwayTerm;

    // The last term in which a transfer was under way while the silo stopped.
    private long _stoppingTerm;

    // The last terms in which a leader has handed over to this replica, and in which its silo has asked for that.
    private long _receivedTerm = -1;
    private long _requestedTerm;

    /// <summary>
    /// The last term in which this replica led and handed leadership over by itself; 0 if it never did. Read from any
    /// thread.
    /// </summary>
    public long GivenAwayTerm => Volatile.Read(ref _givenAwayTerm);

    /// <summary>How this replica has last become the leader, roughly; read from any thread.</summary>
    public LeadCause Cause
    {
        get
        {
            var former = context.LedTerm - 1;
            if (Volatile.Read(ref _receivedTerm) != former)
            {
                return LeadCause.Election;
            }

            return Volatile.Read(ref _requestedTerm) == former ? LeadCause.Balancing : LeadCause.HandOver;
        }
    }

    private bool IsTransferring => !context.Node.Status().Transferee.IsNone;

    /// <summary>The silo asks the leader of a term for the leadership; 0 if that has failed. Called from any thread.</summary>
    public void OnRequested(long term) => Volatile.Write(ref _requestedTerm, term);

    /// <summary>A message of another replica has arrived.</summary>
    public void OnReceived(Message message)
    {
        if (message.Type is MessageType.MsgTimeoutNow)
        {
            Volatile.Write(ref _receivedTerm, message.Term);
        }
    }

    /// <summary>The role or the leader has changed.</summary>
    public void OnRoleChanged(bool isApplyBlocked)
    {
        if (isApplyBlocked)
        {
            _backoff.Postpone(context.Now);
        }
        else
        {
            _backoff.Restart(context.Now);
        }
    }

    /// <summary>Hands leadership over where this replica can't apply what is committed and others can.</summary>
    /// <param name="applyBlockedReason">Why it applies nothing more; null while it goes on. That does not get better by
    /// waiting.</param>
    /// <param name="stalledFor">How long another store holds it up; null while it does not.</param>
    /// <param name="backlog">Entries that wait to be applied.</param>
    public void OnTick(string? applyBlockedReason, TimeSpan? stalledFor, long backlog)
    {
        var isDue = applyBlockedReason is not null
            ? _backoff.IsRested(context.Now)
            : stalledFor is { } time && _backoff.IsOver(time, context.Now);
        if (!isDue || context.Soft.Role != RaftRole.Leader)
        {
            return;
        }

        if (
            To(context.Silo.MayLead, applyBlockedReason ?? "its backing storage holds it up")
            && applyBlockedReason is null
        )
        {
            ReplicaEvents.LogHeldUp(context.Logger, context.Group, context.Id, context.Node.Term, backlog);
            _backoff.HandedOver(context.Now);
        }
        else
        {
            _backoff.Postpone(context.Now);
        }
    }

    /// <summary>
    /// Called while the silo stops: begins a transfer, or redirects the running one to the best successor. A transfer
    /// that has timed out is not repeated: it would block the last writes of the silo's grains for another election
    /// timeout.
    /// </summary>
    public void OnSiloStops(Func<string, bool> isEligible)
    {
        if (_stoppingTerm != context.Node.Term || IsTransferring)
        {
            To(isEligible, "its silo stops");
            if (IsTransferring)
            {
                _stoppingTerm = context.Node.Term;
            }
        }
    }

    /// <summary>
    /// Hands leadership to the most caught-up voter whose silo is eligible. False where there is none, a transfer to
    /// it is under way already, or this replica does not lead.
    /// </summary>
    public bool To(Func<string, bool> isEligible, string reason)
    {
        if (context.Node.Role != RaftRole.Leader || FindSuccessor(isEligible) is not { IsNone: false } successor)
        {
            return false;
        }

        var result = To(successor);
        if (result.Reason is RefusalReason.TransferInProgress)
        {
            return false;
        }

        ReplicaEvents.LogHandOver(
            context.Logger,
            context.Group,
            context.Id,
            context.Node.Term,
            successor,
            reason,
            result
        );
        return result.IsAccepted;
    }

    /// <summary>Hands leadership to a replica.</summary>
    public TransferResult To(ReplicaId successor)
    {
        var result = context.Node.TransferLeadership(successor, context.Now);
        if (result.IsAccepted && context.Node.Role == RaftRole.Leader && successor != context.Id)
        {
            Volatile.Write(ref _givenAwayTerm, context.Node.Term);
        }

        return result;
    }

    /// <summary>
    /// After the log has failed, sends TimeoutNow to the most caught-up voter, so that the group need not wait for an
    /// election timeout. A regular transfer would wait for answers, which this replica no longer handles. It is safe:
    /// the voters decide the election.
    /// </summary>
    public void CampaignSuccessor()
    {
        if (context.Node.Role != RaftRole.Leader || FindSuccessor(context.Silo.MayLead) is not { IsNone: false } next)
        {
            return;
        }

        ReplicaEvents.LogGivesWay(context.Logger, context.Group, context.Id, context.Node.Term, next);
        var message = new Message
        {
            Type = MessageType.MsgTimeoutNow,
            From = context.Id,
            To = next,
            Term = context.Node.Term,
        };
        if (context.Peers.TryFind(next, out var peer))
        {
            context.Outlet.TrySend(peer.Silo, ChannelFrame.Of(context.Addresses(next, default), message));
        }
    }

    private ReplicaId FindSuccessor(Func<string, bool> isEligible)
    {
        var status = context.Node.Status();
        var best = ReplicaId.None;
        var match = -1L;

        // Among equally caught-up voters, the target of a running transfer wins, since two targets would campaign
        // against each other. Otherwise the next higher number wins, so that leadership reaches a healthy replica
        // instead of alternating between two stalled ones.
        foreach (
            var peer in status.Peers.OrderBy(peer => (peer.Id != status.Transferee, peer.Id.Value < context.Id.Value))
        )
        {
            if (
                peer.Id != context.Id
                && peer.Match > match
                && status.ConfState.Voters.Contains(peer.Id)
                && context.Peers.TryFind(peer.Id, out var known)
                && isEligible(known.Silo)
            )
            {
                best = peer.Id;
                match = peer.Match;
            }
        }

        return best;
    }
}

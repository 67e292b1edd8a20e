namespace Orleans.Raft.Core;

/// <content>The trace of the node's decisions.</content>
public sealed partial class RaftNode
{
    /// <summary>
    /// Takes the oldest traced decision. Returns false unless <see cref="RaftConfig.IsTraced"/> is set. If the host
    /// takes too few, the node drops the oldest decisions.
    /// </summary>
    public bool TryTakeTrace(out TraceEvent traced)
    {
        traced = default;
        return _trace is not null && _trace.TryDequeue(out traced);
    }

    // Callers pass only values that they have at hand, never looked up or formatted: this runs on hot paths, usually
    // with tracing off.
    private void Trace(
        TraceKind kind,
        ReplicaId peer = default,
        EntryId position = default,
        ProgressState sending = default,
        RefusalReason reason = RefusalReason.None
    )
    {
        if (_trace is null)
        {
            return;
        }

        if (_trace.Count == MaxKeptTraces)
        {
            // Bounds memory if the host turns tracing on and never takes the events.
            _trace.Dequeue();
        }

        _trace.Enqueue(new TraceEvent(kind, Id, Role, Term, Leader, peer, position, sending, reason));
    }

    private void TracePeer(PeerProgress peer) =>
        Trace(TraceKind.PeerStateChanged, peer.Id, new EntryId(0, peer.Match), peer.State);

    /// <summary>At the end of a verb, traces a refusal and any change of leader or commit index.</summary>
    private void TraceOutcome(RefusalReason reason)
    {
        if (reason is not RefusalReason.None)
        {
            Trace(TraceKind.InputRefused, reason: reason);
        }

        if (Leader != _tracedLeader)
        {
            _tracedLeader = Leader;
            Trace(TraceKind.LeaderChanged);
        }

        if (_log.Committed != _tracedCommit)
        {
            _tracedCommit = _log.Committed;
            Trace(TraceKind.Committed, position: new EntryId(0, _tracedCommit));
        }
    }
}

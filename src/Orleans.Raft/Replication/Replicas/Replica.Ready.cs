using System.Diagnostics.CodeAnalysis;
using Orleans.Raft.Core;
using Orleans.Raft.Wire;

namespace Orleans.Raft.Replication;

/// <content>The Ready loop with asynchronous storage writes: what may leave before the disk leaves at once, the rest
/// follows the write.</content>
internal sealed partial class Replica
{
    /// <inheritdoc/>
    public void ProcessReady()
    {
        // Entries that waited for the last apply go on even when the node has nothing new: in a group of one, the next
        // Ready may not come before the next tick.
        ApplyPending();
        while (Node.HasReady)
        {
            var ready = Node.Ready();
            _context.Readies++;
            _standing.Publish();
            if (ready.SoftState is { } soft)
            {
                OnSoftState(soft);
            }

            foreach (var state in ready.ReadStates.AsSpan())
            {
                _tasks?.Reads.OnReadState(state, _applied);
            }

            PendingAppend? append = null;
            foreach (var message in ready.Messages.AsSpan())
            {
                if (message.To == ReplicaId.AppendThread)
                {
                    append = Prepare(message, append);
                }
                else if (message.To == ReplicaId.ApplyThread)
                {
                    if (message.Entries.Count > 0)
                    {
                        _tasks?.Proposals.OnCommitted(message.Entries[^1].Index);
                    }

                    QueueToApply(message);
                }
                else
                {
                    Send(message);
                }
            }

            // The Ready is fully read, so the node may be driven again from here on.
            var isDriven = _isAsleep && ready.Messages.Count > 0;
            if (append is not null)
            {
                Write(append);
            }

            ApplyPending();
            if (isDriven)
            {
                // A sleeping node has sent messages, for a transfer of leadership or a change of members. Finishing
                // that needs ticks.
                WakeUp(isLeaderLost: false);
            }
        }
    }

    private PendingAppend Prepare(Message message, PendingAppend? append)
    {
        append ??= _appends.Next();
        var log = _context.Settings.Log;
        if (message.Snapshot is { } snapshot)
        {
            append.Install = Tasks.Receiver.Complete(snapshot);
            append.Batch.ResetTo(log, snapshot.Id, snapshot.ConfState, append.Install.Generation);
        }

        if (message.Entries.Count > 0)
        {
            // The entries that these replace were never committed, and so never applied.
            _lastAtStart = Math.Min(_lastAtStart, message.Entries[0].Index - 1);
        }

        _appends.Add(append, message);
        foreach (var response in message.Responses.AsSpan())
        {
            if (response.To == Id)
            {
                append.Responses.Add(response);
            }
            else if (TryAddress(response, out var peer, out var frame))
            {
                append.Frames.Add((peer.Silo, frame));
            }
        }

        append.Requests.Add(message);
        return append;
    }

    private void Write(PendingAppend append)
    {
        if (_appends.Write(append))
        {
            OnWritten();
        }
    }

    private void OnWritten()
    {
        while (_appends.TryTakeDurable(out var append))
        {
            if (append.Install is { } install)
            {
                SwitchTo(install);
                _appends.OnSwitched(append);
            }

            foreach (var response in append.Responses)
            {
                Node.Step(response, _context.Now);
                Node.Recycle(response);
            }

            foreach (var request in append.Requests)
            {
                Node.Recycle(request);
            }

            _appends.Recycle(append);
        }
    }

    // The log's record is durable: from here on the new generation is the state.
    private void SwitchTo(SnapshotInstall install)
    {
        var former = _state.Generation;
        try
        {
            var stored = _state.Load(install.Generation);
            Volatile.Write(ref _applied, stored.Position.Index);
            Configure(stored.ConfState);
            ReplicaEvents.LogInstalled(_context.Logger, Group, Id, Node.Term, stored.Position);
        }
        finally
        {
            // Even if the state machine rejects the snapshot: the log no longer fits the former state.
            install.Dispose();
            Delete(former);
        }

        _tasks?.Reads.OnApplied(_applied);
    }

    private void Send(Message message)
    {
        if (message.Snapshot is not null)
        {
            Tasks.Sender.Start(message, _state.Generation);
            return;
        }

        if (!TryAddress(message, out var peer, out var frame))
        {
            return;
        }

        if (peer.RefusedIn == _context.Readies && message.Type == MessageType.MsgApp)
        {
            // This append follows entries that the channel has just refused; it is sent with them when there is room.
            return;
        }

        if (!_context.Outlet.TrySend(peer.Silo, frame) && message.Entries.Count > 0)
        {
            // The node resends from the first refused entry only. Resending what waits in the channel too would give a
            // returning silo all that it missed many times over.
            peer.RefusedIn = _context.Readies;
            Node.ReportUnsent(message.To, message.Entries[0].Index);
        }
    }

    private bool TryAddress(Message message, [NotNullWhen(true)] out ReplicaPeer? peer, out ChannelFrame frame)
    {
        if (!_context.Peers.TryFind(message.To, out peer))
        {
            _context.Drop(DropReason.NoRoute, "?", $"{message.Type} to replica {message.To}, whose silo is not known");
            frame = default;
            return false;
        }

        // Only an answer is bound to the incarnation that sent the request: a request is for the one that runs there
        // now.
        var isAnswer =
            message.Type
            is MessageType.MsgAppResp
                or MessageType.MsgVoteResp
                or MessageType.MsgPreVoteResp
                or MessageType.MsgHeartbeatResp
                or MessageType.MsgReadIndexResp;
        frame = ChannelFrame.Of(_context.Addresses(message.To, isAnswer ? peer.Incarnation : default), message);
        return true;
    }

    private void OnSoftState(SoftState soft)
    {
        var wasLeader = _context.Soft.Role == RaftRole.Leader;
        var isLeader = soft.Role == RaftRole.Leader;
        _context.Soft = soft;
        _context.SoftTerm = Node.Term;
        if (isLeader)
        {
            _context.LedTerm = Node.Term;
        }

        _handOver.OnRoleChanged(_applyBlockedReason is not null);
        ReplicaEvents.LogSoftState(_context.Logger, Silo.ElectionLevel(), Group, Id, Node.Term, soft.Role, soft.Leader);
        if (wasLeader != isLeader)
        {
            Silo.Metrics.LeaderChanged(Group.Name, leads: isLeader);
            _tasks?.Proposals.OnLeadershipChanged();
        }

        if (!wasLeader && isLeader)
        {
            // A new leader's log ends with its own first entry. Entries that it once had beyond that were replaced.
            _lastBeforeConfiguration = Math.Clamp(_lastBeforeConfiguration, Node.LastIndex - 1, Node.LastIndex);
        }

        if (wasLeader && !isLeader && _tasks is { } tasks)
        {
            tasks.Sender.EndAll();
            tasks.Proposals.RefuseAll(RefusalKind.NotLeader);
            tasks.Reads.RefuseAll(RefusalKind.NotLeader);
        }

        _context.Client.OnLeader(soft.Leader, Node.Term);
    }
}

using Orleans.Raft.Core;
using Orleans.Raft.Wire;

namespace Orleans.Raft.Replication;

/// <content>What other silos send: each item is checked, and passed to the node or to the part that it is
/// for.</content>
internal sealed partial class Replica
{
    private void OnItem(string silo, in ChannelItem item, string? address)
    {
        if (item.To != Id)
        {
            _context.Drop(DropReason.NoReplica, silo, $"addressed to replica {item.To}");
            return;
        }

        if (!_context.IsAddressee(item.ToIncarnation))
        {
            _context.Drop(DropReason.OtherLife, silo, $"addressed to incarnation {item.ToIncarnation}");
            return;
        }

        try
        {
            Take(silo, item, address);
        }
        catch (WireFormatException exception)
        {
            _context.Drop(DropReason.Malformed, silo, exception.Message);
        }
    }

    private void Take(string silo, in ChannelItem item, string? address)
    {
        switch (item.Kind)
        {
            case ChannelItemKind.Sleep:
                OnSleepItem(silo, item);
                return;
            case ChannelItemKind.Message:
                OnMessage(silo, item, item.ReadMessage(), address);
                break;
            case ChannelItemKind.Propose:
                WakeUp(isLeaderLost: false);
                Tasks.Proposals.Take(silo, item.Body);
                break;
            case ChannelItemKind.Read:
                WakeUp(isLeaderLost: false);
                var query = ClientCodec.ReadQuery(item.Body);
                Tasks.Reads.Take(
                    new PendingRead(new ReadId(silo, query.Request, item.FromIncarnation), query.Data),
                    WhyNotServing is not null
                );
                break;
            case ChannelItemKind.SnapshotPart:
                WakeUp(isLeaderLost: false, wokenBy: silo);
                Tasks.Receiver.Take(silo, item);
                break;
            case ChannelItemKind.SnapshotPartAnswer:
                _tasks?.Sender.OnAnswer(item);
                break;
            case ChannelItemKind.Wake:
                WakeUp(isLeaderLost: false, wokenBy: silo);
                FullDiskPolicy.OnReport(_context, item);
                break;
            default:
                _context.Drop(DropReason.Malformed, silo, $"item of kind {item.Kind}");
                break;
        }
    }

    // A heartbeat commits only what its addressee has acknowledged (docs/safety/history.md#restored-copies).
    private void ReportLostEntries(Message message)
    {
        if (message.Type is MessageType.MsgHeartbeat && message.Commit > Node.LastIndex && message.Term >= Node.Term)
        {
            Silo.OnEntriesLost(
                Group,
                Id,
                $"the leader of {Group} has its acknowledgement of entry {message.Commit}, and its log ends "
                    + $"at {Node.LastIndex}"
            );
        }
    }

    private void OnMessage(string silo, in ChannelItem item, Message message, string? address)
    {
        // A leader or candidate of a newer configuration than this replica knows is listened to all the same
        // (docs/safety/history.md#replica-numbers).
        if (!_context.Peers.TryFind(item.From, out var peer))
        {
            peer = _context.Peers.Add(item.From, silo);
        }

        if (peer.Incarnation != item.FromIncarnation)
        {
            if (
                peer.Incarnation.Store == item.FromIncarnation.Store
                && (peer.Incarnation.OpenCounter, peer.Incarnation.Activation).CompareTo(
                    (item.FromIncarnation.OpenCounter, item.FromIncarnation.Activation)
                ) > 0
            )
            {
                // This holds even if the later incarnation was a copy that the catalog did not show yet: the copy's
                // votes and acknowledgements were counted here, and the original lacks them.
                _context.Drop(
                    DropReason.EarlierLife,
                    silo,
                    $"from incarnation {item.FromIncarnation}, {peer.Incarnation} has sent since. If that was a copy "
                        + $"of the directory, stop {silo}, empty its directory and start it again"
                );
                return;
            }

            // Answers to the former incarnation's requests leave under its name, before the new one is listened to
            // (docs/safety/history.md#incarnations).
            ProcessReady();
            peer.Incarnation = item.FromIncarnation;
        }

        if (
            _isAsleep
            && !(message.Type is MessageType.MsgHeartbeatResp or MessageType.MsgAppResp && message.Term == Node.Term)
        )
        {
            // Late answers to what was sent before the group fell asleep wake nothing.
            WakeUp(isLeaderLost: false, wokenBy: silo);
        }

        peer.Address = address;
        ReportLostEntries(message);
        if (item.From == Node.Leader)
        {
            _leaderContactTick = _context.Ticks;
        }

        if (message.Type == MessageType.MsgApp && message.Term >= _context.SoftTerm)
        {
            // Heartbeats carry the commit index only up to what this replica is known to hold; appends carry all of it.
            Volatile.Write(ref _leaderCommit, Math.Max(_leaderCommit, message.Commit));
        }

        if (message.Type == MessageType.MsgApp && Silo.Store.IsFull && !FullDiskPolicy.IsNeededToLead(message))
        {
            // Back-pressure stops admission, never the loop (docs/safety/liveness.md#back-pressure); the leader
            // repeats.
            FullDiskPolicy.Report(_context, peer);
            return;
        }

        if (_context.MissingFiles is { } missing && message.Type is MessageType.MsgApp or MessageType.MsgHeartbeat)
        {
            // Heartbeats renew the report, so that the leader rejects commands instead of leaving them in doubt.
            FullDiskPolicy.Report(_context, peer);
            if (message.Type is MessageType.MsgApp && !missing.Admits(message, _context.Ticks, Silo.LostReadTicks))
            {
                return;
            }
        }

        var isOutrun = FollowerRuns.IsOutrun(message, Node);
        _handOver.OnReceived(message);
        Node.Step(message, _context.Now);
        Node.Recycle(message);
        if (isOutrun && _context.Ticks - _leaderContactTick >= _context.Settings.Node.ElectionTicks)
        {
            Node.Campaign(_context.Now);
        }
    }
}

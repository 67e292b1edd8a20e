using Orleans.Raft.Core;
using Orleans.Raft.Wire;

namespace Orleans.Raft.Replication;

/// <summary>
/// Snapshots on their way from a leader to replicas that need what its log no longer has (docs/safety.md#snapshots).
/// </summary>
internal sealed class SnapshotSender(ReplicaContext context)
{
    // How long a receiver has to show progress. On a small volume compactions may follow each other at once.
    private static readonly TimeSpan CatchUpTime = TimeSpan.FromSeconds(1.5);

    // By addressee.
    private readonly Dictionary<ReplicaId, SnapshotTransfer> _transfers = [];

    // Replicas that have got a snapshot and may lack what follows it, with how much that was at the last compaction.
    private readonly Dictionary<ReplicaId, (long Lacked, TimeSpan At)> _receivers = [];
    private bool _isTooLargeLogged;

    /// <summary>True when none is under way.</summary>
    public bool IsEmpty => _transfers.Count == 0;

    /// <summary>Begins to send the state of a generation; a transfer to the same replica ends.</summary>
    public void Start(Message message, long generation)
    {
        if (_transfers.Remove(message.To, out var former))
        {
            former.Dispose();
        }

        // The view may be of a later moment than the offer; the message describes the view.
        var view = context.Silo.StateStore.OpenView(generation);
        var actual = new Message
        {
            Type = MessageType.MsgSnap,
            From = message.From,
            To = message.To,
            Term = message.Term,
            Snapshot = new Snapshot(view.Applied.Position, view.Applied.ConfState, default),
        };
        var transfer = new SnapshotTransfer(
            view,
            actual,
            new PartRetryPolicy(context.Settings.Node.ElectionTicks, context.Ticks),
            cutsRows: context.Peers.TryFind(message.To, out var peer)
                && context.Silo.FeatureLevelOf(peer.Silo) >= FeatureLevels.PiecesOfRows
        );
        _transfers.Add(message.To, transfer);
        Log(transfer, "starts");
        SendPart(transfer);
    }

    /// <summary>Sends parts again that were not answered in time, and gives transfers up.</summary>
    public void OnTick()
    {
        foreach (var transfer in _transfers.Values.ToArray())
        {
            if (!transfer.RetryPolicy.IsDue(context.Ticks))
            {
                continue;
            }

            if (transfer.RetryPolicy.IsExhausted)
            {
                End(transfer, succeeded: false);
            }
            else
            {
                SendPart(transfer);
            }
        }
    }

    /// <summary>A receiver answers a part.</summary>
    /// <exception cref="WireFormatException">The bytes are no answer.</exception>
    public void OnAnswer(in ChannelItem item)
    {
        var answer = SnapshotCodec.ReadAnswer(item.Body);
        if (!_transfers.TryGetValue(item.From, out var transfer) || transfer.Id != answer.Id)
        {
            return;
        }

        if (answer.Number == SnapshotPartAnswer.StillStoring)
        {
            transfer.RetryPolicy.StillStoring(context.Ticks);
        }
        else if (answer.Number == transfer.Number)
        {
            if (answer.IsRefused || transfer.IsLast)
            {
                End(transfer, succeeded: !answer.IsRefused);
                return;
            }

            transfer.RetryPolicy.Stored(context.Ticks);
            transfer.Next();
            SendPart(transfer);
        }
    }

    /// <summary>Up to where the log may be cut at most: what follows a snapshot is needed by its receiver.</summary>
    /// <remarks>
    /// Under load the log grows while a snapshot is sent. If those entries were cut before the receiver has them, one
    /// snapshot would follow another for ever. A receiver that has not caught up at all since the last compaction no
    /// longer holds the log.
    /// </remarks>
    public long FindCutLimit()
    {
        var least = _transfers.Values.Select(static transfer => transfer.Position.Index).Append(long.MaxValue).Min();
        if (_receivers.Count == 0)
        {
            return least;
        }

        var status = context.Node.Status();
        foreach (var (receiver, (lacked, at)) in _receivers.ToArray())
        {
            var match = status.Peers.FirstOrDefault(peer => peer.Id == receiver).Match;
            var lacks = status.LastIndex - match;
            if (lacked == long.MaxValue || context.Clock.Now - at >= CatchUpTime)
            {
                if (lacks >= lacked)
                {
                    _receivers.Remove(receiver);
                    continue;
                }

                _receivers[receiver] = (lacks, context.Clock.Now);
            }

            least = Math.Min(least, match);
        }

        return least;
    }

    /// <summary>Ends all transfers without a report to the node: this replica leads no more.</summary>
    public void EndAll()
    {
        foreach (var transfer in _transfers.Values)
        {
            transfer.Dispose();
        }

        _transfers.Clear();
        _receivers.Clear();
    }

    private void SendPart(SnapshotTransfer transfer)
    {
        var frame = ChannelFrame.Of(
            context.Addresses(transfer.To, default),
            ChannelItemKind.SnapshotPart,
            transfer.Part
        );
        var isTooLarge = frame.Size > context.Silo.MaxFrameBytes;
        if (isTooLarge && !_isTooLargeLogged)
        {
            _isTooLargeLogged = true;
            ReplicaEvents.LogPartTooLarge(
                context.Logger,
                context.Group,
                context.Id,
                transfer.To,
                transfer.Part.Length,
                context.Silo.MaxFrameBytes
            );
        }

        if (context.Peers.TryFind(transfer.To, out var peer) && context.Outlet.TrySend(peer.Silo, frame))
        {
            transfer.RetryPolicy.Sent(context.Ticks);
            return;
        }

        // Waiting behind other groups' parts does not count as an attempt. A silent silo does, and so does a part that
        // is too large for any channel; otherwise the transfer would never end, and keep its view and the log after it.
        var isWaiting = peer is not null && !isTooLarge && context.Silo.IsAlive(peer.Silo);
        transfer.RetryPolicy.Refused(context.Ticks, isAttempt: !isWaiting);
    }

    private void End(SnapshotTransfer transfer, bool succeeded)
    {
        _transfers.Remove(transfer.To);
        Log(transfer, succeeded ? "has arrived" : "failed");
        transfer.Dispose();
        if (succeeded)
        {
            _receivers[transfer.To] = (long.MaxValue, default);
        }

        context.Node.ReportSnapshot(transfer.To, succeeded);
    }

    private void Log(SnapshotTransfer transfer, string what) =>
        ReplicaEvents.LogTransfer(
            context.Logger,
            context.Group,
            context.Id,
            context.Node.Term,
            transfer.To,
            transfer.Position,
            what
        );
}

using Orleans.Raft.Core;
using Orleans.Raft.Wire;

namespace Orleans.Raft.Replication;

/// <summary>
/// Snapshots on their way from a leader to replicas that need what its log no longer has (docs/safety/disk.md#snapshots).
/// </summary>
internal sealed class SnapshotSender(ReplicaContext context)
{
    // How long a receiver has to show progress. On a small volume compactions may follow each other at once.
    private static readonly TimeSpan CatchUpTime = TimeSpan.FromSeconds(1.5);

    // By addressee.
    private readonly Dictionary<ReplicaId, SnapshotTransfer> _transfers = [];

    // Replicas that have got a snapshot and may lack what follows it, with how much that was at the last compaction.
    private readonly Dictionary<ReplicaId, (long Lacked, TimeSpan At)> _receivers = [];
    private readonly SnapshotPermits _turns = new(context);
    private bool _isTooLargeLogged;

    /// <summary>True when none is under way.</summary>
    public bool IsEmpty => _transfers.Count == 0 && _turns.IsEmpty;

    /// <summary>
    /// Begins to send the state of a generation, or asks for a turn if it has more than one part. A transfer to the same
    /// replica ends.
    /// </summary>
    public void Start(Message message, long generation)
    {
        if (_transfers.Remove(message.To, out var former))
        {
            former.Dispose();
        }

        var turn = _turns.TryTake(message.To);
        if (_turns.Contains(message.To))
        {
            return;
        }

        SnapshotTransfer transfer;
        try
        {
            transfer = Open(message, generation, turn);
        }
        catch
        {
            turn?.Ticket.Dispose();
            throw;
        }

        if (turn is null && !transfer.IsLast)
        {
            Log(transfer, "waits for its turn");
            transfer.Dispose();
            _turns.Add(message.To);
            return;
        }

        _transfers.Add(message.To, transfer);
        Log(transfer, "starts");
        SendNewPart(transfer);
    }

    /// <summary>Sends parts again that were not answered in time, and gives transfers up.</summary>
    public void OnTick()
    {
        if (IsEmpty)
        {
            return;
        }

        var status = context.Node.Status();
        _turns.OnTick(status);
        foreach (var transfer in _transfers.Values.ToArray())
        {
            if (!status.Peers.Any(peer => peer.Id == transfer.To))
            {
                // The replica was removed from the group.
                End(transfer, succeeded: false);
                continue;
            }

            if (transfer.NextAt is not null)
            {
                transfer.Ticket?.Renew(context.Now);
                GoOn(transfer);
                continue;
            }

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
        _turns.OnAnswer(item.From, answer);
        if (!_transfers.TryGetValue(item.From, out var transfer) || transfer.Id != answer.Id)
        {
            return;
        }

        if (answer.Number == SnapshotPartAnswer.StillStoring)
        {
            transfer.RetryPolicy.StillStoring(context.Ticks);
        }
        else if (answer.Number == transfer.Number && transfer.NextAt is null)
        {
            if (answer.IsRefused || transfer.IsLast)
            {
                End(transfer, succeeded: !answer.IsRefused);
                return;
            }

            // Only progress keeps the turn, so that a receiver that hangs does not block snapshots to others.
            var traffic = context.Silo.Snapshots;
            transfer.Ticket!.Renew(context.Now);
            transfer.OnStored(context.Now, traffic.PartLimit(transfer.Ticket.Urgency, context.Now));
            transfer.NextAt = traffic.Reserve(transfer.Part.Count, transfer.Ticket.Urgency, context.Now);
            GoOn(transfer);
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
        var least = _transfers.Values.Select(static transfer => transfer.OfferedIndex).Append(long.MaxValue).Min();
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
        _turns.Clear();
    }

    private SnapshotTransfer Open(Message message, long generation, SnapshotPermit? turn)
    {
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
        return new SnapshotTransfer(
            view,
            actual,
            new PartRetryPolicy(context.Settings.Node.ElectionTicks, context.Ticks),
            turn
        )
        {
            OfferedIndex = message.Snapshot!.Id.Index,
        };
    }

    // Sends the part after an answered one, once it is read and the silo's rate allows it.
    private void GoOn(SnapshotTransfer transfer)
    {
        if (
            _transfers.GetValueOrDefault(transfer.To) == transfer
            && transfer.NextAt <= context.Now
            && transfer.IsNextReady
        )
        {
            transfer.RetryPolicy.Stored(context.Ticks);
            transfer.Next();
            SendNewPart(transfer);
        }
    }

    private void SendNewPart(SnapshotTransfer transfer)
    {
        transfer.SentAt = context.Now;
        transfer.NextAt = null;
        SendPart(transfer);
        if (context.Silo.Snapshots.ReadsAhead && !transfer.IsLast)
        {
            _ = ReadAheadAsync(transfer);
        }
    }

    private async Task ReadAheadAsync(SnapshotTransfer transfer)
    {
        // An error is thrown when the part is taken, and faults the replica.
        await transfer.ReadAhead().ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        context.Loop.Post(new ReplicaWork(ReplicaWorkKind.Action, Payload: () => GoOn(transfer)));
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
                transfer.Part.Count,
                context.Silo.MaxFrameBytes
            );
        }

        if (context.Peers.TryFind(transfer.To, out var peer) && context.Outlet.TrySend(peer.Silo, frame))
        {
            transfer.Copies++;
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

using Orleans.Raft.Core;
using Orleans.Raft.Wire;

namespace Orleans.Raft.Replication;

/// <summary>
/// Receives a snapshot: its rows go under a new generation, which is verified whole and flushed, and becomes current by
/// one record of the log (docs/safety/disk.md#snapshots).
/// </summary>
/// <param name="context">The replica.</param>
/// <param name="delete">Deletes the rows of a generation that is not needed.</param>
internal sealed class SnapshotReceiver(ReplicaContext context, Action<long> delete)
{
    // The transfer that is under way.
    private SnapshotInstall? _install;

    // The one that is whole, until the node takes it.
    private SnapshotInstall? _received;

    /// <summary>True when no transfer is under way.</summary>
    public bool IsEmpty => _install is null;

    /// <summary>A part arrives.</summary>
    /// <exception cref="WireFormatException">The bytes are no part.</exception>
    public void Take(string silo, in ChannelItem item)
    {
        var part = SnapshotCodec.ReadPart(item.Body);
        if (_install?.Id != part.Id)
        {
            if (part.Number != 0)
            {
                // A later part of a transfer that an earlier incarnation began to receive, or that a newer transfer has
                // replaced.
                Answer(silo, item.From, part, isRefused: true);
                return;
            }

            Discard(_install);
            _install = new SnapshotInstall(part.Id, context.Silo.Store.NewGeneration(), context.Node.Term)
            {
                // A sender that does not ask for a turn has older binaries, and would give up if it had to wait.
                Ticket = part.IsLast ? null : context.Silo.Snapshots.Incoming.Enter(UrgencyOf(part), context.Now),
            };
        }

        _install.Ticket?.Renew(context.Now, UrgencyOf(part));
        if (_install.Ticket is { IsGranted: false })
        {
            var install = _install;
            var from = item.From;
            if (part.Number == 0)
            {
                install.Deferred = (() => Store(install, silo, from, part), context.Now);
            }
        }

        if (_install.IsBusy || _install.Deferred is not null)
        {
            // Storing a part takes long on a slow disk. Without an answer the sender would give the transfer up, and
            // the stored parts would be lost.
            Answer(silo, item.From, part with { Number = SnapshotPartAnswer.StillStoring }, isRefused: false);
        }
        else if (part.Number < _install.Next)
        {
            Answer(silo, item.From, part, isRefused: false);
        }
        else if (part.Number == _install.Next)
        {
            Store(_install, silo, item.From, part);
        }
    }

    /// <summary>The snapshot that the node wants installed.</summary>
    public SnapshotInstall Complete(Snapshot snapshot)
    {
        if (_received is not { } install || install.Snapshot!.Id != snapshot.Id)
        {
            throw new InvalidOperationException(
                $"{context.Group} replica {context.Id}: the node wants the snapshot {snapshot.Id} installed; received is "
                    + $"{_received?.Snapshot?.Id.ToString() ?? "none"}."
            );
        }

        _received = null;
        return install;
    }

    /// <summary>Drops a transfer that its sender has abandoned, unless a part is being stored.</summary>
    public void ForgetUnfinished()
    {
        if (_install is { IsBusy: false } unfinished)
        {
            _install = null;
            Discard(unfinished);
        }
    }

    /// <summary>
    /// Drops a transfer of an earlier term. It may be as large as the whole state, and a busy group never reaches the
    /// clean-up before sleep. Goes on with a transfer that has waited for its turn or for the silo's rate.
    /// </summary>
    public void OnTick()
    {
        if (_install is { } install && install.Term != context.Node.Term)
        {
            ForgetUnfinished();
        }

        GoOn();
    }

    /// <summary>Drops the transfer of a replica that has ended: a faulted replica may stay for weeks.</summary>
    public void End()
    {
        Discard(_install);
        _install = null;
    }

    private static SnapshotUrgency UrgencyOf(in SnapshotPart part) =>
        (SnapshotUrgency)Math.Min(part.Urgency, (int)SnapshotUrgency.Outage);

    private void GoOn()
    {
        if (_install is { Deferred: var (step, at), Ticket.IsGranted: true } && at <= context.Now)
        {
            _install.Deferred = null;
            step();
        }
    }

    private void Store(SnapshotInstall install, string silo, ReplicaId from, SnapshotPart part)
    {
        // A follower whose disk is full takes no entries, and so comes to need a snapshot. That must not use up the
        // disk's reserve: the sender repeats the part until there is room.
        if (context.Silo.Store.GetStatus().Shortage is null)
        {
            install.IsBusy = true;
            install.Storing = StoreAsync(install, silo, from, part);
        }
    }

    private async Task StoreAsync(SnapshotInstall install, string silo, ReplicaId from, SnapshotPart part)
    {
        try
        {
            var rows = install.Take(part);
            foreach (var (key, value) in rows)
            {
                install.Hash(key.Span, value.Span);
            }

            Message? message = null;
            var isWhole = true;
            if (part.IsLast)
            {
                message = RaftCodec.ReadPeerMessage(part.Message);
                isWhole = message.Snapshot is not null && install.Finish().AsSpan().SequenceEqual(part.Hash.Span);
            }

            var applied = message?.Snapshot is { } snapshot
                ? new AppliedState(snapshot.Id, snapshot.ConfState)
                : (AppliedState?)null;
            install.Rows ??= new SnapshotRowWriter(context.Silo.StateStore, install.Generation);
            if (isWhole && !await install.Rows.TryAddAsync(rows, applied).ConfigureAwait(false))
            {
                Post(() => Refuse(install, silo, from, part));
                return;
            }

            Post(() => OnStored(install, silo, from, part, isWhole ? message : null, isWhole));
        }
        catch (WireFormatException exception)
        {
            Post(() =>
            {
                context.Drop(DropReason.Malformed, silo, exception.Message);
                OnStored(install, silo, from, part, null, isWhole: false);
            });
        }
        catch (Exception exception)
        {
            context.Loop.Post(new ReplicaWork(ReplicaWorkKind.WriteFailed, Payload: exception));
        }
    }

    private void Post(Action action) => context.Loop.Post(new ReplicaWork(ReplicaWorkKind.Action, Payload: action));

    private void OnStored(
        SnapshotInstall install,
        string silo,
        ReplicaId from,
        SnapshotPart part,
        Message? message,
        bool isWhole
    )
    {
        install.IsBusy = false;
        if (_install != install)
        {
            return;
        }

        if (!isWhole)
        {
            context.Drop(
                DropReason.Malformed,
                silo,
                $"a snapshot whose rows are not those that were sent (transfer {install.Id})"
            );
            Refuse(install, silo, from, part);
            return;
        }

        install.Next++;
        if (message is null)
        {
            // The sender waits for the answer, so delaying it keeps the silo's rate.
            var bytes = part.Piece.Length + part.Rows.Sum(static row => row.Key.Length + row.Value.Length);
            var at = context.Silo.Snapshots.Reserve(bytes, install.Ticket!.Urgency, context.Now);
            install.Deferred = (() => Answer(silo, from, part, isRefused: false), at);
            GoOn();
            return;
        }

        Answer(silo, from, part, isRefused: false);
        install.Ticket?.Dispose();
        _install = null;
        install.Snapshot = message.Snapshot;
        _received = install;
        context.Node.Step(message, context.Now);
        context.Loop.ProcessReady();
        if (_received is { } unwanted)
        {
            // The node has gone on meanwhile and does not need it.
            _received = null;
            Discard(unwanted);
        }
    }

    private void Refuse(SnapshotInstall install, string silo, ReplicaId from, in SnapshotPart part)
    {
        if (_install == install)
        {
            _install = null;
            Discard(install);
            Answer(silo, from, part, isRefused: true);
        }
    }

    private void Discard(SnapshotInstall? install)
    {
        if (install is not null)
        {
            install.Ticket?.Dispose();
            _ = DiscardAsync(install);
        }
    }

    private async Task DiscardAsync(SnapshotInstall install)
    {
        // Rows that are still being stored would land after the deletion, and stay.
        await install.Storing.ConfigureAwait(false);
        install.Dispose();
        delete(install.Generation);
    }

    private void Answer(string silo, ReplicaId to, in SnapshotPart part, bool isRefused)
    {
        var body = SnapshotCodec.Encode(new SnapshotPartAnswer(part.Id, part.Number, isRefused));
        context.TrySend(silo, to, ChannelItemKind.SnapshotPartAnswer, body);
    }
}

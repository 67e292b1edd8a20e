using System.Runtime.InteropServices;
using Orleans.Raft.Core;
using Orleans.Raft.Wire;

namespace Orleans.Raft.Replication;

/// <summary>
/// Receives a snapshot: its rows go under a new generation, which is verified whole and flushed, and becomes current by
/// one record of the log (docs/safety.md#snapshots).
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
            _install = new SnapshotInstall(part.Id, context.Silo.Store.NewGeneration(), context.Node.Term);
        }

        if (_install.IsBusy)
        {
            // Storing a part takes long on a slow disk. Without an answer the sender would give the transfer up, and
            // the stored parts would be lost.
            Answer(silo, item.From, part with { Number = SnapshotPartAnswer.StillStoring }, isRefused: false);
        }
        else if (part.Number < _install.Next)
        {
            Answer(silo, item.From, part, isRefused: false);
        }
        else if (part.Number == _install.Next && context.Silo.Store.GetStatus().Shortage is null)
        {
            // A follower whose disk is full takes no entries, and so comes to need a snapshot. That must not use up the
            // disk's reserve: the sender repeats the part until there is room.
            _install.IsBusy = true;
            _ = StoreAsync(_install, silo, item.From, part);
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
    /// clean-up before sleep.
    /// </summary>
    public void OnTick()
    {
        if (_install is { } install && install.Term != context.Node.Term)
        {
            ForgetUnfinished();
        }
    }

    /// <summary>Drops the transfer of a replica that has ended: a faulted replica may stay for weeks.</summary>
    public void End()
    {
        Discard(_install);
        _install = null;
    }

    private async Task StoreAsync(SnapshotInstall install, string silo, ReplicaId from, SnapshotPart part)
    {
        try
        {
            var batch = new StateBatch(context.Silo.StateStore, install.Generation);
            foreach (var (key, value) in install.Take(part))
            {
                install.Hash(key.Span, value.Span);
                batch.Put(key.Span, OwnArray(value));
            }

            Message? message = null;
            var isWhole = true;
            if (part.IsLast)
            {
                message = RaftCodec.ReadPeerMessage(part.Message);
                isWhole = message.Snapshot is not null && install.Finish().AsSpan().SequenceEqual(part.Hash.Span);
                batch.Applied = message.Snapshot is { } snapshot
                    ? new AppliedState(snapshot.Id, snapshot.ConfState)
                    : null;
            }

            // Of a row that has not come to its end nothing is written.
            if (isWhole && !batch.IsEmpty)
            {
                await context.Silo.StateStore.WriteAsync(batch).ConfigureAwait(false);
                if (part.IsLast)
                {
                    await context.Silo.StateStore.FlushAsync(CancellationToken.None).ConfigureAwait(false);
                }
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

    // The parser has made an array for each value already.
    private static byte[] OwnArray(ReadOnlyMemory<byte> value) =>
        MemoryMarshal.TryGetArray(value, out var whole) && whole.Count == whole.Array!.Length
            ? whole.Array
            : value.ToArray();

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
            _install = null;
            Discard(install);
            Answer(silo, from, part, isRefused: true);
            return;
        }

        install.Next++;
        Answer(silo, from, part, isRefused: false);
        if (message is null)
        {
            return;
        }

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

    private void Discard(SnapshotInstall? install)
    {
        if (install is not null)
        {
            install.Dispose();
            delete(install.Generation);
        }
    }

    private void Answer(string silo, ReplicaId to, in SnapshotPart part, bool isRefused)
    {
        var body = SnapshotCodec.Encode(new SnapshotPartAnswer(part.Id, part.Number, isRefused));
        context.TrySend(silo, to, ChannelItemKind.SnapshotPartAnswer, body);
    }
}

using Orleans.Raft.Wire;

namespace Orleans.Raft.Replication;

/// <content>The end of a replica in this process: stopped or faulted, and the answers to open requests.</content>
internal sealed partial class Replica
{
    /// <summary>Its end, once <see cref="EndAsync"/> was called; null before.</summary>
    public Task? Ending { get; private set; }

    /// <summary>Asks the replica to stop; <see cref="Stopped"/> completes when it has.</summary>
    public void PostStop() => Post(new ReplicaWork(ReplicaWorkKind.Stop));

    /// <summary>Faults the replica: something outside it makes its state unreliable.</summary>
    public void PostFault(string reason) => PostAction(() => throw new InvalidOperationException(reason));

    /// <summary>Stops, and waits until nothing of it is on its way to the state store any more.</summary>
    public Task EndAsync() => Ending ??= StopAndCommitAsync();

    /// <summary>
    /// Ends the replica: deletes its rows, then its log, which leaves its number behind as a tombstone
    /// (docs/safety/history.md#replica-numbers, docs/safety/disk.md#removed-rows).
    /// </summary>
    public async Task EraseAsync()
    {
        PostStop();
        await Stopped.ConfigureAwait(false);
        foreach (var install in _appends.FindInstalls())
        {
            install.Dispose();
            Delete(install.Generation);
        }

        if (_state.IsProjected)
        {
            // The backing storage may be slow or unreachable, so this does not wait. The local rows list what is stored
            // there, and are deleted last.
            Delete(_state.Generation);
        }
        else
        {
            await Silo.StateStore.DeleteAsync(_state.Generation).ConfigureAwait(false);
            await Silo.StateStore.FlushAsync(CancellationToken.None).ConfigureAwait(false);
        }

        var batch = new WriteBatch();
        batch.RemoveGroup(_context.Settings.Log, Id);
        await Silo.Store.WriteAsync(batch).ConfigureAwait(false);
    }

    private void PostAction(Action action) => Post(new ReplicaWork(ReplicaWorkKind.Action, Payload: action));

    // A hanging replica drops items, proposals and reads, which their senders repeat. It refuses questions, so that
    // callers can ask another replica.
    private bool TryTurnAway(in ReplicaWork work)
    {
        switch (work.Kind)
        {
            case ReplicaWorkKind.Item or ReplicaWorkKind.Propose or ReplicaWorkKind.Read:
                Silo.Metrics.Dropped(DropReason.Hanging);
                return true;
            case ReplicaWorkKind.Question:
                ((ReplicaCall)work.Payload!).Refuse(Silo.Errors.Refused($"{Group}: replica {Id} on {Silo.Name} hangs"));
                return true;
            default:
                return false;
        }
    }

    // A stopped or faulted replica refuses requests, so that they can go to another one.
    private void RefuseInbox()
    {
        Interlocked.Exchange(ref _ticksDue, 0);
        while (_inbox.TryDequeue(out var work))
        {
            switch (work.Kind)
            {
                case ReplicaWorkKind.Propose:
                    Tasks.Proposals.RefuseUnread(null, work.Data);
                    break;
                case ReplicaWorkKind.Read:
                    Tasks.Reads.Answer(new ReadId(null, work.Number), RefusalKind.Gone, default);
                    break;
                case ReplicaWorkKind.Item when work.Item.Kind is ChannelItemKind.Propose:
                    Tasks.Proposals.RefuseUnread(work.Silo, work.Item.Body);
                    break;
                case ReplicaWorkKind.Item when work.Item.Kind is ChannelItemKind.Read:
                    Tasks.Proposals.Refuse(work.Silo, RefusalKind.Gone, RefusedCommands.None);
                    break;
                case ReplicaWorkKind.Question:
                    ((ReplicaCall)work.Payload!).Refuse(
                        Silo.Errors.Refused(
                            $"{Group}: replica {Id} on {Silo.Name} "
                                + $"{(_fault is null ? "has stopped" : $"has faulted: {_fault}")}"
                        )
                    );
                    break;
                case ReplicaWorkKind.Stop:
                    // A faulted replica is stopped like any other: the silo's stop waits for it.
                    Stop();
                    break;
            }
        }
    }

    private void Stop()
    {
        _isStopping = true;
        try
        {
            EndWork();
        }
        finally
        {
            // The silo's stop waits for it.
            _stopped.TrySetResult();
        }
    }

    private void Fail(string reason)
    {
        _fault = reason;
        try
        {
            EndWork();
        }
        finally
        {
            Silo.Metrics.Faulted(Group.Name);
            ReplicaEvents.LogFaulted(_context.Logger, Group, Id, Node.Term, reason);
        }
    }

    private void EndWork()
    {
        _standing.Withdraw();
        if (_tasks is { } tasks)
        {
            // What was applied is committed, and stays so whatever ends this replica.
            tasks.Proposals.SendAnswers();
            tasks.Proposals.RefuseAll(RefusalKind.Gone);
            tasks.Reads.End();
            tasks.Sender.EndAll();
            tasks.Receiver.End();
        }

        _state.Stop();
    }

    private async Task StopAndCommitAsync()
    {
        PostStop();
        await Stopped.ConfigureAwait(false);
        await _committing.ConfigureAwait(false);

        // A save that is still running must not overlap with a save by the replica's next instance.
        await _compaction.Saving.ConfigureAwait(false);
    }

    private void Delete(long generation) => _ = DeleteAsync(generation);

    private async Task DeleteAsync(long generation)
    {
        // A batch that is still being written would land after the deletion, and stay.
        await _committing.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        try
        {
            await _state.ForgetAsync(generation, Silo.Stopping).ConfigureAwait(false);
            await Silo.StateStore.DeleteAsync(generation).ConfigureAwait(false);
        }
        catch (Exception exception) when (exception is LogStoreException or ObjectDisposedException)
        {
            // Rows that no log names are deleted at the next start; that the store has stopped is reported elsewhere.
            ReplicaEvents.LogDropped(
                _context.Logger,
                Group,
                Id,
                0,
                Silo.Name,
                $"rows of generation {generation} were not deleted: {exception.Message}"
            );
        }
    }
}

using Orleans.Raft.Core;
using Orleans.Raft.Wire;

namespace Orleans.Raft.Replication;

/// <content>Applying committed entries: results are made here, once, from replicated state only.</content>
internal sealed partial class Replica
{
    // A read may have to wait until this many entries are applied, which takes a fraction of an fsync.
    private const int MaxGathered = 32;

    // While entries keep coming, a follower applies them in pieces, at the latest with the next tick: each piece is one
    // Ready and one batch of the state store. Not where a read, a change of members or another store may wait for them,
    // and not in a group whose followers are told of each commit at once.
    private bool MayApplyLater =>
        Node.Role == RaftRole.Follower
        && Node.LastIndex > Node.Committed
        && _applied >= _appends.LastChangeOfMembers
        && _tasks is not { Reads.IsEmpty: false }
        && _context.Settings.Node.DeferCommitNews
        && !_state.IsProjected;

    /// <inheritdoc/>
    public void WakeAfter(Task task)
    {
        if (!task.IsCompleted)
        {
            // Any event will do: each burst proposes and applies what it can.
            task.ConfigureAwait(false).GetAwaiter().UnsafeOnCompleted(() => PostAction(static () => { }));
        }
    }

    private void ApplyPending()
    {
        while (_applying is null && _applyBlockedReason is null && (_interrupted ?? NextToApply()) is { } message)
        {
            _interrupted = null;
            _applyingSince = _context.Clock.Now;
            var last = new EntryId(0, _applied);
            foreach (var entry in message.Entries.AsSpan())
            {
                // What a snapshot has brought meanwhile is not applied a second time.
                if (entry.Index <= _applied)
                {
                    continue;
                }

                var batch =
                    entry.Type == EntryType.EntryNormal && entry.Data.Length > 0
                        ? CommandCodec.Decode(entry.Data, Tasks.Commands)
                        : default;
                if (WhyApplyBlocked(entry, batch) is { } reason)
                {
                    _applyBlockedReason = reason;
                    _tasks?.Reads.RefuseAll(RefusalKind.Gone);
                    break;
                }

                Apply(entry, batch);
                last = entry.Id;
                if (_checksumId != default || _context.PassedBarrier is not null)
                {
                    // A checksum or a view is taken at this entry; the following entries are applied afterwards.
                    break;
                }
            }

            _applying = message;
            _executed = Math.Max(_executed, last.Index);
            var written = last.Index > _applied ? _state.CommitAsync(last, _confState) : ValueTask.CompletedTask;
            if (written.IsCompletedSuccessfully)
            {
                OnApplied(message);
            }
            else
            {
                _committing = AwaitAppliedAsync(written, message);
            }
        }
    }

    private void QueueToApply(Message message)
    {
        var rows = _state.LoadRowsAsync(message.Entries.AsSpan());
        Tasks.ToApply.Add(message, rows);
        WakeAfter(rows);
    }

    private Message? NextToApply()
    {
        if (_tasks is not { ToApply: { IsEmpty: false } queue })
        {
            return null;
        }

        // A wait for rows begins here, and counts like a wait for the state store.
        if (!queue.WaitsForRows)
        {
            _applyingSince = _context.Clock.Now;
        }

        return queue.TryTake();
    }

    private async Task AwaitAppliedAsync(ValueTask written, Message message)
    {
        try
        {
            await written.ConfigureAwait(false);
            Post(new ReplicaWork(ReplicaWorkKind.Applied, Payload: message));
        }
        catch (Exception exception)
        {
            // The state store has stopped: nothing that is applied would be seen. The replica faults on its own
            // scheduler.
            Post(new ReplicaWork(ReplicaWorkKind.WriteFailed, Payload: exception));
        }
    }

    // Rows are visible from here on: reads that waited for them are answered, and the node is notified.
    private void OnApplied(Message message)
    {
        _applying = null;
        (_state as StoredReplicaState)?.OnVisible();
        if (TryOpenBarrierView())
        {
            _interrupted = message;
            return;
        }

        if (_checksumId != default)
        {
            Volatile.Write(ref _applied, Math.Max(_applied, _executed));
            ChecksumEntries.Take(_checksumId, _state, _applied);
            _checksumId = default;
            _interrupted = message;
            return;
        }

        if (_applyBlockedReason is not null)
        {
            // Only the entries before the blocking one count as applied.
            Volatile.Write(ref _applied, Math.Max(_applied, _executed));
            return;
        }

        if (message.Entries.Count > 0)
        {
            Volatile.Write(ref _applied, Math.Max(_applied, message.Entries[^1].Index));
            Silo.Metrics.Applied(Group.Name, _context.Clock.Now - _applyingSince);
        }

        foreach (var response in message.Responses.AsSpan())
        {
            Node.Step(response, _context.Now);
            Node.Recycle(response);
        }

        Node.Recycle(message);

        // Cached payloads would survive garbage collections and make their pauses several times as long.
        (_context.Settings.Log.Reader as ICachedLog)?.Forget(Node.Consumed);
        _tasks?.Reads.OnApplied(_applied);
    }

    private void Apply(in Entry entry, in CommandBatch batch)
    {
        switch (entry.Type)
        {
            case EntryType.EntryNormal:
                if (entry.Data.Length > 0)
                {
                    ApplyCommands(entry, batch);
                }

                break;
            case EntryType.EntryConfChange:
            case EntryType.EntryConfChangeV2:
                // Malformed bytes are ignored alike on every replica. Leaders refuse to append them.
                if (ConfChangeCodec.TryDecode(entry, out var change))
                {
                    Configure(Node.ApplyConfChange(change));
                    _state.OnConfigured(new CommandPosition(entry.Term, entry.Index, 0), change, _confState);

                    // Without the commit index on disk, a restarted replica would wait for the vote of a removed
                    // member.
                    _appends.StoreCommit();
                }

                break;
            default:
                throw new InvalidOperationException(
                    $"{Group} replica {Id}: entry {entry.Id} is of unknown type {entry.Type}."
                );
        }
    }

    // The group's other silos run newer binaries and have agreed on a format that this one does not know
    // (docs/safety/commands.md#feature-levels). Nothing is broken, so this is no fault: the replica votes and stores
    // what is sent to it as before, so that the group keeps its majority, but it applies nothing more and answers no
    // reads.
    private string? WhyApplyBlocked(in Entry entry, in CommandBatch batch)
    {
        if (batch.Format > CommandCodec.Format || _state.FeatureLevel > FeatureLevels.Known)
        {
            ReplicaEvents.LogNeedsUpgrade(_context.Logger, Group, Id, Node.Term, entry.Id);
            return $"must be upgraded: entry {entry.Id} has a newer format than this silo reads";
        }

        return _skipped.WhyUndecided(entry.Index);
    }

    private void ApplyCommands(in Entry entry, in CommandBatch batch)
    {
        _context.PassedBarrier = batch.BarrierId == default ? null : new AppliedBarrier(batch.BarrierId, entry.Index);
        _checksumId = batch.ChecksumId;
        if (batch.Registration is { } registration)
        {
            _state.Sessions.Register(entry.Index, registration.Nonce, registration.Silo);
            _tasks?.Proposals.OnRegistered(registration.Nonce, entry.Index);
            _context.Client.OnRegistered(registration.Nonce, entry.Index);
            return;
        }

        var offset = 0;
        foreach (var command in batch.Commands)
        {
            ApplyCommand(entry, offset++, command);
        }
    }

    private void ApplyCommand(in Entry entry, int offset, in Command command)
    {
        var result = _state.Sessions.Judge(command.Session, command.Sequence, out var answer);
        if (result == SessionCommandState.New)
        {
            if (_skipped.Contains(entry.Index, offset))
            {
                // No answer is sent: told that the command was not done, the client would resend it in a new session
                // and stop the group again. The sequence number expires instead, so a repeat is refused. Lower numbers
                // expire too; their callers got an unknown outcome long ago.
                _state.Sessions.Advance(command.Session, command.Sequence + 1, entry.Index);
                ReplicaEvents.LogPassedOver(_context.Logger, Group, Id, Node.Term, offset, entry.Id);
                return;
            }

            answer = ApplyNew(entry, offset, command);
            _state.Sessions.Answer(command.Session, command.Sequence, answer);
        }

        _state.Sessions.Advance(command.Session, command.LowWater, entry.Index);
        if (IsQuarantined)
        {
            // Its result may not be the group's. The caller gets that from the leader.
            return;
        }

        var isExpired = result == SessionCommandState.Expired;
        if (_tasks is null || !_tasks.Proposals.TryAnswer(command, isExpired, answer))
        {
            // The first replica on the client's own silo that applies it may answer: the result is the group's.
            _context.Client.OnAnswer(command.Session, command.Sequence, isExpired, answer);
        }
    }

    // Every replica will throw at the same place, again after every restart: the fault must say which entry it was.
    private ReadOnlyMemory<byte> ApplyNew(in Entry entry, int offset, in Command command)
    {
        try
        {
            var trusted = _state.WriteHints is { AreTrusted: true } hints ? hints : null;
            var position = new CommandPosition(entry.Term, entry.Index, offset);
            var sample = _context.Meter?.BeginRequest();
            var answer = _state.Apply(position, command.Payload, command.Hint);
            if (sample is { } began)
            {
                _context.Meter?.OnCommand(began, command.Payload);
            }

            if (trusted is { AreTrusted: false })
            {
                ReplicaEvents.LogWrongHint(_context.Logger, Group, Id, Node.Term, offset, entry.Id);
            }

            return answer;
        }
        catch (UnreadableRowException exception)
        {
            // Only this replica stops, and it offers no command to be skipped (docs/safety/commands.md#unreadable-rows).
            HasUnreadableState = true;
            Loss = exception.InnerException!.Message;
            _handOver.CampaignSuccessor();
            throw;
        }
        catch (Exception exception)
        {
            _skipped.StoppedAt = new CommandLogPosition(entry.Index, offset);

            // With the commit index on disk, a restarted replica reaches this entry again and reports it. It could not
            // learn the index otherwise: the other replicas have stopped here too, and elect no leader.
            _appends.StoreCommit();
            SendCommit();
            throw new InvalidOperationException(
                $"{Group} replica {Id}: the state machine threw on command {offset} of entry {entry.Id}, and will on "
                    + $"every replica.",
                exception
            );
        }
    }

    // A faulted leader sends no more heartbeats, so it sends the commit index once more. Where no other leader can be
    // elected, the followers would otherwise wait for one, and never report that they stop at the same entry.
    private void SendCommit()
    {
        if (Node.Role != RaftRole.Leader)
        {
            return;
        }

        _standing.Publish();
        foreach (var peer in Node.Status().Peers.Where(peer => peer.Id != Id))
        {
            var heartbeat = new Message
            {
                Type = MessageType.MsgHeartbeat,
                From = Id,
                To = peer.Id,
                Term = Node.Term,
                Commit = Math.Min(peer.Match, Node.Committed),
            };
            Send(heartbeat);
        }
    }
}

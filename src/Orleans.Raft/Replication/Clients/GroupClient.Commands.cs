using System.Runtime.InteropServices;
using Orleans.Raft.Core;
using Orleans.Raft.Wire;

namespace Orleans.Raft.Replication;

/// <content>Sending commands, repeating them, and failing those that get no answer.</content>
internal sealed partial class GroupClient
{
    private void Start_Locked(PendingCommand command, TimeSpan now)
    {
        var left = command.Deadline - now;
        command.NotBefore = _settings.Admission?.Pace(_routes.Members, command.Data.Length, now, left) ?? default;
        Tasks.ByDeadline.Enqueue(command);
        Tasks.Queue.AddLast(command);
    }

    private void Flush()
    {
        lock (_gate)
        {
            _isFlushPosted = false;
            if (_tasks is not null)
            {
                Flush_Locked();
            }
        }
    }

    private void Flush_Locked()
    {
        var now = _clock.Now;
        AdvanceLines_Locked(now);
        FlushReads_Locked();
        if (Tasks.Queue.Count == 0 || now < _notBefore)
        {
            return;
        }

        if (_session == 0)
        {
            Register_Locked(now);
            return;
        }

        while (Tasks.Queue.First?.Value.NotBefore <= now && HasPlace_Locked(now))
        {
            if (!TrySendBatch_Locked(now))
            {
                return;
            }
        }
    }

    private bool HasPlace_Locked(TimeSpan now)
    {
        var beyond = Tasks.Batches.Count - _settings.MaxBatches;
        return beyond < 0 || _routes.NetworkDelay.Admits(beyond, now - Tasks.Batches[^1].SentAt, roundTrips: 2);
    }

    private void Register_Locked(TimeSpan now)
    {
        if (now < _registerAgainAt)
        {
            return;
        }

        if (_registerAgainAt != default)
        {
            // The replica that got the last attempt has not answered.
            _leader = ReplicaId.None;
        }

        if (_nonce == default)
        {
            _nonce = Platform.Current.NewGuid();
        }

        var target = Target_Locked();
        var body = CommandCodec.Encode(new SessionRegistration(_nonce, _settings.Silo));
        if (!_routes.TrySend(target, ChannelItemKind.Propose, 0, body))
        {
            ForgetLeader_Locked();
            return;
        }

        _registerAgainAt = now + _settings.ResendAfter;
    }

    private bool TrySendBatch_Locked(TimeSpan now)
    {
        var target = Target_Locked();
        var batch = new SentBatch(target, _leaderTerm);
        var bytes = 0;
        var attempts = 0;
        var most = _isProbing ? 1 : _settings.MaxBatchCommands;
        while (Tasks.Queue.First is { } node && node.Value.NotBefore <= now && batch.Commands.Count < most)
        {
            if (batch.Commands.Count > 0 && bytes + node.Value.Data.Length > _settings.MaxBatchBytes)
            {
                break;
            }

            Tasks.Queue.RemoveFirst();
            Number_Locked(node.Value);
            batch.Commands.Add(node.Value);
            bytes += node.Value.Data.Length;
            attempts = Math.Max(attempts, node.Value.OpenAttempts);
        }

        AdvanceLowWater_Locked();
        if (target.IsNone || !_routes.TrySend(target, ChannelItemKind.Propose, 0, Encode_Locked(batch.Commands)))
        {
            PutBack_Locked(batch.Commands);
            OnUnreachable_Locked(target, now);
            return false;
        }

        foreach (var command in batch.Commands)
        {
            command.Attempts++;
            command.Batch = batch;
        }

        batch.Open = batch.Commands.Count;
        batch.SentAt = now;
        batch.ResendAt = now + ResendPauseOf(bytes, attempts);
        Tasks.Batches.Add(batch);
        return true;
    }

    private byte[] Encode_Locked(List<PendingCommand> batch)
    {
        if (batch is [{ Encoded: { } kept }])
        {
            // The low-water mark in these bytes may be outdated; that only makes the group keep answers longer.
            return kept;
        }

        var commands = Tasks.Encoding;
        commands.Clear();
        var format = CommandCodec.FirstFormat;
        for (var i = 0; i < batch.Count; i++)
        {
            commands.Add(new Command(_session, batch[i].Sequence, _lowWater, batch[i].Data));
            format = Math.Max(format, _settings.EntryFormatOf?.Invoke(batch[i].Data) ?? format);
        }

        var bytes = CommandCodec.Encode(CollectionsMarshal.AsSpan(commands), format);

        // Their payloads would survive a garbage collection.
        commands.Clear();
        if (_isProbing)
        {
            batch[0].Encoded = bytes;
        }

        return bytes;
    }

    private void Number_Locked(PendingCommand command)
    {
        if (command.Sequence == 0)
        {
            command.Sequence = _nextSequence++;
            command.Encoded = null;
            Tasks.Numbered.Add(command.Sequence, command);
        }
    }

    private void AdvanceLowWater_Locked()
    {
        while (_lowWater < _nextSequence && !Tasks.Numbered.ContainsKey(_lowWater))
        {
            _lowWater++;
        }
    }

    // An attempt that a replica reports as never proposed leaves nothing open (docs/safety/commands.md#refusals).
    private void CountRefusals_Locked(RefusedCommands refused)
    {
        if (refused.Session != _session)
        {
            return;
        }

        foreach (var sequence in refused.Sequences)
        {
            if (Tasks.Numbered.TryGetValue(sequence, out var command) && command.OpenAttempts > 0)
            {
                command.Refusals++;
            }
        }
    }

    private void Requeue_Locked(SentBatch batch)
    {
        Tasks.Batches.Remove(batch);
        var open = batch.Commands.FindAll(command => command.Batch == batch);
        PutBack_Locked(open);
        if (open.Count > 0)
        {
            PostFlush_Locked();
        }
    }

    private void PutBack_Locked(List<PendingCommand> commands)
    {
        for (var i = commands.Count - 1; i >= 0; i--)
        {
            commands[i].Batch = null;
            if (!commands[i].IsFinished)
            {
                Tasks.Queue.AddFirst(commands[i]);
            }
        }
    }

    // The command's batch has one command less to wait for.
    private void Settle_Locked(PendingCommand command)
    {
        if (command.Batch is { } batch)
        {
            command.Batch = null;
            if (--batch.Open == 0)
            {
                Tasks.Batches.Remove(batch);
            }
        }
        else if (command.Place is null)
        {
            // Answered while it waited to be sent again.
            Tasks.Queue.Remove(command);
        }
    }

    private void Finish_Locked(PendingCommand command, string outcome)
    {
        command.IsFinished = true;
        _waiting--;
        Tasks.CommandLine.Leave(command);
        Measure(command, outcome);
    }

    private void OnExpired_Locked(PendingCommand command)
    {
        if (command.OpenAttempts <= 1)
        {
            // The group refused its only open attempt, so the command can safely be repeated in a new session.
            command.Sequence = 0;
            command.Attempts = command.Refusals = 0;
            Tasks.Queue.AddFirst(command);
            RenewSession_Locked();
            return;
        }

        Finish_Locked(command, "unknown");
        command.Answer.TrySetException(Unknown(command, "the group no longer has its answer"));
    }

    // The group has dropped the session. Commands that may have been proposed fail as unknown; the rest get new numbers
    // in a new session.
    private void RenewSession_Locked()
    {
        foreach (var other in Tasks.Numbered.Values)
        {
            Settle_Locked(other);
            if (other.OpenAttempts == 0)
            {
                other.Sequence = 0;
                other.Attempts = other.Refusals = 0;
                Tasks.Queue.AddLast(other);
                continue;
            }

            Finish_Locked(other, "unknown");
            other.Answer.TrySetException(Unknown(other, "the group has dropped this silo's session"));
        }

        Tasks.Numbered.Clear();
        _session = 0;
        _nonce = default;
        _nextSequence = 1;
        _lowWater = 1;
    }

    private void ExpireCommands_Locked(TimeSpan now)
    {
        while (
            Tasks.ByDeadline.TryPeek(out var command)
            && (command.IsFinished || Tasks.CommandLine.HasExpired(command, now))
        )
        {
            Tasks.ByDeadline.Dequeue();
            if (command.IsFinished)
            {
                continue;
            }

            Abandon_Locked(command, command.OpenAttempts == 0 ? "unavailable" : "unknown");
            command.Answer.TrySetException(
                Failed_Locked(isWrite: true, _settings.Budget, Expired_Locked(command, now))
            );
        }
    }

    private Exception Expired_Locked(PendingCommand command, TimeSpan now)
    {
        var shortage = now - _shortageAt < _settings.Budget ? _shortage : null;
        if (command.OpenAttempts > 0)
        {
            var cause = shortage is null ? "" : $", because {shortage}";
            return Unknown(command, $"no answer came within {_settings.Budget}{cause}");
        }

        return _settings.Errors.Unavailable(
            shortage is null
                ? $"{_group}: no leader took the command within {_settings.Budget}; it was not done. Is a "
                    + $"majority of the group's silos running? See Troubleshooting in the manual. {DescribeTarget_Locked()}"
                : $"{_group}: the command was not done, because {shortage}. {Shortages.RemedyForRefusal(shortage)}"
        );
    }

    private void Abandon_Locked(PendingCommand command, string outcome)
    {
        Settle_Locked(command);
        Tasks.Numbered.Remove(command.Sequence);
        Finish_Locked(command, outcome);
    }

    private string DescribeTarget_Locked() =>
        _leader.IsNone
            ? $"No leader is known (term {_leaderTerm})."
            : $"Replica {_leader} is the last known leader, of term {_leaderTerm}.";

    private Exception Unknown(PendingCommand command, string why) =>
        _settings.Errors.Unknown(
            $"{_group}: the command, session {_session} sequence {command.Sequence}, was sent {command.Attempts} "
                + $"time(s) and {why}. "
                + "It may have been done, or may yet be; read before you repeat it."
        );

    private async Task<ReadOnlyMemory<byte>> WithCancellationAsync(
        PendingCommand command,
        CancellationToken cancellationToken
    )
    {
        await using var registration = cancellationToken.UnsafeRegister(
            static (state, token) =>
            {
                var (client, command) = ((GroupClient, PendingCommand))state!;
                client.Cancel(command, token);
            },
            (this, command)
        );
        return await command.Answer.Task;
    }

    private void Cancel(PendingCommand command, CancellationToken token)
    {
        lock (_gate)
        {
            if (command.IsFinished)
            {
                return;
            }

            OnCancelled_Locked(isWrite: true, command);
            Abandon_Locked(command, "cancelled");
        }

        // Like any cancelled write: if it was sent already it may be done all the same.
        command.Answer.TrySetCanceled(token);
    }

    private sealed class PendingCommand(ReadOnlyMemory<byte> data, TimeSpan cameAt) : QueuedRequest(data.Length, cameAt)
    {
        public ReadOnlyMemory<byte> Data { get; } = data;

        /// <summary>Until then <see cref="Admission"/> holds it back.</summary>
        public TimeSpan NotBefore { get; set; }

        /// <summary>Number within the session; 0 before it was first sent.</summary>
        public long Sequence { get; set; }

        /// <summary>
        /// The command encoded as a batch of its own, under its present number. Kept while the client probes with it,
        /// which may take many tries.
        /// </summary>
        public byte[]? Encoded { get; set; }

        public int Attempts { get; set; }

        /// <summary>Attempts that a replica has reported as never proposed.</summary>
        public int Refusals { get; set; }

        /// <summary>Attempts that may have been proposed.</summary>
        public int OpenAttempts => Attempts - Refusals;

        /// <summary>The batch it is under way in; null while it waits.</summary>
        public SentBatch? Batch { get; set; }

        public bool IsFinished { get; set; }
    }

    private sealed class SentBatch(ReplicaId to, long term)
    {
        public ReplicaId To { get; } = to;

        public long Term { get; } = term;

        public List<PendingCommand> Commands { get; } = [];

        /// <summary>Commands without an answer.</summary>
        public int Open { get; set; }

        public TimeSpan SentAt { get; set; }

        public TimeSpan ResendAt { get; set; }

        /// <summary>A channel has broken since it was sent, so it gets no <see cref="ResendGrace"/>.</summary>
        public bool MayBeLost { get; set; }
    }
}

using Orleans.Raft.Core;
using Orleans.Raft.Wire;

namespace Orleans.Raft.Replication;

/// <content>
/// What the client does while the leader is silent. The leader may be down, or only slow, or behind a slow link. Sending
/// the commands elsewhere would tell which, but costs their whole size each time, and makes a slow link slower. So the
/// client asks the other replicas with an empty batch, which they refuse with the name of their leader. If they name a new
/// one, the commands go there at once. If they confirm the old one, the client keeps it, and repeats the commands less and
/// less often (docs/safety/liveness.md#resending).
/// </content>
internal sealed partial class GroupClient
{
    // The pause before a repeat grows by its usual length for each of these amounts that would be sent again.
    private const int BytesPerResendPause = 2 << 20;
    private const int BytesPerBusyPause = 256 << 10;

    private static readonly byte[] Question = CommandCodec.Encode([]);

    private TimeSpan AskAfter => _settings.ResendAfter / 2;

    /// <summary>A channel to or from a replica's silo has broken, and has dropped the requests or answers in it.</summary>
    public void OnChannelBroken(ReplicaId replica)
    {
        lock (_gate)
        {
            if (_tasks is null)
            {
                return;
            }

            // Reads are small, and are repeated at once. Commands may be what a slow link has failed to carry.
            _tasks.Batches.ForEach(batch => batch.MayBeLost |= batch.To == replica);
            foreach (var read in _tasks.Reads.Values.Where(read => read.To == replica))
            {
                // Its time runs on, or a channel that keeps breaking would keep it from the other replicas.
                _routes.TrySend(replica, ChannelItemKind.Read, read.Request, read.Query);
            }
        }
    }

    private TimeSpan ResendPauseOf(int bytes, int openAttempts) =>
        Backoff
            .Doubling(_settings.ResendAfter * Math.Min(1 + (bytes / BytesPerResendPause), 4), times: 4)
            .After(openAttempts);

    // The first command in the queue is the one that probes a busy leader.
    private TimeSpan BusyPause_Locked() =>
        _settings.RetryAfter * Math.Min(1 + ((_tasks?.Queue.First?.Value.Data.Length ?? 0) / BytesPerBusyPause), 20);

    private void WatchBatches_Locked(TimeSpan now)
    {
        for (var i = Tasks.Batches.Count - 1; i >= 0; i--)
        {
            var batch = Tasks.Batches[i];
            if ((batch.MayBeLost ? now : now - ResendGrace) >= batch.ResendAt)
            {
                Requeue_Locked(batch);
                Pause_Locked(now);
            }
            else if (now - ResendGrace - batch.SentAt >= AskAfter && now - _askedAt >= AskAfter)
            {
                AskOthers_Locked(batch.To, now);
            }
        }
    }

    // The channel is full, or the silo is down.
    private void OnUnreachable_Locked(ReplicaId target, TimeSpan now)
    {
        if (!_leader.IsNone)
        {
            AskOthers_Locked(target, now);
        }

        Pause_Locked(now);
    }

    private void AskOthers_Locked(ReplicaId silent, TimeSpan now)
    {
        _askedAt = now;
        _unconfirmedSince ??= now;

        // The silo's own replica reports a new leader without being asked.
        foreach (var replica in _routes.Replicas.Where(replica => replica != silent && replica != _routes.Local))
        {
            _routes.TrySend(replica, ChannelItemKind.Propose, 0, Question);
        }
    }

    private void Pause_Locked(TimeSpan now)
    {
        if (_leader.IsNone || now - _unconfirmedSince >= AskAfter / 2)
        {
            ForgetLeader_Locked();
            return;
        }

        _isProbing = true;
        _notBefore = now + _settings.RetryAfter;
    }
}

namespace Orleans.Raft.Replication;

/// <summary>How much a group needs a snapshot. The numbers travel between silos.</summary>
internal enum SnapshotUrgency
{
    /// <summary>Not stated: the part is no request for a turn.</summary>
    None = 0,

    /// <summary>All copies work, and one is moved or added.</summary>
    Move = 1,

    /// <summary>The group lacks a working copy.</summary>
    Repair = 2,

    /// <summary>The group lacks a majority.</summary>
    Outage = 3,
}

/// <summary>
/// Limits the snapshots that a silo sends, or receives, at once. Each transfer takes a ticket and waits until it is
/// granted: the most urgent first, and among equals the oldest. One transfer beyond the limit is granted while less
/// urgent ones fill it, since a move may take hours. Used from any thread.
/// </summary>
/// <param name="limit">Transfers at once.</param>
internal sealed class SnapshotQueue(int limit)
{
    // After this time in the queue, a transfer ranks with the next higher urgency, which prevents starvation.
    private static readonly TimeSpan HeadStart = TimeSpan.FromMinutes(5);

    // A transfer without a sign of life for this long no longer counts: its replica hangs, or its sender is gone.
    private static readonly TimeSpan Lapse = TimeSpan.FromMinutes(1);

    private readonly Lock _gate = new();
    private readonly List<Ticket> _waiting = [];
    private readonly List<Ticket> _running = [];

    /// <summary>Numbers of tickets.</summary>
    public (int Waiting, int Running) Count
    {
        get
        {
            lock (_gate)
            {
                return (_waiting.Count, _running.Count);
            }
        }
    }

    /// <summary>Takes a ticket. One without urgency is of a transfer that can't wait, and is granted at once.</summary>
    public Ticket Enter(SnapshotUrgency urgency, TimeSpan now)
    {
        var ticket = new Ticket(this, urgency, now) { IsGranted = urgency is SnapshotUrgency.None };
        lock (_gate)
        {
            (ticket.IsGranted ? _running : _waiting).Add(ticket);
            Grant_Locked();
        }

        return ticket;
    }

    /// <summary>Passes on the turns of transfers that have lapsed, and follows changes of urgency.</summary>
    public void OnTick(TimeSpan now)
    {
        lock (_gate)
        {
            _running.RemoveAll(ticket => now - ticket.RenewedAt > Lapse);
            Grant_Locked();
        }
    }

    private void Grant_Locked()
    {
        while (_waiting.Count > 0 && _running.Count <= limit)
        {
            var next = _waiting
                .Where(ticket => _running.Count < limit || _running.Exists(other => other.Urgency < ticket.Urgency))
                .MinBy(static ticket => ticket.Since - (HeadStart * (int)ticket.Urgency));
            if (next is null)
            {
                return;
            }

            _waiting.Remove(next);
            _running.Add(next);
            next.IsGranted = true;
        }
    }

    /// <summary>One transfer's place in the queue, and then its turn. Disposing it ends both.</summary>
    internal sealed class Ticket(SnapshotQueue queue, SnapshotUrgency urgency, TimeSpan since) : IDisposable
    {
        private volatile bool _isGranted;

        /// <summary>True once the transfer may run.</summary>
        public bool IsGranted
        {
            get => _isGranted;
            set => _isGranted = value;
        }

        /// <summary>As last stated.</summary>
        public SnapshotUrgency Urgency { get; private set; } = urgency;

        /// <summary>When it was taken.</summary>
        public TimeSpan Since { get; } = since;

        /// <summary>The transfer's last sign of life.</summary>
        public TimeSpan RenewedAt { get; private set; } = since;

        /// <summary>The transfer is alive. Without an urgency, the former one stays.</summary>
        public void Renew(TimeSpan now, SnapshotUrgency urgency = SnapshotUrgency.None)
        {
            lock (queue._gate)
            {
                RenewedAt = now;
                if (urgency is not SnapshotUrgency.None)
                {
                    Urgency = urgency;
                }
            }
        }

        /// <inheritdoc/>
        public void Dispose()
        {
            lock (queue._gate)
            {
                if (queue._running.Remove(this) || queue._waiting.Remove(this))
                {
                    queue.Grant_Locked();
                }
            }
        }
    }
}

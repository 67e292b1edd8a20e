using Orleans.Raft.Core;
using Orleans.Raft.Wire;

namespace Orleans.Raft.Replication;

/// <summary>
/// A leader's snapshots that wait for their turn, first on the receiver's silo and then on its own. A waiting snapshot
/// holds neither a view nor the log. Its request is part 0 of the transfer: it has no rows, is repeated every election
/// timeout, and is answered as stored once the receiver has a turn. Binaries without a queue store it at once. With both
/// turns, the node is made to offer a snapshot again, since the log may have been cut beyond its first offer.
/// </summary>
internal sealed class SnapshotPermits(ReplicaContext context)
{
    // Election timeouts without an answer, or without the node's new offer, after which a request is dropped.
    private const int MaxSilentTimeouts = 10;

    // By addressee.
    private readonly Dictionary<ReplicaId, Request> _requests = [];

    /// <summary>True when none waits.</summary>
    public bool IsEmpty => _requests.Count == 0;

    /// <summary>How much a group needs the snapshot for one of its replicas.</summary>
    /// <param name="status">The leader's status.</param>
    /// <param name="to">The replica.</param>
    /// <param name="isAlive">Whether a replica's silo answers.</param>
    public static SnapshotUrgency Judge(RaftStatus status, ReplicaId to, Func<ReplicaId, bool> isAlive)
    {
        var voters = status.ConfState.Voters;
        var working = status.Peers.Count(peer =>
            voters.Contains(peer.Id)
            && peer.Id != to
            && (peer.Id == status.Id || (peer.State == ProgressState.Replicate && isAlive(peer.Id)))
        );
        if (working <= voters.Length / 2)
        {
            return SnapshotUrgency.Outage;
        }

        return working < Math.Max(voters.Length, 3) ? SnapshotUrgency.Repair : SnapshotUrgency.Move;
    }

    /// <summary>Asks for the turns of a transfer.</summary>
    public void Add(ReplicaId to)
    {
        var request = new Request { HeardTick = context.Ticks };
        _requests.Add(to, request);
        Ask(to, request);
    }

    /// <summary>True while a request for the replica is open.</summary>
    public bool Contains(ReplicaId to) => _requests.ContainsKey(to);

    /// <summary>What a transfer begins with, if it has both turns. The request ends then.</summary>
    public SnapshotPermit? TryTake(ReplicaId to) =>
        _requests.TryGetValue(to, out var request) && request.IsOfferAwaited && _requests.Remove(to)
            ? new SnapshotPermit(request.Id, request.Ticket!, request.RoundTrip ?? TimeSpan.Zero)
            : null;

    /// <summary>A receiver answers; ignored unless it is to a request.</summary>
    public void OnAnswer(ReplicaId from, in SnapshotPartAnswer answer)
    {
        if (!_requests.TryGetValue(from, out var request) || request.Id != answer.Id || request.IsOfferAwaited)
        {
            return;
        }

        request.HeardTick = context.Ticks;
        request.RoundTrip ??= context.Now - request.AskedAt;
        if (answer is { Number: 0, IsRefused: false })
        {
            request.Ticket ??= context.Silo.Snapshots.Outgoing.Enter(request.Urgency, context.Now);
            AwaitOfferIfGranted(from, request);
        }
    }

    /// <summary>Repeats requests, and drops those that have no answer or are no longer needed.</summary>
    public void OnTick(RaftStatus status)
    {
        var timeout = context.Settings.Node.ElectionTicks;
        foreach (var (to, request) in _requests.ToArray())
        {
            var peer = status.Peers.FirstOrDefault(peer => peer.Id == to);
            if (
                peer.Id != to
                || peer.State == ProgressState.Replicate
                || context.Ticks - request.HeardTick > MaxSilentTimeouts * timeout
            )
            {
                _requests.Remove(to);
                request.Ticket?.Dispose();
                context.Node.ReportSnapshot(to, succeeded: false);
                continue;
            }

            if (context.Ticks - request.AskedTick >= timeout)
            {
                Ask(to, request);
            }

            AwaitOfferIfGranted(to, request);
        }
    }

    /// <summary>Drops all requests.</summary>
    public void Clear()
    {
        foreach (var request in _requests.Values)
        {
            request.Ticket?.Dispose();
        }

        _requests.Clear();
    }

    private void AwaitOfferIfGranted(ReplicaId to, Request request)
    {
        if (request is { IsOfferAwaited: false, Ticket.IsGranted: true })
        {
            request.IsOfferAwaited = true;
            context.Node.ReportSnapshot(to, succeeded: false);
        }
    }

    private void Ask(ReplicaId to, Request request)
    {
        request.AskedTick = context.Ticks;
        request.AskedAt = context.Now;
        var former = request.Urgency;
        request.Urgency = Judge(context.Node.Status(), to, id =>
            context.Peers.TryFind(id, out var known) && context.Silo.IsAlive(known.Silo)
        );
        request.Ticket?.Renew(context.Now, request.Urgency);
        if (request.Urgency != former)
        {
            var part = new SnapshotPart(request.Id, 0, [], default, default) { Urgency = (int)request.Urgency };
            request.Body = SnapshotCodec.Encode(part);
        }

        if (context.Peers.TryFind(to, out var peer))
        {
            context.TrySend(peer.Silo, to, ChannelItemKind.SnapshotPart, request.Body);
        }
    }

    private sealed class Request
    {
        public Guid Id { get; } = Platform.Current.NewGuid();

        public SnapshotUrgency Urgency { get; set; }

        // Repeats use the same bytes, by which a channel recognizes a request that it has queued already.
        public ReadOnlyMemory<byte> Body { get; set; }

        // The place in this silo's queue; null until the receiver has a turn.
        public SnapshotQueue.Ticket? Ticket { get; set; }

        public bool IsOfferAwaited { get; set; }

        public long AskedTick { get; set; }

        public TimeSpan AskedAt { get; set; }

        public TimeSpan? RoundTrip { get; set; }

        public long HeardTick { get; set; }
    }
}

/// <summary>The permission to send a snapshot.</summary>
/// <param name="Id">Names the transfer.</param>
/// <param name="Ticket">Its turn on this silo.</param>
/// <param name="RoundTrip">How long the first answer to its request took.</param>
internal sealed record SnapshotPermit(Guid Id, SnapshotQueue.Ticket Ticket, TimeSpan RoundTrip);

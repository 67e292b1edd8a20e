using System.Collections.Concurrent;
using Orleans.Raft.Wire;

namespace Orleans.Raft.Replication;

/// <summary>
/// All channels of a silo: one per peer, made when first needed. They open when the silo knows its cluster; before
/// that nothing is sent, and no batch can mean this silo.
/// </summary>
internal sealed class ChannelHub(IReplicaClock clock, IChannelEvents events, IChannelSink sink) : IFrameSender
{
    private readonly ConcurrentDictionary<string, ChannelSender> _senders = new(StringComparer.Ordinal);
    private readonly Dictionary<string, ChannelReceiver> _receivers = new(StringComparer.Ordinal);
    private readonly List<long> _roundTrips = [];
    private readonly List<string> _answering = [];
    private volatile Opening? _open;
    private volatile SiloShutdownPhase _phase;
    private volatile bool _isClosed;

    // Above the sessions of all channels that were dropped: a peer ignores sessions below the last that it has seen, and
    // the peer of a dropped channel may turn out to be alive.
    private long _firstSession = 1;

    // Of Distance. Written with each tick, and read from any thread.
    private long _roundTripTicks;

    /// <summary>Raised on any thread when the channels need the next tick soon, also after an idle time.</summary>
    public event Action? TicksNeeded;

    /// <summary>Raised on the channels' scheduler when the channel to a silo was dropped.</summary>
    public event Action<string>? Dropped;

    /// <summary>Remembers how far the other silos' logs were durable.</summary>
    public RestoredCopyDetector RestoredCopies { get; } = new();

    /// <summary>The sending halves, for ticks and figures.</summary>
    public IEnumerable<KeyValuePair<string, ChannelSender>> Senders => _senders;

    /// <inheritdoc/>
    public NetworkDelay NetworkDelay => new(new TimeSpan(Volatile.Read(ref _roundTripTicks)));

    /// <summary>
    /// Whether this silo has used up its processors while another one has room. Silos that share a machine gain nothing
    /// from each other, whether it is busy or has idle time for all of them.
    /// </summary>
    public bool LacksProcessorsAlone =>
        Platform.Current is { LacksProcessors: true, HasIdleCores: false }
        && Senders.Any(static pair => pair.Value.PeerLoad is { IsMachineBusy: false });

    private HeartbeatThrottle Throttle => field ??= new HeartbeatThrottle(() => _open!.Settings.Neighbors());

    /// <summary>How far this silo's shutdown has come; each batch carries it, and one leaves now.</summary>
    public SiloShutdownPhase Phase
    {
        get => _phase;
        set
        {
            _phase = value;
            foreach (var (_, sender) in _senders)
            {
                sender.SendPhase();
            }

            TicksNeeded?.Invoke();
        }
    }

    /// <summary>Opens the channels: from now on batches come and go.</summary>
    /// <param name="settings">Identity of this silo, and limits.</param>
    /// <param name="transport">Carries the batches.</param>
    /// <param name="scheduler">Runs the channels, one piece of work at a time.</param>
    /// <param name="peers">Silos to which a channel is made at once.</param>
    public void Open(
        ChannelSettings settings,
        IChannelTransport transport,
        IReplicaScheduler scheduler,
        params IEnumerable<string> peers
    )
    {
        var open = new Opening(settings with { Phase = () => _phase }, transport, scheduler);
        foreach (var peer in peers.Except([settings.Header.FromSilo], StringComparer.Ordinal))
        {
            To(peer, open);
        }

        _open = open;
    }

    /// <summary>
    /// If no channel needs ticks but for heartbeats: makes all heartbeats due with the coming tick, and returns the
    /// time until the next ones. Else null.
    /// </summary>
    public TimeSpan? BeginIdle()
    {
        if (
            _open is not { } open
            || _phase != SiloShutdownPhase.Running
            || !_senders.All(static pair => pair.Value.IsIdle)
        )
        {
            return null;
        }

        foreach (var (_, sender) in _senders)
        {
            sender.MakeHeartbeatDue();
        }

        return open.Settings.IdleInterval;
    }

    /// <summary>Drops all batches that arrive from now on: with receipts a closed silo would count as alive.</summary>
    public void Close() => _isClosed = true;

    /// <summary>The channel to a silo; null before the channels are open.</summary>
    public ChannelSender? To(string peer) => _open is { } open ? To(peer, open) : null;

    /// <summary>The channel to a silo, if there is one already.</summary>
    public ChannelSender? Find(string peer) => _senders.GetValueOrDefault(peer);

    /// <summary>Whether a silo answers on its channel.</summary>
    public bool IsAlive(string peer) => To(peer) is { SilentSince: null };

    /// <summary>
    /// Drops the channel to a silo that has left, unless it answers. The next batch to or from that silo makes a new one.
    /// </summary>
    public void Drop(string peer) =>
        _open?.Scheduler.Post(
            _ =>
            {
                if (_senders.TryGetValue(peer, out var sender) && sender.SilentSince is not null)
                {
                    // Leaves room for sessions that work which is still queued for the sender begins.
                    Volatile.Write(ref _firstSession, Math.Max(_firstSession, sender.Session + 16));
                    _senders.TryRemove(peer, out var _);
                    _receivers.Remove(peer);
                    Dropped?.Invoke(peer);
                }
            },
            null
        );

    /// <inheritdoc/>
    public bool TrySend(string silo, in ChannelFrame frame) => To(silo)?.TrySend(frame) ?? false;

    /// <summary>Takes a batch from the transport. Runs on the channels' scheduler.</summary>
    public void Receive(ReadOnlyMemory<byte> bytes)
    {
        if (_isClosed || _open is not { Settings: var settings } open)
        {
            return;
        }

        ChannelBatch batch;
        try
        {
            batch = ChannelCodec.Read(bytes);
        }
        catch (WireFormatException exception)
        {
            sink.Refused("?", DropReason.Malformed, exception.Message);
            return;
        }

        var header = batch.Header;
        if (header.ClusterIncarnation != settings.Header.ClusterIncarnation)
        {
            sink.Refused(
                header.FromSilo,
                DropReason.OtherCluster,
                $"the Raft cluster {header.ClusterIncarnation}, this is {settings.Header.ClusterIncarnation}"
            );
            return;
        }

        if (!_receivers.TryGetValue(header.FromSilo, out var receiver))
        {
            receiver = new ChannelReceiver(header.FromSilo, sink, clock, settings);
            _receivers.Add(header.FromSilo, receiver);
        }

        var shortOf = RestoredCopies.Observe(header);
        if (!receiver.Admits(header, isCopy: shortOf > 0))
        {
            return;
        }

        // A handshake that names no incarnation carries no items; everything else must be meant for this incarnation
        // (docs/safety/history.md#incarnations).
        var to = new StoreIdentity(header.ToStore, header.ToOpenCounter);
        var isRefused = to.IsDefault ? batch.Items.Length > 0 : to != settings.Incarnation;
        To(header.FromSilo, open).OnBatch(header, isRefused, shortOf);
        if (batch.Items.Length > 0 || (SiloShutdownPhase)header.FromPhase != SiloShutdownPhase.Running)
        {
            // Its receipt may wait for a tick, and the end of a peer that stops is to be noticed soon.
            TicksNeeded?.Invoke();
        }

        if (isRefused)
        {
            sink.Refused(header.FromSilo, DropReason.OtherLife, $"a batch for {to}, this is {settings.Incarnation}");
            return;
        }

        if (header.ToShortOf > 0)
        {
            settings.OnShortOf(header.FromSilo, header.ToShortOf);
        }

        receiver.Receive(shortOf > 0 ? WithoutReplicas(batch, shortOf) : batch);
    }

    /// <summary>Posts a tick to the channels' scheduler.</summary>
    public void PostTick() => _open?.Scheduler.Post(static hub => ((ChannelHub)hub!).OnTick(), this);

    /// <summary>One tick. Runs on the channels' scheduler.</summary>
    public void OnTick()
    {
        foreach (var receiver in _receivers.Values)
        {
            receiver.OnTick();
            if (receiver.HasGap)
            {
                TicksNeeded?.Invoke();
            }
        }

        _roundTrips.Clear();
        _answering.Clear();
        foreach (var (peer, sender) in _senders)
        {
            sender.OnTick(_phase == SiloShutdownPhase.Running ? Throttle.StretchOf(peer) : 1);
            if (sender.NetworkDelay is { } distance)
            {
                _roundTrips.Add(distance.RoundTrip.Ticks);
                _answering.Add(peer);
            }
        }

        Throttle.Update(_answering, clock.Now);
        _roundTrips.Sort();
        Volatile.Write(ref _roundTripTicks, _roundTrips.Count == 0 ? 0 : _roundTrips[_roundTrips.Count / 2]);
    }

    // The replicas of a restored copy must not vote, acknowledge or answer. Its clients still get through: the silo
    // serves its grains, and asks the catalog for new replicas (docs/safety/history.md#restored-copies).
    private ChannelBatch WithoutReplicas(ChannelBatch batch, long shortOf)
    {
        var items = Array.FindAll(batch.Items, static item => item.From.IsNone);
        if (items.Length < batch.Items.Length)
        {
            sink.Refused(
                batch.Header.FromSilo,
                DropReason.RestoredCopy,
                $"its log was durable up to batch {shortOf} and was opened with {batch.Header.FromLog?.Opened}, so its "
                    + "directory was restored from a copy"
            );
        }

        return batch with
        {
            Items = items,
        };
    }

    private ChannelSender To(string peer, Opening open) =>
        _senders.TryGetValue(peer, out var sender)
            ? sender
            : _senders.GetOrAdd(
                peer,
                new ChannelSender(
                    peer,
                    open.Settings,
                    open.Transport,
                    open.Scheduler,
                    clock,
                    events,
                    Volatile.Read(ref _firstSession)
                )
            );

    private sealed record Opening(ChannelSettings Settings, IChannelTransport Transport, IReplicaScheduler Scheduler);
}

/// <summary>What replicas and clients send through.</summary>
internal interface IFrameSender
{
    /// <summary>How far away the other silos are: the median of those that answer.</summary>
    NetworkDelay NetworkDelay => default;

    /// <summary>Queues a frame for a silo. False when it was refused; Raft repeats what matters.</summary>
    bool TrySend(string silo, in ChannelFrame frame);
}

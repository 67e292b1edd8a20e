using System.Collections.Concurrent;
using Orleans.Raft.Wire;

namespace Orleans.Raft.Replication;

/// <summary>All channels of a silo: one per peer, made when first needed.</summary>
internal sealed class ChannelHub
{
    private readonly ChannelSettings _settings;
    private readonly IChannelTransport _transport;
    private readonly IReplicaScheduler _scheduler;
    private readonly IReplicaClock _clock;
    private readonly IChannelEvents _events;
    private readonly IChannelSink _sink;
    private readonly ConcurrentDictionary<string, ChannelSender> _senders = new(StringComparer.Ordinal);
    private readonly Dictionary<string, (ChannelReceiver Receiver, ChannelSender Sender)> _peers = new(
        StringComparer.Ordinal
    );

    public ChannelHub(
        ChannelSettings settings,
        IChannelTransport transport,
        IReplicaScheduler scheduler,
        IReplicaClock clock,
        IChannelEvents events,
        IChannelSink sink
    )
    {
        _settings = settings with { Phase = () => Phase };
        _transport = transport;
        _scheduler = scheduler;
        _clock = clock;
        _events = events;
        _sink = sink;
    }

    /// <summary>The sending halves, for ticks and figures.</summary>
    public IEnumerable<KeyValuePair<string, ChannelSender>> Senders => _senders;

    /// <summary>How far this silo's shutdown has come; each batch carries it, and one leaves now.</summary>
    public SiloPhase Phase
    {
        get;
        set
        {
            field = value;
            foreach (var (_, sender) in _senders)
            {
                sender.SendPhase();
            }
        }
    }

    /// <summary>The channel to a silo.</summary>
    public ChannelSender To(string peer) =>
        _senders.GetOrAdd(
            peer,
            static (name, hub) =>
                new ChannelSender(name, hub._settings, hub._transport, hub._scheduler, hub._clock, hub._events),
            this
        );

    /// <summary>Takes a batch from the transport. Runs on the endpoint's scheduler.</summary>
    public void Receive(ReadOnlyMemory<byte> bytes)
    {
        ChannelBatch batch;
        try
        {
            batch = ChannelCodec.Read(bytes);
        }
        catch (WireFormatException exception)
        {
            _sink.Refused("?", DropReason.Malformed, exception.Message);
            return;
        }

        var header = batch.Header;
        if (header.ClusterIncarnation != _settings.Header.ClusterIncarnation)
        {
            _sink.Refused(
                header.FromSilo,
                DropReason.OtherCluster,
                $"the Raft cluster {header.ClusterIncarnation}, this is {_settings.Header.ClusterIncarnation}"
            );
            return;
        }

        var (receiver, sender) = PeerOf(header.FromSilo);
        if (!receiver.Admits(header))
        {
            return;
        }

        // A handshake that names no incarnation carries no items; everything else must be meant for this incarnation
        // (docs/safety.md#incarnations).
        var to = new StoreIdentity(header.ToStore, header.ToOpenCounter);
        var isRefused = to.IsDefault ? batch.Items.Length > 0 : to != _settings.Incarnation;
        sender.OnBatch(header, isRefused);
        if (isRefused)
        {
            _sink.Refused(header.FromSilo, DropReason.OtherLife, $"a batch for {to}, this is {_settings.Incarnation}");
            return;
        }

        receiver.Receive(batch);
    }

    /// <summary>One tick. Runs on the endpoint's scheduler.</summary>
    public void OnTick()
    {
        foreach (var (receiver, _) in _peers.Values)
        {
            receiver.OnTick();
        }

        foreach (var (_, sender) in _senders)
        {
            sender.OnTick();
        }
    }

    private (ChannelReceiver Receiver, ChannelSender Sender) PeerOf(string silo)
    {
        if (!_peers.TryGetValue(silo, out var peer))
        {
            peer = (new ChannelReceiver(silo, _sink, _clock, _settings.BeatInterval), To(silo));
            _peers.Add(silo, peer);
        }

        return peer;
    }
}

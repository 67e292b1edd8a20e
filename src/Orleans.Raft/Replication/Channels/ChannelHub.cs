using System.Collections.Concurrent;
using Orleans.Raft.Wire;

namespace Orleans.Raft.Replication;

/// <summary>All channels of a silo: one per peer, made when first needed.</summary>
internal sealed class ChannelHub(
    ChannelSettings settings,
    IChannelTransport transport,
    IReplicaScheduler scheduler,
    IReplicaClock clock,
    IChannelEvents events,
    IChannelSink sink
)
{
    private readonly ConcurrentDictionary<string, ChannelSender> _senders = new(StringComparer.Ordinal);
    private readonly Dictionary<string, ChannelReceiver> _receivers = new(StringComparer.Ordinal);
    private volatile bool _isClosed;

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

            TicksNeeded?.Invoke();
        }
    }

    /// <summary>Called when the channels need the next tick soon, also after <see cref="BeginIdle"/>.</summary>
    public Action? TicksNeeded { get; init; }

    /// <summary>
    /// If no channel needs ticks but for heartbeats: makes all heartbeats due with the coming tick, and returns the time
    /// until the next ones. Else null.
    /// </summary>
    public TimeSpan? BeginIdle()
    {
        if (Phase != SiloPhase.Running || !_senders.All(static sender => sender.Value.IsIdle))
        {
            return null;
        }

        foreach (var (_, sender) in _senders)
        {
            sender.MakeHeartbeatDue();
        }

        return settings.IdleInterval;
    }

    /// <summary>Drops all batches that arrive from now on: with receipts a closed silo would count as alive.</summary>
    public void Close() => _isClosed = true;

    /// <summary>The channel to a silo.</summary>
    public ChannelSender To(string peer) => _senders.GetOrAdd(peer, static (name, hub) => hub.NewSender(name), this);

    /// <summary>Takes a batch from the transport. Runs on the endpoint's scheduler.</summary>
    public void Receive(ReadOnlyMemory<byte> bytes)
    {
        if (_isClosed)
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

        if (!receiver.Admits(header))
        {
            return;
        }

        // A handshake that names no incarnation carries no items; everything else must be meant for this incarnation
        // (docs/safety.md#incarnations).
        var to = new StoreIdentity(header.ToStore, header.ToOpenCounter);
        var isRefused = to.IsDefault ? batch.Items.Length > 0 : to != settings.Incarnation;
        To(header.FromSilo).OnBatch(header, isRefused);
        if (batch.Items.Length > 0 || (SiloPhase)header.FromPhase != SiloPhase.Running)
        {
            // Its receipt may wait for a tick, and the end of a peer that stops is to be noticed soon.
            TicksNeeded?.Invoke();
        }

        if (isRefused)
        {
            sink.Refused(header.FromSilo, DropReason.OtherLife, $"a batch for {to}, this is {settings.Incarnation}");
            return;
        }

        receiver.Receive(batch);
    }

    /// <summary>One tick. Runs on the endpoint's scheduler.</summary>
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

        foreach (var (_, sender) in _senders)
        {
            sender.OnTick();
        }
    }

    private ChannelSender NewSender(string peer) =>
        new(peer, settings with { Phase = () => Phase }, transport, scheduler, clock, events);
}

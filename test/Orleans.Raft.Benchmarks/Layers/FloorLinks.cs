using System.Buffers;
using Orleans.Raft.Replication;
using Orleans.Raft.Wire;

namespace Orleans.Raft.Benchmarks.Layers;

/// <summary>How the silos of a <see cref="Floor"/>, which have the numbers 0 to 2, send each other messages.</summary>
internal interface IFloorLinks
{
    /// <summary>Gets each message, with its sender.</summary>
    Action<int, ReadOnlyMemory<byte>>? Received { get; set; }

    /// <summary>Completes when messages can be sent.</summary>
    Task ConnectAsync() => Task.CompletedTask;

    void Send(int to, byte[] message);

    /// <summary>Takes what a silo's links have sent to the endpoint.</summary>
    void Receive(int from, byte[] bytes);
}

/// <summary>One one-way grain call for the messages that wait for a silo, each behind its length.</summary>
internal sealed class CallLinks(string floor, int self, ILayerEndpoint[] endpoints) : IFloorLinks
{
    private readonly Lock _gate = new();
    private readonly ArrayBufferWriter<byte>[] _waiting = [new(), new(), new()];
    private bool _isFlushPosted;

    public Action<int, ReadOnlyMemory<byte>>? Received { get; set; }

    public void Send(int to, byte[] message)
    {
        lock (_gate)
        {
            _waiting[to].Write(BitConverter.GetBytes(message.Length));
            _waiting[to].Write(message);
            if (!_isFlushPosted)
            {
                _isFlushPosted = true;
                FlushQueue.Shared.Post(on: null, static links => ((CallLinks)links!).Flush(), this);
            }
        }
    }

    public void Receive(int from, byte[] bytes)
    {
        var offset = 0;
        while (offset < bytes.Length)
        {
            var length = BitConverter.ToInt32(bytes, offset);
            Received!(from, bytes.AsMemory(offset + sizeof(int), length));
            offset += sizeof(int) + length;
        }
    }

    private void Flush()
    {
        lock (_gate)
        {
            _isFlushPosted = false;
            for (var to = 0; to < endpoints.Length; to++)
            {
                if (_waiting[to].WrittenCount > 0)
                {
                    _ = endpoints[to].DeliverAsync(floor, self, _waiting[to].WrittenSpan.ToArray());
                    _waiting[to].ResetWrittenCount();
                }
            }
        }
    }
}

/// <summary>The product's channels. A floor repeats nothing, so whatever they lose ends the process.</summary>
internal sealed class ChannelLinks(string floor, int self, ILayerEndpoint[] endpoints, IReplicaScheduler scheduler)
    : IFloorLinks,
        IChannelTransport,
        IChannelSink,
        IChannelEvents
{
    private static readonly string[] Silos = ["0", "1", "2"];
    private static readonly TimeSpan Tick = TimeSpan.FromMilliseconds(100);

    private readonly TaskCompletionSource _connected = new(TaskCreationOptions.RunContinuationsAsynchronously);
    private readonly HashSet<string> _reached = [];

    public Action<int, ReadOnlyMemory<byte>>? Received { get; set; }

    private ChannelHub Hub => field ??= new ChannelHub(new SystemClock(TimeProvider.System), this, this);

    public Task ConnectAsync()
    {
        var settings = new ChannelSettings
        {
            Header = new(
                ChannelCodec.ProtocolVersion,
                Guid.AllBitsSet,
                Silos[self],
                Guid.NewGuid(),
                1,
                default,
                0,
                0,
                0
            ),
            Deadline = TimeSpan.FromSeconds(10),
            BeatInterval = Tick,
        };
        Hub.Open(settings, this, scheduler, Silos);
        _ = Task.Run(TickAsync);
        return _connected.Task;
    }

    public void Send(int to, byte[] message)
    {
        var addresses = new ChannelItem(floor, 0, 1, default, default, default, default);
        if (!Hub.TrySend(Silos[to], ChannelFrame.Of(addresses, ChannelItemKind.Propose, message)))
        {
            Environment.FailFast($"The channel to silo {to} has refused a message.");
        }
    }

    public void Receive(int from, byte[] bytes) => Hub.Receive(bytes);

    void IChannelTransport.Send(string peer, byte[] batch) =>
        _ = endpoints[Array.IndexOf(Silos, peer)].DeliverAsync(floor, self, batch);

    void IChannelSink.Deliver(string peer, in ChannelItem item) => Received!(Array.IndexOf(Silos, peer), item.Body);

    void IChannelSink.ProcessChanged(string peer, PeerProcess source) { }

    void IChannelSink.SessionBegun(string peer) { }

    void IChannelSink.Refused(string peer, DropReason reason, string detail) => OnLoss(peer, detail);

    void IChannelEvents.PeerUnreachable(string peer) => OnLoss(peer, "It does not answer.");

    void IChannelEvents.SendFailed(string peer, Exception exception) => OnLoss(peer, exception.Message);

    void IChannelEvents.PeerReached(string peer, StoreIdentity incarnation)
    {
        if (_reached.Add(peer) && _reached.Count == Silos.Length - 1)
        {
            _connected.SetResult();
        }
    }

    private void OnLoss(string peer, string cause)
    {
        if (_connected.Task.IsCompleted)
        {
            Environment.FailFast($"The channel to silo {peer} has lost messages. {cause}");
        }
    }

    private async Task TickAsync()
    {
        using var timer = new PeriodicTimer(Tick);
        while (await timer.WaitForNextTickAsync())
        {
            Hub.PostTick();
        }
    }
}

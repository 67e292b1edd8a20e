using Orleans.Raft.Core;
using Orleans.Raft.Replication;
using Orleans.Raft.Wire;

namespace Orleans.Raft.Tests.Hosting;

/// <summary>
/// A channel with the limits that silos have, over a link that carries so many bytes a millisecond, one after the
/// other, as a TCP connection does.
/// </summary>
internal sealed class SlowLink : IChannelTransport, IChannelSink
{
    /// <summary>Orleans keeps a message that it can't send for this long.</summary>
    private static readonly TimeSpan MessageTimeout = TimeSpan.FromSeconds(30);

    private readonly ManualClock _clock = new();
    private readonly ManualScheduler _scheduler = new();
    private readonly ChannelHub _here;
    private readonly ChannelHub _there;
    private readonly double _bytesPerMillisecond;
    private readonly TimeSpan _latency;
    private readonly Queue<Call> _calls = new();
    private readonly Dictionary<int, long> _bytesOf = [];
    private TimeSpan _isFree;
    private long _milliseconds;

    public SlowLink(double bytesPerMillisecond, double latencyMilliseconds = 2)
    {
        _latency = TimeSpan.FromMilliseconds(latencyMilliseconds);
        _bytesPerMillisecond = bytesPerMillisecond;
        _here = Channels.Open(Default(Channels.Here, "s1"), this, _scheduler, _clock, Recorder, Recorder);
        _there = Channels.Open(Default(Channels.There, "s2"), new WayBack(this), _scheduler, _clock, Recorder, this);
        Channel = _here.To("s2")!;
        Run(100);
    }

    public ChannelSender Channel { get; }

    public ChannelRecorder Recorder { get; } = new();

    /// <summary>True: nothing arrives any more, and no connection breaks.</summary>
    public bool IsBlack { get; set; }

    /// <summary>Is told of what arrives.</summary>
    public Action<ChannelItem>? Arrives { get; set; }

    /// <summary>Bytes that were sent and have not arrived.</summary>
    public long CalledBytes { get; private set; }

    /// <summary>Bytes that arrived, of a group's frames.</summary>
    public long BytesOf(int group) => _bytesOf.GetValueOrDefault(group);

    public long Bytes => _bytesOf.Values.Sum();

    /// <summary>Lets time pass; what is to happen in a millisecond happens at its beginning.</summary>
    public void Run(int milliseconds, Action? each = null)
    {
        for (var i = 0; i < milliseconds; i++)
        {
            each?.Invoke();
            if (_milliseconds++ % 50 == 0)
            {
                _here.OnTick();
                _there.OnTick();
            }

            _scheduler.Run();
            _clock.Advance(1);
            while (_calls.TryPeek(out var call) && call.EndsAt <= _clock.Now)
            {
                End(_calls.Dequeue());
                _scheduler.Run();
            }
        }
    }

    void IChannelTransport.Send(string peer, byte[] batch)
    {
        _isFree =
            TimeSpan.FromTicks(Math.Max(_isFree.Ticks, _clock.Now.Ticks))
            + TimeSpan.FromMilliseconds(batch.Length / _bytesPerMillisecond);
        _calls.Enqueue(new Call(batch, IsBlack ? _clock.Now + MessageTimeout : _isFree + _latency, IsBlack));
        CalledBytes += batch.Length;
    }

    void IChannelSink.Deliver(string peer, in ChannelItem item)
    {
        _bytesOf[item.GroupIndex] =
            BytesOf(item.GroupIndex)
            + (
                item.Kind == ChannelItemKind.Message
                    ? item.ReadMessage().Entries.Sum(entry => entry.Data.Length)
                    : item.Body.Length
            );
        Arrives?.Invoke(item);
    }

    void IChannelSink.ProcessChanged(string peer, PeerProcess source)
    {
        // One process for ever.
    }

    void IChannelSink.SessionBegun(string peer) => Recorder.SessionBegun(peer);

    void IChannelSink.Refused(string peer, DropReason reason, string detail) => Recorder.Refusals.Add(reason);

    private static ChannelSettings Default(StoreIdentity life, string name) =>
        new()
        {
            Header = Channels.Settings(life, name).Header,
            Deadline = TimeSpan.FromMilliseconds(500),
            BeatInterval = TimeSpan.FromMilliseconds(50),
        };

    private void End(Call call)
    {
        CalledBytes -= call.Batch.Length;
        if (!call.IsLost)
        {
            _there.Receive(call.Batch);
        }
    }

    private sealed record Call(byte[] Batch, TimeSpan EndsAt, bool IsLost);

    /// <summary>The other direction has nothing to do, and takes no time.</summary>
    private sealed class WayBack(SlowLink link) : IChannelTransport
    {
        public void Send(string peer, byte[] batch)
        {
            if (!link.IsBlack)
            {
                link._scheduler.Post(_ => link._here.Receive(batch), null);
            }
        }
    }
}

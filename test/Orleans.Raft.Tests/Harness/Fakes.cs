using System.Collections.Concurrent;
using Microsoft.Extensions.Logging.Abstractions;
using Orleans.Raft.Cluster;
using Orleans.Raft.Core;
using Orleans.Raft.Hosting;
using Orleans.Raft.Replication;
using Orleans.Raft.Wire;

namespace Orleans.Raft.Tests.Hosting;

/// <summary>What tests of single parts need around them.</summary>
internal static class Fakes
{
    /// <summary>Settings of a silo without families.</summary>
    public static RaftSiloSettings Silo(string name) =>
        new()
        {
            Silo = name,
            Address = name,
            ServiceId = "service",
            DataDirectory = "data",
            Errors = RaftErrors.Instance,
            Node = static _ => throw new NotSupportedException(),
            TickInterval = TimeSpan.FromMilliseconds(50),
            ElectionTicks = 20,
            RequestTimeout = TimeSpan.FromSeconds(10),
            ReplacementDelay = TimeSpan.Zero,
            MaxRequestBytes = 1 << 20,
            MaxFrameBytes = 1 << 20,
            MaxEntryBytes = 1 << 18,
            WindowBytes = 1 << 20,
            Time = TimeProvider.System,
            Metrics = RaftMetrics.Unobserved,
            Logger = NullLogger.Instance,
        };
}

/// <summary>Time that moves when told to.</summary>
internal sealed class ManualClock : IReplicaClock
{
    public TimeSpan Now { get; private set; } = TimeSpan.FromHours(1);

    public void Advance(double milliseconds) => Now += TimeSpan.FromMilliseconds(milliseconds);
}

/// <summary>Runs what is posted, from whatever thread, when told to.</summary>
internal sealed class ManualScheduler : IReplicaScheduler
{
    private readonly ConcurrentQueue<(Action<object?> Action, object? State)> _work = new();

    /// <summary>Closures that wait.</summary>
    public int Count => _work.Count;

    public void Post(Action<object?> action, object? state) => _work.Enqueue((action, state));

    /// <summary>Runs everything, and what that posts, to the end.</summary>
    public void Run()
    {
        while (_work.TryDequeue(out var work))
        {
            work.Action(work.State);
        }
    }
}

/// <summary>Runs one closure at a time on the thread pool, as a grain's scheduler and the endpoint's do.</summary>
internal sealed class ExclusiveScheduler : IReplicaScheduler
{
    private readonly TaskScheduler _scheduler = new ConcurrentExclusiveSchedulerPair().ExclusiveScheduler;

    public void Post(Action<object?> action, object? state) =>
        _ = Task.Factory.StartNew(action, state, CancellationToken.None, TaskCreationOptions.None, _scheduler);
}

/// <summary>Adds numbers while it may; else its commands do not return.</summary>
internal sealed class HangingMachine(ManualResetEventSlim mayApply) : IStateMachine
{
    private readonly SumMachine _sum = new();
    private volatile bool _isApplying;

    /// <summary>True while a command has not returned.</summary>
    public bool IsApplying => _isApplying;

    public ReadOnlyMemory<byte> Apply(CommandPosition position, ReadOnlyMemory<byte> command)
    {
        _isApplying = true;
        mayApply.Wait();
        _isApplying = false;
        return _sum.Apply(position, command);
    }

    public ReadOnlyMemory<byte> Query(ReadOnlyMemory<byte> query) => _sum.Query(query);
}

/// <summary>Keeps batches until the test lets them through, in whatever order, or loses them.</summary>
internal sealed class HeldTransport : IChannelTransport
{
    public List<byte[]> Held { get; } = [];

    /// <summary>What is found where the peer's process is looked for.</summary>
    public Task Probe { get; set; } = Task.CompletedTask;

    /// <summary>What other threads do while a batch is sent.</summary>
    public Action? Meanwhile { get; set; }

    public void Send(string peer, byte[] batch)
    {
        Held.Add(batch);
        Meanwhile?.Invoke();
    }

    public Task ProbeAsync(string peer) => Probe;

    public byte[] Take(int index = 0)
    {
        var batch = Held[index];
        Held.RemoveAt(index);
        return batch;
    }
}

/// <summary>Writes down what a channel says and delivers.</summary>
internal sealed class ChannelRecorder : IChannelEvents, IChannelSink
{
    public List<string> Events { get; } = [];

    public List<long> Delivered { get; } = [];

    public List<DropReason> Refusals { get; } = [];

    public int Sessions { get; private set; }

    public void PeerUnreachable(string peer) => Events.Add($"{peer} unreachable");

    public void PeerReached(string peer, StoreIdentity life) => Events.Add($"{peer} reached {life.OpenCounter}");

    public void SendFailed(string peer, Exception exception) => Events.Add($"{peer} failed");

    public void Deliver(string peer, in ChannelItem item) => Delivered.Add(item.ReadMessage().Index);

    public void ProcessChanged(string peer, PeerProcess source) =>
        Events.Add($"{peer} speaks {source.Process.ToString()[..8]}");

    public void SessionBegun(string peer) => Sessions++;

    public void Refused(string peer, DropReason reason, string detail) => Refusals.Add(reason);
}

/// <summary>Two lives and the settings of their channels.</summary>
internal static class Channels
{
    public static readonly StoreIdentity Here = new(new Guid(1, 0, 0, new byte[8]), 5);
    public static readonly StoreIdentity There = new(new Guid(2, 0, 0, new byte[8]), 7);

    public static ChannelHub Open(
        ChannelSettings settings,
        IChannelTransport transport,
        IReplicaScheduler scheduler,
        IReplicaClock clock,
        IChannelEvents events,
        IChannelSink sink
    )
    {
        var hub = new ChannelHub(clock, events, sink);
        hub.Open(settings, transport, scheduler);
        return hub;
    }

    private static readonly ConcurrentDictionary<int, byte[]> Zeros = new();

    public static ChannelSettings Settings(StoreIdentity life, string name) =>
        new()
        {
            Header = new ChannelHeader(
                ChannelCodec.ProtocolVersion,
                Guid.Empty,
                name,
                life.StoreId,
                life.OpenCounter,
                Guid.Empty,
                0,
                0,
                0
            ),
            Deadline = TimeSpan.FromMilliseconds(500),
            BeatInterval = TimeSpan.FromMilliseconds(50),
            WindowBytes = 10_000,
            MaxBatchBytes = 4_000,
        };

    public static ChannelFrame Part(int group, byte[] bytes) =>
        ChannelFrame.Of(
            new ChannelItem("g", group, 1, new ReplicaId(1), new ReplicaId(2), default, default),
            ChannelItemKind.SnapshotPart,
            bytes
        );

    /// <summary>An append with an entry of so many bytes, or a heartbeat.</summary>
    public static ChannelFrame Frame(long index, int bytes = 0, StoreIdentity toLife = default, int group = 0) =>
        Frame(bytes == 0 ? MessageType.MsgHeartbeat : MessageType.MsgApp, index, bytes, toLife, group);

    public static ChannelFrame Frame(
        MessageType type,
        long index,
        int bytes = 0,
        StoreIdentity toLife = default,
        int group = 0
    )
    {
        var addresses = new ChannelItem(
            "g",
            group,
            1,
            new ReplicaId(1),
            new ReplicaId(2),
            new ReplicaIncarnation(Here.StoreId, Here.OpenCounter, 1),
            toLife.IsDefault ? default : new ReplicaIncarnation(toLife.StoreId, toLife.OpenCounter, 1)
        );
        Entry[] entries =
            bytes == 0
                ? []
                :
                [
                    new Entry(
                        1,
                        index + 1,
                        EntryType.EntryNormal,
                        Zeros.GetOrAdd(bytes, static size => new byte[size])
                    ),
                ];
        return ChannelFrame.Of(
            addresses,
            new Message
            {
                Type = type,
                From = new ReplicaId(1),
                To = new ReplicaId(2),
                Term = 1,
                Index = index,
                Entries = entries,
            }
        );
    }
}

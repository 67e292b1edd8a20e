using System.Diagnostics.Metrics;
using Microsoft.Extensions.Logging.Abstractions;
using Orleans.Raft.Core;
using Orleans.Raft.Hosting;
using Orleans.Raft.Replication;
using Orleans.Raft.Wire;
using Xunit;

namespace Orleans.Raft.Tests.Hosting;

/// <summary>
/// Two silos' routers, whose channels carry each other's batches at once, and groups without replicas.
/// </summary>
public sealed class ChannelRouterTests : IChannelTransport
{
    private static readonly RaftGroupId Id = new("sum", 0);
    private readonly ManualClock _clock = new();
    private readonly ManualScheduler _scheduler = new();
    private readonly Dictionary<string, Silo> _silos = [];
    private string? _refusal;

    public ChannelRouterTests()
    {
        foreach (var name in (string[])["s1", "s2"])
        {
            _silos.Add(name, new Silo(this, name));
        }
    }

    [Fact]
    public void What_a_silo_refuses_is_counted_by_its_reason()
    {
        Open();
        Assert.Equal("unknown-group", Send(new RaftGroupId("other", 0), 7, new ReplicaId(1)));
        Assert.Equal("other-incarnation", Send(Id, 8, new ReplicaId(1)));
        Assert.Equal("no-replica", Send(Id, 7, new ReplicaId(1)));
        _refusal = "which was replaced";
        Assert.Equal("unbound-store", Send(Id, 7, new ReplicaId(1)));
        Assert.Equal("removed", Send(Id, 7, new ReplicaId(9)));
    }

    [Fact]
    public void Before_the_channels_are_open_nothing_is_accepted_and_nothing_is_sent()
    {
        _silos["s2"].Hub.Receive(new byte[] { 0xFF });
        Assert.Empty(_silos["s2"].Refusals);
        Assert.False(_silos["s2"].Hub.TrySend("s1", default));
        Assert.False(_silos["s2"].Hub.IsAlive("s1"));
    }

    [Fact]
    public void The_other_silos_learn_with_each_batch_how_far_a_silo_is_on_its_way_out()
    {
        _silos["s2"].Hub.Phase = SiloShutdownPhase.Stopping;
        Open();
        Assert.Equal(SiloShutdownPhase.Stopping, _silos["s1"].Hub.To("s2")!.PeerPhase);
        _silos["s2"].Hub.Phase = SiloShutdownPhase.Drained;
        Pass();
        Assert.Equal(SiloShutdownPhase.Drained, _silos["s1"].Hub.To("s2")!.PeerPhase);
    }

    [Fact]
    public async Task A_group_is_found_by_who_waited_for_it_and_by_who_comes_later()
    {
        var registry = new GroupRegistry(TimeProvider.System, RaftErrors.Instance);
        var waiting = registry.WaitAsync(
            Find,
            TimeSpan.Zero,
            grace: () => TimeSpan.FromSeconds(10),
            () => "not there",
            CancellationToken.None
        );
        Assert.False(waiting.IsCompleted);
        var group = _silos["s1"].Group;
        registry.Add([group]);
        Assert.Same(group, await waiting);
        Assert.Same(
            group,
            await registry.WaitAsync(
                Find,
                TimeSpan.Zero,
                () => TimeSpan.Zero,
                () => "not there",
                CancellationToken.None
            )
        );

        var late = await Assert.ThrowsAsync<RaftUnavailableException>(() =>
            registry.WaitAsync<string>(
                () => null,
                TimeSpan.Zero,
                () => TimeSpan.Zero,
                () => "not there",
                CancellationToken.None
            )
        );
        Assert.Equal("not there", late.Message);

        GroupRuntime? Find() => registry.TryFind(Id, out var found) ? found : null;
    }

    // As by a network: it arrives when the scheduler comes to it.
    void IChannelTransport.Send(string peer, byte[] batch) =>
        _scheduler.Post(_ => _silos[peer].Hub.Receive(batch), null);

    private void Open()
    {
        foreach (var (name, silo) in _silos)
        {
            silo.Hub.Open(
                new ChannelSettings
                {
                    Header = new ChannelHeader(
                        ChannelCodec.ProtocolVersion,
                        new Guid(1, 2, 3, new byte[8]),
                        name,
                        silo.Incarnation.StoreId,
                        silo.Incarnation.OpenCounter,
                        Guid.Empty,
                        0,
                        0,
                        0
                    ),
                    Deadline = TimeSpan.FromSeconds(1),
                    BeatInterval = TimeSpan.FromMilliseconds(50),
                },
                this,
                _scheduler,
                _silos.Keys
            );
        }

        Pass();
    }

    private void Pass()
    {
        for (var tick = 0; tick < 20; tick++)
        {
            _clock.Advance(50);
            foreach (var silo in _silos.Values)
            {
                silo.Router.WatchSilos(silo.Hub);
                silo.Hub.PostTick();
            }

            _scheduler.Run();
        }
    }

    // Why the second silo refuses what the first one sends.
    private string Send(RaftGroupId group, long incarnation, ReplicaId from)
    {
        var life = new ReplicaIncarnation(_silos["s1"].Incarnation.StoreId, 1, 1);
        var item = new ChannelItem(group.Name, group.Index, incarnation, from, new ReplicaId(2), life, default);
        _silos["s2"].Refusals.Clear();
        Assert.True(
            _silos["s1"].Hub.TrySend("s2", ChannelFrame.Of(item, ChannelItemKind.Wake, ReadOnlyMemory<byte>.Empty))
        );
        Pass();
        return Assert.Single(_silos["s2"].Refusals)!;
    }

    private sealed class Silo
    {
        public Silo(ChannelRouterTests test, string name)
        {
            var meter = new Meter(name);
            var listener = new MeterListener
            {
                InstrumentPublished = (instrument, listener) =>
                {
                    if (instrument.Meter == meter && instrument.Name == "orleans-raft-dropped")
                    {
                        listener.EnableMeasurementEvents(instrument);
                    }
                },
            };
            listener.SetMeasurementEventCallback<long>((_, _, tags, _) => Refusals.Add((string?)tags[0].Value));
            listener.Start();
            var registry = new GroupRegistry(TimeProvider.System, RaftErrors.Instance);
            Router = new ChannelRouter(
                name,
                Incarnation,
                registry,
                (GroupDescriptor _, in ChannelItem _, PeerProcess _) => test._refusal,
                TimeSpan.FromMilliseconds(500),
                test._clock,
                new RaftMetrics(meter),
                NullLogger.Instance
            );
            Hub = new ChannelHub(test._clock, Router, Router);
            Group = new GroupRuntime(
                new GroupDescriptor(Id, 7, [new(new ReplicaId(1), "s1"), new(new ReplicaId(2), "s2")])
                {
                    Removed = [new ReplicaId(9)],
                },
                new GroupClientSettings { Silo = name, Errors = RaftErrors.Instance },
                Hub,
                Incarnation,
                test._scheduler,
                test._clock
            );
            registry.Add([Group]);
        }

        public StoreIdentity Incarnation { get; } = new(Guid.NewGuid(), 1);

        public ChannelRouter Router { get; }

        public ChannelHub Hub { get; }

        public GroupRuntime Group { get; }

        public List<string?> Refusals { get; } = [];
    }
}

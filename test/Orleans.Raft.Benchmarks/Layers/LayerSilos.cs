using System.Diagnostics.Metrics;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Logging;
using Microsoft.Extensions.Options;
using Orleans.Concurrency;
using Orleans.Configuration;
using Orleans.Raft.Benchmarks.Calls;
using Orleans.Raft.Benchmarks.Sizing;
using Orleans.Raft.Hosting;
using Orleans.Raft.Replication;
using Orleans.Runtime;
using Orleans.Runtime.Services;
using Orleans.Serialization;
using Orleans.Services;
using Orleans.Storage;

namespace Orleans.Raft.Benchmarks.Layers;

/// <summary>The storages that <see cref="LayersBenchmark"/> compares, in one silo.</summary>
internal sealed class LayerSilos(IServiceProvider services)
{
    public const string Nothing = "nothing";
    public const string Bare = "floor";
    public const string Log = "log";
    public const string Channels = "channels";
    public const string Replica = "replica";
    public const string Sessions = "sessions";
    public const string Store = "store";
    public const string Provider = "provider";

    private readonly Dictionary<string, Floor> _floors = [];
    private readonly Dictionary<string, Func<byte[], Task>> _writers = [];
    private readonly MeterListener _meter = new();
    private long _entries;

    public static void Configure(ISiloBuilder silo)
    {
        silo.Services.AddSingleton<LayerSilos>();
        silo.AddGrainService<LayerEndpoint>();
        silo.AddRaftGroup<ForgetfulMachine>(Replica).AddStoredRaftGroup<RowMachine>(Store);
        silo.AddRaftGrainStorage(Provider);
        foreach (var name in new[] { Nothing, Bare, Log, Channels, Replica, Sessions, Store })
        {
            silo.Services.AddKeyedSingleton<IGrainStorage>(name, (services, _) =>
                new WriterStorage(
                    services.GetRequiredService<Serializer>(),
                    services.GetRequiredService<LayerSilos>()._writers[name]
                )
            );
        }
    }

    /// <summary>The endpoints of all silos, in the order of their names.</summary>
    public static ILayerEndpoint[] EndpointsOf(IServiceProvider services)
    {
        var client = new EndpointClient(services);
        return [.. MembersOf(services).Select(member => client.On(member.SiloAddress))];
    }

    public async Task OpenAsync(IReplicaScheduler scheduler)
    {
        var endpoints = EndpointsOf(services);
        var address = services.GetRequiredService<ILocalSiloDetails>().SiloAddress;
        var self = MembersOf(services).FindIndex(member => member.SiloAddress.Equals(address));
        var data = services.GetRequiredService<IOptions<RaftOptions>>().Value.DataDirectory;
        AddFloor(Bare, new FileLog($"{data}-{Bare}"), new CallLinks(Bare, self, endpoints));
        AddFloor(Log, await EngineLog.OpenAsync($"{data}-{Log}"), new CallLinks(Log, self, endpoints));
        AddFloor(
            Channels,
            await EngineLog.OpenAsync($"{data}-{Channels}"),
            new ChannelLinks(Channels, self, endpoints, scheduler)
        );

        var groups = services.GetRequiredService<IRaftGroupFactory>();
        _writers[Nothing] = static _ => Task.CompletedTask;
        _writers[Sessions] = ProposerOf(groups.GetGroup(Replica, 0));
        _writers[Replica] = new WriteBatcher(_writers[Sessions]).WriteAsync;
        _writers[Store] = ProposerOf(groups.GetGroup(Store, 0));
        _meter.InstrumentPublished = static (instrument, listener) =>
        {
            if (instrument.Name == "orleans-raft-entry-commands")
            {
                listener.EnableMeasurementEvents(instrument);
            }
        };
        _meter.SetMeasurementEventCallback<int>((_, _, _, _) => Interlocked.Increment(ref _entries));
        _meter.Start();

        void AddFloor(string name, IFloorLog log, IFloorLinks links)
        {
            _floors[name] = new Floor(self, log, links);
            _writers[name] = new WriteBatcher(_floors[name].CommitAsync).WriteAsync;
        }
    }

    public Task ConnectAsync() => Task.WhenAll(_floors.Values.Select(static floor => floor.Links.ConnectAsync()));

    public void Receive(string floor, int from, byte[] bytes) => _floors[floor].Links.Receive(from, bytes);

    public Work Count() =>
        new(
            (long)Environment.CpuUsage.TotalTime.TotalMicroseconds,
            GC.GetTotalAllocatedBytes(),
            ThreadPool.CompletedWorkItemCount,
            Interlocked.Read(ref _entries) + _floors.Values.Sum(static floor => floor.Entries),
            Counters.SyncsOf(services.GetRequiredService<LocalRaft>())
                + _floors.Values.Sum(static floor => floor.Log.Syncs)
        );

    private static List<ClusterMember> MembersOf(IServiceProvider services)
    {
        var members = services.GetRequiredService<IClusterMembershipService>().CurrentSnapshot.Members.Values;
        return [.. members.OrderBy(static member => member.Name, StringComparer.Ordinal)];
    }

    private static Func<byte[], Task> ProposerOf(IRaftGroup group) =>
        command => group.ProposeAsync(command, CancellationToken.None).AsTask();

    private sealed class EndpointClient(IServiceProvider services) : GrainServiceClient<ILayerEndpoint>(services)
    {
        public ILayerEndpoint On(SiloAddress silo) => GetGrainService(silo);
    }

    /// <summary>Passes the grain's number and its serialized state on, and reads nothing.</summary>
    private sealed class WriterStorage(Serializer serializer, Func<byte[], Task> write) : IGrainStorage
    {
        public Task WriteStateAsync<T>(string stateName, GrainId grainId, IGrainState<T> grainState)
        {
            var number = grainId.GetIntegerKey(out _);
            return write([.. BitConverter.GetBytes(number), .. serializer.SerializeToArray(grainState.State)]);
        }

        public Task ReadStateAsync<T>(string stateName, GrainId grainId, IGrainState<T> grainState) =>
            Task.CompletedTask;

        public Task ClearStateAsync<T>(string stateName, GrainId grainId, IGrainState<T> grainState) =>
            throw new NotSupportedException("The benchmark clears no state.");
    }

    private sealed class ForgetfulMachine : IStateMachine
    {
        public ReadOnlyMemory<byte> Apply(CommandPosition position, ReadOnlyMemory<byte> command) => default;

        public ReadOnlyMemory<byte> Query(ReadOnlyMemory<byte> query) => default;
    }

    private sealed class RowMachine : IStoredStateMachine
    {
        public ReadOnlyMemory<byte> Apply(IStateRows rows, CommandPosition position, ReadOnlyMemory<byte> command)
        {
            rows.Put(command.Span[..sizeof(long)], command[sizeof(long)..].ToArray());
            return default;
        }

        public ReadOnlyMemory<byte> Query(IStateReader rows, ReadOnlyMemory<byte> query) => rows.Get(query.Span);
    }
}

/// <summary>What a silo's process has done since its start.</summary>
[GenerateSerializer]
internal sealed record Work(long Microseconds, long Bytes, long Items, long Entries, long Syncs);

/// <summary>A grain whose key's text is the name of its storage.</summary>
internal interface ILayerGrain : IGrainWithIntegerCompoundKey
{
    Task WriteAsync();
}

/// <summary>Lets the client reach the endpoints.</summary>
internal interface ILayerSilosGrain : IGrainWithIntegerKey
{
    Task OpenAsync();

    Task<Work[]> CountAsync();
}

internal interface ILayerEndpoint : IGrainService
{
    Task OpenAsync();

    Task ConnectAsync();

    Task<Work> CountAsync();

    [OneWay]
    Task DeliverAsync(string floor, int from, [Immutable] byte[] bytes);
}

internal sealed class LayerGrain(IPersistentStateFactory states, IGrainContext context) : Grain, ILayerGrain
{
    private readonly IPersistentState<Invoice> _state = states.Create<Invoice>(
        context,
        new PersistentStateAttribute("layer", StorageOf(context.GrainId))
    );

    public Task WriteAsync()
    {
        _state.State = Invoice.Make(Random.Shared.Next());
        return _state.WriteStateAsync();
    }

    private static string StorageOf(GrainId id)
    {
        id.GetIntegerKey(out var storage);
        return storage!;
    }
}

internal sealed class LayerSilosGrain : Grain, ILayerSilosGrain
{
    private ILayerEndpoint[] Endpoints => LayerSilos.EndpointsOf(ServiceProvider);

    public async Task OpenAsync()
    {
        await Task.WhenAll(Endpoints.Select(static endpoint => endpoint.OpenAsync()));
        await Task.WhenAll(Endpoints.Select(static endpoint => endpoint.ConnectAsync()));
    }

    public Task<Work[]> CountAsync() => Task.WhenAll(Endpoints.Select(static endpoint => endpoint.CountAsync()));
}

internal sealed class LayerEndpoint(GrainId id, Silo silo, ILoggerFactory loggers, LayerSilos layers)
    : GrainService(id, silo, loggers),
        ILayerEndpoint
{
    public Task OpenAsync() => layers.OpenAsync(new GrainScheduler(Scheduler));

    public Task ConnectAsync() => layers.ConnectAsync();

    public Task<Work> CountAsync() => Task.FromResult(layers.Count());

    public Task DeliverAsync(string floor, int from, byte[] bytes)
    {
        layers.Receive(floor, from, bytes);
        return Task.CompletedTask;
    }
}

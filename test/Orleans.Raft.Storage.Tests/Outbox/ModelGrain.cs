using System.Reflection;
using Microsoft.Extensions.DependencyInjection;
using Orleans.Core;
using Orleans.Raft.Storage.Outbox;
using Orleans.Raft.Storage.Provider;
using Orleans.Runtime;
using Orleans.Storage;

namespace Orleans.Raft.Storage.Tests.Outbox;

/// <summary>
/// An activation on a real provider, without a silo. Its state is a list of numbers, and it announces each number that it
/// adds. So its stream must equal its stored state.
/// </summary>
internal sealed class ModelGrain : IOutboxState, IStorage
{
    private readonly IGrainStorage _storage;
    private readonly Contexts _contexts;
    private readonly IGrainContext _context = DispatchProxy.Create<IGrainContext, ModelContext>();

    public ModelGrain(IServiceProvider silo, int key)
    {
        (Id, Stream) = (GrainId.Create("list", $"{key}"), StreamId.Create("numbers", $"{key}"));
        _storage = silo.GetRequiredKeyedService<IGrainStorage>("raft");
        _contexts = (Contexts)silo.GetRequiredService<IGrainContextAccessor>();
        ((ModelContext)_context).Id = Id;
        Staged = OutboxAttachments.OutboxOf(_storage)!.Attach(_context, "s");
        Staged.FindState = () => this;
    }

    public GrainId Id { get; }

    public StreamId Stream { get; }

    public StagedEvents Staged { get; }

    public GrainState<List<int>> State { get; init; } = new([]);

    public List<int> Numbers => State.State!;

    IStorage IOutboxState.Storage => this;

    string? IStorage.Etag => State.ETag;

    bool IStorage.RecordExists => State.RecordExists;

    /// <summary>Adds what such grains need to a silo.</summary>
    public static Action<IServiceCollection> Services(ModelQueues queues) =>
        services =>
            services
                .AddSingleton<IGrainContextAccessor, Contexts>()
                .AddKeyedSingleton<IEventQueues>(ModelQueues.Name, queues);

    public void Add(int number)
    {
        Numbers.Add(number);
        Staged.Add(EventOf(number));
    }

    public StagedEvent EventOf(int number) =>
        new(ModelQueues.Name, Stream, new PendingEvent(false, Stream, ModelQueues.PayloadOf(number)).Encode());

    /// <summary>Adds a number, and lets the outbox write or clear the state.</summary>
    public Task CommitAsync(int number, bool isClear = false)
    {
        Numbers.Add(number);
        return Staged.CommitAsync(this, [EventOf(number)], isClear);
    }

    /// <summary>Runs some code as one call of the grain.</summary>
    public Task CallAsync(Func<Task> code) => new OutboxCallFilter().InvokeAsync([Staged], code);

    public Task AddAndWriteAsync(int number)
    {
        Add(number);
        return WriteAsync();
    }

    public Task ReadAsync() => Storage().ReadStateAsync("s", Id, State);

    public Task WriteAsync() => Storage().WriteStateAsync("s", Id, State);

    public Task ClearAsync() => Storage().ClearStateAsync("s", Id, State);

    Action IOutboxState.Reset()
    {
        var former = Numbers;
        State.State = [];
        return () => State.State = former;
    }

    Task IStorage.ReadStateAsync() => ReadAsync();

    Task IStorage.WriteStateAsync() => WriteAsync();

    Task IStorage.WriteStateAsync(CancellationToken cancellationToken) =>
        Storage().WriteStateAsync("s", Id, State, cancellationToken);

    Task IStorage.ClearStateAsync() => ClearAsync();

    private IGrainStorage Storage()
    {
        _contexts.GrainContext = _context;
        return _storage;
    }

    internal sealed class Contexts : IGrainContextAccessor
    {
        public IGrainContext GrainContext { get; set; } = null!;
    }
}

/// <summary>A grain context that has an id and one component.</summary>
public class ModelContext : DispatchProxy
{
    private object? _component;

    public GrainId Id { get; set; }

    public IServiceProvider? Services { get; set; }

    protected override object? Invoke(MethodInfo? targetMethod, object?[]? args) =>
        targetMethod!.Name switch
        {
            "get_GrainId" => Id,
            "get_ActivationServices" => Services,
            "GetComponent" => _component,
            "SetComponent" => _component = args![0],
            _ => throw new NotSupportedException(targetMethod.Name),
        };
}

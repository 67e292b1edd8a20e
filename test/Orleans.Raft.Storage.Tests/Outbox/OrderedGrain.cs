using System.Reflection;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Time.Testing;
using Orleans.Core;
using Orleans.Raft.Storage.Outbox;
using Orleans.Raft.Storage.Provider;
using Orleans.Storage;
using Orleans.Streams;

namespace Orleans.Raft.Storage.Tests.Outbox;

/// <summary>
/// What a call does. The kinds before <see cref="Save"/> commit their event, and those after <see cref="Read"/> add it.
/// </summary>
internal enum CallKind
{
    Write,
    WriteAndRetry,
    WriteAndCancel,
    Clear,
    Save,
    Read,
    Add,
    AddAndDiscard,
    AddAndClear,
}

/// <summary>
/// An activation with Orleans' own state object, which queues, merges and skips operations. Its state is a list. Its
/// stream has each item, and for each clear the items that it has removed.
/// </summary>
internal sealed class OrderedGrain : IOutboxState, IGrainStorage
{
    private static readonly TaskFactory Turns = new(new ConcurrentExclusiveSchedulerPair().ExclusiveScheduler);

    // Orleans' state object works only on a thread that runs a grain.
    private static readonly MethodInfo SetContext = typeof(GrainId)
        .Assembly.GetType("Orleans.Runtime.RuntimeContext", throwOnError: true)!
        .GetMethod("SetExecutionContext", BindingFlags.Static | BindingFlags.Public | BindingFlags.NonPublic)!;

    private readonly IAsyncStream<string> _stream = DispatchProxy.Create<IAsyncStream<string>, ModelStream>();
    private readonly GrainId _id;
    private readonly IGrainStorage _storage;
    private readonly StagedEvents _staged;
    private readonly GrainOutbox _outbox;
    private readonly StateStorageBridge<List<string>> _bridge;
    private readonly OutboxStateWrapper<List<string>> _list;

    public OrderedGrain(IServiceProvider silo, int key, bool interleaves)
    {
        _id = GrainId.Create("list", $"{key}");
        var context = DispatchProxy.Create<IGrainContext, ModelContext>();
        (((ModelContext)context).Id, ((ModelContext)context).Services) = (_id, silo);
        ((ModelGrain.Contexts)silo.GetRequiredService<IGrainContextAccessor>()).GrainContext = context;
        SetContext.Invoke(null, [context, null]);
        _storage = silo.GetRequiredKeyedService<IGrainStorage>("raft");
        _staged = OutboxAttachments.OutboxOf(_storage)!.Attach(context, "s");
        (_staged.FindState, _staged.Interleaves) = (() => this, interleaves);
        _outbox = new GrainOutbox(
            OutboxAttachments.OutboxOf(_storage)!,
            _staged,
            ModelQueues.Serializer,
            static () => { }
        );
        _bridge = new StateStorageBridge<List<string>>("s", context, this);
        _list = new OutboxStateWrapper<List<string>>(_bridge, () => _staged);
    }

    public StreamId Stream => _stream.StreamId;

    public int Count => _outbox.Count;

    /// <summary>Whether the provider is reading the state.</summary>
    public bool IsReading { get; private set; }

    IStorage IOutboxState.Storage => _bridge;

    /// <summary>Adds what such grains need to a silo. Its time stands still, so no call gets on by a timeout.</summary>
    public static void AddServices(IServiceCollection services)
    {
        ModelGrain.Services(new ModelQueues(count: 1))(services);
        services.AddKeyedSingleton<TimeProvider>(TimeProviderNames.SystemTimers, new FakeTimeProvider()).AddMetrics();
        foreach (var name in (string[])["OrleansInstruments", "StorageInstruments"])
        {
            services.AddSingleton(
                new[] { typeof(IGrainStorage), typeof(StateStorageBridge<>), typeof(GrainId) }
                    .Select(one => one.Assembly.GetType($"Orleans.Runtime.{name}"))
                    .First(static type => type is not null)!
            );
        }
    }

    public Task ActivateAsync() => Turns.StartNew(_list.ReadStateAsync).Unwrap();

    public Task CallAsync(CallKind kind, string item) =>
        Turns.StartNew(() => new OutboxCallFilter().InvokeAsync([_staged], () => RunAsync(kind, item))).Unwrap();

    /// <summary>The stored list, read past the activation.</summary>
    public async Task<string> ReadStoredAsync()
    {
        var state = new GrainState<List<string>>([]);
        await _storage.ReadStateAsync("s", _id, state);
        return TextOf(state.State!);
    }

    Action IOutboxState.Reset()
    {
        var former = _bridge.State;
        _bridge.State = [];
        return () => _bridge.State = former;
    }

    Task IGrainStorage.ReadStateAsync<T>(string name, GrainId id, IGrainState<T> state) =>
        ((IGrainStorage)this).ReadStateAsync(name, id, state, default);

    Task IGrainStorage.WriteStateAsync<T>(string name, GrainId id, IGrainState<T> state) =>
        _storage.WriteStateAsync(name, id, state);

    Task IGrainStorage.ClearStateAsync<T>(string name, GrainId id, IGrainState<T> state) =>
        _storage.ClearStateAsync(name, id, state);

    async Task IGrainStorage.ReadStateAsync<T>(string name, GrainId id, IGrainState<T> state, CancellationToken token)
    {
        IsReading = true;
        try
        {
            await _storage.ReadStateAsync(name, id, state, token);
        }
        finally
        {
            IsReading = false;
        }
    }

    Task IGrainStorage.WriteStateAsync<T>(string name, GrainId id, IGrainState<T> state, CancellationToken token) =>
        _storage.WriteStateAsync(name, id, state, token);

    Task IGrainStorage.ClearStateAsync<T>(string name, GrainId id, IGrainState<T> state, CancellationToken token) =>
        _storage.ClearStateAsync(name, id, state, token);

    private static string TextOf(List<string> items) => string.Concat(items.Select(static item => $"[{item}]"));

    private Task RunAsync(CallKind kind, string item) =>
        kind switch
        {
            CallKind.Write => WriteAsync(item, default),
            CallKind.WriteAndRetry => WriteAndRetryAsync(item),
            CallKind.WriteAndCancel => WriteAndCancelAsync(item),
            CallKind.Clear => _outbox.ClearAsync(_stream, $"{item}={TextOf(_list.State)}"),
            CallKind.Save => _list.WriteStateAsync(),
            CallKind.Read => _list.ReadStateAsync(),
            CallKind.Add or CallKind.AddAndDiscard => AddAsync(item, undoes: kind is CallKind.AddAndDiscard),
            CallKind.AddAndClear => AddAndClearAsync(item),
        };

    private Task WriteAsync(string item, CancellationToken cancellationToken)
    {
        _list.State.Add(item);
        return _outbox.WriteAsync(_stream, item, cancellationToken);
    }

    private async Task WriteAndRetryAsync(string item)
    {
        try
        {
            await WriteAsync(item, default);
        }
        catch (RaftException)
        {
            await _list.ReadStateAsync();
            await WriteAsync(item, default);
        }
    }

    private async Task WriteAndCancelAsync(string item)
    {
        using var cancellation = new CancellationTokenSource();
        var writing = WriteAsync(item, cancellation.Token);

        // The write begins meanwhile, unless another operation is under way.
        await Task.Yield();
        await cancellation.CancelAsync();
        try
        {
            await writing;
        }
        catch (Exception)
        {
            _list.State.Remove(item);
            throw;
        }
    }

    private async Task AddAsync(string item, bool undoes)
    {
        _list.State.Add(item);
        _outbox.Add(_stream, item);
        try
        {
            await _list.WriteStateAsync();
        }
        catch (Exception) when (undoes)
        {
            // Unless calls interleave, Discard also drops the events that earlier calls have left, so their changes go too.
            _list.State = _staged.Interleaves ? [.. _list.State.Except([item])] : [.. _list.State.SkipLast(Count)];
            _outbox.Discard();
            throw;
        }
    }

    private Task AddAndClearAsync(string item)
    {
        _outbox.Add(_stream, $"{item}={TextOf(_list.State)}");
        return _list.ClearStateAsync();
    }
}

/// <summary>A stream that has only its provider's name and an id.</summary>
public class ModelStream : DispatchProxy
{
    protected override object? Invoke(MethodInfo? targetMethod, object?[]? args) =>
        targetMethod!.ReturnType == typeof(string) ? ModelQueues.Name : StreamId.Create("items", "all");
}

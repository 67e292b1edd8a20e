using Orleans.Core;
using Orleans.Raft.Storage.Outbox;
using Orleans.Raft.Storage.Provider;
using Orleans.Storage;
using Orleans.Streams;

namespace Orleans.Raft.ClusterSimulation;

/// <summary>
/// An activation of an account, with the product's provider, outbox and call filter. Its storage operations run one after
/// another. Orleans also merges and skips some, which this model does not.
/// </summary>
internal sealed class SimActivation : IStorage<Account>, IOutboxState
{
    public const string StateName = "account";

    private readonly GrainId _id;
    private readonly IGrainStorage _storage;
    private readonly IGrainContext _context;
    private readonly StagedEvents _staged;
    private readonly GrainState<Account> _state = new(new Account());
    private readonly SemaphoreSlim _calls;
    private Task _lastOperation = Task.CompletedTask;
    private object? _component;
    private Task? _activating;

    public SimActivation(SimSilo silo, GrainId id, bool isReentrant)
    {
        (Silo, _id, _calls) = (silo, id, new SemaphoreSlim(isReentrant ? 100 : 1));
        _storage = silo.Services.GetRequiredKeyedService<IGrainStorage>(SiloServices.Storage);
        _context = StandIn.For<IGrainContext>(
            (method, arguments) =>
                method.Name switch
                {
                    "get_GrainId" => id,
                    nameof(IGrainContext.GetComponent) => _component,
                    nameof(IGrainContext.SetComponent) => _component = arguments[0],
                    _ => throw new NotSupportedException(method.Name),
                }
        );
        _staged = OutboxAttachments.OutboxOf(_storage)!.Attach(_context, StateName);
        (_staged.FindState, _staged.Interleaves) = (() => this, isReentrant);
        Outbox = new GrainOutbox(
            OutboxAttachments.OutboxOf(_storage)!,
            _staged,
            SiloServices.Serializer,
            static () => { }
        );
        Persistent = new OutboxStateWrapper<Account>(this, () => _staged);
    }

    public SimSilo Silo { get; }

    /// <summary>The outbox, as the grain's constructor gets it.</summary>
    public IRaftOutbox Outbox { get; }

    /// <summary>The state, as the grain's constructor gets it.</summary>
    public IPersistentState<Account> Persistent { get; }

    /// <summary>Whether Orleans would have discarded it, because it has failed to activate or has had a conflict.</summary>
    public bool IsDeactivated
    {
        get => field || _activating is { IsFaulted: true };
        private set;
    }

    public Account State
    {
        get => _state.State!;
        set => _state.State = value;
    }

    string? IStorage.Etag => _state.ETag;

    bool IStorage.RecordExists => _state.RecordExists;

    IStorage IOutboxState.Storage => this;

    public static IAsyncStream<T> StreamOf<T>(StreamId id) =>
        StandIn.For<IAsyncStream<T>>((method, _) => method.ReturnType == typeof(string) ? SiloServices.Streams : id);

    /// <summary>Runs code as one call of the grain.</summary>
    public async Task CallAsync(Func<Task> code)
    {
        await (_activating ??= Persistent.ReadStateAsync());
        await _calls.WaitAsync();
        try
        {
            await Silo.Services.GetRequiredService<OutboxCallFilter>().InvokeAsync([_staged], code);
        }
        catch (InconsistentStateException)
        {
            IsDeactivated = true;
            throw;
        }
        finally
        {
            _calls.Release();
        }
    }

    Task IStorage.ReadStateAsync() => InTurnAsync(_storage.ReadStateAsync, default);

    Task IStorage.WriteStateAsync() => InTurnAsync(_storage.WriteStateAsync, default);

    Task IStorage.ClearStateAsync() => InTurnAsync(_storage.ClearStateAsync, default);

    Task IStorage.ReadStateAsync(CancellationToken token) => InTurnAsync(_storage.ReadStateAsync, token);

    Task IStorage.WriteStateAsync(CancellationToken token) => InTurnAsync(_storage.WriteStateAsync, token);

    Task IStorage.ClearStateAsync(CancellationToken token) => InTurnAsync(_storage.ClearStateAsync, token);

    Action IOutboxState.Reset()
    {
        var former = State;
        State = new Account();
        return () => State = former;
    }

    private async Task InTurnAsync(
        Func<string, GrainId, IGrainState<Account>, CancellationToken, Task> operation,
        CancellationToken token
    )
    {
        // The next operation may begin before or after the caller of this one continues.
        var ended = new TaskCompletionSource(
            Silo.Process.Random.OneOf(TaskCreationOptions.None, TaskCreationOptions.RunContinuationsAsynchronously)
        );
        await Interlocked.Exchange(ref _lastOperation, ended.Task);
        try
        {
            Accessor.Current.Value = _context;
            await operation(StateName, _id, _state, token);
        }
        finally
        {
            ended.SetResult();
        }
    }

    internal sealed class Accessor : IGrainContextAccessor
    {
        public static AsyncLocal<IGrainContext> Current { get; } = new();

        public IGrainContext GrainContext => Current.Value!;
    }
}

using System.Collections.Concurrent;
using System.Threading.Channels;
using Microsoft.Extensions.DependencyInjection;
using Orleans.Concurrency;
using Orleans.EventSourcing;
using Orleans.EventSourcing.CustomStorage;
using Orleans.Journaling;
using Orleans.Providers;
using Orleans.Streams;
using Orleans.Streams.Core;
using Orleans.Transactions.Abstractions;
using Xunit;

namespace Orleans.Raft.Journaling.Tests;

/// <summary>A list of numbers. Each kind of state has a grain type, and another one with an outbox.</summary>
public interface ITallyGrain : IGrainWithStringKey
{
    Task AddAsync(int number);

    Task<int[]> ListAsync();
}

public interface IJointTallyGrain : ITallyGrain
{
    /// <summary>Adds a number here and in another grain. A negative one then aborts the transaction.</summary>
    [Transaction(TransactionOption.CreateOrJoin)]
    Task AddJointlyAsync(int number, IJointTallyGrain? other);

    /// <summary>Clears both states in the same way. The number goes to the outbox.</summary>
    [Transaction(TransactionOption.CreateOrJoin)]
    Task ClearJointlyAsync(int number, IJointTallyGrain? other);

    [Transaction(TransactionOption.CreateOrJoin)]
    Task<int> SumJointlyAsync();
}

public interface ISourcedTallyGrain : ITallyGrain
{
    /// <summary>Returns the error that both of its confirmations have thrown.</summary>
    Task<string> AddManyAsync(int count);

    Task<bool> TryAddAsync(int number);

    Task ClearAsync(int number);
}

[GenerateSerializer]
public sealed record Counted(int Number);

[GenerateSerializer]
public sealed class Tally
{
    [Id(0)]
    public List<int> Numbers { get; set; } = [];

    public void Apply(Counted counted) => Numbers.Add(counted.Number);
}

public abstract class PlainTally(IPersistentState<Tally> tally, IRaftOutbox? outbox) : Grain, ITallyGrain
{
    public Task AddAsync(int number)
    {
        tally.State.Numbers.Add(number);
        outbox?.Add(HearingGrain.StreamOf(this), number);
        return tally.WriteStateAsync();
    }

    public Task<int[]> ListAsync() => Task.FromResult(tally.State.Numbers.ToArray());
}

[GrainType("persistent")]
public sealed class PersistentTally([PersistentState("state")] IPersistentState<Tally> tally) : PlainTally(tally, null);

[GrainType("persistent-outbox")]
public sealed class PersistentSender(
    [PersistentState("state")] IPersistentState<Tally> tally,
    [RaftOutbox("state")] IRaftOutbox outbox
) : PlainTally(tally, outbox);

[GrainType("made")]
public sealed class MadeTally(IPersistentStateFactory factory, IGrainContext context)
    : PlainTally(factory.Create<Tally>(context, new PersistentStateAttribute("state")), null);

[GrainType("made-outbox")]
public sealed class MadeSender(
    IPersistentStateFactory factory,
    IGrainContext context,
    [RaftOutbox("state")] IRaftOutbox outbox
) : PlainTally(factory.Create<Tally>(context, new PersistentStateAttribute("state")), outbox);

[GrainType("made-commit")]
public sealed class MadeCommitter(
    IPersistentStateFactory factory,
    IGrainContext context,
    [RaftOutbox("state")] IRaftOutbox outbox
) : PlainTally(factory.Create<Tally>(context, new PersistentStateAttribute("state")), null), ITallyGrain
{
    Task ITallyGrain.AddAsync(int number) => outbox.WriteAsync(HearingGrain.StreamOf(this), number);
}

[GrainType("own")]
public class OwnTally : Grain<Tally>, ITallyGrain
{
    public Task AddAsync(int number)
    {
        State.Numbers.Add(number);
        return StoreAsync(number);
    }

    public Task<int[]> ListAsync() => Task.FromResult(State.Numbers.ToArray());

    protected virtual Task StoreAsync(int number) => WriteStateAsync();
}

[GrainType("own-outbox")]
public sealed class OwnSender([RaftOutbox("state")] IRaftOutbox outbox) : OwnTally
{
    protected override Task StoreAsync(int number) => outbox.WriteAsync(HearingGrain.StreamOf(this), number);
}

[GrainType("transactional"), Reentrant]
public class TransactionalTally([TransactionalState("state", "Default")] ITransactionalState<Tally> tally)
    : Grain,
        IJointTallyGrain
{
    protected virtual IRaftOutbox? Outbox => null;

    public async Task ClearJointlyAsync(int number, IJointTallyGrain? other)
    {
        await (
            other is null && Outbox is not null
                ? Outbox.ClearAsync(HearingGrain.StreamOf(this), number)
                : tally.PerformClear()
        );
        if (other is not null)
        {
            Outbox?.Add(HearingGrain.StreamOf(this), number);
            await other.ClearJointlyAsync(number, null);
            ArgumentOutOfRangeException.ThrowIfNegative(number);
        }
    }

    public Task<int> SumJointlyAsync() => tally.PerformRead(static state => state.Numbers.Sum());

    public Task AddAsync(int number) => TransactAsync(() => AddJointlyAsync(number, null));

    public async Task AddJointlyAsync(int number, IJointTallyGrain? other)
    {
        await tally.PerformUpdate(state => state.Numbers.Add(number));
        Outbox?.Add(HearingGrain.StreamOf(this), number);
        await (other?.AddJointlyAsync(number, null) ?? Task.CompletedTask);
        ArgumentOutOfRangeException.ThrowIfNegative(number);
    }

    public async Task<int[]> ListAsync()
    {
        int[] numbers = [];
        await TransactAsync(async () => numbers = await tally.PerformRead(static state => state.Numbers.ToArray()));
        return numbers;
    }

    private Task TransactAsync(Func<Task> work) =>
        ServiceProvider.GetRequiredService<ITransactionClient>().RunTransaction(TransactionOption.Create, work);
}

[GrainType("transactional-outbox")]
public sealed class TransactionalSender(
    [TransactionalState("state", "Default")] ITransactionalState<Tally> tally,
    [RaftOutbox("state")] IRaftOutbox outbox
) : TransactionalTally(tally)
{
    protected override IRaftOutbox Outbox => outbox;
}

public sealed class GenericSender<T>(
    [TransactionalState("state", "Default")] ITransactionalState<Tally> tally,
    [RaftOutbox("state")] IRaftOutbox outbox
) : TransactionalTally(tally)
{
    protected override IRaftOutbox Outbox => outbox;
}

public sealed class GenericTransactional<T>([TransactionalState("state")] ITransactionalState<Tally> tally)
    : TransactionalTally(tally);

[GrainType("plain-transactional")]
public sealed class PlainTransactional([TransactionalState("state")] ITransactionalState<Tally> tally)
    : TransactionalTally(tally);

/// <summary>Tells the test the name of each call that it gets, once that has run up to its first wait.</summary>
[GrainType("watched")]
public sealed class WatchedTransactional(
    [TransactionalState("state")] ITransactionalState<Tally> tally,
    Channel<string> calls
) : TransactionalTally(tally), IIncomingGrainCallFilter
{
    public Task Invoke(IIncomingGrainCallContext context)
    {
        var call = context.Invoke();
        calls.Writer.TryWrite(context.MethodName);
        return call;
    }
}

[GrainType("unique")]
public sealed class UniqueTransactional([TransactionalState("state")] ITransactionalState<Tally> tally)
    : TransactionalTally(tally);

[GrainType("foreign")]
public sealed class ForeignTransactional([TransactionalState("state", "other")] ITransactionalState<Tally> tally)
    : TransactionalTally(tally);

[GrainType("made-transactional")]
public sealed class MadeTransactional(ITransactionalStateFactory factory)
    : TransactionalTally(factory.Create<Tally>(new(new TransactionalStateAttribute("state", "Default"))));

/// <summary>Its class does not show that its state is transactional.</summary>
[GrainType("hidden-outbox")]
public sealed class HiddenSender(IServiceProvider services, [RaftOutbox("state")] IRaftOutbox outbox)
    : TransactionalTally(
        services
            .GetRequiredService<ITransactionalStateFactory>()
            .Create<Tally>(new(new TransactionalStateAttribute("state", "Default")))
    )
{
    protected override IRaftOutbox Outbox => outbox;
}

public abstract class SourcedTally : JournaledGrain<Tally, Counted>, ITallyGrain
{
    public Task AddAsync(int number)
    {
        RaiseEvent(new Counted(number));
        return ConfirmEvents();
    }

    public async Task<int[]> ListAsync()
    {
        await RefreshNow();
        return [.. State.Numbers];
    }
}

public abstract class SourcedSender(IRaftOutbox outbox) : SourcedTally, ISourcedTallyGrain
{
    Task ITallyGrain.AddAsync(int number)
    {
        RaiseEvent(new Counted(number));
        return outbox.WriteAsync(HearingGrain.StreamOf(this), number);
    }

    public async Task<string> AddManyAsync(int count)
    {
        RaiseEvents(Enumerable.Range(1_000_000, count).Select(static number => new Counted(number)));
        outbox.Add(HearingGrain.StreamOf(this), count);
        var refusal = await Assert.ThrowsAsync<RaftException>(ConfirmEvents);
        Assert.Same(refusal, await Record.ExceptionAsync(ConfirmEvents));
        return refusal.Message;
    }

    public Task<bool> TryAddAsync(int number)
    {
        var isAdded = RaiseConditionalEvent(new Counted(number));
        outbox.Add(HearingGrain.StreamOf(this), number);
        return isAdded;
    }

    public Task ClearAsync(int number) => outbox.ClearAsync(HearingGrain.StreamOf(this), number);
}

[GrainType("view"), LogConsistencyProvider(ProviderName = "StateStorage")]
public sealed class ViewTally : SourcedTally;

[GrainType("view-outbox"), LogConsistencyProvider(ProviderName = "StateStorage")]
public sealed class ViewSender([RaftOutbox("Orleans.Raft.Journaling.Tests.ViewSender")] IRaftOutbox outbox)
    : SourcedSender(outbox);

[GrainType("log"), LogConsistencyProvider(ProviderName = "LogStorage")]
public sealed class LogTally : SourcedTally;

[GrainType("log-outbox"), LogConsistencyProvider(ProviderName = "LogStorage")]
public sealed class LogSender([RaftOutbox("Orleans.Raft.Journaling.Tests.LogSender")] IRaftOutbox outbox)
    : SourcedSender(outbox);

/// <summary>An event-sourced grain whose outbox is for another state.</summary>
[GrainType("mixed-outbox"), LogConsistencyProvider(ProviderName = "StateStorage")]
public sealed class MixedSender(
    [PersistentState("state")] IPersistentState<Tally> tally,
    [RaftOutbox("state")] IRaftOutbox outbox
) : JournaledGrain<Tally, Counted>, ITallyGrain
{
    public Task AddAsync(int number)
    {
        tally.State.Numbers.Add(number);
        return outbox.WriteAsync(HearingGrain.StreamOf(this), number);
    }

    public Task<int[]> ListAsync() => Task.FromResult(tally.State.Numbers.ToArray());
}

[GrainType("durable")]
public class DurableTally([FromKeyedServices("state")] IDurableList<int> numbers) : DurableGrain, ITallyGrain
{
    public async Task AddAsync(int number)
    {
        numbers.Add(number);
        await WriteStateAsync();
    }

    public Task<int[]> ListAsync() => Task.FromResult(numbers.ToArray());
}

[GrainType("durable-outbox")]
public sealed class DurableSender(
    [FromKeyedServices("state")] IDurableList<int> numbers,
    [RaftOutbox("state")] IRaftOutbox outbox
) : DurableTally(numbers)
{
    public IRaftOutbox Outbox => outbox;
}

/// <summary>A persistent state that its grain's class does not show.</summary>
public sealed class SideTally(IGrainContext context, IRaftOutbox outbox)
{
    private readonly IPersistentState<Tally> _tally = context
        .ActivationServices.GetRequiredService<IPersistentStateFactory>()
        .Create<Tally>(context, new PersistentStateAttribute("state"));

    public Task AddAsync(int number)
    {
        _tally.State.Numbers.Add(number);
        outbox.Add(HearingGrain.StreamOf((Grain)context.GrainInstance!), number);
        return _tally.WriteStateAsync();
    }

    public Task<int[]> ListAsync() => Task.FromResult(_tally.State.Numbers.ToArray());
}

[GrainType("beside-view"), LogConsistencyProvider(ProviderName = "StateStorage")]
public sealed class BesideView(IGrainContext context, [RaftOutbox("state")] IRaftOutbox outbox)
    : SourcedTally,
        ITallyGrain
{
    private readonly SideTally _side = new(context, outbox);

    Task ITallyGrain.AddAsync(int number) => _side.AddAsync(number);

    Task<int[]> ITallyGrain.ListAsync() => _side.ListAsync();
}

[GrainType("beside-durable")]
public sealed class BesideDurable(
    [FromKeyedServices("list")] IDurableList<int> numbers,
    IGrainContext context,
    [RaftOutbox("state")] IRaftOutbox outbox
) : DurableTally(numbers), ITallyGrain
{
    private readonly SideTally _side = new(context, outbox);

    Task ITallyGrain.AddAsync(int number) => _side.AddAsync(number);

    Task<int[]> ITallyGrain.ListAsync() => _side.ListAsync();
}

[GrainType("beside-transactional")]
public sealed class BesideTransactional(
    ITransactionalStateFactory factory,
    IGrainContext context,
    [RaftOutbox("state")] IRaftOutbox outbox
) : Grain, ITallyGrain
{
    private readonly SideTally _side = new(context, outbox);

    public ITransactionalStateFactory Factory => factory;

    Task ITallyGrain.AddAsync(int number) => _side.AddAsync(number);

    Task<int[]> ITallyGrain.ListAsync() => _side.ListAsync();
}

/// <summary>Its outbox names no state of the grain.</summary>
[GrainType("misnamed-outbox"), LogConsistencyProvider(ProviderName = "LogStorage")]
public sealed class MisnamedSender([RaftOutbox("state")] IRaftOutbox outbox) : SourcedTally, ITallyGrain
{
    Task ITallyGrain.AddAsync(int number)
    {
        outbox.Add(HearingGrain.StreamOf(this), number);
        return AddAsync(number);
    }
}

[GrainType("custom-outbox")]
public sealed class CustomSender([RaftOutbox("Orleans.Raft.Journaling.Tests.CustomSender")] IRaftOutbox outbox)
    : SourcedTally,
        ICustomStorageInterface<Tally, Counted>
{
    public IRaftOutbox Outbox => outbox;

    public Task<KeyValuePair<int, Tally>> ReadStateFromStorage() =>
        Task.FromResult(KeyValuePair.Create(0, new Tally()));

    public Task<bool> ApplyUpdatesToStorage(IReadOnlyList<Counted> updates, int expectedVersion) =>
        Task.FromResult(true);

    public Task ClearStoredState() => Task.CompletedTask;
}

/// <summary>Collects the events of the outboxes and of the change feed.</summary>
[ImplicitStreamSubscription("tallies")]
public sealed class HearingGrain(ConcurrentQueue<object> heard)
    : Grain,
        IGrainWithStringKey,
        IStreamSubscriptionObserver
{
    public static StreamId Stream => StreamId.Create("tallies", "all");

    public static IAsyncStream<int> StreamOf(Grain sender) => sender.GetStreamProvider("events").GetStream<int>(Stream);

    public Task OnSubscribed(IStreamSubscriptionHandleFactory handleFactory) =>
        handleFactory.Create<object>().ResumeAsync(OnNextAsync);

    private Task OnNextAsync(object item, StreamSequenceToken? token)
    {
        heard.Enqueue(item);
        return Task.CompletedTask;
    }
}

using Microsoft.Extensions.DependencyInjection;
using Orleans.Concurrency;
using Orleans.Storage;
using Xunit;

namespace Orleans.Raft.Testing.Tests;

/// <summary>What docs/safety/states.md#failed-changes promises, with default options.</summary>
[Collection(nameof(SharedCluster))]
public sealed class FailedWriteTests(SharedCluster shared)
{
    private readonly RaftTestCluster _test = shared.Test;

    [Theory]
    [InlineData(typeof(TillGrain), RaftWriteFault.Unavailable)]
    [InlineData(typeof(TillGrain), RaftWriteFault.UnknownLost)]
    [InlineData(typeof(ReentrantTillGrain), RaftWriteFault.Busy)]
    [InlineData(typeof(WorkerTillGrain), RaftWriteFault.Busy)]
    [InlineData(typeof(DecoratedTillGrain), RaftWriteFault.Busy)]
    [InlineData(typeof(DecoratedWorkerTillGrain), RaftWriteFault.Busy)]
    [InlineData(typeof(CopyingTillGrain), RaftWriteFault.Busy)]
    public async Task A_deposit_that_is_repeated_after_a_failed_write_counts_once(Type kind, RaftWriteFault fault)
    {
        var till = Fail(kind, fault);
        await Assert.ThrowsAnyAsync<OrleansException>(till.DepositAsync);
        await till.DepositAsync();
        Assert.Equal((1, 1), await till.CountAsync());
        Assert.Equal(1, await StoredAsync(till));
    }

    [Theory]
    [InlineData(typeof(TillGrain), RaftWriteFault.Busy)]
    [InlineData(typeof(TillGrain), RaftWriteFault.UnknownApplied)]
    [InlineData(typeof(TillGrain), RaftWriteFault.UnknownLost)]
    [InlineData(typeof(ReentrantTillGrain), RaftWriteFault.Unavailable)]
    [InlineData(typeof(WorkerTillGrain), RaftWriteFault.Busy)]
    [InlineData(typeof(DecoratedTillGrain), RaftWriteFault.UnknownApplied)]
    [InlineData(typeof(CopyingTillGrain), RaftWriteFault.Busy)]
    public async Task A_call_may_repeat_its_own_write(Type kind, RaftWriteFault fault)
    {
        var till = Fail(kind, fault);
        var activation = await till.InsistAsync();
        Assert.Equal(1, await StoredAsync(till));
        Assert.Equal(kind != typeof(ReentrantTillGrain), activation == await till.InsistAsync());
        Assert.Equal(2, await StoredAsync(till));
    }

    [Theory]
    [InlineData(typeof(RetryingTillGrain))]
    [InlineData(typeof(SavingTillGrain))]
    public async Task A_filter_that_invokes_the_method_again_does_not_store_the_change_twice(Type kind)
    {
        var till = Fail(kind, RaftWriteFault.Busy);
        await Assert.ThrowsAsync<InconsistentStateException>(till.DepositAsync);
        await till.DepositAsync();
        Assert.Equal(1, await StoredAsync(till));
    }

    [Fact]
    public async Task A_filter_may_repeat_its_own_write()
    {
        var till = Fail(typeof(InsistingTillGrain), RaftWriteFault.Busy);
        await till.DepositAsync();
        Assert.Equal(1, await StoredAsync(till));
    }

    [Fact]
    public async Task An_activation_may_repeat_its_own_write()
    {
        var till = Fail(typeof(EagerTillGrain), RaftWriteFault.Busy);
        Assert.Equal((1, 1), await till.CountAsync());
        Assert.Equal(1, await StoredAsync(till));
    }

    [Theory]
    [InlineData(typeof(CatchingTillGrain), RaftWriteFault.Busy)]
    [InlineData(typeof(CatchingTillGrain), RaftWriteFault.UnknownLost)]
    [InlineData(typeof(ReentrantCatchingTillGrain), RaftWriteFault.Busy)]
    [InlineData(typeof(DecoratedCatchingTillGrain), RaftWriteFault.Busy)]
    public async Task An_activation_that_catches_its_failed_write_serves_the_stored_state(
        Type kind,
        RaftWriteFault fault
    )
    {
        var till = Fail(kind, fault);
        var counts = await Task.WhenAll(till.CountAsync(), till.CountAsync());
        Assert.All(counts, count => Assert.Equal((0, 0), count));
        await till.DepositAsync();
        Assert.Equal(1, await StoredAsync(till));
    }

    [Fact]
    public async Task An_activation_whose_state_cannot_be_read_again_admits_no_call()
    {
        var till = Fail(typeof(CopyingCatchingTillGrain), RaftWriteFault.Busy);
        await Assert.ThrowsAsync<RaftUnavailableException>(till.CountAsync);
        Assert.Equal((1, 0), await till.CountAsync());
    }

    [Theory]
    [InlineData(RaftWriteFault.Conflict, typeof(InconsistentStateException))]
    [InlineData(RaftWriteFault.Busy, typeof(RaftBusyException))]
    public async Task A_write_that_fails_in_an_enumeration_leaves_no_change(RaftWriteFault fault, Type error)
    {
        var till = Fail(typeof(TillGrain), fault);
        await Assert.ThrowsAsync(error, async () => await till.DepositTwiceAsync(insists: false).ToListAsync());
        Assert.Equal((0, 0), await till.CountAsync());
        Assert.Equal(0, await StoredAsync(till));
    }

    [Fact]
    public async Task An_enumeration_may_repeat_its_own_write()
    {
        var till = Fail(typeof(TillGrain), RaftWriteFault.Busy);
        Assert.Equal([0, 1, 2], await till.DepositTwiceAsync(insists: true).ToListAsync());
        Assert.Equal(2, await StoredAsync(till));
    }

    [Fact]
    public async Task A_write_that_fails_in_a_timer_leaves_no_change()
    {
        var till = Fail(typeof(TickingTillGrain), RaftWriteFault.Busy);
        var gate = new Gate();
        await till.DepositByTimerAsync(gate);
        await gate.Reached.Task.WaitAsync(Gate.Limit);
        Assert.Equal((0, 0), await till.CountAsync());
        Assert.Equal(0, await StoredAsync(till));
        Assert.Contains(shared.Warnings, line =>
            line.Contains($"{till.GetGrainId()} discards", StringComparison.Ordinal)
        );
    }

    [Fact]
    public async Task A_running_call_does_not_store_the_change_of_another_that_has_failed()
    {
        var till = Fail(typeof(ReentrantTillGrain), RaftWriteFault.Busy);
        var gate = new Gate();
        var waiting = till.DepositAfterAsync(gate);
        await gate.Reached.Task.WaitAsync(Gate.Limit);
        await Assert.ThrowsAsync<RaftBusyException>(till.DepositAsync);
        gate.Opened.SetResult();
        await Assert.ThrowsAsync<InconsistentStateException>(() => waiting);
        Assert.Equal((0, 0), await till.CountAsync());
        Assert.Equal(0, await StoredAsync(till));
    }

    [Fact]
    public async Task A_write_that_has_failed_while_another_call_was_running_is_not_repeated()
    {
        var till = Fail(typeof(ReentrantTillGrain), RaftWriteFault.Busy);
        var gate = new Gate();
        var waiting = till.DepositAfterAsync(gate);
        await gate.Reached.Task.WaitAsync(Gate.Limit);
        await Assert.ThrowsAsync<InconsistentStateException>(till.InsistAsync);
        gate.Opened.SetResult();
        await Assert.ThrowsAsync<InconsistentStateException>(() => waiting);
        Assert.Equal(0, await StoredAsync(till));
    }

    [Fact]
    public async Task A_call_that_begins_before_the_failed_one_has_ended_does_not_see_its_change()
    {
        var till = Fail(typeof(TillGrain), RaftWriteFault.Busy);
        await Assert.ThrowsAsync<RaftUnavailableException>(till.DepositAndCallBackAsync);
        Assert.Equal((0, 0), await till.CountAsync());
    }

    private ITillGrain Fail(Type kind, RaftWriteFault fault)
    {
        var till = _test.Client.GetGrain<ITillGrain>($"{Guid.NewGuid()}", kind.FullName);
        _test.Faults.FailNextWrite(till, fault);
        return till;
    }

    private async Task<int> StoredAsync(ITillGrain till) =>
        (
            await _test
                .Services.GetRequiredKeyedService<IRaftStorageCatalog>("raft")
                .ReadAsync(till.GetGrainId(), "till", RaftReadOptions.Linearizable, default)
        )
            ?.GetState<Basket>()
            ?.Items.Count
        ?? 0;
}

/// <summary>Shared by a test and its grain, which run in one process.</summary>
[GenerateSerializer]
[Immutable]
public sealed class Gate
{
    public static readonly TimeSpan Limit = TimeSpan.FromSeconds(30);

    private static readonly System.Collections.Concurrent.ConcurrentDictionary<
        (Guid, string),
        TaskCompletionSource
    > Signals = [];

    [Id(0)]
    public Guid Id { get; init; } = Guid.NewGuid();

    public TaskCompletionSource Reached => SignalOf(nameof(Reached));

    public TaskCompletionSource Opened => SignalOf(nameof(Opened));

    private TaskCompletionSource SignalOf(string name) =>
        Signals.GetOrAdd((Id, name), static _ => new(TaskCreationOptions.RunContinuationsAsynchronously));
}

public interface ITillGrain : IGrainWithStringKey
{
    Task DepositAsync();

    /// <summary>Repeats a failed write once. Returns the id of the activation.</summary>
    Task<Guid> InsistAsync();

    IAsyncEnumerable<int> DepositTwiceAsync(bool insists);

    Task DepositByTimerAsync(Gate done);

    Task DepositAfterAsync(Gate gate);

    Task DepositAndCallBackAsync();

    /// <summary>The deposits in the state, and those that a field has counted.</summary>
    Task<(int, int)> CountAsync();
}

/// <summary>Tries on deactivation to store a change that was reported as not applied.</summary>
public abstract class TillBase(IPersistentState<Basket> till) : Grain, ITillGrain
{
    private readonly Guid _activation = Guid.NewGuid();
    private int _count;
    private bool _isRefused;

    public override Task OnActivateAsync(CancellationToken cancellationToken) =>
        Task.FromResult(_count = till.State.Items.Count);

    public override Task OnDeactivateAsync(DeactivationReason reason, CancellationToken cancellationToken) =>
        _isRefused ? till.WriteStateAsync(cancellationToken) : Task.CompletedTask;

    public virtual async Task DepositAsync()
    {
        till.State.Items.Add($"{++_count}");
        try
        {
            await till.WriteStateAsync();
        }
        catch (RaftException)
        {
            _isRefused = true;
            throw;
        }
    }

    public async Task<Guid> InsistAsync()
    {
        try
        {
            await DepositAsync();
        }
        catch (OrleansException)
        {
            await till.WriteStateAsync();
            _isRefused = false;
        }

        return _activation;
    }

    public async IAsyncEnumerable<int> DepositTwiceAsync(bool insists)
    {
        yield return _count;
        for (var deposit = 0; deposit < 2; deposit++)
        {
            await (insists ? InsistAsync() : DepositAsync());
            yield return _count;
        }
    }

    public Task DepositByTimerAsync(Gate done) =>
        Task.FromResult(
            this.RegisterGrainTimer(
                () => DepositAsync().ContinueWith(_ => done.Reached.SetResult(), TaskScheduler.Current),
                TimeSpan.Zero,
                Timeout.InfiniteTimeSpan
            )
        );

    public async Task DepositAfterAsync(Gate gate)
    {
        gate.Reached.SetResult();
        await gate.Opened.Task.WaitAsync(Gate.Limit);
        await DepositAsync();
    }

    public async Task DepositAndCallBackAsync()
    {
        try
        {
            await DepositAsync();
        }
        catch (RaftBusyException)
        {
            using var scope = RequestContext.AllowCallChainReentrancy();
            await this.AsReference<ITillGrain>().CountAsync();
        }
    }

    public Task<(int, int)> CountAsync() => Task.FromResult((till.State.Items.Count, _count));
}

public sealed class TillGrain([PersistentState("till", "raft")] IPersistentState<Basket> till) : TillBase(till);

[Reentrant]
public sealed class ReentrantTillGrain([PersistentState("till", "raft")] IPersistentState<Basket> till)
    : TillBase(till);

[StatelessWorker(1)]
public sealed class WorkerTillGrain([PersistentState("till", "raft")] IPersistentState<Basket> till) : TillBase(till);

/// <summary>Has a type of its own, because the log summarizes by type.</summary>
public sealed class TickingTillGrain([PersistentState("till", "raft")] IPersistentState<Basket> till) : TillBase(till);

public sealed class DecoratedTillGrain([PersistentState("till", "decorated")] IPersistentState<Basket> till)
    : TillBase(till);

[StatelessWorker(1)]
public sealed class DecoratedWorkerTillGrain([PersistentState("till", "decorated")] IPersistentState<Basket> till)
    : TillBase(till);

public sealed class CopyingTillGrain([PersistentState("till", "copying")] IPersistentState<Basket> till)
    : TillBase(till);

/// <summary>Writes as a best effort when it is activated.</summary>
public abstract class CatchingTillBase : TillBase
{
    private readonly IPersistentState<Basket> _till;

    protected CatchingTillBase(IPersistentState<Basket> till)
        : base(till) => _till = till;

    public override async Task OnActivateAsync(CancellationToken cancellationToken)
    {
        _till.State.Items.Add("float");
        await _till
            .WriteStateAsync(cancellationToken)
            .ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing | ConfigureAwaitOptions.ContinueOnCapturedContext);
    }
}

public sealed class CatchingTillGrain([PersistentState("till", "raft")] IPersistentState<Basket> till)
    : CatchingTillBase(till);

[Reentrant]
public sealed class ReentrantCatchingTillGrain([PersistentState("till", "raft")] IPersistentState<Basket> till)
    : CatchingTillBase(till);

public sealed class DecoratedCatchingTillGrain([PersistentState("till", "decorated")] IPersistentState<Basket> till)
    : CatchingTillBase(till);

public sealed class CopyingCatchingTillGrain([PersistentState("till", "copying")] IPersistentState<Basket> till)
    : CatchingTillBase(till);

public sealed class EagerTillGrain([PersistentState("till", "raft")] IPersistentState<Basket> till) : TillBase(till)
{
    public override Task OnActivateAsync(CancellationToken cancellationToken) => InsistAsync();
}

public sealed class RetryingTillGrain([PersistentState("till", "raft")] IPersistentState<Basket> till)
    : TillBase(till),
        IIncomingGrainCallFilter
{
    public async Task Invoke(IIncomingGrainCallContext context)
    {
        try
        {
            await context.Invoke();
        }
        catch (RaftBusyException)
        {
            await context.Invoke();
        }
    }
}

/// <summary>Writes in its filter, and after a failure begins again with the method.</summary>
public class SavingTillGrain : TillBase, IIncomingGrainCallFilter
{
    private readonly IPersistentState<Basket> _till;

    public SavingTillGrain([PersistentState("till", "raft")] IPersistentState<Basket> till)
        : base(till) => _till = till;

    public override Task DepositAsync()
    {
        _till.State.Items.Add("coin");
        return Task.CompletedTask;
    }

    public async Task Invoke(IIncomingGrainCallContext context)
    {
        await context.Invoke();
        try
        {
            await _till.WriteStateAsync();
        }
        catch (RaftBusyException)
        {
            await BeforeRepeatAsync(context);
            await _till.WriteStateAsync();
        }
    }

    protected virtual Task BeforeRepeatAsync(IIncomingGrainCallContext context) => context.Invoke();
}

/// <summary>Writes in its filter, and after a failure repeats only that write.</summary>
public sealed class InsistingTillGrain([PersistentState("till", "raft")] IPersistentState<Basket> till)
    : SavingTillGrain(till)
{
    protected override Task BeforeRepeatAsync(IIncomingGrainCallContext context) => Task.CompletedTask;
}

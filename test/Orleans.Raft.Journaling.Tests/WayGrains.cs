using System.Security.Cryptography;
using Microsoft.Extensions.DependencyInjection;
using Orleans.Concurrency;
using Orleans.EventSourcing;
using Orleans.Providers;
using Orleans.Transactions.Abstractions;

namespace Orleans.Raft.Journaling.Tests;

/// <summary>A counter. <see cref="WayTests"/> has a class for each kind of state with each kind of key.</summary>
public interface ICellGrain : IGrain
{
    /// <summary>Adds 1. A transactional grain adds it to another one too, and manages that transaction.</summary>
    Task AddAsync(GrainId twin);

    /// <summary>Answers from memory, as far as its kind allows.</summary>
    Task<long> GetAsync();
}

public interface IJoiningCellGrain : IGrain
{
    [Transaction(TransactionOption.Join)]
    Task JoinAsync();
}

/// <summary>The state, and also the event that replaces it.</summary>
[GenerateSerializer]
public sealed class Amount
{
    [Id(0)]
    public long Total { get; set; }

    [Id(1)]
    public string? Padding { get; set; }
}

public abstract class PersistentCell(IPersistentState<Amount> state, int padding = 0) : Grain, ICellGrain
{
    public Task AddAsync(GrainId twin)
    {
        state.State.Total++;
        state.State.Padding ??= RandomNumberGenerator.GetHexString(padding);
        return state.WriteStateAsync();
    }

    public Task<long> GetAsync() => Task.FromResult(state.State.Total);
}

public abstract class MadeCell(IGrainContext context)
    : PersistentCell(
        context
            .ActivationServices.GetRequiredService<IPersistentStateFactory>()
            .Create<Amount>(context, new PersistentStateAttribute("state"))
    );

public abstract class LargeCell(IPersistentState<Amount> state) : PersistentCell(state, padding: 40_000);

[Reentrant]
public abstract class TransactionalCell(ITransactionalState<Amount> state) : Grain, ICellGrain, IJoiningCellGrain
{
    private ITransactionClient Transactions => ServiceProvider.GetRequiredService<ITransactionClient>();

    public Task AddAsync(GrainId twin) => Transactions.RunTransaction(TransactionOption.Create, async () =>
        {
            await JoinAsync();
            await GrainFactory.GetGrain<IJoiningCellGrain>(twin).JoinAsync();
        });

    public Task JoinAsync() => state.PerformUpdate(static amount => amount.Total++);

    public async Task<long> GetAsync()
    {
        var total = 0L;
        await Transactions.RunTransaction(TransactionOption.Create, async () =>
            total = await state.PerformRead(static amount => amount.Total)
        );
        return total;
    }
}

public abstract class SourcedCell : JournaledGrain<Amount, Amount>, ICellGrain
{
    public Task AddAsync(GrainId twin)
    {
        RaiseEvent(new Amount { Total = TentativeState.Total + 1 });
        return ConfirmEvents();
    }

    public Task<long> GetAsync() => Task.FromResult(State.Total);

    protected override void TransitionState(Amount state, Amount @event) => state.Total = @event.Total;
}

[LogConsistencyProvider(ProviderName = "StateStorage")]
public abstract class ViewCell : SourcedCell;

[LogConsistencyProvider(ProviderName = "LogStorage")]
public abstract class LogCell : SourcedCell;

public sealed class PersistentTextCell([PersistentState("state")] IPersistentState<Amount> state)
    : PersistentCell(state),
        IGrainWithStringKey;

public sealed class PersistentIntegerCell([PersistentState("state")] IPersistentState<Amount> state)
    : PersistentCell(state),
        IGrainWithIntegerKey;

public sealed class PersistentGuidCell([PersistentState("state")] IPersistentState<Amount> state)
    : PersistentCell(state),
        IGrainWithGuidKey;

public sealed class PersistentCompoundCell([PersistentState("state")] IPersistentState<Amount> state)
    : PersistentCell(state),
        IGrainWithIntegerCompoundKey;

public sealed class MadeTextCell(IGrainContext context) : MadeCell(context), IGrainWithStringKey;

public sealed class MadeIntegerCell(IGrainContext context) : MadeCell(context), IGrainWithIntegerKey;

public sealed class MadeGuidCell(IGrainContext context) : MadeCell(context), IGrainWithGuidKey;

public sealed class MadeCompoundCell(IGrainContext context) : MadeCell(context), IGrainWithIntegerCompoundKey;

public sealed class GenericTextCell<T>([TransactionalState("state")] ITransactionalState<Amount> state)
    : TransactionalCell(state),
        IGrainWithStringKey;

public sealed class GenericIntegerCell<T>([TransactionalState("state")] ITransactionalState<Amount> state)
    : TransactionalCell(state),
        IGrainWithIntegerKey;

public sealed class GenericGuidCell<T>([TransactionalState("state")] ITransactionalState<Amount> state)
    : TransactionalCell(state),
        IGrainWithGuidKey;

public sealed class GenericCompoundCell<T>([TransactionalState("state")] ITransactionalState<Amount> state)
    : TransactionalCell(state),
        IGrainWithIntegerCompoundKey;

public sealed class TransactionalTextCell([TransactionalState("state")] ITransactionalState<Amount> state)
    : TransactionalCell(state),
        IGrainWithStringKey;

public sealed class TransactionalIntegerCell([TransactionalState("state")] ITransactionalState<Amount> state)
    : TransactionalCell(state),
        IGrainWithIntegerKey;

public sealed class TransactionalGuidCell([TransactionalState("state")] ITransactionalState<Amount> state)
    : TransactionalCell(state),
        IGrainWithGuidKey;

public sealed class TransactionalCompoundCell([TransactionalState("state")] ITransactionalState<Amount> state)
    : TransactionalCell(state),
        IGrainWithIntegerCompoundKey;

public sealed class ViewTextCell : ViewCell, IGrainWithStringKey;

public sealed class ViewIntegerCell : ViewCell, IGrainWithIntegerKey;

public sealed class ViewGuidCell : ViewCell, IGrainWithGuidKey;

public sealed class ViewCompoundCell : ViewCell, IGrainWithIntegerCompoundKey;

public sealed class LogTextCell : LogCell, IGrainWithStringKey;

public sealed class LogIntegerCell : LogCell, IGrainWithIntegerKey;

public sealed class LogGuidCell : LogCell, IGrainWithGuidKey;

public sealed class LogCompoundCell : LogCell, IGrainWithIntegerCompoundKey;

public sealed class LargeTextCell([PersistentState("state")] IPersistentState<Amount> state)
    : LargeCell(state),
        IGrainWithStringKey;

public sealed class LargeIntegerCell([PersistentState("state")] IPersistentState<Amount> state)
    : LargeCell(state),
        IGrainWithIntegerKey;

public sealed class LargeGuidCell([PersistentState("state")] IPersistentState<Amount> state)
    : LargeCell(state),
        IGrainWithGuidKey;

public sealed class LargeCompoundCell([PersistentState("state")] IPersistentState<Amount> state)
    : LargeCell(state),
        IGrainWithIntegerCompoundKey;

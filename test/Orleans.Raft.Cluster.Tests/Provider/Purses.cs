using Orleans.EventSourcing;
using Orleans.Providers;
using Orleans.Runtime;
using Orleans.Transactions.Abstractions;

// One class lacks [Id] on purpose.
#pragma warning disable ORLEANS0004

namespace Orleans.Raft.Cluster.Tests.Provider;

// The releases of one grain class. A silo of ReleaseScene has only one of them.
public interface IPurse : IGrainWithIntegerKey
{
    Task<int> ReadAsync();

    Task<int> PayInAsync(int cents);

    Task ClearAsync();
}

public interface IHasCents
{
    int Cents { get; set; }
}

[GenerateSerializer]
public sealed class PurseClass : IHasCents
{
    [Id(0)]
    public int Cents { get; set; }
}

[GenerateSerializer]
public sealed record PurseRecord : IHasCents
{
    [Id(0)]
    public int Cents { get; set; }
}

public abstract class PurseGrain<TState>(IPersistentState<TState> purse) : Grain, IPurse
    where TState : IHasCents
{
    public Task<int> ReadAsync() => Task.FromResult(purse.State.Cents);

    public async Task<int> PayInAsync(int cents)
    {
        var state = purse.State;
        state.Cents += cents;
        await purse.WriteStateAsync();
        return state.Cents;
    }

    public Task ClearAsync() => purse.ClearStateAsync();
}

public sealed class ClassPurseGrain(
    [PersistentState("purse", ReleaseScene.Provider)] IPersistentState<PurseClass> purse
) : PurseGrain<PurseClass>(purse);

public sealed class RecordPurseGrain(
    [PersistentState("purse", ReleaseScene.Provider)] IPersistentState<PurseRecord> purse
) : PurseGrain<PurseRecord>(purse);

public sealed class UnsampledPurseGrain(IPersistentState<PurseClass> purse) : PurseGrain<PurseClass>(purse);

[GenerateSerializer]
public sealed class NarrowPurse : IHasCents
{
    [Id(0)]
    public short Cents { get; set; }

    int IHasCents.Cents
    {
        get => Cents;
        set => Cents = (short)value;
    }
}

public sealed class NarrowPurseGrain(
    [PersistentState("purse", ReleaseScene.Provider)] IPersistentState<NarrowPurse> purse
) : PurseGrain<NarrowPurse>(purse);

[GenerateSerializer]
public sealed class ForgetfulPurse : IHasCents
{
    [Id(1)]
    public string? Owner { get; set; }

    public int Cents { get; set; }
}

public sealed class ForgetfulPurseGrain(
    [PersistentState("purse", ReleaseScene.Provider)] IPersistentState<ForgetfulPurse> purse
) : PurseGrain<ForgetfulPurse>(purse);

[GenerateSerializer, RaftStateVersion(2)]
public sealed record EuroPurse : IHasCents
{
    [Id(0)]
    public decimal Euros { get; set; }

    int IHasCents.Cents
    {
        get => (int)(Euros * 100);
        set => Euros = value / 100m;
    }
}

public sealed class EuroPurseGrain([PersistentState("purse", ReleaseScene.Provider)] IPersistentState<EuroPurse> purse)
    : PurseGrain<EuroPurse>(purse);

public sealed class PouchGrain([PersistentState("pouch", ReleaseScene.Provider)] IPersistentState<PurseClass> purse)
    : PurseGrain<PurseClass>(purse);

[GrainType("wallet")]
public sealed class WalletPurseGrain(
    [PersistentState("purse", ReleaseScene.Provider)] IPersistentState<PurseClass> purse
) : PurseGrain<PurseClass>(purse);

public sealed class ElsewherePurseGrain(
    [PersistentState("purse", ReleaseScene.OtherProvider)] IPersistentState<PurseClass> purse
) : PurseGrain<PurseClass>(purse);

/// <summary>It keeps the cents in an object of their own.</summary>
[GenerateSerializer]
public sealed class PursePocket<TPocket> : IHasCents
    where TPocket : IHasCents, new()
{
    [Id(0)]
    public TPocket Pocket { get; set; } = new();

    int IHasCents.Cents
    {
        get => Pocket.Cents;
        set => Pocket.Cents = value;
    }
}

/// <summary>It also counts its deposits, and tells that count in place of the millions.</summary>
[GenerateSerializer]
public sealed class CountingPurse : IHasCents
{
    [Id(0)]
    public int Cents { get; set; }

    [Id(1)]
    public int Deposits { get; set; }

    int IHasCents.Cents
    {
        get => Cents + (Deposits * 1_000_000);
        set => (Cents, Deposits) = (value % 1_000_000, Deposits + 1);
    }
}

public sealed class CountingPurseGrain(
    [PersistentState("purse", ReleaseScene.Provider)] IPersistentState<CountingPurse> purse
) : PurseGrain<CountingPurse>(purse);

public sealed class PocketGrain(
    [PersistentState("purse", ReleaseScene.Provider)] IPersistentState<PursePocket<PurseClass>> purse
) : PurseGrain<PursePocket<PurseClass>>(purse);

public sealed class CountingPocketGrain(
    [PersistentState("purse", ReleaseScene.Provider)] IPersistentState<PursePocket<CountingPurse>> purse
) : PurseGrain<PursePocket<CountingPurse>>(purse);

public abstract class JournaledPurse<TState> : JournaledGrain<TState, int[]>, IPurse
    where TState : class, IHasCents, new()
{
    public Task<int> ReadAsync() => Task.FromResult(State.Cents);

    public async Task<int> PayInAsync(int cents)
    {
        RaiseEvent(new[] { cents });
        await ConfirmEvents();
        return State.Cents;
    }

    public Task ClearAsync() => throw new NotSupportedException();

    protected override void TransitionState(TState state, int[] @event) => state.Cents += @event[0];
}

[StorageProvider(ProviderName = ReleaseScene.Provider)]
public sealed class JournaledPurseGrain : JournaledPurse<PurseClass>;

[StorageProvider(ProviderName = ReleaseScene.Provider)]
public sealed class RenamedJournaledPurseGrain : JournaledPurse<PurseClass>;

[StorageProvider(ProviderName = ReleaseScene.Provider)]
[RaftStoredName("Orleans.Raft.Cluster.Tests.Provider.JournaledPurseGrain")]
public sealed class KeptJournaledPurseGrain : JournaledPurse<EuroPurse>;

[StorageProvider(ProviderName = ReleaseScene.Provider)]
[RaftStoredName("Orleans.Raft.Cluster.Tests.Provider.JournaledPurseGrain")]
public sealed class CountingJournaledPurseGrain : JournaledPurse<CountingPurse>;

[Orleans.Concurrency.Reentrant]
public abstract class TransactionalPurse<TState>(ITransactionalState<TState> purse, ITransactionClient transactions)
    : Grain,
        IPurse
    where TState : class, IHasCents, new()
{
    public Task<int> ReadAsync() => RunAsync(cents: null);

    public Task<int> PayInAsync(int cents) => RunAsync(cents);

    public Task ClearAsync() => throw new NotSupportedException();

    private Task<int> ChangeAsync(int? cents) =>
        cents is { } more
            ? purse.PerformUpdate(state => Add(state, more))
            : purse.PerformRead(static state => state.Cents);

    private static int Add(TState state, int cents)
    {
        state.Cents += cents;
        return state.Cents;
    }

    private async Task<int> RunAsync(int? cents)
    {
        var result = 0;
        await transactions.RunTransaction(TransactionOption.Create, async () => result = await ChangeAsync(cents));
        return result;
    }
}

public sealed class TransactionalPurseGrain(
    [TransactionalState("purse", ReleaseScene.Provider)] ITransactionalState<PurseClass> purse,
    ITransactionClient transactions
) : TransactionalPurse<PurseClass>(purse, transactions);

public sealed class CountingTransactionalPurseGrain(
    [TransactionalState("purse", ReleaseScene.Provider)] ITransactionalState<CountingPurse> purse,
    ITransactionClient transactions
) : TransactionalPurse<CountingPurse>(purse, transactions);

public sealed class EuroTransactionalPurseGrain(
    [TransactionalState("purse", ReleaseScene.Provider)] ITransactionalState<EuroPurse> purse,
    ITransactionClient transactions
) : TransactionalPurse<EuroPurse>(purse, transactions);

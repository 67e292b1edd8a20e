using System.Collections.Concurrent;
using Orleans.Concurrency;
using Orleans.Streams;
using Orleans.Streams.Core;
using Orleans.Transactions.Abstractions;

namespace Orleans.Raft.Testing.Tests;

public interface IStockGrain : IGrainWithStringKey;

[ImplicitStreamSubscription("placed")]
public sealed class StockGrain : Grain, IStockGrain, IStreamSubscriptionObserver
{
    public Task OnSubscribed(IStreamSubscriptionHandleFactory handleFactory) =>
        handleFactory
            .Create<string>()
            .ResumeAsync(
                (_, _) => this.GetStreamProvider("events").GetStream<string>("shipped", "all").OnNextAsync("shipped")
            );
}

public interface IBillingGrain : IGrainWithStringKey;

/// <summary>Drops "shipped" if it has not seen "placed".</summary>
[ImplicitStreamSubscription("placed")]
[ImplicitStreamSubscription("shipped")]
public sealed class BillingGrain(ConcurrentQueue<string> heard) : Grain, IBillingGrain, IStreamSubscriptionObserver
{
    public Task OnSubscribed(IStreamSubscriptionHandleFactory handleFactory) =>
        handleFactory
            .Create<string>()
            .ResumeAsync(
                (item, _) =>
                {
                    if (item == "placed" || heard.Contains("placed"))
                    {
                        heard.Enqueue(item);
                    }

                    return Task.CompletedTask;
                }
            );
}

public interface IBuyerGrain : IGrainWithStringKey
{
    /// <summary>Takes a payment that is only in memory for a stored one.</summary>
    Task PayOnceAsync(IBasketGrain wallet);

    /// <summary>Keeps its idempotency key in a field.</summary>
    Task PayWithKeyAsync(IBasketGrain wallet);

    [OneWay]
    Task PayLaterAsync(IBasketGrain wallet);

    Task<bool> IsPaidAsync();
}

[Providers.StorageProvider(ProviderName = "raft")]
public sealed class BuyerGrain : Grain<Basket>, IBuyerGrain
{
    private readonly string _key = $"{Guid.NewGuid()}";

    public async Task PayOnceAsync(IBasketGrain wallet)
    {
        if (State.Items is [])
        {
            State.Items.Add("paid");
            await wallet.AddAsync("a");
            await WriteStateAsync();
        }
    }

    public async Task PayWithKeyAsync(IBasketGrain wallet)
    {
        if (!(await wallet.ListAsync()).Contains(_key))
        {
            await wallet.AddAsync(_key);
        }
    }

    public async Task PayLaterAsync(IBasketGrain wallet)
    {
        // Work that outlasts the story.
        for (var call = 0; call < 1000; call++)
        {
            await wallet.ListAsync();
        }

        await wallet.AddAsync("a");
    }

    public Task<bool> IsPaidAsync() => Task.FromResult(State.Items is not []);
}

[GenerateSerializer]
public sealed class Account
{
    [Id(0)]
    public int Balance { get; set; }

    [Id(1)]
    public List<string> Transfers { get; set; } = [];
}

public interface IAccountGrain : IGrainWithStringKey
{
    /// <summary>Can be repeated if it has an id.</summary>
    [Transaction(TransactionOption.CreateOrJoin)]
    Task TransferAsync(string? id, int amount, IAccountGrain? target);

    [Transaction(TransactionOption.CreateOrJoin)]
    Task<int> GetBalanceAsync();
}

[Reentrant]
public sealed class AccountGrain([TransactionalState("account", "raft")] ITransactionalState<Account> account)
    : Grain,
        IAccountGrain
{
    public async Task TransferAsync(string? id, int amount, IAccountGrain? target)
    {
        await account.PerformUpdate(state =>
        {
            if (id is null || !state.Transfers.Contains(id))
            {
                state.Transfers.Add(id ?? "");
                state.Balance -= amount;
            }
        });
        await (target?.TransferAsync(id, -amount, null) ?? Task.CompletedTask);
    }

    public Task<int> GetBalanceAsync() => account.PerformRead(state => state.Balance);
}

public interface IRequestingGrain : IGrainWithStringKey
{
    Task RequestAsync(string request, bool swallows);

    Task<int> CountRemindersAsync();
}

/// <summary>Stores things outside of a state, and may ignore that this has failed.</summary>
public sealed class RequestingGrain : Grain, IRequestingGrain, IRemindable
{
    public async Task RequestAsync(string request, bool swallows)
    {
        var requesting = request switch
        {
            "register" => this.RegisterOrUpdateReminder("daily", TimeSpan.FromDays(1), TimeSpan.FromDays(1)),
            "unregister" => await this.GetReminder("daily") is { } daily
                ? this.UnregisterReminder(daily)
                : Task.CompletedTask,
            _ => this.GetStreamProvider("events").GetStream<string>("unique", "all").OnNextAsync("a"),
        };
        await (swallows ? Task.WhenAny(requesting) : requesting);
    }

    public async Task<int> CountRemindersAsync() => (await this.GetReminders()).Count;

    public Task ReceiveReminder(string reminderName, TickStatus status) => Task.CompletedTask;
}

using System.Collections.Concurrent;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Logging;
using Orleans.Storage;
using Orleans.Streams;
using Orleans.Streams.Core;
using Orleans.Transactions.Abstractions;
using Xunit;

namespace Orleans.Raft.Testing.Tests;

/// <summary>One silo with all features, which the tests of a collection share.</summary>
public sealed class SharedCluster : IAsyncLifetime
{
    private readonly MistakenSilo _log = new();

    public RaftTestCluster Test { get; private set; } = null!;

    public IEnumerable<string> Warnings => _log.Warnings;

    public static void Configure(ISiloBuilder silo) =>
        silo.AddRaftGrainStorage("raft", options => options.Groups = 4)
            .AddStateStorageBasedLogConsistencyProviderAsDefault()
            .AddRaftStreams("events", options => options.Groups = 2)
            .UseRaftReminderService(options => options.Groups = 1)
            .UseTransactions()
            .Services.AddSingleton<ConcurrentQueue<string>>()
            .AddKeyedSingleton<IGrainStorage>("decorated", (services, _) => new Decorator(services, "raft"))
            .AddKeyedSingleton<IGrainStorage>("copying", (services, _) =>
                new Decorator(services, "raft") { Copies = true }
            );

    public async Task InitializeAsync() =>
        Test = await RaftTestCluster.StartAsync(1, silo =>
            Configure(silo.ConfigureLogging(logging => logging.AddProvider(_log)))
        );

    public Task DisposeAsync() => Test.DisposeAsync().AsTask();
}

[CollectionDefinition(nameof(SharedCluster))]
public sealed class SharedClusterCollection : ICollectionFixture<SharedCluster>;

[GenerateSerializer]
public sealed class Basket
{
    [Id(0)]
    public List<string> Items { get; set; } = [];
}

public interface IBasketGrain : IGrainWithStringKey
{
    Task AddAsync(string item);

    /// <summary>Can be repeated. Stores the item and its event together.</summary>
    Task AnnounceAsync(string item, string streamNamespace);

    Task<string[]> ListAsync();

    Task ListenAsync();

    Task RemindAsync();

    /// <summary>Never answers.</summary>
    Task HangAsync();

    Task<int> CountRemindersAsync();
}

public sealed class BasketGrain(
    [PersistentState("basket", "raft")] IPersistentState<Basket> basket,
    [RaftOutbox("basket", "raft")] IRaftOutbox outbox,
    ConcurrentQueue<string> heard
) : Grain, IBasketGrain, IRemindable
{
    public Task AddAsync(string item)
    {
        basket.State.Items.Add(item);
        return basket.WriteStateAsync();
    }

    public async Task AnnounceAsync(string item, string streamNamespace)
    {
        if (!basket.State.Items.Contains(item))
        {
            basket.State.Items.Add(item);
            await outbox.WriteAsync(this.GetStreamProvider("events").GetStream<string>(streamNamespace, "all"), item);
        }
    }

    public Task<string[]> ListAsync() => Task.FromResult(basket.State.Items.ToArray());

    public Task ListenAsync() =>
        this.GetStreamProvider("events")
            .GetStream<string>("news", "all")
            .SubscribeAsync((item, _) => Task.Run(() => heard.Enqueue(item)));

    public Task HangAsync() =>
        AddAsync("hangs").ContinueWith(_ => new TaskCompletionSource().Task, TaskScheduler.Default).Unwrap();

    public Task RemindAsync() => this.RegisterOrUpdateReminder("daily", TimeSpan.FromDays(1), TimeSpan.FromDays(1));

    public async Task<int> CountRemindersAsync() => (await this.GetReminders()).Count;

    public Task ReceiveReminder(string reminderName, TickStatus status) => AddAsync(reminderName);
}

public interface ITallyGrain : IGrainWithStringKey;

/// <summary>Keeps the events of "sold" as they come, and those of "unique" once each. It rejects "poison".</summary>
[ImplicitStreamSubscription("sold")]
[ImplicitStreamSubscription("unique")]
public sealed class TallyGrain([PersistentState("tally", "raft")] IPersistentState<Basket> tally)
    : Grain,
        ITallyGrain,
        IStreamSubscriptionObserver
{
    public Task OnSubscribed(IStreamSubscriptionHandleFactory handleFactory) =>
        handleFactory
            .Create<string>()
            .ResumeAsync(
                async (item, _) =>
                {
                    ArgumentOutOfRangeException.ThrowIfEqual(item, "poison");
                    await tally.ReadStateAsync();
                    if (handleFactory.StreamId.GetNamespace() == "sold" || !tally.State.Items.Contains(item))
                    {
                        tally.State.Items.Add(item);
                        await tally.WriteStateAsync();
                    }
                }
            );
}

public interface IPlainGrain : IGrainWithStringKey
{
    Task AddAsync(string item);

    /// <summary>Changes the state after its write, so the item is only in memory.</summary>
    Task AddOnceAsync(string item);

    Task<string[]> ListAsync();
}

[Providers.StorageProvider(ProviderName = "raft")]
public sealed class PlainGrain : Grain<Basket>, IPlainGrain
{
    public Task AddAsync(string item)
    {
        State.Items.Add(item);
        return WriteStateAsync();
    }

    public async Task AddOnceAsync(string item)
    {
        await WriteStateAsync();
        State.Items = [.. State.Items.Union([item])];
    }

    public Task<string[]> ListAsync() => Task.FromResult(State.Items.ToArray());
}

public interface IShelfGrain : IGrainWithStringKey
{
    [Transaction(TransactionOption.CreateOrJoin)]
    Task AddAsync(string item, IShelfGrain? also);

    [Transaction(TransactionOption.CreateOrJoin)]
    Task<int> CountAsync();
}

[Concurrency.Reentrant]
public sealed class ShelfGrain([TransactionalState("shelf", "raft")] ITransactionalState<Basket> shelf)
    : Grain,
        IShelfGrain
{
    public async Task AddAsync(string item, IShelfGrain? also)
    {
        await shelf.PerformUpdate(state => state.Items.Add(item));
        await (also?.AddAsync(item, null) ?? Task.CompletedTask);
    }

    public Task<int> CountAsync() => shelf.PerformRead(state => state.Items.Count);
}

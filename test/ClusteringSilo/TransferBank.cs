using System.Diagnostics.CodeAnalysis;
using System.Globalization;
using System.Reflection;
using Microsoft.Extensions.DependencyInjection;
using Orleans.Concurrency;
using Orleans.Raft;
using Orleans.Raft.Storage.Engine;
using Orleans.Transactions;
using Orleans.Transactions.Abstractions;

namespace ClusteringSilo;

/// <summary>
/// Accounts that pay each other in transactions, with a receipt for each payment. <c>ID transfer RECEIPT FROM TO</c>
/// pays 1, <c>ID balances - - -</c> reads all accounts in one transaction, <c>ID receipts - - -</c> lists the receipts
/// by their index, and <c>ID stall SECONDS - -</c> lets the disk finish no write for that long.
/// </summary>
public static class TransferBank
{
    public const int Accounts = 5;

    private static readonly RaftIndex<Tab> ByPayer = RaftIndex
        .For<TabGrain, Tab>("tab")
        .On("by-payer", static tab => tab.From);

    private static Task _stall = Task.CompletedTask;

    internal static void AddTo(ISiloBuilder silo) =>
        silo.UseTransactions()
            .AddRaftGrainStorage("tabs", static options =>
            {
                options.Groups = 3;
                options.Indexes.Add(ByPayer);
            })
            .Services.AddSingleton<ILogStoreFactory, StallingStores>();

    internal static async Task<string> AnswerAsync(IServiceProvider services, string[] words)
    {
        var grains = services.GetRequiredService<IGrainFactory>();
        try
        {
            switch (words[1])
            {
                case "transfer":
                    await grains.GetGrain<ITabGrain>(words[2]).TransferAsync(words[3], words[4]);
                    return "done - -";
                case "balances":
                    return $"done - {string.Join(',', await grains.GetGrain<ITabGrain>("auditor").ReadAllAsync())}";
                case "receipts":
                    var found = await services
                        .GetRequiredKeyedService<IRaftStorageCatalog>("tabs")
                        .Query(ByPayer)
                        .StartsWith("account")
                        .ToAsyncEnumerable()
                        .Select(static one => $"{one.GrainId.Key}:{one.State.From}:{one.State.To}")
                        .ToListAsync();
                    return $"done - {string.Join(',', found)},";
                default:
                    await (
                        _stall = Task.Delay(TimeSpan.FromSeconds(int.Parse(words[2], CultureInfo.InvariantCulture)))
                    );
                    return "done - -";
            }
        }
        catch (Exception exception)
        {
            // The test judges the outcome.
            var outcome = exception is OrleansTransactionAbortedException ? "failed" : "unknown";
            return $"{outcome} - {exception.GetType().Name}";
        }
    }

    private sealed class StallingStores(StorageEngine engine) : ILogStoreFactory
    {
        public async ValueTask<ILogStore> OpenAsync(LogStoreSettings settings, CancellationToken cancellationToken)
        {
            var proxy = DispatchProxy.Create<ILogStore, StallingStore>();
            ((StallingStore)proxy).Inner = await ((ILogStoreFactory)engine).OpenAsync(settings, cancellationToken);
            return proxy;
        }
    }

    [SuppressMessage("Performance", "CA1852", Justification = "The proxy derives from it at run time.")]
    internal class StallingStore : DispatchProxy
    {
        internal ILogStore Inner { get; set; } = null!;

        protected override object? Invoke(MethodInfo? targetMethod, object?[]? args)
        {
            var result = targetMethod!.Invoke(Inner, BindingFlags.DoNotWrapExceptions, null, args, null);
            return targetMethod.Name is nameof(ILogStore.WriteAsync) && !_stall.IsCompleted
                ? new ValueTask(Task.WhenAll(((ValueTask)result!).AsTask(), _stall))
                : result;
        }
    }
}

/// <summary>An account's balance, or a receipt.</summary>
[GenerateSerializer]
public sealed class Tab
{
    [Id(0)]
    public int Balance { get; set; }

    [Id(1)]
    public string? From { get; set; }

    [Id(2)]
    public string? To { get; set; }
}

public interface ITabGrain : IGrainWithStringKey
{
    [Transaction(TransactionOption.Create)]
    Task TransferAsync(string payer, string payee);

    [Transaction(TransactionOption.Create)]
    Task<int[]> ReadAllAsync();

    [Transaction(TransactionOption.Join)]
    Task<int> AddAsync(int amount);
}

[Reentrant]
public sealed class TabGrain([TransactionalState("tab", "tabs")] ITransactionalState<Tab> tab) : Grain, ITabGrain
{
    // The receipt comes last, so it is not the manager, and queries find it prepared.
    public async Task TransferAsync(string payer, string payee)
    {
        foreach (var account in new[] { payer, payee }.Order(StringComparer.Ordinal))
        {
            await GrainFactory.GetGrain<ITabGrain>(account).AddAsync(account == payer ? -1 : 1);
        }

        await tab.PerformUpdate(receipt => (receipt.From, receipt.To) = (payer, payee));
    }

    public async Task<int[]> ReadAllAsync()
    {
        var balances = new int[TransferBank.Accounts];
        for (var account = 0; account < balances.Length; account++)
        {
            balances[account] = await GrainFactory.GetGrain<ITabGrain>($"account{account}").AddAsync(0);
        }

        return balances;
    }

    public Task<int> AddAsync(int amount) =>
        amount == 0 ? tab.PerformRead(static one => one.Balance) : tab.PerformUpdate(one => one.Balance += amount);
}

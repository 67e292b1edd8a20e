using Microsoft.Extensions.DependencyInjection;
using Orleans.Concurrency;
using Orleans.Raft;
using Orleans.Transactions;
using Orleans.Transactions.Abstractions;
using static ReleaseSilo.GoldenSilos;

namespace ReleaseSilo;

/// <summary>
/// Writes golden data with what release 0.7.0 has added, and answers verbs about it. The users <c>ann</c>, <c>bob</c> and
/// <c>gone</c> get unique names, and <c>expected.tsv</c> has the feed's cursor after that. Then <c>cid</c> is added, and
/// <c>gone</c> is erased. Two transactions stay open: 10 for the accounts <c>a</c> and <c>b</c> has committed and is not
/// confirmed, and 10 for <c>c</c> and <c>d</c> is prepared and will never commit.
/// </summary>
internal static class GoldenAccounts
{
    private static readonly RaftIndex<User> ByName = RaftIndex
        .For<UserGrain, User>("user")
        .On("by-name", static user => user.Name)
        .Unique();

    // The messages of the protocol of transactions that do not arrive.
    private static volatile string[] _lost = [];

    public static void Add(ISiloBuilder orleans) =>
        orleans
            .UseTransactions()
            .AddRaftGrainStorage("raft", static options =>
            {
                // The cursor must be valid whenever the data is opened.
                options.ChangeRetention = TimeSpan.FromDays(3650);
                options.Indexes.Add(ByName);
            })
            .AddOutgoingGrainCallFilter(static call =>
                _lost.Contains(call.InterfaceMethod.Name) ? Task.FromException(new TimeoutException()) : call.Invoke()
            );

    public static async Task WriteAsync(string directory)
    {
        var services = (await StartAsync(directory, Add))[0].Services;
        var catalog = services.GetRequiredKeyedService<IRaftStorageCatalog>("raft");
        await FoundedAsync(services);
        await UntilAsync(services, "is-unique", "", "True");
        foreach (var user in new[] { "ann", "bob", "gone" })
        {
            await UntilAsync(services, "name", user, user);
        }

        var (_, cursor) = await PullAsync(catalog, cursor: null);
        await UntilAsync(services, "name", "cid", "cid");
        var erasure = RaftErasure.OfGrain(GrainId.Create("user", "gone"));
        await services.GetRequiredService<IRaftErasures>().EraseAsync(erasure);

        _lost = ["Confirm", "Ping"];
        await PayAsync(services, "a", "b");
        _lost = ["Confirm", "Ping", "Prepared", "Cancel"];
        PayAsync(services, "c", "d").Ignore();
        await UntilAsync(async () =>
            await catalog.ReadAllAsync(RaftReadOptions.Linearizable, default).CountAsync(IsOpen) == 2
        );
        await EndAsync(directory, [$"cursor\t-\t{cursor}"]);
    }

    /// <summary>Answers a verb about a user or an account.</summary>
    public static async Task<string?> AskAsync(IServiceProvider services, string verb, string key, string? text)
    {
        var grains = services.GetRequiredService<IGrainFactory>();
        var catalog = services.GetRequiredKeyedService<IRaftStorageCatalog>("raft");
        switch (verb)
        {
            case "is-unique":
                var indexes = await services.GetRequiredKeyedService<IRaftIndexManagement>("raft").ListAsync();
                return $"{indexes.Any(static one => one.IsUnique)}";
            case "name":
                await grains.GetGrain<IUser>(key).NameAsync(text!);
                return text;
            case "changes":
                return (await PullAsync(catalog, text)).Changes;
            case "import":
                var skipped = 0;
                var users = new[] { (GrainId.Create("user", key), new User { Name = key }) }.ToAsyncEnumerable();
                var options = new RaftImportOptions
                {
                    Mode = RaftImportMode.RestoreCleared,
                    OnSkipped = _ => skipped++,
                };
                await catalog.ImportAsync("user", users, options);
                return skipped == 0 ? "imported" : "skipped";
            case "balance":
                return $"{await grains.GetGrain<IAccount>(key).AddAsync(0)}";
            default:
                throw new ArgumentException($"There is no verb {verb}.", nameof(verb));
        }
    }

    private static bool IsOpen(RaftStateRecord record) =>
        record.StateName == "balance"
        && record.GetState<TransactionalStateRecord<Balance>>() is { } stored
        && stored.PendingStates.Any(one => one.SequenceId > stored.CommittedSequenceId);

    private static Task PayAsync(IServiceProvider services, string first, string second)
    {
        var grains = services.GetRequiredService<IGrainFactory>();
        return services
            .GetRequiredService<ITransactionClient>()
            .RunTransaction(TransactionOption.Create, async () =>
            {
                await grains.GetGrain<IAccount>(first).AddAsync(10);
                await grains.GetGrain<IAccount>(second).AddAsync(10);
            });
    }

    // The users that have changed, each with a minus if it was cleared.
    private static async Task<(string Changes, string Cursor)> PullAsync(IRaftStorageCatalog catalog, string? cursor)
    {
        var changes = new SortedSet<string>(StringComparer.Ordinal);
        RaftChangePage page;
        do
        {
            page = await catalog.ChangesAsync(cursor);
            cursor = page.Cursor;
            if (page.IsReset)
            {
                changes.Add("reset");
            }

            var users = page.Changes.Where(static one => one.StateName == "user");
            changes.UnionWith(users.Select(static one => $"{(one.Record is null ? "-" : "")}{one.GrainId.Key}"));
        } while (page.HasMore);

        return (string.Join(',', changes), cursor);
    }
}

internal interface IUser : IGrainWithStringKey
{
    Task NameAsync(string name);
}

internal interface IAccount : IGrainWithStringKey
{
    [Transaction(TransactionOption.CreateOrJoin)]
    Task<int> AddAsync(int amount);
}

[GenerateSerializer, Alias("user")]
internal sealed class User
{
    [Id(0)]
    public string? Name { get; set; }
}

[GenerateSerializer, Alias("balance")]
internal sealed class Balance
{
    [Id(0)]
    public int Amount { get; set; }
}

[GrainType("user")]
internal sealed class UserGrain([PersistentState("user", "raft")] IPersistentState<User> user) : Grain, IUser
{
    public Task NameAsync(string name)
    {
        user.State.Name = name;
        return user.WriteStateAsync();
    }
}

[GrainType("account"), Reentrant]
internal sealed class AccountGrain([TransactionalState("balance", "raft")] ITransactionalState<Balance> balance)
    : Grain,
        IAccount
{
    public Task<int> AddAsync(int amount) => balance.PerformUpdate(state => state.Amount += amount);
}

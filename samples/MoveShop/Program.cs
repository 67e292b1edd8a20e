// Moves a running shop from another database into Raft, and back.
//
//     dotnet run --project samples/MoveShop -- redis 127.0.0.1:6379
//     dotnet run --project samples/MoveShop -- postgresql "Host=127.0.0.1;Username=postgres"
//     dotnet run --project samples/MoveShop -- blob UseDevelopmentStorage=true
//
// PostgreSQL needs Orleans' tables. A data directory and the first port may follow. If the program is killed during
// the move, run it again, and it continues.

using System.Globalization;
using Azure.Storage.Blobs;
using Microsoft.Extensions.DependencyInjection;
using MoveShop;
using Orleans.Configuration;
using Orleans.Hosting;
using Orleans.Raft;
using Orleans.Storage;
using Samples;
using StackExchange.Redis;

if (args is not [("redis" or "postgresql" or "blob") and var kind, var connection, ..])
{
    await Console.Error.WriteLineAsync("Usage: MoveShop redis|postgresql|blob CONNECTION [DIRECTORY [PORT]]");
    return 2;
}

var port = int.Parse(args.ElementAtOrDefault(3) ?? "11811", CultureInfo.InvariantCulture);
await using var silos = new ThreeSilos(args.ElementAtOrDefault(2) ?? "move-data", port, orleans =>
{
    // The old provider gets a new name, and Raft takes the name that the grains use.
    AddOldStorage(orleans, "old");
    orleans.AddRaftGrainStorage("shop", (RaftGrainStorageOptions options) =>
    {
        options
            .MoveFrom("old")
            .WithState<Rating>("product", "rating")
            // PostgreSQL stores "c1" like "0C1", and a blob has "a/b" for "a\b". The listed forms are the right ones.
            .WithKeys("cart", static key => key);
    });

    // This provider shares the database, and stays there.
    AddOldStorage(orleans, "warehouse");
});
await silos.StartAsync();
var grains = silos[0].GetRequiredService<IGrainFactory>();
var alice = grains.GetGrain<ICartGrain>("alice");
var bob = grains.GetGrain<ICartGrain>("bob");

// An operator would run 'orleans-raft move rehearse', 'start', 'status', 'compare' and 'back'.
var move = silos[0].GetRequiredKeyedService<IRaftMoveManagement>("shop");
if (await move.GetStatusAsync() is { Phase: RaftMovePhase.InOther } before)
{
    // Raft keeps the copies of an earlier run until they are discarded.
    await (before.HasCopies ? move.DiscardAsync() : Task.CompletedTask);
    await FillAsync();
    Show("can be moved", await move.RehearseAsync());
}

var items = await alice.AddAsync("tea");
Console.WriteLine($"Alice begins with {items - 1} items.");
using var closing = new CancellationTokenSource();
var shopping = ShopAsync();
await move.StartAsync();
await bob.CheckOutAsync();
Console.WriteLine("The move has started.");
await Task.Delay(TimeSpan.FromSeconds(3));
while (await move.GetStatusAsync() is { IsSettled: false } status)
{
    Console.WriteLine(
        $"Raft serves, and has {status.Copied} states so far. {status.Problems.FirstOrDefault()?.Reason}"
    );
    await Task.Delay(TimeSpan.FromSeconds(1));
}

Show("are equal in both storages", await move.CompareAsync());
await grains.GetGrain<IProductGrain>(10).RateAsync();
Console.WriteLine($"The listing has missed {(await move.GetStatusAsync()).Unlisted} states that were used.");

// FinishAsync would keep the states in Raft for good.
await move.BackAsync();
await closing.CancelAsync();
await shopping;
Console.WriteLine($"No call has failed, and the old storage lacks {items - await CountAsync(alice)} of Alice's items.");
Console.WriteLine($"Bob's cart, which was emptied in Raft, has {await CountAsync(bob)} items there.");
return 0;

void AddOldStorage(ISiloBuilder orleans, string name)
{
    switch (kind)
    {
        case "redis":
            orleans.AddRedisGrainStorage(name, options =>
                options.ConfigurationOptions = ConfigurationOptions.Parse(connection)
            );
            break;
        case "postgresql":
            orleans.AddAdoNetGrainStorage(name, options =>
            {
                options.Invariant = "Npgsql";
                options.ConnectionString = connection;
            });
            break;
        default:
            var blobs = new BlobServiceClient(connection);
            orleans.AddAzureBlobGrainStorage(name, options =>
            {
                options.BlobServiceClient = blobs;
                options.ContainerName = "shop";
            });
            break;
    }
}

// Most of these grains are not called again, so only the listing finds their states.
async Task FillAsync()
{
    for (var number = 1; number <= 30; number++)
    {
        await grains.GetGrain<ICartGrain>(number % 2 == 0 ? $"team/customer-{number}" : $"c{number}").AddAsync("tea");
        await grains.GetGrain<IProductGrain>(number).SellAsync();
        await grains.GetGrain<IOrderGrain>(Guid.NewGuid()).PlaceAsync($"customer-{number}");
        await grains.GetGrain<IShelfGrain>(1000 + number).RefillAsync();
    }

    await grains.GetGrain<IProductGrain>(10).RateAsync();
    await alice.CheckOutAsync();
    await Task.WhenAll(alice.AddAsync("milk"), bob.AddAsync("milk"));
}

async Task ShopAsync()
{
    while (!closing.IsCancellationRequested)
    {
        await alice.AddAsync("tea");
        if (++items % 25 == 0)
        {
            Console.WriteLine($"Alice has {items} items.");
        }

        await Task.Delay(TimeSpan.FromMilliseconds(20));
    }
}

async Task<int> CountAsync(ICartGrain cart)
{
    var state = new GrainState<Cart>(new());
    await silos[0].GetRequiredKeyedService<IGrainStorage>("old").ReadStateAsync("cart", cart.GetGrainId(), state);
    return state.RecordExists ? state.State!.Items.Count : 0;
}

static void Show(string verdict, RaftMoveReport report)
{
    Console.WriteLine(
        $"{report.States} states {verdict}, {report.Pending} are under way, and {report.Failed} have failed."
    );
    foreach (var problem in report.Problems)
    {
        Console.WriteLine($"  {problem.State}: {problem.Reason}");
    }
}

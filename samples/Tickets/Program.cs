using System.Collections.Concurrent;
using Microsoft.Extensions.DependencyInjection;
using Orleans.Hosting;
using Orleans.Raft;
using Orleans.Streams;
using Orleans.Transactions;
using Samples;
using Tickets;

// Users sign up and race for seats on three silos, one of which restarts meanwhile. Each seat is sold and paid once.
//   dotnet run --project samples/Tickets [-- DATA [FIRST-PORT]]
// Kill it at any moment and start it again: it repeats the same purchases.
const int Seats = 100;
const int Price = 25;
const int Wallet = 10_000;
string[] users = ["ada", "bob", "cleo", "dan"];
var data = args.Length > 0 ? args[0] : "tickets-data";
var port = args.Length > 1 ? int.Parse(args[1]) : 13111;

await using var silos = new ThreeSilos(data, port, silo => silo.UseTransactions()
        .AddRaftStreams("events")
        .AddRaftGrainStorage("raft", options =>
        {
            options.Indexes.Add(UserGrain.ByEmail);
            options.Indexes.Add(OrderGrain.ByUser);
        }));
Console.WriteLine($"Starting three silos on ports from {port}; data in {Path.GetFullPath(data)}.");
await silos.StartAsync();
var client = silos[0].GetRequiredService<IClusterClient>();
var announced = new ConcurrentDictionary<int, bool>();
var subscription = await client
    .GetStreamProvider("events")
    .GetStream<int>("sold", "all")
    .SubscribeAsync((seat, _) => Task.FromResult(announced[seat] = true));

await Task.WhenAll(
    users.Select(user => TryAsync(() => client.GetGrain<IUser>(user).SignUp($"{user}@example.com", Wallet)))
);
var refusal = await TryAsync(() => client.GetGrain<IUser>("eve").SignUp("ADA@example.com", Wallet));
Console.WriteLine($"Eve cannot have Ada's address: {refusal?.Message}");

var sales = Task.WhenAll(users.Select(BuyAllAsync));
await silos.StopAsync(2);
Console.WriteLine("s3 has stopped.");
await silos.StartAsync(2);
await sales;

var sold = new List<int>();
var paid = 0;
foreach (var user in users)
{
    int[] seats = [];
    var cents = 0;
    await TryAsync(async () => seats = await client.GetGrain<IUser>(user).ListSeats());
    await TryAsync(async () => cents = await client.GetGrain<IUser>(user).Pay(0));
    Console.WriteLine($"{user} has {seats.Length} seats, and {cents} cents left.");
    sold.AddRange(seats);
    paid += Wallet - cents;
}

await subscription.UnsubscribeAsync();
Console.WriteLine(
    $"{sold.Count} orders have {sold.Distinct().Count()} seats, for {paid} cents. "
        + $"{announced.Count} sales were announced in this run."
);
return sold.Order().SequenceEqual(Enumerable.Range(0, Seats)) && paid == Seats * Price ? 0 : 1;

async Task BuyAllAsync(string user)
{
    for (var seat = 0; seat < Seats; seat++)
    {
        await TryAsync(() => client.GetGrain<IOrder>($"{user}-{seat}").Buy(user, seat, Price));
    }
}

// Repeats a call until it has succeeded, or the application has refused it. Returns that refusal.
static async Task<Exception?> TryAsync(Func<Task> call)
{
    for (var attempt = 1; ; attempt++)
    {
        try
        {
            await call();
            return null;
        }
        catch (OrleansTransactionAbortedException aborted)
            when (aborted.InnerException is InvalidOperationException or RaftDuplicateValueException)
        {
            return aborted.InnerException;
        }
        catch (Exception exception) when (exception.IsWorthRepeating() && attempt < 20)
        {
            await Task.Delay(Random.Shared.Next(100 * attempt));
        }
    }
}

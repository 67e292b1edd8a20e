using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using Orleans.Configuration;
using Orleans.Hosting;
using Queries;
using Samples;

// Orders that a client finds by customer and date, and carts that expire, on three silos without a database.
//   dotnet run --project samples/Queries [-- DATA [FIRST-PORT]]
var data = args.Length > 0 ? args[0] : "query-data";
var port = args.Length > 1 ? int.Parse(args[1]) : 14411;

await using var silos = new ThreeSilos(data, port, silo => silo.AddRaftGrainStorage("raft", storage =>
    {
        storage.Groups = 4;
        storage.Indexes.Add(ShopIndexes.ByCustomer);
        storage.Indexes.Add(ShopIndexes.ByProduct);
        storage.Indexes.Add(ShopIndexes.OldCarts);
    }));
Console.WriteLine($"Starting {string.Join(", ", ThreeSilos.Names)}; data in {Path.GetFullPath(data)}.");
await silos.StartAsync();

// An ordinary Orleans client, which could be another program.
var builder = Host.CreateEmptyApplicationBuilder(new HostApplicationBuilderSettings());
builder.UseOrleansClient(client =>
    client
        .Configure<ClusterOptions>(cluster =>
        {
            cluster.ClusterId = "sample";
            cluster.ServiceId = "sample";
        })
        .UseRaftClustering(clustering => clustering.Voters["s1"] = $"127.0.0.1:{port + 200}")
);
using var host = builder.Build();
await host.StartAsync();
var grains = host.Services.GetRequiredService<IClusterClient>();

// One order on each day from the first of January.
string[] customers = ["alice", "bob", "carol"];
var january = new DateOnly(2027, 1, 1);
for (var number = 0; number < 60; number++)
{
    string[] products = number % 4 == 0 ? ["tea", "scones"] : ["coffee"];
    await grains
        .GetGrain<IOrder>(number)
        .PlaceAsync(new Order(customers[number % 3], january.AddDays(number), products));
}

var search = grains.GetGrain<IOrderSearch>(0);
Console.WriteLine("Alice's orders in January, the newest first:");
string? token = null;
do
{
    var page = await search.FindAsync("Alice", january, january.AddMonths(1), token);
    Console.WriteLine($"  {string.Join(", ", page.Lines.Select(line => $"#{line.Number} on {line.Order.Placed:O}"))}");
    token = page.NextToken;
} while (token is not null);

Console.WriteLine($"{await search.CountAsync("tea")} orders contain tea.");

var cart = grains.GetGrain<ICart>("alice");
await cart.AddAsync("tea");
Console.WriteLine($"Alice leaves her cart with {string.Join(", ", await cart.LookAndLeaveAsync())}.");

// Reading does not extend the deadline.
using var timer = new PeriodicTimer(TimeSpan.FromSeconds(1));
using var limit = new CancellationTokenSource(TimeSpan.FromMinutes(2));
while (await timer.WaitForNextTickAsync(limit.Token) && await cart.LookAndLeaveAsync() is not [])
{
    Console.WriteLine("The cart is still there.");
}

Console.WriteLine("The cart has expired.");
await host.StopAsync();

using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using Orleans.Configuration;
using Orleans.Hosting;
using Orleans.Raft;
using Queries;
using Samples;

// A back office in a client, which lists and adds up orders, and carts that expire, on three silos without a database.
//   dotnet run --project samples/Queries [-- DATA [FIRST-PORT]]
var data = args.Length > 0 ? args[0] : "query-data";
var port = args.Length > 1 ? int.Parse(args[1]) : 14411;

await using var silos = new ThreeSilos(data, port, silo => silo.AddRaftGrainStorage("raft", Shop.Configure));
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
        .PlaceAsync(new Order(customers[number % 3], january.AddDays(number), products, Total: 5 * products.Length));
}

var office = new BackOffice(grains.GetRaftStateReader("raft"));
Console.WriteLine("Alice's orders in January, the newest first:");
await office.ShowOrdersAsync("Alice", january, number: 1);
await office.ShowOrdersAsync("Alice", january, number: 3);
await office.ShowTotalsAsync("tea");
await office.CopyOrdersAsync();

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

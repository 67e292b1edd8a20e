using Journals;
using Microsoft.Extensions.DependencyInjection;
using Orleans.Hosting;
using Orleans.Journaling.Json;
using Samples;

// A durable dictionary and durable jobs on three silos that need no database. Each run places two orders, and ends before
// the second one is ready. The next run finishes it.
//   dotnet run --project samples/Journals [-- DATA [FIRST-PORT]]
var data = args.Length > 0 ? args[0] : "journal-data";
var port = args.Length > 1 ? int.Parse(args[1]) : 12811;

await using var silos = new ThreeSilos(data, port, silo =>
    silo.AddRaftJournalStorage().UseJsonJournalFormat(BakeryJson.Default).UseRaftDurableJobs()
);
Console.WriteLine($"Starting {string.Join(", ", ThreeSilos.Names)}; data in {Path.GetFullPath(data)}.");
await silos.StartAsync();

var bakery = silos[0].GetRequiredService<IGrainFactory>().GetGrain<IBakery>("corner");
Console.WriteLine($"From earlier runs: {Show(await bakery.GetOrdersAsync())}");
Console.WriteLine($"Order {await bakery.OrderAsync(TimeSpan.FromSeconds(1))} takes a second.");

using var timer = new PeriodicTimer(TimeSpan.FromMilliseconds(250));
while ((await bakery.GetOrdersAsync()).ContainsValue("baking"))
{
    await timer.WaitForNextTickAsync();
}

Console.WriteLine(
    $"Order {await bakery.OrderAsync(TimeSpan.FromSeconds(5))} takes five seconds, and this run ends now."
);
Console.WriteLine($"At the end: {Show(await bakery.GetOrdersAsync())}");

static string Show(Dictionary<int, string> orders) =>
    orders.Count == 0 ? "no orders." : $"{string.Join(", ", orders.Select(order => $"{order.Key} is {order.Value}"))}.";

using System.Diagnostics;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Logging;
using Orders;
using Orleans.Hosting;
using Orleans.Raft;
using Samples;

// Orders whose events feed a read model, on three silos that need no database and no broker. The third silo is a
// process of its own, which is killed on the way.
//   dotnet run --project samples/Orders [-- DATA [FIRST-PORT]]
var data = args.Length > 0 ? args[0] : "order-data";
var port = args.Length > 1 ? int.Parse(args[1]) : 13411;

await using var silos = new ThreeSilos(data, port, silo =>
    silo.AddRaftGrainStorageAsDefault(storage => storage.Groups = 4)
        .AddRaftStreams("events")
        // Orleans reports each call that the kill breaks.
        .ConfigureLogging(logging => logging.SetMinimumLevel(LogLevel.Critical))
);
if (args is [_, _, "third"])
{
    // The input ends when the first process closes it, or ends itself.
    var closed = Task.Run(Console.In.ReadToEnd);
    await await Task.WhenAny(silos.StartAsync(2), closed);
    await closed;
    return 0;
}

Console.WriteLine($"Starting {string.Join(", ", ThreeSilos.Names)}; data in {Path.GetFullPath(data)}.");
using var third = StartThird();
await Task.WhenAll(silos.StartAsync(0), silos.StartAsync(1));

var grains = silos[0].GetRequiredService<IGrainFactory>();
var day = Guid.NewGuid().ToString("N");
var orders = Enumerable.Range(0, 100).Select(number => grains.GetGrain<IOrder>($"{day}/{number}")).ToArray();
await PlaceAsync(orders[..40]);

Console.WriteLine("40 orders are placed. Killing s3 while 60 more are under way, and starting it again.");
var placing = PlaceAsync(orders[40..]);
third.Kill();
await third.WaitForExitAsync();
using var restarted = StartThird();
await placing;

var cents = await Task.WhenAll(orders.Select(order => RetryAsync(order.GetCentsAsync)));
var placed = new Totals(cents.Length, cents.Sum());
var sales = new Totals(0, 0);
Console.WriteLine($"The orders:     {placed}");
using var timer = new PeriodicTimer(TimeSpan.FromMilliseconds(100));
for (var look = 0; look < 1000 && sales != placed; look++)
{
    await timer.WaitForNextTickAsync();
    sales = await RetryAsync(grains.GetGrain<ISales>(day).GetTotalsAsync);
}

Console.WriteLine($"The read model: {sales}");
Console.WriteLine(sales == placed ? "The totals agree." : "The totals differ.");
restarted.StandardInput.Close();
await Task.WhenAll(restarted.WaitForExitAsync(), silos.DisposeAsync().AsTask());
return sales == placed ? 0 : 1;

Process StartThird() =>
    Process.Start(
        new ProcessStartInfo("dotnet", [typeof(Order).Assembly.Location, data, $"{port}", "third"])
        {
            RedirectStandardInput = true,
        }
    )!;

Task PlaceAsync(IOrder[] some) =>
    Parallel.ForEachAsync(some, new ParallelOptions { MaxDegreeOfParallelism = 8 }, async (order, _) =>
    {
        var price = Random.Shared.Next(100, 10_000);
        await RetryAsync(async () =>
        {
            await order.PlaceAsync(day, price);
            return price;
        });
    });

// A call fails if its grain was on the killed silo, or if a group has no leader for too long.
static async Task<T> RetryAsync<T>(Func<Task<T>> call)
{
    using var pause = new PeriodicTimer(TimeSpan.FromMilliseconds(250));
    for (var attempt = 1; ; attempt++)
    {
        try
        {
            return await call();
        }
        catch (Exception exception) when (exception.IsWorthRepeating() && attempt < 400)
        {
            await pause.WaitForNextTickAsync();
        }
    }
}

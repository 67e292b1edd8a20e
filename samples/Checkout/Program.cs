// Pays an order under every fault of its writes. That finds a double charge in one grain, and nothing in the other.
using Checkout;
using Microsoft.Extensions.DependencyInjection;
using Orleans.Raft.Testing;

var payments = new FakePayments();
await using var test = await RaftTestCluster.StartAsync(silos: 1, silo =>
    silo.AddRaftGrainStorage("raft").Services.AddSingleton(payments)
);

await ExploreAsync("The careless order", test.Client.GetGrain<ICarelessOrder>("order-7"));
await ExploreAsync("The careful order", test.Client.GetGrain<ICarefulOrder>("order-7"));

async Task ExploreAsync(string title, IOrder order)
{
    try
    {
        var plans = await test.ExploreAsync(
            arrange: () => Task.Run(payments.Charges.Clear),
            story: () => RaftTestCluster.RetryAsync(() => order.PayAsync(cents: 4200)),
            check: () =>
                payments.Charges.Count == 1
                    ? Task.CompletedTask
                    : throw new InvalidOperationException($"The customer was charged {payments.Charges.Count} times.")
        );
        Console.WriteLine($"{title} has passed {plans.Count} runs:\n  {string.Join("\n  ", plans)}");
    }
    catch (RaftExplorationException failure)
    {
        Console.WriteLine($"{title}: {failure.Message}\n");
    }
}

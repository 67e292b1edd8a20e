using Orleans.Raft.Testing;

namespace Tickets;

public static class PurchaseTest
{
    public static async Task RunAsync()
    {
        await using var test = await RaftTestCluster.StartAsync(silos: 1, silo => silo.UseRaft().AddBoxOffice());
        var wallet = test.Client.GetGrain<IWallet>("ada");
        var seat = test.Client.GetGrain<ISeat>("A1");
        await test.SeedStateAsync(wallet, new Wallet { Cents = 6000 });

        // The seat's next write is stored, but its answer is lost.
        test.Faults.FailNextWrite(seat, RaftWriteFault.UnknownApplied);
        await RaftTestCluster.RetryAsync(() => seat.Buy("ada"));

        var cents = (await test.ReadStateAsync<Wallet>(wallet))?.Cents;
        var owner = (await test.ReadStateAsync<Seat>(seat))?.Owner;
        if (cents != 3500 || owner != "ada")
        {
            throw new InvalidOperationException($"The wallet has {cents} cents, and the owner is '{owner}'.");
        }

        Console.WriteLine("The seat was paid once.");
    }
}

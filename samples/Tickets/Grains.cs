using Orleans.Concurrency;
using Orleans.Transactions.Abstractions;

namespace Tickets;

public interface IWallet : IGrainWithStringKey
{
    [Transaction(TransactionOption.CreateOrJoin)]
    Task<int> Add(int cents);
}

public interface ISeat : IGrainWithStringKey
{
    [Transaction(TransactionOption.Create), UseExclusiveLock]
    Task Buy(string user);
}

[GenerateSerializer]
public sealed class Wallet
{
    [Id(0)]
    public int Cents { get; set; }
}

[GenerateSerializer]
public sealed class Seat
{
    [Id(0)]
    public string? Owner { get; set; }

    [Id(1)]
    public int Cents { get; set; }
}

[Reentrant]
public sealed class WalletGrain([TransactionalState("wallet")] ITransactionalState<Wallet> state) : Grain, IWallet
{
    public Task<int> Add(int cents) =>
        state.PerformUpdate(wallet =>
        {
            if (wallet.Cents + cents < 0)
            {
                throw new InvalidOperationException("The wallet has too little money.");
            }

            wallet.Cents += cents;
            return wallet.Cents;
        });
}

[Reentrant]
public sealed class SeatGrain([TransactionalState("seat")] ITransactionalState<Seat> state) : Grain, ISeat
{
    private const int Price = 2500;

    public async Task Buy(string user)
    {
        var owner = await state.PerformRead(seat => seat.Owner);
        if (owner == user)
        {
            return; // The caller repeats a purchase that has succeeded.
        }

        if (owner is not null)
        {
            throw new InvalidOperationException("The seat is taken.");
        }

        await state.PerformUpdate(seat =>
        {
            seat.Owner = user;
            seat.Cents = Price;
        });
        await GrainFactory.GetGrain<IWallet>(user).Add(-Price);
    }
}

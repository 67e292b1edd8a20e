using Orleans.Raft;
using Orleans.Streams;
using Orleans.Streams.Core;

namespace RigApplication;

// The example of docs/guarantees.md#retrying-a-call.
public interface IWalletGrain : IGrainWithStringKey
{
    Task DepositAsync(Guid id, int cents);

    Task TransferAsync(Guid id, int cents, string payee);

    Task<int> GetCentsAsync();
}

[GenerateSerializer]
public sealed class Wallet
{
    [Id(0)]
    public int Cents { get; set; }

    [Id(1)]
    public RecentCalls Calls { get; set; } = new();

    [Id(2)]
    public StreamSequenceToken? LastCredit { get; set; }
}

[ImplicitStreamSubscription("credits")]
public sealed class WalletGrain(
    [PersistentState("wallet", "raft")] IPersistentState<Wallet> wallet,
    [RaftOutbox("wallet", "raft")] IRaftOutbox outbox
) : Grain, IWalletGrain, IStreamSubscriptionObserver
{
    public async Task DepositAsync(Guid id, int cents)
    {
        if (wallet.State.Calls.TryAdd(id))
        {
            wallet.State.Cents += cents;
            await wallet.WriteStateAsync();
        }
    }

    public async Task TransferAsync(Guid id, int cents, string payee)
    {
        if (wallet.State.Calls.TryAdd(id))
        {
            wallet.State.Cents -= cents;
            await outbox.WriteAsync(this.GetStreamProvider("events").GetStream<int>("credits", payee), cents);
        }
    }

    public Task<int> GetCentsAsync() => Task.FromResult(wallet.State.Cents);

    public Task OnSubscribed(IStreamSubscriptionHandleFactory handleFactory) =>
        handleFactory.Create<int>().ResumeAsync(CreditAsync);

    private async Task CreditAsync(int cents, StreamSequenceToken? token)
    {
        if (wallet.State.LastCredit is null || token!.Newer(wallet.State.LastCredit))
        {
            (wallet.State.Cents, wallet.State.LastCredit) = (wallet.State.Cents + cents, token);
            await wallet.WriteStateAsync();
        }
    }
}

using Orleans.Concurrency;
using Orleans.Hosting;
using Orleans.Streams;
using Orleans.Streams.Core;
using Xunit;
using Xunit.Abstractions;

namespace Orleans.Raft.Streams.Tests;

public interface IAccountGrain : IGrainWithIntegerKey
{
    Task PayAsync(int to, int amount);

    Task<AccountState> GetAsync();
}

[GenerateSerializer]
public sealed class AccountState
{
    [Id(0)]
    public int Paid { get; set; }

    [Id(1)]
    public int Received { get; set; }

    [Id(2)]
    public StreamSequenceToken? Last { get; set; }
}

/// <summary>Pays by an event, and takes a payment for a repeat unless its token is newer than the last one.</summary>
[Reentrant, ImplicitStreamSubscription("bank")]
public sealed class AccountGrain(
    [PersistentState("account", "raft")] IPersistentState<AccountState> account,
    [RaftOutbox("account", "raft")] IRaftOutbox outbox
) : Grain, IAccountGrain, IStreamSubscriptionObserver
{
    public Task OnSubscribed(IStreamSubscriptionHandleFactory handleFactory) =>
        handleFactory.Create<int>().ResumeAsync(ReceiveAsync, account.State.Last);

    public Task PayAsync(int to, int amount)
    {
        var stream = this.GetStreamProvider(StreamSilo.Events).GetStream<int>("bank", to);
        account.State.Paid += amount;
        return outbox.WriteAsync(stream, amount);
    }

    public async Task<AccountState> GetAsync()
    {
        // The write makes sure that the answer is what is stored.
        var copy = new AccountState
        {
            Paid = account.State.Paid,
            Received = account.State.Received,
            Last = account.State.Last,
        };
        await outbox.WriteAsync([]);
        return copy;
    }

    private Task ReceiveAsync(int amount, StreamSequenceToken? token)
    {
        if (account.State.Last is null || token!.Newer(account.State.Last))
        {
            account.State.Received += amount;
            account.State.Last = token;
        }

        return outbox.WriteAsync([]);
    }
}

/// <summary>Accounts that pay each other. In the end they must have received what they have paid.</summary>
internal static class Bank
{
    public const int Accounts = 6;

    public static async Task<StreamSilo> StartAsync(int queues, string? data = null)
    {
        var silo = new StreamSilo
        {
            Data = data,
            Providers = builder =>
                builder
                    .AddRaftGrainStorage("PubSubStore", static options => options.Groups = 1)
                    .AddRaftGrainStorage("raft", static options => options.Groups = 2)
                    .AddRaftStreams(StreamSilo.Events, options => options.Groups = queues),
        };
        await silo.InitializeAsync();
        return silo;
    }

    /// <summary>Makes random payments, whose outcome does not matter.</summary>
    public static async Task RunAsync(IGrainFactory grains, ITestOutputHelper output, CancellationToken ending)
    {
        var seed = Random.Shared.Next();
        output.WriteLine($"seed {seed}");
        var random = new Random(seed);
        using var pace = new PeriodicTimer(Effort.PaceOf(100));
        while (!ending.IsCancellationRequested && await pace.WaitForNextTickAsync(CancellationToken.None))
        {
            var from = grains.GetGrain<IAccountGrain>(random.Next(Accounts));
            var payments = Enumerable
                .Range(0, 3)
                .Select(_ => from.PayAsync(random.Next(Accounts), random.Next(1, 100)));
            var error = await Record.ExceptionAsync(() =>
                Task.WhenAll(payments).WaitAsync(TimeSpan.FromSeconds(3), CancellationToken.None)
            );
            Assert.True(
                error is null or OrleansException or TimeoutException or OperationCanceledException,
                $"{error}"
            );
        }
    }

    public static async Task<AccountState[]> ExpectAllMoneyAsync(IGrainFactory grains)
    {
        AccountState[] all = [];
        await Until.TrueAsync(
            async () =>
                await Record.ExceptionAsync(async () =>
                    all = await Task.WhenAll(
                        Enumerable.Range(0, Accounts).Select(key => grains.GetGrain<IAccountGrain>(key).GetAsync())
                    )
                )
                    is null
                && all.Sum(static one => one.Paid - one.Received) == 0,
            () => $"{all.Sum(static one => one.Paid)} were paid, and {all.Sum(static one => one.Received)} received."
        );
        Assert.Contains(all, static one => one.Paid > 0);
        return all;
    }
}

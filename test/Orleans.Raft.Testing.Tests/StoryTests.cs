using System.Collections.Concurrent;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Options;
using Orleans.Configuration;
using Orleans.Streams;
using Xunit;

namespace Orleans.Raft.Testing.Tests;

/// <summary>Explorations of stories with several grains.</summary>
[Collection(nameof(SharedCluster))]
public sealed class StoryTests(SharedCluster shared)
{
    private readonly RaftTestCluster _test = shared.Test;

    private IBuyerGrain Buyer => _test.Client.GetGrain<IBuyerGrain>("b");

    private IBasketGrain Wallet => _test.Client.GetGrain<IBasketGrain>("w");

    private IAccountGrain Payer => _test.Client.GetGrain<IAccountGrain>("payer");

    private IAccountGrain Payee => _test.Client.GetGrain<IAccountGrain>("payee");

    [Fact]
    public async Task A_handler_that_relies_on_the_order_of_two_streams_is_found()
    {
        var heard = _test.Services.GetRequiredService<ConcurrentQueue<string>>();
        var found = await Assert.ThrowsAsync<RaftExplorationException>(() =>
            _test.ReplayAsync(
                "billing/all delivery 1: Held",
                () => _test.Client.GetStreamProvider("events").GetStream<string>("placed", "all").OnNextAsync("placed"),
                () => Task.Run(() => Assert.Contains("shipped", heard)),
                () => Task.Run(heard.Clear)
            )
        );
        heard.Clear();
        Assert.IsType<Xunit.Sdk.ContainsException>(found.InnerException);
    }

    [Fact]
    public async Task A_change_that_a_caller_of_the_faulted_grain_has_not_stored_is_found()
    {
        var found = await Assert.ThrowsAsync<RaftExplorationException>(() =>
            _test.ExploreAsync(
                () => RaftTestCluster.RetryAsync(() => Buyer.PayOnceAsync(Wallet)),
                async () => Assert.True(await Buyer.IsPaidAsync())
            )
        );
        Assert.Equal("basket/w write 1: Unavailable", found.Plan);
        Assert.Contains("buyer/b", found.Message, StringComparison.Ordinal);
    }

    [Fact]
    public async Task An_idempotency_key_in_a_field_of_the_caller_is_found()
    {
        var found = await Assert.ThrowsAsync<RaftExplorationException>(() =>
            _test.ExploreAsync(
                () => RaftTestCluster.RetryAsync(() => Buyer.PayWithKeyAsync(Wallet)),
                async () => Assert.InRange((await Wallet.ListAsync()).Length, 0, 1)
            )
        );
        Assert.Equal("basket/w write 1: UnknownApplied, then deactivated", found.Plan);
    }

    [Fact]
    public Task The_write_of_a_one_way_call_gets_its_fault_before_the_check() =>
        _test.ReplayAsync(
            "basket/w write 1: UnknownApplied",
            () => Buyer.PayLaterAsync(Wallet),
            async () => Assert.Equal(["a"], (await _test.ReadStateAsync<Basket>(Wallet))?.Items)
        );

    [Fact]
    public async Task A_transfer_that_is_repeated_without_an_id_is_found()
    {
        await Assert.ThrowsAsync<RaftExplorationException>(() =>
            _test.ReplayAsync("account/payer write 1: UnknownApplied", () => TransferAsync(null), CheckBalancesAsync)
        );
        await _test.ReplayAsync("account/payer write 1: UnknownApplied", () => TransferAsync("t"), CheckBalancesAsync);
    }

    [Fact]
    public Task A_transfer_that_is_left_in_doubt_does_not_fail_the_check() =>
        _test.ReplayAsync(
            "account/payer write 1: UnknownLost",
            () => Payer.TransferAsync("t", 5, Payee),
            async () => Assert.Equal(0, await Payee.GetBalanceAsync() + await Payer.GetBalanceAsync())
        );

    [Fact]
    [Trait("Suite", "Nightly")]
    public async Task A_transfer_with_an_id_passes_every_fault()
    {
        var plans = await _test.ExploreAsync(() => TransferAsync("t"), CheckBalancesAsync);
        Assert.Contains("account/payer write 1: Late, then deactivated", plans);
        Assert.Contains("account/payee write 2: Late, then deactivated", plans);
    }

    private Task TransferAsync(string? id) => RaftTestCluster.RetryAsync(() => Payer.TransferAsync(id, 5, Payee));

    private async Task CheckBalancesAsync() =>
        Assert.Equal((-5, 5), (await Payer.GetBalanceAsync(), await Payee.GetBalanceAsync()));
}

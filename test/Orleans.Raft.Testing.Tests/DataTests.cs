using System.Collections.Concurrent;
using System.Diagnostics;
using Microsoft.Extensions.DependencyInjection;
using Orleans.Streams;
using Xunit;
using Xunit.Abstractions;

namespace Orleans.Raft.Testing.Tests;

[Collection(nameof(SharedCluster))]
public sealed class DataTests(SharedCluster shared, ITestOutputHelper output) : IAsyncLifetime
{
    private readonly RaftTestCluster _test = shared.Test;

    private IBasketGrain Seller => _test.Client.GetGrain<IBasketGrain>("b");

    private ITallyGrain Tally => _test.Client.GetGrain<ITallyGrain>("all");

    public Task InitializeAsync() => _test.ResetAsync();

    public Task DisposeAsync() => Task.CompletedTask;

    [Fact]
    public async Task A_reset_leaves_no_state_activation_reminder_or_event()
    {
        await Seller.RemindAsync();
        await Seller.AnnounceAsync("old", "sold");
        await Task.WhenAll(
            Enumerable.Range(0, 100).Select(key => _test.Client.GetGrain<IBasketGrain>($"{key}").AddAsync("a"))
        );
        await _test.DrainAsync();
        var watch = Stopwatch.StartNew();
        await _test.ResetAsync();
        output.WriteLine(
            $"The reset of 100 active grains, a reminder and an event took {watch.ElapsedMilliseconds} ms."
        );
        Assert.Null(await _test.ReadStateAsync<Basket>(Tally));
        Assert.Empty(await Seller.ListAsync());
        Assert.Equal(0, await Seller.CountRemindersAsync());

        var rewound = new ConcurrentQueue<string>();
        await StreamOf("sold")
            .SubscribeAsync(
                (item, _) => Task.Run(() => rewound.Enqueue(item)),
                _ => Task.CompletedTask,
                new Providers.Streams.Common.EventSequenceTokenV2(0)
            );
        await Seller.AnnounceAsync("new", "sold");
        await _test.DrainAsync();
        Assert.Equal(["new"], rewound);
        Assert.Equal(["new"], (await _test.ReadStateAsync<Basket>(Tally))!.Items);
    }

    [Fact]
    public async Task After_a_reset_an_explicit_subscriber_gets_events_only_if_it_subscribes_again()
    {
        var heard = _test.Services.GetRequiredService<ConcurrentQueue<string>>();
        foreach (var (item, listens) in new[] { ("a", true), ("b", true), ("c", false), ("d", true) })
        {
            await _test.ResetAsync();
            await (listens ? Seller.ListenAsync() : Task.CompletedTask);
            await StreamOf("news").OnNextAsync(item);
            await _test.DrainAsync();
        }

        Assert.Equal(["a", "b", "d"], heard);
    }

    [Fact]
    public async Task A_handler_that_keeps_failing_is_named_by_the_drain_and_does_not_block_the_reset()
    {
        await StreamOf("sold").OnNextAsync("poison");
        var management = _test.Services.GetRequiredKeyedService<IRaftStreamManagement>("events");
        using (var limit = new CancellationTokenSource(_test.Timeout))
        using (var pace = new PeriodicTimer(TimeSpan.FromMilliseconds(20)))
        {
            // The list is stored once per second, so at first it may show a failure of the previous test.
            while (!(await management.ListFailingAsync()).Any(static one => one.Error.Contains("poison")))
            {
                await pace.WaitForNextTickAsync(limit.Token);
            }
        }

        (var usual, _test.Timeout) = (_test.Timeout, TimeSpan.FromMilliseconds(100));
        var error = await Record.ExceptionAsync(() => _test.DrainAsync());
        _test.Timeout = usual;
        output.WriteLine(error?.Message ?? "The drain has ended.");
        Assert.Contains("poison", Assert.IsType<TimeoutException>(error).Message, StringComparison.Ordinal);
        await _test.ResetAsync();
        await StreamOf("sold").OnNextAsync("a");
        await _test.DrainAsync();
        Assert.Equal(["a"], (await _test.ReadStateAsync<Basket>(Tally))!.Items);
    }

    [Fact]
    public async Task An_active_grain_finds_a_seeded_state_and_the_seed_meets_no_fault()
    {
        await Seller.AddAsync("a");
        _test.Faults.FailNextWrite(Seller, RaftWriteFault.Busy);
        await _test.SeedStateAsync(Seller, new Basket { Items = ["seed"] });
        Assert.Equal(["seed"], await Seller.ListAsync());
        await Assert.ThrowsAsync<RaftBusyException>(() => Seller.AddAsync("b"));
    }

    [Fact]
    public async Task A_state_that_the_grain_does_not_have_is_refused()
    {
        var error = await Assert.ThrowsAsync<ArgumentException>(() => _test.ReadStateAsync<Basket>(Seller, "Basket"));
        Assert.Contains("Basket 'basket' in 'raft'", error.Message, StringComparison.Ordinal);
        await Assert.ThrowsAsync<ArgumentException>(() => _test.SeedStateAsync(Seller, "text", "basket", "raft"));
        await Assert.ThrowsAsync<ArgumentException>(() =>
            _test.ReadStateAsync<string>(_test.Client.GetGrain<IShelfGrain>("s"))
        );
    }

    [Fact]
    public Task The_only_silo_cannot_be_killed() =>
        Assert.ThrowsAsync<InvalidOperationException>(() => _test.KillSiloAsync("s1"));

    private IAsyncStream<string> StreamOf(string streamNamespace) =>
        _test.Client.GetStreamProvider("events").GetStream<string>(streamNamespace, "all");
}

using Orleans.Storage;
using Xunit;

namespace Orleans.Raft.Testing.Tests;

[Collection(nameof(SharedCluster))]
public sealed class FaultTests(SharedCluster shared) : IAsyncLifetime
{
    private static readonly StreamId Sold = StreamId.Create("sold", "all");

    private readonly RaftTestCluster _test = shared.Test;

    private IPlainGrain Plain => _test.Client.GetGrain<IPlainGrain>("p");

    private IBasketGrain Seller => _test.Client.GetGrain<IBasketGrain>("b");

    private ITallyGrain Tally => _test.Client.GetGrain<ITallyGrain>("all");

    public Task InitializeAsync() => _test.ResetAsync();

    public Task DisposeAsync() => _test.ResetAsync();

    [Theory]
    [InlineData(RaftWriteFault.Unavailable, typeof(RaftUnavailableException), "", "b")]
    [InlineData(RaftWriteFault.Busy, typeof(RaftBusyException), "", "b")]
    [InlineData(RaftWriteFault.Conflict, typeof(InconsistentStateException), "", "b")]
    [InlineData(RaftWriteFault.UnknownApplied, typeof(OutcomeUnknownException), "a", "a b")]
    [InlineData(RaftWriteFault.UnknownLost, typeof(OutcomeUnknownException), "", "b")]
    [InlineData(RaftWriteFault.Late, typeof(OutcomeUnknownException), "", "b")]
    public async Task A_faulted_write_has_the_error_and_the_result_of_production_and_the_next_one_succeeds(
        RaftWriteFault fault,
        Type error,
        string stored,
        string afterwards
    )
    {
        _test.Faults.FailNextWrite(Plain, fault);
        Assert.IsType(error, await Record.ExceptionAsync(() => Plain.AddAsync("a")));
        Assert.Equal(stored, await StoredAsync(Plain));
        await Plain.AddAsync("b");
        Assert.Equal(afterwards, await StoredAsync(Plain));
    }

    [Fact]
    public async Task A_conflict_keeps_the_stored_state()
    {
        await Plain.AddAsync("a");
        _test.Faults.FailNextWrite(Plain, RaftWriteFault.Conflict);
        await Assert.ThrowsAsync<InconsistentStateException>(() => Plain.AddAsync("b"));
        Assert.Equal(["a"], await Plain.ListAsync());
    }

    [Fact]
    public async Task A_late_write_is_stored_behind_the_back_of_the_next_activation_unless_that_has_written()
    {
        var late = _test.Faults.FailNextWrite(Plain, RaftWriteFault.Late);
        await Assert.ThrowsAsync<OutcomeUnknownException>(() => Plain.AddAsync("a"));
        await _test.DeactivateAsync(Plain);
        Assert.Empty(await Plain.ListAsync());
        Assert.True(await late.ReleaseAsync());
        await Assert.ThrowsAsync<InconsistentStateException>(() => Plain.AddAsync("b"));

        late = _test.Faults.FailNextWrite(Plain, RaftWriteFault.Late);
        await Assert.ThrowsAsync<OutcomeUnknownException>(() => Plain.AddAsync("c"));
        await _test.DeactivateAsync(Plain);
        await Plain.AddAsync("d");
        Assert.False(await late.ReleaseAsync());
        Assert.Equal("a d", await StoredAsync(Plain));
    }

    [Fact]
    [Trait("Suite", "Quick")]
    public async Task A_repeated_delivery_reaches_the_handler_twice()
    {
        _test.Faults.RepeatNextDelivery(Sold);
        await Seller.AnnounceAsync("a", "sold");
        await Seller.AnnounceAsync("b", "sold");
        await _test.DrainAsync();
        Assert.Equal("a a b", await StoredAsync(Tally));
    }

    [Fact]
    public async Task A_held_delivery_keeps_later_events_back_until_it_is_released()
    {
        var held = _test.Faults.HoldNextDelivery(Sold, Tally);
        await Seller.AnnounceAsync("a", "sold");
        await Seller.AnnounceAsync("b", "sold");
        await held.WaitUntilReachedAsync();
        await Assert.ThrowsAsync<InvalidOperationException>(() => _test.DrainAsync());
        Assert.Equal("", await StoredAsync(Tally));
        Assert.True(await held.ReleaseAsync());
        await _test.DrainAsync();
        Assert.Equal("a b", await StoredAsync(Tally));
    }

    [Fact]
    public async Task A_fault_that_hits_nothing_fails_the_reset_once()
    {
        _test.Faults.FailNextWrite(Plain, RaftWriteFault.Busy, stateName: "other");
        await Plain.AddAsync("a");
        var error = await Assert.ThrowsAsync<InvalidOperationException>(() => _test.ResetAsync());
        Assert.Contains("next write of plain/p, state other: Busy", error.Message, StringComparison.Ordinal);
        Assert.Equal("", await StoredAsync(Plain));
    }

    [Fact]
    public async Task A_fault_that_hits_nothing_does_not_hide_why_the_test_has_ended()
    {
        var error = await Assert.ThrowsAsync<InvalidOperationException>(async () =>
        {
            try
            {
                _test.Faults.FailNextWrite(Plain, RaftWriteFault.Busy);
                await Plain.ListAsync();
                throw new FormatException("Its own.");
            }
            finally
            {
                await _test.ResetAsync();
            }
        });
        Assert.StartsWith("The test has thrown FormatException: Its own.", error.Message, StringComparison.Ordinal);
    }

    private async Task<string> StoredAsync(IAddressable grain) =>
        string.Join(' ', (await _test.ReadStateAsync<Basket>(grain))?.Items ?? []);
}

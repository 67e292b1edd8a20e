using Microsoft.Extensions.Logging.Abstractions;
using Orleans.Raft.Storage.SingleActivation;
using Xunit;

namespace Orleans.Raft.Storage.Tests.SingleActivation;

public sealed class SiloLeaseTests
{
    private static readonly TimeSpan MaxHold = TimeSpan.FromSeconds(10);

    private readonly HandClock _time = new();
    private readonly SiloLease _lease;

    public SiloLeaseTests() => _lease = Lease(_time.AtRate(1));

    [Fact]
    public void It_is_reckoned_from_before_the_question_and_ends_to_the_moment()
    {
        Assert.False(_lease.IsValid);
        var asked = _lease.Now();
        _time.Advance(TimeSpan.FromSeconds(4));
        _lease.Confirm(asked);
        Assert.Equal(TimeSpan.FromSeconds(1), _lease.Left);
        _time.Advance(TimeSpan.FromSeconds(1) - TimeSpan.FromTicks(1));
        Assert.True(_lease.IsValid);
        _time.Advance(TimeSpan.FromTicks(1));
        Assert.False(_lease.IsValid);
    }

    [Fact]
    public void An_answer_that_comes_after_a_later_one_takes_nothing_back()
    {
        var first = _lease.Now();
        _time.Advance(TimeSpan.FromSeconds(1));
        _lease.Confirm(_lease.Now());
        _lease.Confirm(first);
        Assert.Equal(TimeSpan.FromSeconds(5), _lease.Left);
    }

    [Fact]
    public void An_answer_that_took_longer_than_the_lease_confirms_nothing()
    {
        var asked = _lease.Now();
        _time.Advance(TimeSpan.FromSeconds(5));
        _lease.Confirm(asked);
        Assert.False(_lease.IsValid);
    }

    [Fact]
    public async Task What_has_ended_for_good_is_not_confirmed_any_more_and_says_why()
    {
        var asked = _lease.Now();
        _lease.Confirm(asked);
        _lease.End("This silo was declared dead.");
        _time.Advance(TimeSpan.FromSeconds(1));
        _lease.Confirm(_lease.Now());
        Assert.False(_lease.IsValid);
        Assert.Equal(
            "The call was refused before it began. This silo was declared dead. It serves no grain calls any more, and "
                + "ends.",
            (await Assert.ThrowsAsync<RaftUnavailableException>(_lease.HoldAsync)).Message
        );
    }

    [Fact]
    public async Task A_caller_is_held_through_a_pause_of_any_length_until_a_new_question_is_answered()
    {
        var before = _lease.Now();
        var held = _lease.TryHoldAsync();
        _time.Advance(TimeSpan.FromHours(1));
        _lease.RecordFailure(before, "timed out during the pause");
        _lease.Confirm(before);
        Assert.False(held.IsCompleted);

        _lease.Confirm(_lease.Now());
        Assert.True(await held);
    }

    [Fact]
    public async Task Callers_fail_once_the_first_has_waited_in_vain_and_are_held_again_after_a_renewal()
    {
        var held = _lease.TryHoldAsync();
        _time.Advance(MaxHold - TimeSpan.FromTicks(1));
        _lease.RecordFailure(_lease.Now(), "no majority");
        Assert.False(held.IsCompleted);
        _time.Advance(TimeSpan.FromTicks(1));
        _lease.RecordFailure(_lease.Now(), "no majority");
        Assert.True(held.IsCompleted);
        Assert.False(await held);
        Assert.False(await _lease.TryHoldAsync());

        _lease.Confirm(_lease.Now());
        _time.Advance(_lease.Length);
        held = _lease.TryHoldAsync();
        Assert.False(held.IsCompleted);
        _lease.End("This silo was declared dead.");
        Assert.False(await held);
    }

    [Fact]
    public async Task Callers_beyond_the_limit_fail_at_once()
    {
        var held = Enumerable.Range(0, SiloLease.MaxHeld).Select(_ => _lease.TryHoldAsync()).ToList();
        var further = _lease.TryHoldAsync();
        Assert.DoesNotContain(held, static one => one.IsCompleted);
        Assert.True(further.IsCompleted);
        Assert.False(await further);
    }

    [Fact]
    public void The_clock_of_this_machine_goes_on()
    {
        var clock = BootClock.Instance;
        var (first, system) = (clock.GetTimestamp(), TimeProvider.System.GetTimestamp());
        while (TimeProvider.System.GetElapsedTime(system) < TimeSpan.FromMilliseconds(50)) { }

        Assert.InRange(clock.GetElapsedTime(first), TimeSpan.FromMilliseconds(30), TimeSpan.FromMinutes(1));
    }

    internal static SiloLease Lease(TimeProvider clock, TimeSpan? length = null) =>
        new(length ?? TimeSpan.FromSeconds(5), MaxHold, clock, new LeaseMetrics(null), NullLogger<SiloLease>.Instance);
}

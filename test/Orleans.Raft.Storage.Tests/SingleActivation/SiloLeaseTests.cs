using Microsoft.Extensions.Logging.Abstractions;
using Orleans.Raft.Storage.SingleActivation;
using Xunit;

namespace Orleans.Raft.Storage.Tests.SingleActivation;

public sealed class SiloLeaseTests
{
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
    public void What_has_ended_for_good_is_not_confirmed_any_more_and_says_why()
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
            _lease.Refuse().Message
        );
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
        new(length ?? TimeSpan.FromSeconds(5), clock, new LeaseMetrics(null), NullLogger<SiloLease>.Instance);
}

using Orleans.Raft.Replication;
using Orleans.Raft.Wire;
using Xunit;

namespace Orleans.Raft.Tests.Hosting;

public sealed class FailingCallsTests : IReplicaClock
{
    private static readonly RaftGroupId Group = new("orders", 3);
    private readonly FailingCalls _calls;

    public FailingCallsTests() => _calls = new FailingCalls(this);

    public TimeSpan Now { get; private set; } = TimeSpan.FromHours(1);

    [Fact]
    public void A_short_burst_of_rejections_is_not_reported_and_lasting_ones_are_although_other_calls_succeed()
    {
        for (var second = 0; second < 6; second++, Now += TimeSpan.FromSeconds(1))
        {
            _calls.OnFailed(Group, isWrite: true, TimeSpan.Zero, "busy");
            _calls.OnDone(Group, isWrite: true);
            Assert.Equal(second >= 3, Report() is [{ HasSuccesses: true, Error: "busy" }]);
        }

        Now += TimeSpan.FromSeconds(1);
        Assert.Empty(Report());
    }

    [Fact]
    public void A_write_that_has_timed_out_is_reported_while_the_next_one_waits_and_reads_do_not_end_that()
    {
        _calls.OnFailed(Group, isWrite: true, TimeSpan.FromSeconds(10), "no leader");
        _calls.OnDone(Group, isWrite: false);
        Now += TimeSpan.FromSeconds(9);
        Assert.Equal([3], Assert.Single(Report(waited: 8), static one => !one.HasSuccesses).Indexes);
        Assert.Empty(Report(waited: 1));
    }

    [Fact]
    public void One_timeout_among_successes_is_not_reported_and_three_are()
    {
        for (var failures = 1; failures <= 3; failures++)
        {
            _calls.OnDone(new("orders", 4), isWrite: true);
            Now += TimeSpan.FromSeconds(1);
            _calls.OnFailed(Group, isWrite: true, TimeSpan.FromSeconds(10), "no answer");
            Assert.Equal(failures == 3, Report() is [_]);
        }
    }

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public void Writes_that_time_out_together_among_successes_are_reported_only_if_the_next_hangs(bool amongWrites)
    {
        _calls.OnDone(Group, amongWrites);
        for (var call = 0; call < 5; call++)
        {
            _calls.OnFailed(Group, isWrite: true, TimeSpan.FromSeconds(10), "no answer");
        }

        Assert.Empty(Report());
        Now += TimeSpan.FromSeconds(3);
        Assert.Single(Report(waited: 3));
    }

    [Fact]
    public void Writes_that_fail_in_one_group_after_another_are_reported_although_reads_succeed()
    {
        _calls.OnFailed(Group, isWrite: true, TimeSpan.FromSeconds(10), "no answer");
        Now += TimeSpan.FromSeconds(10);
        _calls.OnDone(Group, isWrite: false);
        _calls.OnFailed(new("orders", 4), isWrite: true, TimeSpan.FromSeconds(10), "no answer");
        Assert.Equal([4], Assert.Single(Report()).Indexes);
    }

    private FailedCalls[] Report(int waited = 0) => [.. _calls.Report((_, _) => TimeSpan.FromSeconds(waited))];
}

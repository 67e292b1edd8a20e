using Microsoft.Extensions.Time.Testing;

namespace Orleans.Raft.Tests.Abstractions;

public sealed class DeadlineTests
{
    private static readonly TimeSpan Hour = TimeSpan.FromHours(1);

    private readonly FakeTimeProvider _time = new();

    [Fact]
    public void The_time_that_is_left_falls_to_zero_and_stays_there()
    {
        var deadline = Deadline.After(2 * Hour, _time);
        _time.Advance(Hour);
        Assert.Equal((Hour, false), (deadline.Left, deadline.HasPassed));
        _time.Advance(Hour);
        Assert.True(deadline.HasPassed);
        _time.Advance(Hour);
        Assert.Equal(TimeSpan.Zero, deadline.Left);
    }

    [Fact]
    public void The_longest_limit_does_not_overflow() =>
        Assert.False(Deadline.After(TimeSpan.MaxValue, _time).HasPassed);

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public async Task A_condition_is_checked_even_without_time_and_after_a_cancellation(bool holds) =>
        Assert.Equal(
            holds,
            await Deadline.After(TimeSpan.Zero, _time).UntilAsync(() => holds, Hour, new(canceled: true))
        );

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public async Task A_pause_that_crosses_the_deadline_is_followed_by_one_more_check(bool holds)
    {
        var checks = 0;
        var waiting = Deadline.After(Hour, _time).UntilAsync(() => ++checks > 1 && holds, 2 * Hour, default);
        _time.Advance(2 * Hour);
        Assert.Equal((holds, 2), (await waiting, checks));
    }

    [Fact]
    public async Task A_cancelled_pause_throws()
    {
        using var stop = new CancellationTokenSource();
        var pausing = Deadline.After(Hour, _time).TryPauseAsync(Hour, stop.Token);
        await stop.CancelAsync();
        var exception = await Assert.ThrowsAnyAsync<OperationCanceledException>(() => pausing);
        Assert.Equal(stop.Token, exception.CancellationToken);
    }

    [Fact]
    public async Task A_condition_is_checked_on_the_scheduler_of_its_caller()
    {
        var (scheduler, seen) = (new ConcurrentExclusiveSchedulerPair().ExclusiveScheduler, new List<TaskScheduler>());
        var waiting = await new TaskFactory(scheduler).StartNew(() =>
            Deadline.After(Hour, _time).UntilAsync(Check, Hour, default)
        );
        _time.Advance(Hour);
        await waiting;
        Assert.Equal([scheduler, scheduler], seen);

        bool Check()
        {
            seen.Add(TaskScheduler.Current);
            return false;
        }
    }
}

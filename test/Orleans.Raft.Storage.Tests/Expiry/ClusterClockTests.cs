using Orleans.Raft.Storage.Expiry;
using Xunit;

namespace Orleans.Raft.Storage.Tests.Provider;

/// <summary>The time of a cluster in which some clocks are wrong, and some silos do not answer.</summary>
public sealed class ClusterClockTests
{
    private const int Silent = int.MinValue;

    private static readonly DateTimeOffset Start = new(2030, 1, 1, 0, 0, 0, TimeSpan.Zero);
    private static readonly TimeSpan Second = TimeSpan.FromSeconds(1);

    private readonly SetTime _own = new();
    private DateTimeOffset _now = Start;
    private int _polls;

    private static CancellationToken Token => CancellationToken.None;

    // The days by which each silo's clock is wrong. The first one is the silo that asks.
    [Theory]
    [InlineData(0)]
    [InlineData(365, 0, 0)]
    [InlineData(-365, 0, 0)]
    [InlineData(0, 365, 0)]
    [InlineData(365, -365, 0)]
    [InlineData(0, 0, Silent)]
    [InlineData(365, 0, 0, 0)]
    [InlineData(365, 365, 0, 0, 0)]
    public async Task A_majority_of_right_clocks_gives_the_right_time(params int[] errors)
    {
        var clock = ClockOf(errors);

        Assert.Equal(Start, await clock.StampAsync(Token));
        Assert.True(await clock.HasPassedAsync(Start, Token));
        Assert.False(await clock.HasPassedAsync(Start + Second, Token));
    }

    [Theory]
    [InlineData(365, 0, Silent)]
    [InlineData(-365, 0, Silent)]
    [InlineData(0, 365)]
    [InlineData(0, -365)]
    [InlineData(365, 365, 0, 0)]
    public async Task Clocks_without_a_majority_that_agrees_only_delay_an_expiry(params int[] errors)
    {
        var clock = ClockOf(errors);

        Assert.True(await clock.StampAsync(Token) >= Start);
        Assert.False(await clock.HasPassedAsync(Start + Second, Token));
    }

    [Fact]
    public async Task The_time_is_unknown_if_most_silos_are_silent()
    {
        var clock = ClockOf(365, Silent, Silent);

        Assert.Equal(ClusterClock.Unknown, await clock.StampAsync(Token));
        Assert.Null(await clock.HasPassedAsync(Start, Token));
        Assert.Null(await clock.GuessAsync(Token));
    }

    [Fact]
    public async Task A_silo_that_hangs_does_not_delay_clocks_that_agree()
    {
        var (right, never) = (Task.FromResult<DateTimeOffset?>(Start), new TaskCompletionSource<DateTimeOffset?>());
        var clock = new ClusterClock(_own, () => new ClockPoll([never.Task, right, right], Majority: 2));

        Assert.Equal(Start, await clock.StampAsync(Token));
    }

    [Fact]
    public async Task A_monotonic_clock_that_runs_fast_passes_no_deadline()
    {
        var clock = ClockOf(0, 0, 0);
        await clock.StampAsync(Token);

        _own.Pass(Second);

        Assert.False(await clock.HasPassedAsync(Start + Second, Token));
    }

    [Fact]
    public async Task A_silo_that_was_suspended_asks_again()
    {
        var clock = ClockOf(0, 0, 0);
        await clock.StampAsync(Token);

        _own.Date = _now = Start.AddDays(40);

        Assert.Equal(_now, await clock.StampAsync(Token));
    }

    [Fact]
    public async Task Writes_share_a_poll_and_an_idle_silo_guesses_for_minutes()
    {
        var clock = ClockOf(0, 0, 0);
        await clock.StampAsync(Token);

        _own.Pass(Second);
        Assert.Equal(Start + Second, await clock.StampAsync(Token));
        _own.Pass(200 * Second);
        Assert.Equal(Start + (201 * Second), (await clock.GuessAsync(Token))?.Earliest);

        Assert.Equal(1, _polls);
    }

    private ClusterClock ClockOf(params int[] errors)
    {
        _own.Date = Start.AddDays(errors[0]);
        return new ClusterClock(_own, Poll);

        ClockPoll Poll()
        {
            _polls++;
            var answers = errors.Select(days =>
                Task.FromResult<DateTimeOffset?>(days == Silent ? null : _now.AddDays(days))
            );
            return new ClockPoll([.. answers], (errors.Length / 2) + 1);
        }
    }

    private sealed class SetTime : TimeProvider
    {
        private long _ticks;

        public DateTimeOffset Date { get; set; } = Start;

        public override long TimestampFrequency => TimeSpan.TicksPerSecond;

        public void Pass(TimeSpan span) => (Date, _ticks) = (Date + span, _ticks + span.Ticks);

        public override DateTimeOffset GetUtcNow() => Date;

        public override long GetTimestamp() => _ticks;
    }
}

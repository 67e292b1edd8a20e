namespace Orleans.Raft.Tests.Abstractions;

public sealed class BackoffTests
{
    [Theory]
    [InlineData(2, new[] { 20.0, 40, 80, 100, 100 })]
    [InlineData(1.5, new[] { 20, 30, 45, 67.5, 100, 100 })]
    public void Pauses_grow_by_the_factor_up_to_the_longest(double factor, double[] milliseconds)
    {
        var backoff = new Backoff(TimeSpan.FromMilliseconds(20), TimeSpan.FromMilliseconds(100), factor);
        Assert.Equal(milliseconds, milliseconds.Select((_, pauses) => backoff.After(pauses).TotalMilliseconds));
    }

    [Theory]
    [InlineData(-1, 1)]
    [InlineData(2, 4)]
    [InlineData(3, 8)]
    [InlineData(64, 8)]
    [InlineData(long.MaxValue, 8)]
    public void Any_count_gives_a_pause_between_the_first_and_the_last_doubling(long pauses, int seconds) =>
        Assert.Equal(TimeSpan.FromSeconds(seconds), Backoff.Doubling(TimeSpan.FromSeconds(1), times: 3).After(pauses));
}

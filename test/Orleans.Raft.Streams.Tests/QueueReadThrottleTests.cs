using Microsoft.Extensions.Time.Testing;
using Orleans.Raft.Storage.Streams;
using Xunit;

namespace Orleans.Raft.Streams.Tests;

/// <summary>When a queue's reader lets entries gather.</summary>
public sealed class QueueReadThrottleTests
{
    [Theory]
    [InlineData(new[] { 1, 1 }, 400, 0)]
    [InlineData(new[] { 8, QueueCache.MaxRead }, 400, 0)]
    [InlineData(new[] { 8, 8 }, 2, 0)]
    [InlineData(new[] { 8, 1 }, 400, 20)]
    [InlineData(new[] { 8, 1, 1, 1, 1, 1, 1, 1, 1 }, 400, 0)]
    [InlineData(new[] { 8, 8 }, 1_000_000, 50)]
    public void Only_a_busy_queue_with_many_streams_and_no_backlog_pauses(
        int[] reads,
        int walkMicroseconds,
        int milliseconds
    )
    {
        var clock = new FakeTimeProvider();
        var (pace, pause) = (new QueueReadThrottle(clock), TimeSpan.Zero);
        foreach (var entries in reads)
        {
            pace.OnRead(entries);
            pace.BeginWalk();
            clock.Advance(TimeSpan.FromMicroseconds(walkMicroseconds));
            pause = pace.EndWalk();
        }

        Assert.Equal(milliseconds, pause.TotalMilliseconds);
    }
}

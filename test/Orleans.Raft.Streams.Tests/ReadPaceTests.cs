using Orleans.Raft.Storage.Streams;
using Xunit;

namespace Orleans.Raft.Streams.Tests;

/// <summary>When a queue's reader lets entries gather.</summary>
public sealed class ReadPaceTests
{
    [Theory]
    [InlineData(1, 400, 0)]
    [InlineData(QueueCache.MaxRead, 400, 0)]
    [InlineData(8, 2, 0)]
    [InlineData(8, 400, 20)]
    [InlineData(8, 1_000_000, 50)]
    public void Only_a_busy_queue_with_many_streams_and_no_backlog_pauses(
        int entries,
        int walkMicroseconds,
        int pause
    ) =>
        Assert.Equal(
            pause,
            ReadPace.PauseAfter(entries, TimeSpan.FromMicroseconds(walkMicroseconds)).TotalMilliseconds
        );
}

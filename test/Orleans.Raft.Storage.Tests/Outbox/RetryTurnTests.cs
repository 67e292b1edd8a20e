using Microsoft.Extensions.Time.Testing;
using Orleans.Raft.Storage.Streams;
using Xunit;

namespace Orleans.Raft.Storage.Tests.Outbox;

/// <summary>How long the retry of a delivery keeps others waiting.</summary>
public sealed class RetryTurnTests
{
    [Theory]
    [InlineData("succeeds")]
    [InlineData("fails")]
    [InlineData("hangs")]
    public async Task A_turn_goes_to_the_next_retry_at_once_only_after_a_success(string outcome)
    {
        var time = new FakeTimeProvider();
        var turns = new RetryLimiter(time);
        var taking = Enumerable.Range(0, RetryLimiter.Count + 2).Select(_ => Request(turns, 1, 1)).ToArray();
        Assert.Equal(RetryLimiter.Count, taking.Count(static one => one.IsCompleted));

        var (retry, wait) = outcome switch
        {
            "succeeds" => (Task.CompletedTask, TimeSpan.Zero),
            "fails" => (Task.FromException(new InvalidOperationException("No.")), RetryLimiter.Pause),
            _ => (new TaskCompletionSource().Task, RetryLimiter.LongestTurn),
        };
        Assert.Equal(wait == TimeSpan.Zero, turns.EndAfterAsync(retry).IsCompleted);
        time.Advance(wait);
        await taking[^2].WaitAsync(TimeSpan.FromMinutes(1));
        Assert.False(taking[^1].IsCompleted);
    }

    [Theory]
    [InlineData(1, 3)] // Its subscriber has a backlog.
    [InlineData(3, 1)] // A new leader has met the stuck events only after it.
    public async Task A_brief_failure_overtakes_the_lasting_ones_and_does_not_starve_them(long number, long since)
    {
        var turns = new RetryLimiter(new FakeTimeProvider());
        var stuck = Enumerable.Range(0, 30_000).Select(_ => Request(turns, 2, 2)).ToArray();
        for (var attempt = 0; attempt < 10; attempt++)
        {
            var brief = Request(turns, number, since);
            await PassAsync(turns, 4);
            Assert.True(brief.IsCompleted);
        }

        var served = stuck.Count(static one => one.IsCompleted);
        var newer = Enumerable.Range(0, 100).Select(_ => Request(turns, 4, 4)).ToArray();
        await PassAsync(turns, 100);
        Assert.Equal(served + 50, stuck.TakeWhile(static one => one.IsCompleted).Count());
        Assert.Equal(50, newer.Count(static one => one.IsCompleted));
    }

    private static Task<bool> Request(RetryLimiter turns, long number, long since) =>
        turns.Request(new DeliveryFailure(new(number, 0, Guid.Empty), default, default, since)).HasTurn.Task;

    private static async Task PassAsync(RetryLimiter turns, int count)
    {
        for (; count > 0; count--)
        {
            await turns.EndAfterAsync(Task.CompletedTask);
        }
    }
}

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
        var turns = new RetryTurns(time);
        using var stopping = new CancellationTokenSource();
        var taking = Enumerable
            .Range(0, RetryTurns.Count + 2)
            .Select(_ => turns.TakeAsync(stopping.Token).AsTask())
            .ToArray();
        Assert.Equal(RetryTurns.Count, taking.Count(static one => one.IsCompleted));

        var (retry, wait) = outcome switch
        {
            "succeeds" => (Task.CompletedTask, TimeSpan.Zero),
            "fails" => (Task.FromException(new InvalidOperationException("No.")), RetryTurns.Pause),
            _ => (new TaskCompletionSource().Task, RetryTurns.LongestTurn),
        };
        Assert.Equal(wait == TimeSpan.Zero, turns.EndAfterAsync(retry).IsCompleted);
        time.Advance(wait);
        await taking[^2].WaitAsync(TimeSpan.FromMinutes(1));

        await stopping.CancelAsync();
        await Assert.ThrowsAnyAsync<OperationCanceledException>(() => taking[^1]);
    }
}

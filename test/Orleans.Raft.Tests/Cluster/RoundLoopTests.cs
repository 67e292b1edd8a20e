using Orleans.Raft.Cluster;
using Xunit;

namespace Orleans.Raft.Tests.Hosting;

[Trait("Pace", "Light")]
public sealed class RoundLoopTests
{
    [Fact]
    public async Task A_round_that_throws_is_told_and_followed_by_the_next()
    {
        using var stopping = new CancellationTokenSource();
        var failures = new List<string>();
        var rounds = 0;
        var third = new TaskCompletionSource();
        var loop = RoundLoop.RunAsync(
            TimeSpan.FromMilliseconds(1),
            TimeProvider.System,
            token =>
            {
                if (++rounds == 3)
                {
                    third.SetResult();
                    return new TaskCompletionSource().Task.WaitAsync(token);
                }

                throw rounds == 1 ? new InvalidOperationException("first") : new OperationCanceledException("second");
            },
            exception => failures.Add(exception.Message),
            stopping.Token
        );
        await third.Task.WaitAsync(TimeSpan.FromSeconds(30));
        Assert.Equal(["first", "second"], failures);
        await stopping.CancelAsync();
        await loop.WaitAsync(TimeSpan.FromSeconds(30));
    }
}

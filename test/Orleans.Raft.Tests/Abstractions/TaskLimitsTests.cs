using Microsoft.Extensions.Time.Testing;

namespace Orleans.Raft.Tests.Abstractions;

public sealed class TaskLimitsTests
{
    private static readonly TimeSpan Hour = TimeSpan.FromHours(1);

    private readonly FakeTimeProvider _time = new();
    private readonly TaskCompletionSource _work = new();

    [Theory]
    [InlineData(TaskStatus.RanToCompletion)]
    [InlineData(TaskStatus.Faulted)]
    [InlineData(TaskStatus.Canceled)]
    public async Task A_task_completes_in_time_however_it_ends(TaskStatus end)
    {
        var waiting = _work.Task.CompletesWithinAsync(Hour, _time, default);
        _ = end switch
        {
            TaskStatus.Faulted => _work.TrySetException(new TimeoutException("The task's own timeout.")),
            TaskStatus.Canceled => _work.TrySetCanceled(),
            _ => _work.TrySetResult(),
        };
        Assert.True(await waiting);
    }

    [Fact]
    public async Task The_limit_ends_the_wait()
    {
        var waiting = _work.Task.CompletesWithinAsync(Hour, _time, default);
        _time.Advance(Hour / 2);
        Assert.False(waiting.IsCompleted);
        _time.Advance(Hour / 2);
        Assert.False(await waiting);
    }

    [Fact]
    public Task A_cancellation_ends_the_wait_and_the_caller_continues_outside_the_call_that_cancels() =>
        Task.Run(async () =>
        {
            using var stop = new CancellationTokenSource();
            var gate = new Lock();
            var waiting = WaitAsync();
            lock (gate)
            {
                stop.Cancel();
            }

            await waiting;

            async Task WaitAsync()
            {
                Assert.False(await _work.Task.CompletesWithinAsync(Hour, _time, stop.Token));
                Assert.False(gate.IsHeldByCurrentThread);
            }
        });
}

using Orleans.Raft;
using Polly;
using Polly.Retry;

namespace RigApplication;

// The example of docs/guarantees.md#retrying-a-call.
public static class Calls
{
    private static readonly RetryStrategyOptions Options = new()
    {
        ShouldHandle = attempt => ValueTask.FromResult(attempt.Outcome.Exception.IsWorthRepeating()),
        MaxRetryAttempts = 30,
        Delay = TimeSpan.FromMilliseconds(200),
        BackoffType = DelayBackoffType.Linear,
        UseJitter = true,
    };

    private static readonly ResiliencePipeline Retries = new ResiliencePipelineBuilder().AddRetry(Options).Build();

    public static async Task RetryAsync(Func<Guid, Task> call)
    {
        var id = Guid.CreateVersion7();
        await Retries.ExecuteAsync(async _ => await call(id));
    }
}

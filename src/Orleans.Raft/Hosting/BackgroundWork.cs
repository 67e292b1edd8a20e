namespace Orleans.Raft.Hosting;

/// <summary>Runs a feature's rounds on the thread pool, from a stage of the silo's start to the same stage of its stop.</summary>
internal sealed class BackgroundWork(TimeProvider time)
{
    // A round may be in a call of a user's code that ignores its token.
    private static readonly TimeSpan StopLimit = TimeSpan.FromSeconds(6);

    private readonly CancellationTokenSource _stopping = new();
    private Task _running = Task.CompletedTask;

    /// <summary>Is canceled when the work has to end.</summary>
    public CancellationToken Stopping => _stopping.Token;

    /// <summary>Runs the work from a stage on. A failure that it does not handle is thrown by the stop.</summary>
    public void RunFrom(ISiloLifecycle lifecycle, string name, int stage, Func<Task> work) =>
        lifecycle.Subscribe(
            name,
            stage,
            _ =>
            {
                _running = Task.Run(work, CancellationToken.None);
                return Task.CompletedTask;
            },
            StopAsync
        );

    private async Task StopAsync(CancellationToken cancellationToken)
    {
        await _stopping.CancelAsync();
        await _running.CompletesWithinAsync(StopLimit, time, cancellationToken);
        if (_running.IsFaulted)
        {
            await _running;
        }
    }
}

using System.Collections.Concurrent;
using Orleans.Raft.Storage.Rows;

namespace Orleans.Raft.Testing;

/// <summary>Records the durable jobs that were scheduled, which Orleans cannot list.</summary>
internal sealed class JobLog : IJobObserver
{
    private readonly ConcurrentDictionary<string, Func<IServiceProvider, CancellationToken, Task>> _jobs = new();

    /// <inheritdoc/>
    public void OnScheduled(string id, Func<IServiceProvider, CancellationToken, Task> cancel) => _jobs[id] = cancel;

    /// <summary>Cancels those that have not run.</summary>
    public Task CancelAllAsync(IServiceProvider services, CancellationToken cancellationToken) =>
        Task.WhenAll(
            _jobs.Select(async job =>
            {
                await job.Value(services, cancellationToken);
                _jobs.TryRemove(job);
            })
        );
}

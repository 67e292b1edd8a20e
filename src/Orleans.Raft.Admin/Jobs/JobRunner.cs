using System.Security.Cryptography;
using Microsoft.Extensions.Logging;

namespace Orleans.Raft.Admin;

/// <summary>
/// Runs the jobs of one silo, and remembers the latest ones.
/// <para>
/// Jobs live only in memory. That is enough, because a job that changes the cluster first stores the desired state in
/// the catalog, and then only watches the silos carry it out. If the job is cancelled or its silo dies, the change
/// continues, and the same request can be sent again to watch the rest.
/// </para>
/// </summary>
internal sealed partial class JobRunner(
    string silo,
    TimeSpan timeout,
    TimeProvider time,
    ILogger logger,
    CancellationToken stopping
)
{
    public const int MaxRunning = 32;
    public const int MaxKept = 100;

    private readonly List<Job> _jobs = [];

    /// <summary>Call it before a change that a job is to watch, so that a rejection has changed nothing.</summary>
    /// <exception cref="AdminException">Too many jobs are running.</exception>
    public void RequireRoom()
    {
        if (List().Count(job => job.State == JobState.Running) >= MaxRunning)
        {
            throw new AdminException(429, $"{MaxRunning} jobs are running on {silo}. Wait for one, or cancel it.");
        }
    }

    /// <summary>Starts a job.</summary>
    /// <param name="kind">The operation, for programs.</param>
    /// <param name="title">The operation and its object, for people.</param>
    /// <param name="caller">The caller's name.</param>
    /// <param name="work">Does the job. The job fails if it throws.</param>
    public Job Start(string kind, string title, string caller, Func<Job, Task> work)
    {
        var view = new JobView(
            RandomNumberGenerator.GetHexString(12, lowercase: true),
            kind,
            title,
            silo,
            caller,
            time.GetUtcNow()
        );

        // Never disposed: it has no timer once the job has ended, and a late cancellation must remain harmless.
        var cancellation = new CancellationTokenSource(timeout, time);
        var job = new Job(view, time, cancellation);
        lock (_jobs)
        {
            _jobs.Add(job);
            if (_jobs.Count > MaxKept && _jobs.Find(old => old.View.State != JobState.Running) is { } oldest)
            {
                _jobs.Remove(oldest);
            }
        }

        // The job must not keep the request's context, such as its trace, for hours.
        using (ExecutionContext.SuppressFlow())
        {
            Task.Run(() => RunAsync(job, work, cancellation)).Ignore();
        }

        return job;
    }

    public JobView[] List()
    {
        lock (_jobs)
        {
            return [.. _jobs.Select(job => job.View)];
        }
    }

    public Job? Find(string id)
    {
        lock (_jobs)
        {
            return _jobs.Find(job => job.View.Id == id);
        }
    }

    private async Task RunAsync(Job job, Func<Job, Task> work, CancellationTokenSource cancellation)
    {
        await using var stop = stopping.Register(cancellation.Cancel);
        Exception? failure = null;
        try
        {
            await work(job);
            job.End(JobState.Succeeded, message: null);
        }
        catch (Exception) when (job.Token.IsCancellationRequested)
        {
            string why;
            if (job.IsCancelledByCaller)
            {
                why = "The job was cancelled.";
            }
            else if (stopping.IsCancellationRequested)
            {
                why = $"The job ended because {silo} is stopping.";
            }
            else
            {
                why = $"The job did not finish within RaftAdminOptions.JobTimeout, {timeout}: {job.View.Message}";
            }

            job.End(JobState.Cancelled, $"{why} {job.Aftermath}".TrimEnd());
        }
        catch (Exception exception)
        {
            failure = exception is AdminException or OrleansException ? null : exception;
            var isInDoubt = exception is OutcomeUnknownException or TimeoutException;
            job.End(isInDoubt ? JobState.Unknown : JobState.Failed, exception.Message);
        }

        cancellation.CancelAfter(Timeout.InfiniteTimeSpan);
        LogEnded(failure, job.View.Id, job.View.Title, job.View.State, job.View.Message);
    }

    [LoggerMessage(
        EventId = (int)AdminEvent.JobEnded,
        Level = LogLevel.Information,
        Message = "Admin job {Id} ({Title}) has ended as {State}: {Message}"
    )]
    private partial void LogEnded(Exception? exception, string id, string title, JobState state, string message);
}

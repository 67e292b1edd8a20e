using System.Collections.Concurrent;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using Microsoft.Extensions.Logging;
using Microsoft.Extensions.Options;
using Orleans.DurableJobs;
using Orleans.Hosting;
using Orleans.Raft.Storage.Rows;

namespace Orleans.Raft.Journaling;

/// <summary>Lets a silo add its jobs to the shards of earlier silos, so that starts do not multiply them.</summary>
/// <remarks>
/// Orleans begins a new shard for each day in each start of a silo, and never adds a job to an adopted one. Before this
/// silo's first job of a far day, this class looks for a small shard of that day that has no living owner. It lets
/// Orleans claim that shard as any other, but hides that it is closed, and gives it to the job manager as the one to
/// write to. What is stored is the same as for any adopted shard. All jobs of the day wait for this, so the manager has
/// none of its own yet. After a time limit they go on, and get a new shard.
/// </remarks>
internal sealed partial class ContinuedShards(
    IServiceProvider services,
    ILocalDurableJobManager manager,
    FutureJobShards far
)
{
    /// <summary>What a silo loses if <see cref="FindDifferences"/> finds some.</summary>
    public const string Loss = "Each start of a silo begins new journals of jobs.";

    // A continued shard is in memory, and a larger one is worth a journal of its own.
    private const int MostBytes = 64 << 10;

    private static readonly TimeSpan WaitLimit = TimeSpan.FromSeconds(10);

    private readonly DurableJobsOptions _options = services.GetRequiredService<IOptions<DurableJobsOptions>>().Value;
    private readonly IHostApplicationLifetime _host = services.GetRequiredService<IHostApplicationLifetime>();
    private readonly IClusterMembershipService _membership = services.GetRequiredService<IClusterMembershipService>();
    private readonly ILogger _logger = services.GetRequiredService<ILogger<ContinuedShards>>();
    private readonly Action<DateTimeOffset, IJobShard, int>? _makeWritable = JobManagerMembers.MakeWritableOf(manager);
    private readonly ConcurrentDictionary<DateTimeOffset, Lazy<Task>> _days = [];

    /// <summary>For the <see cref="OrleansInternalsCheck"/>.</summary>
    public static IEnumerable<string> FindDifferences(IServiceProvider services) =>
        services.GetRequiredService<AdoptingJobManager>().Continued._makeWritable is null
            ? ["the job manager cannot be given a journal to write to"]
            : [];

    /// <summary>Completes when a job with this due time may be passed to the job manager.</summary>
    public Task PrepareAsync(RaftJournalStorage storage, DateTimeOffset due)
    {
        var start = new DateTimeOffset(due.UtcTicks - (due.UtcTicks % _options.ShardDuration.Ticks), TimeSpan.Zero);
        if (_days.TryGetValue(start, out var known))
        {
            return known.Value;
        }

        if (_makeWritable is null || _host.ApplicationStopping.IsCancellationRequested || !far.StaysFar(start))
        {
            return Task.CompletedTask;
        }

        return _days.GetOrAdd(start, new Lazy<Task>(() => Task.Run(() => ContinueAsync(storage, start)))).Value;
    }

    private async Task ContinueAsync(RaftJournalStorage storage, DateTimeOffset start)
    {
        foreach (var day in _days)
        {
            if (!far.IsFar(day.Key))
            {
                _days.TryRemove(day);
            }
        }

        using var limit = new CancellationTokenSource(WaitLimit, storage.Time);
        try
        {
            var end = start + _options.ShardDuration;
            var stripe = 0;
            await foreach (var journal in storage.SummarizeAsync(JobShards.PrefixOf(start), null, limit.Token))
            {
                if (journal.Bytes > MostBytes || !JobShards.RunsUntil(journal.Properties, end))
                {
                    continue;
                }

                var claim = TryClaimAsync(storage, journal, start);
                if (!await claim.CompletesWithinAsync(WaitLimit, storage.Time, limit.Token))
                {
                    KeepLateAsync(claim, start).Ignore();
                    throw new TimeoutException($"The journal '{journal.Id}' was not opened within {WaitLimit}.");
                }

                if (await claim is { } reopened)
                {
                    _makeWritable!(start, reopened, stripe);
                    if (++stripe >= _options.ShardStripeCount)
                    {
                        return;
                    }
                }
            }
        }
        catch (Exception exception)
        {
            LogNotContinued(_logger, exception, start);
        }
    }

    // This cannot be cancelled, or a claim could stay unserved.
    private async Task<IJobShard?> TryClaimAsync(
        RaftJournalStorage storage,
        JournalSummary journal,
        DateTimeOffset start
    )
    {
        try
        {
            // Orleans would count a claim from a dead owner as an adoption, and gives up on a shard that had too many.
            var name = JobShards.NameOf(journal.Id);
            var stored = storage.CreateStorage(JobShards.IdOf(name));
            var isFree =
                JobShards.OwnerOf(journal.Properties) is not { } owner
                || (IsGone(owner) && await JobShards.TryDisownAsync(stored, IsGone, _host.ApplicationStopping));
            return isFree && !_host.ApplicationStopping.IsCancellationRequested
                ? await far.TryReopenAsync(storage, name, start)
                : null;
        }
        catch (Exception exception)
        {
            // A journal that can't be read must not keep the next one from being continued.
            LogNotOpened(_logger, exception, journal.Id);
            return null;
        }
    }

    // The manager may have a shard of its own by now. It ends only its writable shards after their day, so this one
    // gets a stripe that no job has.
    private async Task KeepLateAsync(Task<IJobShard?> claim, DateTimeOffset start)
    {
        if (await claim is { } late)
        {
            _makeWritable!(start, late, _options.ShardStripeCount);
        }
    }

    private bool IsGone(SiloAddress silo) =>
        _membership.CurrentSnapshot.GetSiloStatus(silo) is SiloStatus.Dead or SiloStatus.None;

    [LoggerMessage(
        1,
        LogLevel.Warning,
        "The durable jobs from {Start} on get a new journal, because no earlier one could be opened"
    )]
    private static partial void LogNotContinued(ILogger logger, Exception exception, DateTimeOffset start);

    [LoggerMessage(2, LogLevel.Warning, "The journal '{Journal}' could not be opened, so new durable jobs get another")]
    private static partial void LogNotOpened(ILogger logger, Exception exception, string journal);
}

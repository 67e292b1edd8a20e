using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Options;
using Orleans.DurableJobs;
using Orleans.Hosting;
using Orleans.Journaling;
using Orleans.Raft.Storage.Rows;

namespace Orleans.Raft.Journaling;

/// <summary>
/// The job manager that applications get. Orleans can cancel a job only on the silo that owns its shard, and answers
/// "false" while the shard has no owner, just as for a job that has run. After a restart, shards are adopted one after the
/// other. So a cancellation that finds its shard without an owner asks this silo to adopt shards now, and waits for that.
/// One that is not due soon is opened by <see cref="FutureJobShards"/>.
/// </summary>
internal sealed class AdoptingJobManager : ILocalDurableJobManager
{
    /// <summary>The key of Orleans' own manager among the services.</summary>
    public const string InnerKey = "orleans-raft-inner";

    private const string Feature = "UseRaftDurableJobs";

    // Below Orleans' response timeout, so that a grain that cancels a job can still answer its caller.
    private static readonly TimeSpan AdoptionLimit = TimeSpan.FromSeconds(20);

    private static readonly TimeSpan Pause = TimeSpan.FromMilliseconds(100);
    private static readonly TimeSpan CheckInterval = TimeSpan.FromSeconds(1);

    // A new owner refuses cancellations until it has read the shard.
    private static readonly TimeSpan OpeningTime = TimeSpan.FromSeconds(2);

    private readonly ILocalDurableJobManager _inner;
    private readonly SemaphoreSlim? _check;
    private readonly RaftJournalStorage? _storage;
    private readonly IClusterMembershipService _membership;
    private readonly TimeProvider _time;
    private readonly IJobObserver? _observer;
    private readonly IRequestInterceptor? _interceptor;
    private long _checkedAt;

    public AdoptingJobManager(IServiceProvider services)
    {
        _inner = services.GetRequiredKeyedService<ILocalDurableJobManager>(InnerKey);
        _check = JobManagerMembers.CheckSignalOf(_inner);
        var storage = services.GetRequiredService<IOptions<DurableJobsOptions>>().Value.ActiveProviderName;
        _storage = services.GetKeyedService<RaftJournalStorage>(storage);
        _membership = services.GetRequiredService<IClusterMembershipService>();
        _time = SiloTime.Of(services);
        Far = new FutureJobShards(services, _inner);
        Continued = new ContinuedShards(services, _inner, Far);
        _observer = services.GetService<IJobObserver>();
        _interceptor = services.GetService<IRequestInterceptor>();
    }

    /// <summary>Puts this class in front of Orleans' manager, once.</summary>
    public static void AddTo(IServiceCollection services)
    {
        if (services.Any(static service => InnerKey.Equals(service.ServiceKey)))
        {
            return;
        }

        var inner = services.Last(static one =>
            one.ServiceType == typeof(ILocalDurableJobManager) && !one.IsKeyedService
        );
        var create = inner.ImplementationFactory
            ?? throw OrleansInternalsCheck.Unsupported((Feature, "the job manager is not registered with a factory"));
        services.RelyOnOrleans(Feature, static one =>
            JobManagerMembers.FindDifferences(one).Concat(JobManagerAddress.FindDifferences(one))
        );
        services.RelyOnOrleans(Feature, ContinuedShards.FindDifferences, ContinuedShards.Loss);
        services.Remove(inner);
        services.AddKeyedSingleton(InnerKey, (provider, _) => (ILocalDurableJobManager)create(provider));
        services.AddSingleton<AdoptingJobManager>();
        OrphanMonitor.AddTo(services).AddSingleton<IOrphanSource, JobOrphans>();
        services.AddSingleton<ILocalDurableJobManager>(static provider =>
            provider.GetRequiredService<AdoptingJobManager>()
        );
    }

    /// <summary>Orleans' own manager.</summary>
    public ILocalDurableJobManager Inner => _inner;

    public FutureJobShards Far { get; }

    public ContinuedShards Continued { get; }

    // Another cancellation has asked for adoption, so a shard that has an owner may still be opening.
    private bool IsAdopting => _time.GetElapsedTime(Volatile.Read(ref _checkedAt)) < CheckInterval + OpeningTime;

    /// <inheritdoc/>
    public Task<DurableJob> ScheduleJobAsync(ScheduleJobRequest request, CancellationToken cancellationToken) =>
        InterceptAsync(() => ScheduleDirectlyAsync(request, cancellationToken));

    /// <inheritdoc/>
    public Task<bool> CancelAsync(DurableJob job, CancellationToken cancellationToken) =>
        InterceptAsync(() => CancelDirectlyAsync(job, cancellationToken));

    private async Task<T> InterceptAsync<T>(Func<Task<T>> change)
    {
        Task<T>? changing = null;
        await (_interceptor?.ChangeJobAsync(() => changing = change()) ?? Task.CompletedTask);
        return await (changing ?? change());
    }

    private async Task<DurableJob> ScheduleDirectlyAsync(
        ScheduleJobRequest request,
        CancellationToken cancellationToken
    )
    {
        if (_storage is not null)
        {
            await Continued.PrepareAsync(_storage, request.DueTime).WaitAsync(cancellationToken);
        }

        var job = await _inner.ScheduleJobAsync(request, cancellationToken);
        _observer?.OnScheduled(job.Id, (silo, token) =>
            silo.GetRequiredService<AdoptingJobManager>().CancelAsync(job, token)
        );
        return job;
    }

    private async Task<bool> CancelDirectlyAsync(DurableJob job, CancellationToken cancellationToken)
    {
        var deadline = Deadline.After(AdoptionLimit, _time);

        // The first refusal may come from an owner that has just claimed the shard. A job that is due has probably run.
        var isAhead = job?.DueTime > _time.GetUtcNow();
        var retries = Deadline.After(isAhead ? 2 * Pause : TimeSpan.Zero, _time);

        // However long a round takes, a refusal counts only if the owner was known before it was asked.
        var mayGiveUp = !isAhead;
        string? claim = null;
        while (!await _inner.CancelAsync(job!, cancellationToken))
        {
            var metadata = _storage is null
                ? null
                : await _storage.CreateStorage(JobShards.IdOf(job!.ShardId)).GetMetadataAsync(cancellationToken);
            if (metadata is null || JobShards.IsPoisoned(metadata) || deadline.HasPassed)
            {
                return false;
            }

            var start = JobShards.StartOf(metadata);
            if (
                JobShards.OwnerOf(metadata.Properties) is not { } owner
                || _membership.CurrentSnapshot.GetSiloStatus(owner) != SiloStatus.Active
            )
            {
                retries = Deadline.After(OpeningTime, _time);
                mayGiveUp = false;
                if (!Far.IsFar(start))
                {
                    CheckShardsSoon();
                }
                else if (await Far.TryOpenAsync(_storage!, job!.ShardId, start).WaitAsync(cancellationToken))
                {
                    continue;
                }
            }
            else if (Far.IsFar(start) && JobShards.IsClosed(metadata) && claim != $"{owner}")
            {
                // That silo may just be opening or releasing the shard.
                claim = $"{owner}";
                retries = Deadline.After(OpeningTime, _time);
                mayGiveUp = false;
            }
            else if (mayGiveUp && retries.HasPassed && !(isAhead && IsAdopting))
            {
                return false;
            }
            else
            {
                mayGiveUp = true;
            }

            await Task.Delay(Pause, _time, cancellationToken);
        }

        return true;
    }

    // Each check lists all shards, so waiting cancellations share one.
    private void CheckShardsSoon()
    {
        var last = Volatile.Read(ref _checkedAt);
        if (
            _time.GetElapsedTime(last) >= CheckInterval
            && Interlocked.CompareExchange(ref _checkedAt, _time.GetTimestamp(), last) == last
            && _check is { CurrentCount: 0 }
        )
        {
            _check.Release();
        }
    }
}

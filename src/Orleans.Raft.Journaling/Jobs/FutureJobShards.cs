using System.Collections.Concurrent;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Options;
using Orleans.DurableJobs;
using Orleans.Hosting;

namespace Orleans.Raft.Journaling;

/// <summary>Opens shards that are not due soon, so that their jobs can be cancelled.</summary>
/// <remarks>
/// Stopped silos leave their shards behind, and there can be far more than are worth loading. Orleans therefore adopts only
/// those that are due soon. For a cancellation, this class lets Orleans claim one other shard, by a listing that shows
/// only that one, and hands it to the job manager, which then serves the cancellations of all silos. Beyond a limit, the
/// shard that was opened first is released again.
/// </remarks>
internal sealed class FutureJobShards(IServiceProvider services, ILocalDurableJobManager manager)
{
    private readonly JobShardManager _shards = services.GetRequiredService<JobShardManager>();
    private readonly DurableJobsOptions _options = services.GetRequiredService<IOptions<DurableJobsOptions>>().Value;
    private readonly TimeProvider _time = services.GetKeyedService<TimeProvider>(
        DurableJobTimeProviderNames.DurableJobs
    ) ?? Platform.Current.Time;
    private readonly SiloAddress _self = services.GetRequiredService<ILocalSiloDetails>().SiloAddress;
    private readonly ConcurrentQueue<IJobShard> _opened = new();

    // A shard is never opened and released at the same time.
    private readonly SemaphoreSlim[] _turns = [.. Enumerable.Range(0, 64).Select(static _ => new SemaphoreSlim(1))];

    /// <summary>The shards that the job manager serves; null if Orleans differs.</summary>
    public ConcurrentDictionary<string, IJobShard>? Cache { get; } = JobManagerMembers.CacheOf(manager);

    /// <summary>How many shards stay open.</summary>
    public int Limit { get; set; } = 256;

    /// <summary>Whether Orleans does not yet adopt a shard that begins at a time.</summary>
    public bool IsFar(DateTimeOffset start) => start - _time.GetUtcNow() > _options.ShardLoadLookaheadPeriod;

    /// <summary>Whether that remains so for longer than opening or releasing the shard takes.</summary>
    public bool StaysFar(DateTimeOffset start) => IsFar(start) && IsFar(start.AddHours(-1));

    /// <summary>Opens a shard for further jobs, until the silo stops. Null if any silo has it already.</summary>
    public async Task<IJobShard?> TryReopenAsync(RaftJournalStorage storage, string name, DateTimeOffset start)
    {
        IJobShard? reopened = null;
        JobShards.Reopens.Value = true;
        await InTurnAsync(name, () => ClaimAsync(storage, name, start, claimed => reopened = claimed));
        return reopened;
    }

    /// <summary>Opens a shard; false if another silo has it. This cannot be cancelled, or a claim could stay unserved.</summary>
    public async Task<bool> TryOpenAsync(RaftJournalStorage storage, string name, DateTimeOffset start)
    {
        // A shard that Orleans may soon run is left to it.
        for (var releases = 0; releases < 2 && _opened.Count >= Limit && _opened.TryDequeue(out var oldest); releases++)
        {
            if (StaysFar(oldest.StartTime))
            {
                await InTurnAsync(oldest.Id, () => ReleaseAsync(storage, oldest));
            }
        }

        await InTurnAsync(name, () => ClaimAsync(storage, name, start, _opened.Enqueue));
        return Cache!.ContainsKey(name);
    }

    private async Task InTurnAsync(string name, Func<Task> work)
    {
        var turn = _turns[(StringComparer.Ordinal.GetHashCode(name) & int.MaxValue) % _turns.Length];
        await turn.WaitAsync(CancellationToken.None);
        try
        {
            await work();
        }
        finally
        {
            turn.Release();
        }
    }

    private async Task ClaimAsync(
        RaftJournalStorage storage,
        string name,
        DateTimeOffset start,
        Action<IJobShard> onOpened
    )
    {
        JobShards.OnlyListed.Value = JobShards.IdOf(name).Value;

        // A claim can lose against an earlier attempt of its own, whose outcome was unknown.
        for (var looks = 0; looks < 2 && !Cache!.ContainsKey(name); looks++)
        {
            var claimed = await AssignAsync(storage, name, start);
            foreach (var added in claimed.Where(one => Cache.TryAdd(one.Id, one)))
            {
                onOpened(added);
            }
        }
    }

    private async Task<IEnumerable<IJobShard>> AssignAsync(
        RaftJournalStorage storage,
        string name,
        DateTimeOffset start
    )
    {
        try
        {
            return await storage.Jobs.RepeatAsync(
                () => _shards.AssignJobShardsAsync(start, int.MaxValue, CancellationToken.None),
                CancellationToken.None
            );
        }
        catch (Exception) when (StaysFar(start) && !Cache!.ContainsKey(name))
        {
            // Orleans claims a shard before it reads it. Another silo may be able to read this one.
            var journal = storage.CreateStorage(JobShards.IdOf(name));
            await storage.Jobs.RepeatAsync(
                () => JobShards.TryDisownAsync(journal, owner => owner.Equals(_self), CancellationToken.None),
                CancellationToken.None
            );
            throw;
        }
    }

    private async Task ReleaseAsync(RaftJournalStorage storage, IJobShard opened)
    {
        if (!Cache!.TryRemove(KeyValuePair.Create(opened.Id, opened)))
        {
            return;
        }

        try
        {
            // No job has this id. The call ends after the cancellations that the shard has already taken.
            await opened.RemoveJobAsync("none", CancellationToken.None);
            await _shards.UnregisterShardAsync(opened, CancellationToken.None);
        }
        catch (Exception exception) when (exception is OrleansException or InvalidOperationException)
        {
            // It may still name this silo as its owner, and must then be served here.
            await ClaimAsync(storage, opened.Id, opened.StartTime, _opened.Enqueue);
        }
    }
}

using System.Collections.Concurrent;
using System.Text;
using System.Text.Json;
using Google.Protobuf;
using Microsoft.Extensions.Logging;
using Orleans.Raft.Cluster;
using Orleans.Raft.Hosting;
using Orleans.Raft.Storage.Backup;
using Orleans.Raft.Storage.States;
using Orleans.Raft.Wire;
using Step = Orleans.Raft.Wire.ErasureRequest.Types.Step;

namespace Orleans.Raft.Storage.Erasure;

/// <summary>
/// Carries out the erasures in the catalog, on the silo that leads the control group (docs/safety/data.md#an-erasure).
/// </summary>
/// <remarks>
/// An erasure has two stages. First it <b>deletes</b> in the groups, with ordinary commands, until a search finds
/// nothing. Then each silo <b>rewrites</b> its files, which drops all that was deleted. Either stage can be repeated
/// from its beginning, so the catalog only records which one is due, and the next leader continues after a crash.
/// The second stage ends with the receipt, which goes to the providers and to each <see cref="ErasureList"/>.
/// </remarks>
internal sealed partial class ErasureRunner(
    IFeatureHost raft,
    ErasureStore store,
    ErasedItems items,
    ErasurePeers peers,
    ErasureReceipts receipts,
    BackupContext backups,
    Deferred<IEnumerable<IBackupFamily>> backupFamilies,
    Deferred<IEnumerable<RaftGroupFamily>> groupFamilies,
    ILogger<ErasureRunner> logger
) : ILifecycleParticipant<ISiloLifecycle>, IHealthFindings
{
    private const int MaxPasses = 5;

    private static readonly TimeSpan Interval = TimeSpan.FromSeconds(1);
    private static readonly Backoff Pauses = new(Interval, TimeSpan.FromSeconds(15));

    // A restart of a silo or a short split holds an erasure up for less.
    private static readonly TimeSpan FailingTime = TimeSpan.FromSeconds(30);

    // Of the erasures that run here and whose last attempt has failed.
    private readonly ConcurrentDictionary<Guid, (Deadline Reported, string Obstacle)> _failing = new();

    /// <inheritdoc/>
    public IEnumerable<Finding> Find() =>
        from one in _failing
        where one.Value.Reported.HasPassed
        select Finding.Degraded(
            $"The erasure {one.Key} has not been able to continue. {one.Value.Obstacle}",
            Remedies.ErasureFailing()
        );

    /// <inheritdoc/>
    public void Participate(ISiloLifecycle observer)
    {
        var work = new BackgroundWork(raft.Time);
        raft.Peers.Answer(PeerRequest.QuestionOneofCase.Erasure, async request => new PeerAnswer
        {
            Erasure = await peers.AnswerAsync(request.Erasure, work.Stopping),
        });
        work.RunFrom(observer, nameof(ErasureRunner), ServiceLifecycleStage.Active, () => RunAsync(work.Stopping));
    }

    private async Task RunAsync(CancellationToken stopping)
    {
        var runs = new Dictionary<Guid, (Task Task, CancellationTokenSource Stop)>();
        await RoundLoop.RunAsync(
            Interval,
            raft.Time,
            FollowAsync,
            exception => RoundLoop.LogFailed(logger, raft.Silo, "starting an erasure", exception),
            stopping
        );
        await Task.WhenAll(runs.Values.Select(static run => run.Task));

        async Task FollowAsync(CancellationToken _)
        {
            var due = raft.LeadsControlGroup
                ? store.Known.Erasures.Where(static job => job.Completed is null).Select(static job => job.Id).ToList()
                : [];
            foreach (var id in runs.Keys.Except(due).ToList())
            {
                runs.Remove(id, out var run);
                await run.Stop.CancelAsync();
                await run.Task;
                run.Stop.Dispose();
                _failing.TryRemove(id, out var _);
            }

            foreach (var id in due.Except(runs.Keys).ToList())
            {
                var stop = CancellationTokenSource.CreateLinkedTokenSource(stopping);
                runs[id] = (Task.Run(() => RepeatAsync(id, stop.Token), CancellationToken.None), stop);
            }
        }
    }

    // Until the run is stopped, which happens once the catalog shows the erasure as completed.
    private Task RepeatAsync(Guid id, CancellationToken stopping)
    {
        var attempts = 0;
        return RoundLoop.RunAsync(
            async token =>
            {
                await Task.Delay(attempts++ == 0 ? TimeSpan.Zero : Pauses.After(attempts - 2), raft.Time, token);
                return true;
            },
            token => AttemptAsync(id, token),
            exception => RoundLoop.LogFailed(logger, raft.Silo, "recording an erasure", exception),
            stopping
        );
    }

    private async Task AttemptAsync(Guid id, CancellationToken stopping)
    {
        if ((await store.ReadAsync(stopping)).Find(id) is not { Target: { } target } job)
        {
            return;
        }

        try
        {
            if (job.Salt is null)
            {
                var salt = await FindSaltAsync(stopping);
                job = await store.ChangeAsync(id, one => one with { Salt = one.Salt ?? salt }, stopping);
            }

            if (job.Deleted is null)
            {
                job = await DeleteAsync(job, target, stopping);
                _failing.TryRemove(id, out _);
            }

            var completed = await CompleteAsync(job, target, stopping);
            await store.ChangeAsync(
                id,
                one => one with { Target = null, Completed = completed, Obstacle = null },
                stopping
            );
            LogCompleted(id);
        }
        catch (Exception exception) when (!stopping.IsCancellationRequested)
        {
            // Callers without the right to read keys see this text.
            var key = Encoding.UTF8.GetString(target.Key);
            var obstacle =
                key.Length == 0
                    ? exception.Message
                    : exception.Message.Replace($"/{key}", "/…", StringComparison.Ordinal);
            var reported = _failing.TryGetValue(id, out var before)
                ? before.Reported
                : Deadline.After(FailingTime, raft.Time);
            _failing[id] = (reported, obstacle);
            if (obstacle != job.Obstacle)
            {
                LogWaiting(id, obstacle);
                await store.ChangeAsync(id, one => one with { Obstacle = obstacle }, stopping);
            }
        }
    }

    private async Task<Guid> FindSaltAsync(CancellationToken stopping) =>
        (await ErasedKeys.ListAsync(items.Providers[0].Router, stopping).FirstOrDefaultAsync(stopping))?.Salt
        ?? Platform.Current.NewGuid();

    private ErasureEntry EntryOf(ErasureJob job, ErasureTarget target)
    {
        var salt = job.Salt!.Value;
        return ErasureEntry.Of(salt, target.GrainType, target.Key) with
        {
            Id = job.Id,
            ServiceId = backups.ServiceId,
            Types = target.Types,
            Streams = Array.ConvertAll(target.Streams, stream => ErasureEntry.HashOf(salt, stream.Provider, stream.Id)),
            Deleted = job.Deleted,
        };
    }

    private async Task<ErasureJob> DeleteAsync(ErasureJob job, ErasureTarget target, CancellationToken stopping)
    {
        await RequireSteadyAsync(stopping);
        if (!target.IsNone)
        {
            await Task.WhenAll(
                items.Providers.Select(one => ErasedKeys.AddAsync(one.Router, EntryOf(job, target), stopping))
            );
        }

        if (job.Found is null)
        {
            var found = await items.CountAsync(target, onFound: null, stopping);
            await store.ChangeAsync(job.Id, one => one with { Found = one.Found ?? found }, stopping);
        }

        // A grain may write as it deactivates, and may be called again at any time.
        var deactivate = new ErasureRequest { Step = Step.Deactivate, Key = ByteString.CopyFrom(target.Key) };
        if (target.Type is not null)
        {
            deactivate.Type = ByteString.CopyFrom(target.Type);
        }

        deactivate.GrainTypes.AddRange(target.Types?.Names ?? []);
        deactivate.KeepsTypes = target.Types is { AreKept: true };

        // The erasure that follows a restore has no grains. A provider that is being moved could not be searched.
        for (var pass = 1; !target.IsNone; pass++)
        {
            await peers.RunAsync(raft.Peers.Running.Union([raft.Silo]), deactivate, stopping);
            if (await items.DeleteAsync(target, stopping) == 0)
            {
                break;
            }

            if (pass == MaxPasses)
            {
                throw new RaftUnavailableException("The grains keep storing new data. Stop the calls to them.");
            }
        }

        var groups = await RequireSteadyAsync(stopping);
        await items.RemoveLeftoversAsync(target, stopping);
        if (await RequireSteadyAsync(stopping) != groups)
        {
            throw new RaftUnavailableException("A group was split meanwhile.");
        }

        var events = await items.VisitEventsAsync(target, erases: true, stopping);
        var now = raft.Time.GetUtcNow();
        return await store.ChangeAsync(
            job.Id,
            one =>
                one.Deleted is null
                    ? one with
                    {
                        Found = [.. one.Found!, .. events],
                        Deleted = now,
                        Obstacle = null,
                    }
                    : one,
            stopping
        );
    }

    // Returns since when the content is in no file.
    private async Task<DateTimeOffset> CompleteAsync(ErasureJob job, ErasureTarget target, CancellationToken stopping)
    {
        var entry = target.IsNone ? null : EntryOf(job, target);
        if (entry is not null)
        {
            await Task.WhenAll(items.Providers.Select(one => ErasedKeys.StoreAsync(one.Router, entry, stopping)));
        }

        // While a place for backups is down, the files are not rewritten with each attempt.
        var receipt = await receipts.FindAsync(job.Id, stopping);
        if (receipt is null)
        {
            await Task.WhenAll(items.StreamProviders.Select(provider => provider.AwaitRetriesAsync(stopping)));
            await RewriteAsync(stopping);
            receipt = receipts.Compose(job, raft.Time.GetUtcNow());
        }

        await receipts.StoreAsync(receipt, stopping);
        if (entry is not null)
        {
            await ListAsync(new(entry, receipt), stopping);
        }

        return receipt.Completed;
    }

    // One silo after another, because they may share their place.
    private async Task ListAsync(ListedErasure erasure, CancellationToken stopping)
    {
        var listed = ByteString.CopyFrom(JsonSerializer.SerializeToUtf8Bytes(erasure));
        foreach (var silo in await FindSilosAsync(stopping))
        {
            await peers.RunAsync([silo], new() { Step = Step.List, Listed = listed }, stopping);
        }
    }

    // No silo rewrites before all have cut their logs, or a new replica could get the old entries afterwards.
    private async Task RewriteAsync(CancellationToken stopping)
    {
        await RequireSteadyAsync(stopping);
        var families = backupFamilies.Value.Select(static family => family.Name).ToList();
        foreach (var step in (Step[])[Step.CatchUp, Step.CutLogs, Step.Rewrite])
        {
            var request = new ErasureRequest { Step = step, Families = { families } };
            await peers.RunAsync(await FindSilosAsync(stopping), request, stopping);
        }
    }

    private async Task<IEnumerable<string>> FindSilosAsync(CancellationToken stopping)
    {
        var catalog = await raft.ReadCatalogAsync(stopping);
        var silos = catalog.Silos.Where(silo => MayHaveFiles(catalog, silo)).Select(static silo => silo.Silo);
        return silos.Union(raft.Peers.Running);
    }

    // A holder keeps its files while it is down, also after its replicas were replaced, until an operator removes it.
    private static bool MayHaveFiles(Catalog catalog, SiloBinding silo) =>
        Holders.Includes(silo with { IsRetired = silo is { IsRetired: true, IsGone: false, AwaitsRemoval: false } })
        || catalog.Placements.Values.Any(placement => placement.IsOn(silo.Silo));

    // Returns the number of groups. During a split, a group has copies that it neither lists nor clears.
    private async Task<int> RequireSteadyAsync(CancellationToken stopping)
    {
        var catalog = await raft.ReadCatalogAsync(stopping);
        store.RequireOpen();
        var known = groupFamilies.Value.Select(static family => family.Name).ToHashSet();
        foreach (var family in catalog.Families)
        {
            if (!known.Contains(family.Name))
            {
                throw new RaftUnavailableException(
                    $"The groups of '{family.Name}' can't be searched, because the silo {raft.Silo} does not register "
                        + "them. Register them on all silos, or drop them."
                );
            }

            if (family.Unfinished.Any())
            {
                throw new RaftUnavailableException($"A group of '{family.Name}' is being split.");
            }
        }

        return catalog.Families.Sum(static family => family.Count);
    }

    [LoggerMessage(1, LogLevel.Information, "The erasure {Id} has completed.")]
    private partial void LogCompleted(Guid id);

    [LoggerMessage(2, LogLevel.Warning, "The erasure {Id} is waiting, and will be retried. {Obstacle}")]
    private partial void LogWaiting(Guid id, string obstacle);
}

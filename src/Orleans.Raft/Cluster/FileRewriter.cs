using System.IO.Hashing;
using System.Text;
using Orleans.Raft.Replication;

namespace Orleans.Raft.Cluster;

/// <summary>
/// Takes what was cleared or overwritten out of a silo's files (docs/safety/data.md#rewritten-files).
/// </summary>
/// <remarks>
/// Both stores only append, and give old bytes up when they need the room, which in an idle cluster is never. So a
/// <b>rewrite</b> first cuts every log up to what its replica has applied. The stores then copy what is still in use to
/// new files, and delete all older ones. That happens on a schedule, and when an erasure asks for it.
/// </remarks>
/// <param name="settings">This silo.</param>
/// <param name="shared">Has its stores.</param>
/// <param name="groups">Its groups.</param>
internal sealed class FileRewriter(RaftSiloSettings settings, SiloSettings shared, GroupRegistry groups)
{
    private const int ParallelReads = 64;

    // Lets followers that keep up get the entries that are about to be cut.
    private static readonly TimeSpan Grace = TimeSpan.FromMilliseconds(500);
    private static readonly TimeSpan CutLimit = TimeSpan.FromMinutes(1);

    private readonly SemaphoreSlim _turn = new(1);

    // Rewrites are numbered as they begin.
    private long _begun;
    private long _completed;

    /// <summary>Rewrites on schedule until the silo stops.</summary>
    public async Task RunAsync(CancellationToken stopping)
    {
        if (settings is not { Files: IRewritableDirectory files, HasFixedSilos: false })
        {
            return;
        }

        // After half to three quarters of the retention, which leaves time for the work, and spreads the silos out.
        var retention = files.DeletedDataRetention;
        var share = XxHash32.HashToUInt32(Encoding.UTF8.GetBytes(settings.Silo)) / (double)uint.MaxValue;
        var period = retention * (0.5 + (share / 4));
        var notBefore = settings.Clock.Now + (period / 48);
        var hasFailed = false;
        await RoundLoop.RunAsync(
            retention / 200,
            settings.Time,
            async _ =>
            {
                if (
                    settings.Clock.Now < notBefore
                    || (settings.Time.GetUtcNow() - files.ReadRewriteTime())?.Duration() < period
                )
                {
                    return;
                }

                // A silo that is restarting would need snapshots, so only a second attempt cuts what it lacks.
                var sparesLagging = !hasFailed;
                hasFailed = true;
                notBefore = settings.Clock.Now + (retention / 24);
                hasFailed = !await TryRewriteAsync(sparesLagging, keptEvidence: retention / 4, stopping);
            },
            exception => RoundLoop.LogFailed(settings.Logger, settings.Silo, "rewriting the data files", exception),
            stopping
        );
    }

    /// <summary>
    /// Returns when this silo's replicas of some families have applied all that was committed before.
    /// </summary>
    public async Task CatchUpAsync(IReadOnlyCollection<string> families, CancellationToken cancellationToken)
    {
        foreach (var some in shared.Store.Groups.Where(one => families.Contains(one.Name)).Chunk(ParallelReads))
        {
            await Task.WhenAll(
                some.Select(group =>
                    groups.TryFind(group, out var runtime) && runtime.Replica is { } replica
                        ? runtime.Client.ReadOnAsync(default, replica.Id, veto: null, cancellationToken)
                        : Task.FromException(new InvalidOperationException($"Its replica of {group} does not run."))
                )
            );
        }
    }

    /// <summary>Cuts the entries that are applied by now from all logs.</summary>
    /// <exception cref="TimeoutException">A log was not cut in time.</exception>
    public async Task CutLogsAsync(CancellationToken cancellationToken)
    {
        if (await FindUncutAsync(sparesLagging: false, cancellationToken) is { } group)
        {
            throw new TimeoutException($"The log of {group} was not cut within {CutLimit}.");
        }
    }

    /// <summary>Returns when a rewrite has completed that began after the call.</summary>
    /// <exception cref="RaftException">A log was not cut in time.</exception>
    /// <exception cref="IOException">A store lacks the room, or a reader still needs its old files.</exception>
    public Task RewriteAsync(CancellationToken cancellationToken) =>
        TryRewriteAsync(sparesLagging: false, keptEvidence: TimeSpan.Zero, cancellationToken);

    private async Task<bool> TryRewriteAsync(bool sparesLagging, TimeSpan keptEvidence, CancellationToken stopping)
    {
        var before = Volatile.Read(ref _begun);
        await _turn.WaitAsync(stopping);
        try
        {
            var files = settings.Files as IRewritableDirectory;
            if (_completed <= before)
            {
                var number = Interlocked.Increment(ref _begun);
                var began = settings.Time.GetUtcNow();
                if (sparesLagging && await FindUncutAsync(sparesLagging, stopping) is not null)
                {
                    return false;
                }

                await (sparesLagging ? Task.CompletedTask : CutLogsAsync(stopping));
                await (files?.RewriteAsync(shared.Store, shared.StateStore, began, stopping) ?? Task.CompletedTask);
                _completed = number;
            }

            files?.DeleteSetAsideStores(keptEvidence);
            return true;
        }
        finally
        {
            _turn.Release();
        }
    }

    // Cuts the logs, and returns a group whose log still has entries that were applied before the call.
    private async Task<RaftGroupId?> FindUncutAsync(bool sparesLagging, CancellationToken stopping)
    {
        var open = groups.Replicas.Select(static replica => (Replica: replica, replica.Applied)).ToList();
        var limit = Deadline.After(CutLimit, settings.Time);
        await Task.Delay(Grace, settings.Time, stopping);
        do
        {
            open.RemoveAll(one =>
                one.Replica.CompactedIndex >= one.Applied || groups.ReplicaOf(one.Replica.Group) != one.Replica
            );
            if (open.Count == 0)
            {
                return null;
            }

            // A replica that hangs or has just faulted never answers, and keeps its log.
            var running = open.FindAll(static one => one.Replica.Fault is null);
            await Task.WhenAll(running.Select(static one => one.Replica.SaveAsync()))
                .CompletesWithinAsync(settings.RequestTimeout, settings.Time, stopping);
            await shared.StateStore.FlushAsync(stopping);
            running.ForEach(one => one.Replica.PostCompactTo(one.Applied, sparesLagging));
            await Task.WhenAll(open.Except(running).Select(one => one.Replica.CutFaultedAsync(stopping)));
        } while (await limit.TryPauseAsync(Grace, stopping));
        return open[0].Replica.Group;
    }
}

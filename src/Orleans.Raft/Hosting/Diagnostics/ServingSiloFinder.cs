using System.Collections.Concurrent;
using Orleans.Raft.Cluster;
using Orleans.Raft.Wire;

namespace Orleans.Raft.Hosting;

/// <summary>
/// Finds a silo that serves callers while this one can't (docs/safety/liveness.md#health). Only that silo's own word
/// counts, and a silo that gives it stays in the load balancer, so a fault that hits all silos takes none out. The voters
/// are also asked over the clustering port, whose small messages may pass where Orleans' connections are stuck.
/// </summary>
internal sealed class ServingSiloFinder(LocalRaft raft)
{
    // Probes often allow a second. A later answer serves the next probe.
    private static readonly TimeSpan AnswerWait = TimeSpan.FromMilliseconds(300);
    private static readonly TimeSpan Memory = TimeSpan.FromSeconds(30);

    // When each silo last said that it serves, unless it has denied that since.
    private readonly ConcurrentDictionary<string, long> _serving = new(StringComparer.OrdinalIgnoreCase);
    private readonly Lock _gate = new();
    private Task _asking = Task.CompletedTask;

    /// <summary>Such a silo; null if none is known, or if this one can serve something.</summary>
    public async Task<string?> FindBetterAsync(CancellationToken cancellationToken)
    {
        var silo = raft.Opened;
        if (silo.Findings.Serves || silo.Catalog.Current is not { } catalog || !ServesNothing(catalog))
        {
            _serving.Clear();
            return null;
        }

        await JoinRoundAsync(catalog).CompletesWithinAsync(AnswerWait, raft.Time, cancellationToken);
        return _serving
            .Where(one => raft.Time.GetElapsedTime(one.Value) < Memory)
            .Select(static one => one.Key)
            .Min(StringComparer.Ordinal);
    }

    // Writes to a group without a majority fail on every silo, and an idle silo would still say that it serves.
    private bool ServesNothing(Catalog catalog)
    {
        var found = raft.Opened.Survey.Judge();
        var failsWrites = raft.Opened.Findings.FailsAllWrites;
        return found.IsCatalogStopped
            ? !CatalogGroups.All(catalog).Except(found.WithoutMajority).Except(found.Unregistered).Any()
            : failsWrites && !found.WithoutMajority.Any();
    }

    private Task JoinRoundAsync(Catalog catalog)
    {
        lock (_gate)
        {
            return _asking = _asking.IsCompleted ? Task.Run(() => AskAllAsync(catalog)) : _asking;
        }
    }

    private Task AskAllAsync(Catalog catalog)
    {
        var holders = catalog.PlacementOf(CatalogGroups.MetaId)!.Replicas.Select(static one => one.Silo);
        var voters = raft.Vote?.Report().Voters ?? [];
        return Task.WhenAll(
            holders
                .Except([raft.Silo])
                .Select(name => RecordAsync(name, AskAsync(name)))
                .Concat(voters.Except([raft.Silo]).Select(name => RecordAsync(name, raft.Vote!.AskServesAsync(name))))
        );
    }

    private async Task<bool?> AskAsync(string silo) =>
        (await raft.Opened.Peers.AskAsync(silo, new() { Report = $"{CatalogGroups.MetaId}", IsBrief = true }))
            ?.Report
            ?.Serves;

    private async Task RecordAsync(string silo, Task<bool?> asking)
    {
        var serves = await asking;
        if (serves is true)
        {
            _serving[silo] = raft.Time.GetTimestamp();
        }
        else if (serves is false)
        {
            _serving.TryRemove(silo, out _);
        }
    }
}

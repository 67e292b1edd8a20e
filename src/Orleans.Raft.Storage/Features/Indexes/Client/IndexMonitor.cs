using System.Collections.Concurrent;
using Microsoft.Extensions.Logging;
using Orleans.Raft.Cluster;
using Orleans.Raft.Hosting;
using Orleans.Raft.Replication;
using Orleans.Raft.Storage.Records;
using Orleans.Raft.Storage.States;

namespace Orleans.Raft.Storage.Indexes;

/// <summary>
/// Finds the indexes and expiries of one provider that can't work, for the health status of all silos.
/// <para>
/// It has two sources. Queries on this silo tell it when they find an index not ready. And it looks at the rows of the
/// groups that this silo leads, which wakes no group: for states on which a selector has failed, and for an expiry
/// that is stored while no running silo declares it, as after a grain class was renamed.
/// </para>
/// </summary>
internal sealed partial class IndexMonitor(
    IndexGroups groups,
    LocalIndexes indexes,
    IndexPeers peers,
    IFeatureHost raft,
    ILogger logger
) : IHealthFindings, ILifecycleParticipant<ISiloLifecycle>
{
    private static readonly TimeSpan Interval = TimeSpan.FromSeconds(2);

    // Queries are reported when they have failed for this long, and until the next one is overdue by as much.
    private static readonly TimeSpan FailingTime = TimeSpan.FromSeconds(5);

    // Failures that are further apart don't continue each other.
    private static readonly TimeSpan LongestGap = TimeSpan.FromMinutes(1);

    private readonly BackgroundWork _work = new(raft.Time);
    private readonly ConcurrentDictionary<ulong, Streak> _failing = new();
    private volatile Finding[] _stored = [];

    /// <inheritdoc/>
    public void Participate(ISiloLifecycle observer) =>
        _work.RunFrom(observer, $"{nameof(IndexMonitor)} {groups.Provider}", ServiceLifecycleStage.Active, () =>
            RoundLoop.RunAsync(Interval, raft.Time, LookAsync, OnFailed, _work.Stopping)
        );

    /// <summary>A query has been answered.</summary>
    public void OnDone(StoredIndex index) => _failing.TryRemove(index.Id, out _);

    /// <summary>A query has failed, because the index is not ready.</summary>
    public void OnNotReady(StoredIndex index)
    {
        var now = raft.Time.GetTimestamp();
        _failing[index.Id] =
            _failing.TryGetValue(index.Id, out var before)
            && raft.Time.GetElapsedTime(before.Last, now) is var gap
            && gap <= LongestGap
                ? new(index, before.First, now, gap)
                : new(index, now, now, TimeSpan.Zero);
    }

    /// <inheritdoc/>
    public IEnumerable<Finding> Find() =>
        _failing
            .Values.Where(one => IsRecent(one) && raft.Time.GetElapsedTime(one.First, one.Last) >= FailingTime)
            .OrderBy(static one => one.Index.Id)
            .Select(one =>
                Finding.Degraded(
                    $"Queries of {Name(one.Index)} keep failing, because it is not ready.",
                    Remedies.IndexFailing()
                )
            )
            .Concat(_stored);

    private static bool IsExpiry(StoredIndex index) =>
        index.Name.StartsWith(DeclaredIndex.ExpiryPrefix, StringComparison.Ordinal);

    private bool IsRecent(Streak streak) => raft.Time.GetElapsedTime(streak.Last) <= streak.Gap + FailingTime;

    private string Name(StoredIndex index) =>
        $"the index '{index.Name}' (version {index.Version}) of '{groups.Provider}'";

    // A replica may be arriving or leaving, and a silo may not answer.
    private void OnFailed(Exception exception) =>
        LogPostponed(
            exception is RaftException or StateElsewhereException ? LogLevel.Debug : LogLevel.Warning,
            exception,
            groups.Provider
        );

    private async Task LookAsync(CancellationToken stopping)
    {
        var found = new List<Finding>();
        try
        {
            // All groups have the same definitions, so a silo that declares nothing looks at the first group only.
            var led = raft.Leaders.Where(one =>
                one.Group.Name == groups.Provider && (one.Group.Index == 0 || !indexes.All.IsEmpty)
            );
            foreach (var replica in led.OrderBy(static one => one.Group.Index))
            {
                foreach (var index in (await PeekAsync(replica, new(IndexReadKind.Definitions), stopping)).Indexes)
                {
                    found.AddRange(await JudgeAsync(replica, index, stopping) is { } finding ? [finding] : []);
                }
            }
        }
        finally
        {
            // What could not be checked again is not kept: the silo or replica that fails has a finding of its own.
            _stored = [.. found.DistinctBy(static one => one.Message)];
        }
    }

    private async Task<Finding?> JudgeAsync(Replica replica, StoredIndex index, CancellationToken stopping)
    {
        if (indexes.All.Any(local => local.Id == index.Id))
        {
            var read = new IndexRead(
                IndexReadKind.Entries,
                index.Id,
                IndexRowKeys.Between(IndexKeyKind.Failed, IndexKeyKind.Failed)
            );
            return
                index is { IsMaintained: true, IsResolved: false }
                && (await PeekAsync(replica, read, stopping)).Records.Count > 0
                ? Finding.Degraded(
                    IsExpiry(index)
                        ? $"Some states do not expire, because the selector of {Name(index)} fails on them."
                        : $"Queries of {Name(index)} fail, because a selector fails on a stored state.",
                    Remedies.IndexFailing()
                )
                : null;
        }

        // An earlier version of an expiry does no harm beside the one that replaces it.
        var isOrphan =
            replica.Group.Index == 0
            && IsExpiry(index)
            && index.Stage is not IndexStage.Dropping
            && !indexes.All.Any(local => local.Stored.Name == index.Name)
            && await peers.FindDeclaringAsync(index, stopping) is null;
        RecordKey.TryParse(index.States, out var grain, out var state);
        return isOrphan
            ? Finding.Degraded(
                $"The states '{state}' of the grain type {grain.Type} in '{groups.Provider}' do not expire, because no "
                    + "running silo declares their stored expiry any more.",
                Remedies.ExpiryUndeclared($"{index.Name} --provider {groups.Provider} --version {index.Version}")
            )
            : null;
    }

    private static async Task<IndexPage> PeekAsync(Replica replica, IndexRead read, CancellationToken stopping) =>
        IndexPage.Decode(replica.Group, await replica.QueryAsync(read.Encode()).WaitAsync(stopping));

    [LoggerMessage(EventId = 4, Message = "The check of the indexes of '{Name}' has failed and will be repeated")]
    private partial void LogPostponed(LogLevel level, Exception exception, string name);

    /// <summary>Failed queries of an index: the timestamps of the first and the last, and the time between the last two.</summary>
    private sealed record Streak(StoredIndex Index, long First, long Last, TimeSpan Gap);
}

using System.Collections.Concurrent;
using Microsoft.Extensions.Logging;
using Orleans.Raft.Cluster;
using Orleans.Raft.Hosting;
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
internal sealed class IndexMonitor(
    IndexGroups groups,
    LocalIndexes indexes,
    IndexPeers peers,
    IFeatureHost host,
    ILogger logger
)
    : WorkQueue(host, logger, new("index-check", TimeSpan.FromSeconds(2)) { PostponedLevel = LogLevel.Debug }),
        IHealthFindings
{
    // Queries are reported when they have failed for this long, and until the next one is overdue by as much.
    private static readonly TimeSpan FailingTime = TimeSpan.FromSeconds(5);

    // Failures that are further apart don't continue each other.
    private static readonly TimeSpan LongestGap = TimeSpan.FromMinutes(1);

    private readonly ConcurrentDictionary<ulong, Streak> _failing = new();

    /// <summary>A query has been answered.</summary>
    public void OnDone(StoredIndex index) => _failing.TryRemove(index.Id, out _);

    /// <summary>A query has failed, because the index is not ready.</summary>
    public void OnNotReady(StoredIndex index)
    {
        var now = Host.Time.GetTimestamp();
        if (_failing.TryGetValue(index.Id, out var before))
        {
            var gap = Host.Time.GetElapsedTime(before.Last, now);
            if (gap <= LongestGap)
            {
                _failing[index.Id] = new(index, before.First, now, gap);
                return;
            }
        }

        _failing[index.Id] = new(index, now, now, TimeSpan.Zero);
    }

    /// <inheritdoc/>
    public IEnumerable<Finding> Find() =>
        _failing
            .Values.Where(one => IsRecent(one) && Host.Time.GetElapsedTime(one.First, one.Last) >= FailingTime)
            .OrderBy(static one => one.Index.Id)
            .Select(one =>
                Finding.Degraded(
                    $"Queries of {Name(one.Index)} keep failing, because it is not ready.",
                    Remedies.IndexFailing()
                )
            )
            .Concat(
                Tasks
                    .Cast<Look>()
                    .OrderBy(static one => one.Replica.Group.Index)
                    .SelectMany(static one => one.Found)
                    .DistinctBy(static one => one.Message)
            );

    // All groups have the same definitions, so a silo that declares nothing looks at the first group only.
    protected override bool Covers(RaftGroupId group) =>
        group.Name == groups.Provider && (group.Index == 0 || !indexes.All.IsEmpty);

    protected override GroupTask[] CreateTasks(LocalReplica replica) => [new Look(this, replica)];

    private static bool IsExpiry(StoredIndex index) =>
        index.Name.StartsWith(DeclaredIndex.ExpiryPrefix, StringComparison.Ordinal);

    private bool IsRecent(Streak streak) => Host.Time.GetElapsedTime(streak.Last) <= streak.Gap + FailingTime;

    private string Name(StoredIndex index) =>
        $"the index '{index.Name}' (version {index.Version}) of '{groups.Provider}'";

    private async Task<Finding?> JudgeAsync(LocalReplica replica, StoredIndex index, CancellationToken stopping)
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

    private static async Task<IndexPage> PeekAsync(LocalReplica replica, IndexRead read, CancellationToken stopping) =>
        IndexPage.Decode(replica.Group, await replica.QueryAsync(read.Encode(), stopping));

    private sealed class Look(IndexMonitor monitor, LocalReplica replica) : GroupTask(replica)
    {
        public Finding[] Found { get; private set; } = [];

        public override async Task<StepResult> StepAsync(CancellationToken cancellationToken)
        {
            var found = new List<Finding?>();
            foreach (var index in (await PeekAsync(Replica, new(IndexReadKind.Definitions), cancellationToken)).Indexes)
            {
                found.Add(await monitor.JudgeAsync(Replica, index, cancellationToken));
            }

            Found = [.. found.OfType<Finding>()];
            return default;
        }

        // What could not be checked again is not kept: the silo or replica that fails has a finding of its own.
        public override void OnFailed(Exception exception) => Found = [];
    }

    /// <summary>Failed queries of an index: the timestamps of the first and the last, and the time between the last two.</summary>
    private sealed record Streak(StoredIndex Index, long First, long Last, TimeSpan Gap);
}

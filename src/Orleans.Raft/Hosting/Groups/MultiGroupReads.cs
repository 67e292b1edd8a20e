using Orleans.Raft.Cluster;
using Orleans.Raft.Core;
using Orleans.Raft.Replication;

namespace Orleans.Raft.Hosting;

/// <summary>
/// Linearizable reads of this silo's replicas, one or several at once (docs/safety/indexes.md#joint-reads).
/// </summary>
/// <remarks>
/// <para>
/// A read needs two things: proof that the replica has applied every acknowledged write, and the rows. For the proof, a
/// round sends a read without a query, the <b>probe</b>, to each of the groups. They leave
/// together, so they share their messages to the other silos. Reads that arrive during a round share the next one. A
/// round costs more than a short query, so it lasts until its short queries have their rows, and more reads share each.
/// </para>
/// <para>
/// A group is <b>confirmed</b> if this silo's replica has answered its probe. The query then gets the rows of all
/// confirmed groups from one snapshot of the store, and can decide across groups what it needs. The caller reads any
/// other group by itself, which also finds another replica, or the error to report. A short query first tries the
/// store's cache, on the thread that has confirmed it. Only what needs the disk goes to the store's threads.
/// </para>
/// </remarks>
/// <param name="raft">The silo.</param>
internal sealed class MultiGroupReads(IFeatureHost raft)
{
    // Further reads go to their groups one by one, which reject them in an overload.
    private const int MaxOpen = 256;

    // After a query has missed the cache, so many go to the store's threads at once.
    private const int QueriesAfterMiss = 16;

    // A group without a majority must not delay the next round, nor a hanging disk the caller.
    private static readonly TimeSpan RoundLimit = TimeSpan.FromMilliseconds(50);
    private static readonly TimeSpan RowsLimit = TimeSpan.FromMilliseconds(10);
    private static readonly TimeSpan DiskLimit = TimeSpan.FromSeconds(2);

    private readonly Lock _gate = new();
    private Round? _next;
    private Task _latest = Task.CompletedTask;
    private int _open;
    private int _skipsCache;

    /// <summary>Whether this silo's replica of a group is likely to take part.</summary>
    public static bool MayServe(GroupRuntime group) => group is { ReadsLocally: true, Replica.WholeRows: not null };

    /// <summary>
    /// Answers a query for those groups that this silo can serve. The answers of the others are null.
    /// </summary>
    /// <param name="groups">Distinct groups.</param>
    /// <param name="query">Gets the rows of some groups, on any thread, and returns an answer or null for each.</param>
    /// <param name="isShort">Whether the query reads few rows, so that the next round may wait for it.</param>
    /// <param name="cancellationToken">Ends the wait.</param>
    /// <exception cref="RaftException">No replica of one of the groups could answer.</exception>
    public async Task<T?[]> ReadAsync<T>(
        IReadOnlyList<RaftGroupId> groups,
        Func<GenerationRows[], T?[]> query,
        bool isShort,
        CancellationToken cancellationToken
    )
        where T : class
    {
        var answers = new T?[groups.Count];
        var ended = new TaskCompletionSource();
        try
        {
            if (Interlocked.Increment(ref _open) > MaxOpen || Find(groups) is not [_, ..] own)
            {
                return answers;
            }

            var probes = await Join(own, isShort ? ended.Task : Task.CompletedTask)
                .WaitAsync(cancellationToken)
                .ConfigureAwait(false);
            var confirmed = new List<(int At, Replica Replica, GenerationRows Rows)>(own.Count);
            foreach (var (at, _, replica) in own)
            {
                var isConfirmed = await probes[replica].WaitAsync(cancellationToken).ConfigureAwait(false);
                if (isConfirmed && replica.WholeRows is { } whole)
                {
                    confirmed.Add((at, replica, whole));
                }
            }

            GenerationRows[] rows = [.. confirmed.ConvertAll(static one => one.Rows)];
            var reading = StartAsync(rows, query, isShort);
            var hasEnded = await reading
                .CompletesWithinAsync(DiskLimit, raft.Time, cancellationToken)
                .ConfigureAwait(false);
            cancellationToken.ThrowIfCancellationRequested();

            // Rows are deleted only after they have ceased to be current. So the check comes after the reads.
            if (hasEnded && confirmed.TrueForAll(static one => one.Replica.WholeRows == one.Rows))
            {
                var found = await reading.ConfigureAwait(false);
                for (var at = 0; at < found.Length; at++)
                {
                    answers[confirmed[at].At] = found[at];
                }
            }

            return answers;
        }
        finally
        {
            Interlocked.Decrement(ref _open);
            ended.SetResult();
        }
    }

    // The result is empty if the store can't answer.
    private Task<T?[]> StartAsync<T>(GenerationRows[] rows, Func<GenerationRows[], T?[]> query, bool isShort)
        where T : class
    {
        // A renewal of the data directory replaces the store.
        if (rows.Length == 0 || Array.Exists(rows, one => one.Store != rows[0].Store))
        {
            return Task.FromResult<T?[]>([]);
        }

        if (rows[0].Store is not IBackgroundRowReads disk)
        {
            return Task.Run(() => Read(isCachedOnly: false));
        }

        // The count needs no lock: it is only a guess.
        if (isShort && disk is IMultiViewStore && (_skipsCache = Math.Max(0, _skipsCache - 1)) == 0)
        {
            if (Read(isCachedOnly: true) is [_, ..] cached)
            {
                return Task.FromResult(cached);
            }

            _skipsCache = QueriesAfterMiss;
        }

        // On the store's threads, which are few, so that a hanging disk can't take those of the pool.
        var read = new TaskCompletionSource<T?[]>(TaskCreationOptions.RunContinuationsAsynchronously);
        return disk.TryReadAside(() => read.SetResult(Read(isCachedOnly: false)), isUrgent: false)
            ? read.Task
            : Task.FromResult<T?[]>([]);

        T?[] Read(bool isCachedOnly)
        {
            try
            {
                return GenerationRows.AtOneMoment(rows, query, isCachedOnly);
            }
            catch (Exception)
            {
                // A row is not in the cache. Or the read of the single group meets the same error, and reports it or
                // asks another replica.
                return [];
            }
        }
    }

    private async Task<bool> ProbeAsync(OwnReplica own)
    {
        var group = raft.Groups.Get(own.Replica.Group);
        return await group.ConfirmAsync(own.Group, own.Replica).ConfigureAwait(false)
            && own.Group.Replica == own.Replica;
    }

    private List<OwnReplica> Find(IReadOnlyList<RaftGroupId> groups)
    {
        var own = new List<OwnReplica>(groups.Count);
        for (var at = 0; at < groups.Count; at++)
        {
            // The read of the single group refuses it, and names the remedy.
            if (EmptiedGroups.Contains(raft.Catalog, groups[at]))
            {
                continue;
            }

            if (raft.TryFind(groups[at], out var group) && MayServe(group) && group.Replica is { } replica)
            {
                own.Add(new OwnReplica(at, group, replica));
            }
        }

        return own;
    }

    // Only a round that has not begun proves something about the writes before this read.
    private Task<Dictionary<Replica, Task<bool>>> Join(List<OwnReplica> replicas, Task ended)
    {
        Round round;
        var isAlone = false;
        lock (_gate)
        {
            round = _next ?? new Round();
            if (_next is null)
            {
                var previous = _latest;
                _latest = round.Ended.Task;
                isAlone = previous.IsCompleted && _open == 1;
                if (!isAlone)
                {
                    // On the thread pool, because the round must not depend on the grain of its first caller.
                    _next = round;
                    _ = Task.Run(() => GatherAsync(round, previous));
                }
            }

            foreach (var own in replicas)
            {
                round.Replicas.TryAdd(own.Replica, own);
            }

            round.Queries.Add(ended);
        }

        if (isAlone)
        {
            _ = RunAsync(round);
        }

        return round.Probes.Task;
    }

    private async Task GatherAsync(Round round, Task previous)
    {
        await previous.CompletesWithinAsync(RoundLimit, raft.Time, CancellationToken.None).ConfigureAwait(false);

        // The callers of the last round get their answers first, and may join this one.
        await Task.Yield();
        lock (_gate)
        {
            _next = null;
        }

        await RunAsync(round).ConfigureAwait(false);
    }

    private async Task RunAsync(Round round)
    {
        var probes = round.Replicas.ToDictionary(static one => one.Key, one => ProbeAsync(one.Value));
        round.Probes.SetResult(probes);
        await ((Task)Task.WhenAll(probes.Values)).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        await Task.WhenAll(round.Queries)
            .CompletesWithinAsync(RowsLimit, raft.Time, CancellationToken.None)
            .ConfigureAwait(false);
        round.Ended.SetResult();
    }

    /// <summary>This silo's replica of a group, and the group's place among those of a read.</summary>
    private readonly record struct OwnReplica(int At, GroupRuntime Group, Replica Replica);

    private sealed class Round
    {
        public Dictionary<Replica, OwnReplica> Replicas { get; } = [];

        public TaskCompletionSource Ended { get; } = new();

        /// <summary>Each completes when a query no longer holds the next round up.</summary>
        public List<Task> Queries { get; } = [];

        /// <summary>
        /// Completes when the round has begun. A probe's result says whether its replica is confirmed.
        /// </summary>
        public TaskCompletionSource<Dictionary<Replica, Task<bool>>> Probes { get; } = new();
    }
}

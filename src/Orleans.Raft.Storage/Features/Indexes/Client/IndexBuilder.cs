using System.Collections.Concurrent;
using Microsoft.Extensions.Logging;
using Orleans.Raft.Cluster;
using Orleans.Raft.Hosting;
using Orleans.Raft.Replication;
using Orleans.Raft.Storage.States;

namespace Orleans.Raft.Storage.Indexes;

/// <summary>Builds the indexes that this silo declares, and gives pending states their entries.</summary>
/// <remarks>
/// <para>
/// Only a silo with the selectors can do this, and that need not be the silo of a group's leader. So each such silo looks
/// at the groups of which it has a replica. It reads the local rows, so an idle group keeps sleeping. It also looks at any
/// other group until it has once found no work there, and again when one of its queries finds some.
/// </para>
/// <para>
/// A <see cref="GroupIndexBuilder"/> decides whether the work is this silo's, and does it in steps, under the
/// <see cref="Pacer"/>. But queries pay for each pending state, and fail if there are too many. So a query that meets
/// many makes this silo work on them at once, and without rests.
/// </para>
/// </remarks>
internal sealed partial class IndexBuilder(IndexGroups groups, LocalIndexes indexes, IFeatureHost raft, ILogger logger)
    : ILifecycleParticipant<ISiloLifecycle>
{
    private const int MaxWorking = 16;
    private const int DeclaredKinds = 16;

    private static readonly TimeSpan IdleInterval = TimeSpan.FromSeconds(1);
    private static readonly TimeSpan BusyInterval = TimeSpan.FromMilliseconds(100);
    private static readonly TimeSpan HurryTime = TimeSpan.FromSeconds(3);

    private readonly BackgroundWork _work = new(raft.Time);
    private readonly SortedDictionary<int, Visited> _visited = [];
    private readonly ConcurrentDictionary<int, bool> _watched = new();
    private readonly ConcurrentDictionary<(int Group, ulong Index), Deadline> _hurried = new();
    private readonly ConcurrentDictionary<GroupIndexBuilder, bool> _sampled = new();
    private volatile TaskCompletionSource _wake = new(TaskCreationOptions.RunContinuationsAsynchronously);
    private int _working;

    /// <inheritdoc/>
    public void Participate(ISiloLifecycle observer) =>
        _work.RunFrom(observer, $"{nameof(IndexBuilder)} {groups.Provider}", ServiceLifecycleStage.Active, RunAsync);

    /// <summary>Looks at a group soon, also if this silo has no replica of it.</summary>
    public void Watch(RaftGroupId group)
    {
        _watched[group.Index] = true;
        _wake.TrySetResult();
    }

    /// <summary>Gives a group's pending states their entries as fast as possible, for a while.</summary>
    public void Hurry(RaftGroupId group, StoredIndex index)
    {
        _hurried[(group.Index, index.Id)] = Deadline.After(HurryTime, raft.Time);
        Watch(group);
    }

    private bool IsHurried(RaftGroupId group, GroupIndexBuilder builder) =>
        _hurried.TryGetValue((group.Index, builder.Index.Id), out var until) && !until.HasPassed;

    private async Task RunAsync()
    {
        Pacer.EnterBackground();
        foreach (var index in indexes.Declared.All)
        {
            if (GenericGrainType.TryParse(index.GrainType, out var generic) && !generic.IsConstructed)
            {
                LogOpenGeneric(groups.Provider, index.Name, index.GrainType);
            }
        }

        _wake.TrySetResult();
        await RoundLoop.RunAsync(
            WaitAsync,
            RoundAsync,
            exception => LogFailed(exception, groups.Provider),
            _work.Stopping
        );
        await Task.WhenAll(_visited.Values.Select(static one => one.Visit));
    }

    private async ValueTask<bool> WaitAsync(CancellationToken stopping)
    {
        await Task.Delay(BusyInterval, raft.Time, stopping);
        if (await _wake.Task.CompletesWithinAsync(IdleInterval - BusyInterval, raft.Time, stopping))
        {
            _wake = new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously);
        }

        return true;
    }

    // Visits run beside the rounds, so that a group without a majority holds up no other.
    private async Task RoundAsync(CancellationToken stopping)
    {
        try
        {
            foreach (var (group, _) in (await groups.OwnersAsync(stopping)).PartsOf(SlotMap.All))
            {
                if (!_visited.TryGetValue(group.Id.Index, out var visited))
                {
                    visited = new Visited([
                        .. indexes.All.Select(index => new GroupIndexBuilder(groups, indexes, index, group)),
                    ]);
                    _visited[group.Id.Index] = visited;
                    _watched[group.Id.Index] = true;
                }

                var replica = raft.TryFind(group.Id, out var runtime) ? runtime.Replica : null;
                if (visited.Visit.IsCompleted && (_watched.TryRemove(group.Id.Index, out _) || replica is not null))
                {
                    visited.Visit = VisitAsync(group, replica, visited.Builders, stopping);
                }
            }
        }
        catch (RaftException exception)
        {
            LogPostponed(exception, groups.Provider);
        }
    }

    private async Task VisitAsync(
        IRaftGroup group,
        Replica? replica,
        GroupIndexBuilder[] builders,
        CancellationToken stopping
    )
    {
        foreach (var builder in builders)
        {
            try
            {
                var duty = await builder.LookAsync(
                    PeekAsync,
                    replica is { IsLeader: true } || IsHurried(group.Id, builder)
                );
                if (duty is IndexBuilderRole.Own)
                {
                    await WorkAsync(group.Id, builder, stopping);
                }

                if (duty is not IndexBuilderRole.None)
                {
                    Watch(group.Id);
                }
                else if (!_sampled.ContainsKey(builder) && !builder.Index.Stored.IsOfWriteTime)
                {
                    await SampleAsync(group.Id, builder.Index, PeekAsync, stopping);
                    _sampled[builder] = true;
                }
            }
            catch (Exception) when (stopping.IsCancellationRequested)
            {
                // The silo is stopping, and parts that a step needs may already be closed.
                return;
            }
            catch (Exception exception)
            {
                var isPassing = exception is RaftException or OutcomeUnknownException or StateElsewhereException;
                (isPassing ? (Action<Exception, string>)LogPostponed : LogFailed)(exception, group.Id.ToString());
                _watched[group.Id.Index] = true;
                await Task.Delay(IdleInterval, raft.Time, stopping)
                    .ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            }
        }

        async Task<IndexPage> PeekAsync(IndexRead read) =>
            replica is null
                ? await IndexGroups.ReadAsync(group, read, stopping, RaftReadOptions.Local)
                : IndexPage.Decode(group.Id, await replica.QueryAsync(read.Encode()).WaitAsync(stopping));
    }

    // Selectors can't be compared, and change only with a start. So each silo runs its own once on a few stored states.
    private async Task SampleAsync(
        RaftGroupId group,
        LocalIndex index,
        Func<IndexRead, Task<IndexPage>> peek,
        CancellationToken stopping
    )
    {
        var page = await peek(
            new(IndexReadKind.States, index.Id, MaxRows: DeclaredKinds, Flags: IndexReadFlags.Payloads)
        );
        foreach (var (key, record, _) in page.Records.Where(static one => one.Record.Damage is null))
        {
            if (
                StateIndexKeys.Find(record.IndexKeys, index.Id) is { IsPending: false } stored
                && index.Evaluate(await groups.StateOfAsync(group, index.Stored, key, record, stopping))
                    is (var indexKeys, null)
                && !stored.Is(indexKeys)
            )
            {
                LogChangedSelector(groups.Provider, index.Stored.Name);
                return;
            }
        }
    }

    private async Task WorkAsync(RaftGroupId group, GroupIndexBuilder builder, CancellationToken stopping)
    {
        try
        {
            if (Interlocked.Increment(ref _working) > MaxWorking)
            {
                return;
            }

            var began = raft.Time.GetTimestamp();
            await foreach (var step in builder.WorkAsync(stopping))
            {
                if (step.Failure is { } failure)
                {
                    LogStateFailed(failure, groups.Provider, builder.Index.Stored.Name);
                }

                if (step.HasMore)
                {
                    var took = raft.Time.GetElapsedTime(began);
                    await raft.Pacer.RestAsync(took, weight: 1, () => IsHurried(group, builder), stopping);
                }

                began = raft.Time.GetTimestamp();
            }
        }
        finally
        {
            Interlocked.Decrement(ref _working);
        }
    }

    [LoggerMessage(1, LogLevel.Information, "The work on the indexes of {Group} is postponed")]
    private partial void LogPostponed(Exception exception, string group);

    [LoggerMessage(2, LogLevel.Error, "The work on the indexes of {Group} has failed and will be retried")]
    private partial void LogFailed(Exception exception, string group);

    [LoggerMessage(
        3,
        LogLevel.Warning,
        "Raft grain storage '{Name}': a stored state can't get its entries in index '{Index}', so queries of that index "
            + "fail. 'orleans-raft index list' names such states."
    )]
    private partial void LogStateFailed(Exception exception, string name, string index);

    [LoggerMessage(
        5,
        LogLevel.Warning,
        "Raft grain storage '{Name}': index '{Index}' has other values than its selectors give now, so queries miss "
            + "states. If a selector was changed, raise the index's version. 'orleans-raft index verify' names the states."
    )]
    private partial void LogChangedSelector(string name, string index);

    [LoggerMessage(
        6,
        LogLevel.Warning,
        "Raft grain storage '{Name}': index '{Index}' is declared for the grain type {GrainType}, which lacks its type "
            + "arguments, so it covers no state. Declare an index for each class with its arguments, such as Box<int>."
    )]
    private partial void LogOpenGeneric(string name, string index, GrainType grainType);

    /// <summary>What the rounds keep of one group.</summary>
    private sealed class Visited(GroupIndexBuilder[] builders)
    {
        public GroupIndexBuilder[] Builders => builders;

        public Task Visit { get; set; } = Task.CompletedTask;
    }
}

using Microsoft.Extensions.Logging;
using Orleans.Raft.Hosting;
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
/// A <see cref="GroupIndexBuilder"/> decides whether the work is this silo's, and does it in steps that yield to
/// callers. But queries pay for each pending state, and fail if there are too many. So a query that meets
/// many makes this silo work on them at once, and without rests.
/// </para>
/// </remarks>
internal sealed partial class IndexBuilder(IndexGroups groups, LocalIndexes indexes, IFeatureHost host, ILogger logger)
    : WorkQueue(
        host,
        logger,
        new("index-build", TimeSpan.FromSeconds(1))
        {
            Turns = 16,
            NeedsLeadership = false,
            Yields = true,
        }
    )
{
    private const int SampledStates = 16;

    private static readonly TimeSpan BusyInterval = TimeSpan.FromMilliseconds(100);
    private static readonly TimeSpan HurryTime = TimeSpan.FromSeconds(3);

    /// <summary>Looks at a group soon, also if this silo has no replica of it.</summary>
    public void Watch(RaftGroupId group) => Hurry(group, index: null);

    /// <summary>The same, and gives the pending states of an index their entries as fast as possible, for a while.</summary>
    public void Hurry(RaftGroupId group, StoredIndex? index)
    {
        foreach (var visit in TasksOf(group).Cast<Visit>())
        {
            visit.Watch(hurried: index?.Id);
        }
    }

    protected override bool OnStart()
    {
        foreach (var index in indexes.Declared.All)
        {
            if (GenericGrainType.TryParse(index.GrainType, out var generic) && !generic.IsConstructed)
            {
                LogOpenGeneric(groups.Provider, index.Name, index.GrainType);
            }
        }

        return true;
    }

    protected override async ValueTask<IEnumerable<RaftGroupId>> FindGroupsAsync(CancellationToken cancellationToken) =>
        (await groups.OwnersAsync(cancellationToken)).PartsOf(SlotMap.All).Select(static part => part.Group.Id);

    protected override bool Covers(RaftGroupId group) => group.Name == groups.Provider;

    protected override GroupTask[] CreateTasks(LocalReplica replica)
    {
        var group = Host.Groups.GetGroup(groups.Provider, replica.Group.Index);
        return [.. indexes.All.Select(index => new Visit(this, replica, group, new(groups, indexes, index, group)))];
    }

    private void OnStateFailed(Exception failure, LocalIndex index) =>
        LogStateFailed(failure, groups.Provider, index.Stored.Name);

    // Selectors can't be compared, and change only with a start. So each silo runs its own once on a few stored states.
    private async Task SampleAsync(
        RaftGroupId group,
        LocalIndex index,
        Func<IndexRead, Task<IndexPage>> peek,
        CancellationToken stopping
    )
    {
        var page = await peek(
            new(IndexReadKind.States, index.Id, MaxRows: SampledStates, Flags: IndexReadFlags.Payloads)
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

    /// <summary>The work on one index in one group: a look, and then steps if the work is this silo's.</summary>
    private sealed class Visit(IndexBuilder queue, LocalReplica replica, IRaftGroup group, GroupIndexBuilder builder)
        : GroupTask(replica)
    {
        // Timestamps, which queries use too.
        private long _looked;
        private long _hurried;

        private volatile bool _isWatched = true;
        private bool _isSampled = builder.Index.Stored.IsOfWriteTime;

        public override bool IsDue => _isWatched || Replica.Exists;

        public override bool IsUrgent => IsRecent(ref _hurried, HurryTime);

        public void Watch(ulong? hurried)
        {
            _isWatched = true;
            if (hurried == builder.Index.Id)
            {
                Volatile.Write(ref _hurried, queue.Host.Time.GetTimestamp());
            }

            // Otherwise each query could cause a look.
            if (hurried == builder.Index.Id || !IsRecent(ref _looked, BusyInterval))
            {
                queue.Wake(this);
            }
        }

        public override async Task<StepResult> StepAsync(CancellationToken cancellationToken)
        {
            var role = builder.IsWorking ? IndexBuilderRole.Own : await LookAsync(cancellationToken);
            if (role is not IndexBuilderRole.Own)
            {
                return role is IndexBuilderRole.Watch ? new(HasMore: true, Pause: BusyInterval) : default;
            }

            var step = await builder.StepAsync(cancellationToken);
            if (step.Failure is { } failure)
            {
                queue.OnStateFailed(failure, builder.Index);
            }

            return new(HasMore: true, Weight: step.HasMore ? 1 : 0, builder.IsWorking ? default : BusyInterval);
        }

        private bool IsRecent(ref long timestamp, TimeSpan limit) =>
            Volatile.Read(ref timestamp) is not 0 and var then && queue.Host.Time.GetElapsedTime(then) < limit;

        private async Task<IndexBuilderRole> LookAsync(CancellationToken stopping)
        {
            _isWatched = false;
            Volatile.Write(ref _looked, queue.Host.Time.GetTimestamp());
            var role = await builder.LookAsync(PeekAsync, Replica.IsLeader || IsUrgent);
            if (role is IndexBuilderRole.None && !_isSampled)
            {
                await queue.SampleAsync(group.Id, builder.Index, PeekAsync, stopping);
                _isSampled = true;
            }

            return role;

            async Task<IndexPage> PeekAsync(IndexRead read) =>
                Replica.Exists
                    ? IndexPage.Decode(group.Id, await Replica.QueryAsync(read.Encode(), stopping))
                    : await IndexGroups.ReadAsync(group, read, stopping, RaftReadOptions.Local);
        }
    }
}

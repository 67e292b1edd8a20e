using Microsoft.Extensions.Logging;
using Orleans.Raft.Cluster;
using Orleans.Raft.Hosting;
using Orleans.Raft.Storage.Indexes;

namespace Orleans.Raft.Storage.Unique;

/// <summary>
/// Runs the <see cref="UniqueBuild"/> and the <see cref="ReservationSweep"/> of each unique index, in the groups that
/// this silo leads, and reports the duplicates that they have found.
/// </summary>
internal sealed class UniqueWork(
    ReservationGroups groups,
    LocalIndexes indexes,
    IndexPeers peers,
    Func<bool> isRestoring,
    IFeatureHost host,
    ILogger logger
)
    : WorkQueue(host, logger, new("index-unique", TimeSpan.FromSeconds(1)) { Yields = true, UrgentAfter = Backlog }),
        IHealthFindings
{
    // Under a lasting load, reviews could otherwise come faster than they are worked off.
    private static readonly TimeSpan Backlog = TimeSpan.FromMinutes(1);

    // Reviews that have gathered share their commands.
    private static readonly TimeSpan SweepInterval = TimeSpan.FromSeconds(15);

    private readonly ReservationGroups _groups = groups;
    private readonly UniqueBuild[] _builds =
    [
        .. indexes
            .All.Where(static index => index.Stored.IsUnique)
            .Select(index => new UniqueBuild(groups, index, stopping =>
                peers.AreAllDeclaringAsync(index.Stored, stopping)
            )),
    ];

    /// <inheritdoc/>
    public IEnumerable<Finding> Find() =>
        Tasks
            .OfType<Build>()
            .Where(static one => one.HasDuplicates)
            .Select(static one => one.Index)
            .Distinct()
            .OrderBy(static index => index.Id)
            .Select(index =>
                Finding.Degraded(
                    $"The index {index} of '{_groups.Indexes.Provider}' is not unique yet, because stored states have "
                        + "the same value.",
                    Remedies.IndexDuplicates()
                )
            );

    // A restore reserves long before it writes, so a sweep would fence many of its writes.
    protected override ValueTask<bool> BeginRoundAsync(CancellationToken cancellationToken) => new(!isRestoring());

    protected override bool Covers(RaftGroupId group) => group.Name == _groups.Indexes.Provider;

    protected override GroupTask[] CreateTasks(LocalReplica replica) =>
        [
            .. _builds.Select(build => new Build(this, replica, build)),
            .. _builds.Select(build => new Sweep(this, replica, build.Index.Stored)),
        ];

    private static async Task<StoredIndex?> PeekAsync(LocalReplica replica, ulong index, CancellationToken stopping) =>
        IndexPage
            .Decode(
                replica.Group,
                await replica.QueryAsync(new IndexRead(IndexReadKind.Definition, index).Encode(), stopping)
            )
            .Index;

    private sealed class Build(UniqueWork work, LocalReplica replica, UniqueBuild build) : GroupTask(replica)
    {
        public LocalIndex Index => build.Index;

        public bool HasDuplicates { get; private set; }

        public override async Task<StepResult> StepAsync(CancellationToken cancellationToken)
        {
            var stored = await PeekAsync(Replica, Index.Id, cancellationToken);
            HasDuplicates = stored?.Unique is { Duplicates.Count: > 0 };
            var group = work.Host.Groups.GetGroup(Replica.Group.Name, Replica.Group.Index);
            return build.HasWork(stored) && await build.StepAsync(group, cancellationToken)
                ? new(HasMore: true, Weight: 1)
                : default;
        }
    }

    private sealed class Sweep(UniqueWork work, LocalReplica replica, StoredIndex index) : GroupTask(replica)
    {
        private readonly ReservationSweep _sweep = new(work._groups, index);
        private Deadline _next = Deadline.After(SweepInterval, work.Host.Time);

        public override bool IsDue => _next.HasPassed;

        public override async Task<StepResult> StepAsync(CancellationToken cancellationToken)
        {
            // Only a group that guards the index asks for a review when a state drops its value.
            _next = Deadline.After(SweepInterval, work.Host.Time);
            if (await PeekAsync(Replica, index.Id, cancellationToken) is not { Unique: not null })
            {
                return default;
            }

            var page = UniqueRows.DecodeAnswer(
                Replica.Group,
                await Replica.QueryAsync(_sweep.Query, cancellationToken)
            );
            return await _sweep.StepAsync(page, cancellationToken) ? new(HasMore: true, Weight: 1) : default;
        }
    }
}

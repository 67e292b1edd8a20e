using Orleans.Raft.Storage.Rows;
using Orleans.Raft.Storage.States;
using Orleans.Raft.Wire;

namespace Orleans.Raft.Storage.Indexes;

/// <summary>Whose the work on an index in a group is.</summary>
internal enum IndexBuilderRole
{
    /// <summary>There is none.</summary>
    None,

    /// <summary>Another silo may be doing it, or more may come soon.</summary>
    Watch,

    /// <summary>This silo's.</summary>
    Own,
}

/// <summary>A step that a <see cref="GroupIndexBuilder"/> has made.</summary>
/// <param name="Page">The group's last answer.</param>
/// <param name="HasMore">Whether it was one of a series, between which callers should get their turn.</param>
/// <param name="Failure">Why a state got no entries, for the first such state.</param>
internal readonly record struct IndexBuilderStep(IndexPage Page, bool HasMore = false, RaftException? Failure = null);

/// <summary>
/// This silo's work on one index in one group. The leader's silo does what it finds at once. Any other silo steps in
/// when the work has not moved for a while, which has a random length so that one silo is first. Nothing depends on
/// that choice: the group checks each command (<see cref="IndexBuild"/>), and keeps all progress.
/// </summary>
internal sealed class GroupIndexBuilder(IndexGroups groups, LocalIndexes indexes, LocalIndex index, IRaftGroup group)
{
    private const int StepBytes = 128 << 10;

    // After so many steps, the builder looks at the group again.
    private const int MaxSteps = 32;

    private static readonly TimeSpan Patience = TimeSpan.FromSeconds(1);

    // While silos without the index write, there is new work just after each end.
    private static readonly TimeSpan StaysInCharge = TimeSpan.FromSeconds(3);

    // Failed states are tried again at the start of each process, and then after these pauses. A serializer may fail
    // for a moment, and queries fail until the retry. So each new failure begins the series anew.
    private static readonly Backoff Retries = new(TimeSpan.FromSeconds(1), TimeSpan.FromMinutes(2));

    private static readonly KeyRange Waiting = IndexRowKeys.Between(IndexKeyKind.Waiting, IndexKeyKind.Waiting);
    private static readonly KeyRange Failed = IndexRowKeys.Between(IndexKeyKind.Failed, IndexKeyKind.Failed);

    private readonly TimeProvider _time = groups.Budget.Time;

    // The work as it was last seen, and until when it is left to others.
    private (byte[] Work, Deadline Until)? _seen;
    private Deadline? _inCharge;
    private Deadline? _nextRetry;
    private int _retries;
    private bool _hasDefined;

    // Where the passes over the waiting and the failed states continue.
    private ReadOnlyMemory<byte> _waiting = Waiting.From;
    private ReadOnlyMemory<byte> _failed = Failed.From;

    // The answer to the last step, and the steps that have led to it.
    private (IndexPage Page, int Steps)? _working;

    public LocalIndex Index => index;

    /// <summary>Whether the last step has left more to do.</summary>
    public bool IsWorking => _working is not null;

    private bool IsRetryDue => _nextRetry is not { HasPassed: false };

    private bool IsTransactional => index.Declared.Wrapper is { IsTransactional: true };

    /// <summary>Looks for work, without waking the group.</summary>
    /// <param name="peek">Reads from a replica, which may lag.</param>
    /// <param name="isLeader">Whether this silo leads the group, or has another reason not to wait for others.</param>
    public async Task<IndexBuilderRole> LookAsync(Func<IndexRead, Task<IndexPage>> peek, bool isLeader)
    {
        if (groups.WaitsForUpgrade(index.Stored))
        {
            return IndexBuilderRole.Watch;
        }

        var isInCharge = _inCharge is { HasPassed: false };
        if (await FindWorkAsync(peek) is not { } work)
        {
            _seen = null;
            return isInCharge ? IndexBuilderRole.Watch : IndexBuilderRole.None;
        }

        if (_seen is not { } seen || !seen.Work.AsSpan().SequenceEqual(work))
        {
            var patience = Patience * (1 + Platform.Current.Random.NextDouble());
            _seen = seen = (work, Deadline.After(patience, _time));
        }

        return isLeader || isInCharge || seen.Until.HasPassed ? IndexBuilderRole.Own : IndexBuilderRole.Watch;
    }

    /// <summary>Makes the next step.</summary>
    public async Task<IndexBuilderStep> StepAsync(CancellationToken stopping)
    {
        var (page, steps) = _working
            ?? (await IndexGroups.ReadAsync(group, new IndexRead(IndexReadKind.Definition, index.Id), stopping), 0);
        _working = null;
        if (page.Result is IndexReadResult.NotOwned || groups.WaitsForUpgrade(index.Stored))
        {
            return new(page);
        }

        var step = page.Index switch
        {
            var stored when NeedsDefinition(stored) => await DefineAsync(stopping),
            { Stage: IndexStage.Building } building => await WalkAsync(building.Cursor, stopping),
            { Stage: IndexStage.Ready, IsResolved: false } => await ResolveAsync(stopping),
            { Stage: IndexStage.Ready } => new IndexBuilderStep(page),
            _ => new IndexBuilderStep(
                await ProposeAsync(new(IndexCommandKind.Clear, index.Id), stopping),
                HasMore: true
            ),
        };
        if (step.Failure is not null)
        {
            RetrySoon();
        }

        var isDone = !step.HasMore && page.Index is { Stage: IndexStage.Ready };
        _working = isDone || steps + 1 == MaxSteps ? null : (step.Page, steps + 1);
        _inCharge = Deadline.After(StaysInCharge, _time);
        return step;
    }

    // Bytes that change as the work moves; null if there is none.
    private async Task<byte[]?> FindWorkAsync(Func<IndexRead, Task<IndexPage>> peek)
    {
        var page = await peek(new IndexRead(IndexReadKind.Definition, index.Id));
        if (page.Result is IndexReadResult.NotOwned)
        {
            return null;
        }

        if (NeedsDefinition(page.Index) || page.Index is not { Stage: IndexStage.Ready } ready)
        {
            return page.Index?.Encode() ?? [];
        }

        return ready.IsResolved
            ? null
            : (await peek(new IndexRead(IndexReadKind.Entries, index.Id, IndexRowKeys.Pending))).Records switch
            {
                [{ Position.Span: [(byte)IndexKeyKind.Failed, ..] }] when !IsRetryDue => null,
                [var first] => first.Position.ToArray(),
                _ => [],
            };
    }

    // A retry that is due earlier stays, or a stream of failures would put it off for good.
    private void RetrySoon()
    {
        if (_retries > 1 && !IsRetryDue)
        {
            _nextRetry = Deadline.After(Retries.First, _time);
        }

        _retries = Math.Min(_retries, 1);
    }

    // Two deployments may name the columns differently, so each process sends its names only once.
    private bool NeedsDefinition(StoredIndex? stored) =>
        stored is null
        || (IsTransactional && !stored.IsTransactional)
        || (!_hasDefined && !stored.Columns.Span.SequenceEqual(index.Stored.Columns.Span));

    private async Task<IndexBuilderStep> DefineAsync(CancellationToken stopping)
    {
        var definition = index.Stored with { IsTransactional = IsTransactional };
        var page = await ProposeAsync(new(IndexCommandKind.Define, index.Id, definition.Encode()), stopping);
        _hasDefined = true;
        return new IndexBuilderStep(page);
    }

    private async Task<IndexBuilderStep> WalkAsync(ReadOnlyMemory<byte> cursor, CancellationToken stopping)
    {
        var page = await ReadAsync(IndexReadKind.States, new KeyRange(cursor, default), stopping);
        if (page.Index is not { Stage: IndexStage.Building } now || !now.Cursor.Span.SequenceEqual(cursor.Span))
        {
            return new IndexBuilderStep(page, HasMore: true);
        }

        var (states, next, failure) = await ComputeAsync(page, static grainKey => grainKey, stopping);
        var walk = new IndexCommand(IndexCommandKind.Walk, index.Id) { Range = new(cursor, next), States = states };
        return new IndexBuilderStep(await ProposeAsync(walk, stopping), HasMore: !next.IsEmpty, failure);
    }

    private async Task<IndexBuilderStep> ResolveAsync(CancellationToken stopping)
    {
        (var step, _waiting) = await ResolveAsync(Waiting with { From = _waiting }, stopping);
        _waiting = _waiting.IsEmpty ? Waiting.From : _waiting;
        if (step.HasMore)
        {
            return step;
        }

        if (IsRetryDue)
        {
            _nextRetry = null;
            (var retry, _failed) = await ResolveAsync(Failed with { From = _failed }, stopping);
            if (retry.HasMore)
            {
                return retry with { Failure = step.Failure };
            }

            _failed = Failed.From;
            _nextRetry = Deadline.After(Retries.After(_retries++), _time);
        }

        return step with
        {
            Page = await ProposeAsync(new(IndexCommandKind.Settle, index.Id), stopping),
        };
    }

    private async Task<(IndexBuilderStep Step, ReadOnlyMemory<byte> Next)> ResolveAsync(
        KeyRange range,
        CancellationToken stopping
    )
    {
        var page = await ReadAsync(IndexReadKind.Entries, range, stopping);
        var (states, next, failure) = await ComputeAsync(page, IndexRowKeys.GrainKeyOf, stopping);
        if (states.Count > 0 || !next.IsEmpty)
        {
            page = await ProposeAsync(new(IndexCommandKind.Resolve, index.Id) { States = states }, stopping);
        }

        return (new IndexBuilderStep(page, HasMore: !next.IsEmpty, failure), next);
    }

    // The index keys of as many of a page's states as fit into a command, and the position of the first other one.
    private async Task<(List<ComputedIndexKeys>, ReadOnlyMemory<byte> Next, RaftException?)> ComputeAsync(
        IndexPage page,
        Func<ReadOnlyMemory<byte>, ReadOnlyMemory<byte>> grainKeyOf,
        CancellationToken stopping
    )
    {
        // Taken after the read, so it is not before the write of any of these states.
        IndexKeyList? now = index.Stored.IsOfWriteTime ? await indexes.WriteTimeAsync(stopping) : null;
        var states = new List<ComputedIndexKeys>();
        var bytes = 0;
        var first = (RaftException?)null;
        foreach (var (position, record, _) in page.Records)
        {
            if (bytes >= StepBytes)
            {
                return (states, position, first);
            }

            var grainKey = grainKeyOf(position);
            var (indexKeys, failure) =
                now is { } time ? (time, null)
                : record.Damage is { } damage
                    ? (
                        IndexKeyList.Failed,
                        new RaftException($"Grain {IndexGroups.GrainOf(index.Stored, grainKey.Span)}: {damage}.")
                    )
                : index.Evaluate(await groups.StateOfAsync(group.Id, index.Stored, grainKey, record, stopping));
            states.Add(new ComputedIndexKeys(grainKey, record.Version, indexKeys));
            bytes = bytes + states[^1].Size;
            first = first ?? failure;
        }

        return (states, page.Next, first);
    }

    private Task<IndexPage> ReadAsync(IndexReadKind kind, KeyRange range, CancellationToken stopping)
    {
        var flags = index.Stored.IsOfWriteTime ? IndexReadFlags.None : IndexReadFlags.Payloads;
        return IndexGroups.ReadAsync(
            group,
            new IndexRead(kind, index.Id, range, IndexBuild.MaxWalked / 2, Flags: flags),
            stopping
        );
    }

    private Task<IndexPage> ProposeAsync(IndexCommand command, CancellationToken stopping) =>
        IndexGroups.ProposeAsync(group, command, stopping);
}

using Orleans.Raft.Hosting;
using Orleans.Raft.Storage.Indexes;
using Orleans.Raft.Storage.Records;
using Orleans.Raft.Storage.Rows;
using Orleans.Raft.Storage.States;

namespace Orleans.Raft.Storage.Expiry;

/// <summary>What the sweeps of a silo share.</summary>
/// <param name="Services">The clocks and the metrics.</param>
/// <param name="Pause">Stops the deletions.</param>
/// <param name="Peers">Tells the active grains.</param>
internal sealed record SweepContext(ExpiryServices Services, ExpiryPause Pause, ExpiryPeers Peers)
{
    /// <summary>Set before a round starts any sweep.</summary>
    public SweepRound Round { get; set; } = null!;
}

/// <summary>What a round tells its sweeps.</summary>
/// <param name="Now">A guess of the cluster's time.</param>
/// <param name="PageRows">The entries of a page, which are deleted concurrently.</param>
internal sealed record SweepRound(ClockBounds Now, int PageRows);

/// <summary>Deletes the overdue states of one expiry, in a group that this silo leads (docs/safety/expiry.md#expiry).</summary>
/// <remarks>
/// <para>
/// The entries of an expiry sort by time, so the overdue ones come first. A cursor moves through them page by page. For
/// each page the sweep confirms the time with the cluster's clock, asks all silos which of the grains are active, and
/// deletes the states of the others.
/// </para>
/// <para>
/// The cursor passes the entries that stay, so neither active grains nor failing deletions block those behind them.
/// When it has caught up with the clock, it follows it. From time to time it starts a new <b>pass</b> at the first
/// entry, which finds what it has left behind, and entries that were added with a time in the past.
/// </para>
/// </remarks>
internal sealed class GroupExpirySweep(
    SweepContext context,
    StateExpiry provider,
    LocalIndex expiry,
    LocalReplica replica,
    IRaftGroup group
) : GroupTask(replica)
{
    private const int PageBytes = 1 << 20;

    // Even with the most restraint, the deletions must keep up with the callers that create states.
    private const double PageWeight = 0.25;

    // A sweep that is further behind no longer yields.
    private static readonly TimeSpan UrgentLag = TimeSpan.FromSeconds(30);

    // The time from the end of a pass to the next one.
    private static readonly TimeSpan PassInterval = TimeSpan.FromSeconds(10);

    // A grain that activates after the silos were asked must find the state overdue too, by its own silo's poll.
    private static readonly TimeSpan Grace = TimeSpan.FromSeconds(2);

    // The time of a write that is further in the future than this comes from a clock that was wrong or unknown.
    private static readonly TimeSpan Future = TimeSpan.FromMinutes(1);

    private readonly TimeProvider _time = context.Services.Time;
    private ReadOnlyMemory<byte> _cursor;
    private Deadline? _nextPass;
    private long _caughtUp = context.Services.Time.GetTimestamp();

    // The time up to which the present run sweeps; null between runs.
    private DateTimeOffset? _due;

    /// <summary>The time since the cursor last reached the clock.</summary>
    public TimeSpan Lag => _time.GetElapsedTime(Volatile.Read(ref _caughtUp));

    public override bool IsUrgent => Lag > UrgentLag;

    /// <summary>Sweeps one page.</summary>
    public override async Task<StepResult> StepAsync(CancellationToken cancellationToken)
    {
        var due = _due ?? await BeginRunAsync(context.Round.Now, cancellationToken);
        _due = null;
        var end = PositionOf(ClockBounds.Add(due, -expiry.Declared.Lifetime!.Value));
        var flags = expiry.Declared.CountsFromLastWrite ? IndexReadFlags.None : IndexReadFlags.Payloads;
        var page = await ReadAsync(new(_cursor.IsEmpty ? PositionOf(default) : _cursor, end), flags, cancellationToken);
        if (await FindDeletableAsync(page.Records, due, cancellationToken) is not { } deletable)
        {
            return default;
        }

        // If a deletion fails, the next run continues behind the page.
        var hasMore = !page.Next.IsEmpty;
        _cursor = hasMore ? page.Next.ToArray() : end;
        _nextPass ??= hasMore ? null : Deadline.After(PassInterval, _time);
        await Task.WhenAll(deletable.Select(one => DeleteAsync(GrainOf(one), one.Record, due, cancellationToken)));
        if (hasMore)
        {
            _due = due;
        }
        else
        {
            Volatile.Write(ref _caughtUp, _time.GetTimestamp());
        }

        return new(hasMore, PageWeight * page.Records.Count / context.Round.PageRows);
    }

    // The first position of the entries with a time.
    private static byte[] PositionOf(DateTimeOffset time) => [(byte)IndexKeyKind.Value, .. IndexKey.OfInstant(time)];

    private async Task<DateTimeOffset> BeginRunAsync(ClockBounds now, CancellationToken stopping)
    {
        if (_nextPass is { HasPassed: true })
        {
            _cursor = default;
            _nextPass = null;
        }

        if (_cursor.IsEmpty && expiry.Declared.CountsFromLastWrite)
        {
            await CorrectFutureAsync(now, stopping);
        }

        return ClockBounds.Add(now.Earliest, -Grace);
    }

    // The entries whose grains are not active; null if the page has to wait.
    private async Task<IEnumerable<IndexedRecord>?> FindDeletableAsync(
        IReadOnlyList<IndexedRecord> entries,
        DateTimeOffset due,
        CancellationToken stopping
    )
    {
        if (entries.Count == 0)
        {
            return [];
        }

        // The time that chose the entries was only a guess.
        if (await context.Services.Clock.HasPassedAsync(due, stopping) is not true)
        {
            return null;
        }

        var isActive = await context.Peers.FindActiveAsync([.. entries.Select(GrainOf)]).WaitAsync(stopping);
        return await context.Pause.AllowsDeletionAsync(stopping) ? entries.Where((_, at) => !isActive[at]) : null;
    }

    private GrainId GrainOf(IndexedRecord entry) =>
        new(expiry.Declared.GrainType, new IdSpan(IndexRowKeys.GrainKeyOf(entry.Position).ToArray()));

    private async Task DeleteAsync(GrainId grain, GrainRecord record, DateTimeOffset due, CancellationToken stopping)
    {
        // The entry may be from a selector that was changed without a new version.
        if (!expiry.Declared.CountsFromLastWrite)
        {
            var state = new KeyedRecord(RecordKey.Create(grain, expiry.Declared.StateName), record);
            if (!(await provider.SelectDeadlineAsync(expiry, group.Id, state, stopping) <= due))
            {
                return;
            }
        }

        if (await provider.TryDeleteAsync(expiry, grain, record.Version, stopping))
        {
            context.Services.Metrics.OnDeleted(provider.Provider, expiry, ExpiryMetrics.BySweeper);
        }
    }

    // Without this, such a state would outlive its span by as much as the clock was wrong.
    private async Task CorrectFutureAsync(ClockBounds now, CancellationToken stopping)
    {
        var range = new KeyRange(PositionOf(ClockBounds.Add(now.Latest, Future)), IndexRowKeys.All.To);
        while (!range.From.IsEmpty && await ReadAsync(range, IndexReadFlags.None, stopping) is { Records: not [] } page)
        {
            // This is after the writes that the page shows, and the group keeps the earlier of the two times.
            var indexKeys = IndexKeyList.Of([IndexKey.OfInstant(await context.Services.Clock.StampAsync(stopping))]);
            var command = new IndexCommand(IndexCommandKind.Resolve, expiry.Id)
            {
                States =
                [
                    .. page.Records.Select(one => new ComputedIndexKeys(
                        IndexRowKeys.GrainKeyOf(one.Position),
                        one.Record.Version,
                        indexKeys
                    )),
                ],
            };
            await group.ProposeAsync(command.Encode(), stopping);
            range = range with { From = page.Next };
        }
    }

    // A group that lacks the index, or owns no slots yet, has no entries.
    private async Task<IndexPage> ReadAsync(KeyRange range, IndexReadFlags flags, CancellationToken stopping)
    {
        var read = new IndexRead(IndexReadKind.Entries, expiry.Id, range, context.Round.PageRows, PageBytes, flags);
        var page = IndexPage.Decode(group.Id, await Replica.QueryAsync(read.Encode(), stopping));
        return page.Result is not IndexReadResult.Damaged
            ? page
            : throw new RaftException($"An entry of the index {expiry} does not match its state. Rebuild the index.");
    }
}

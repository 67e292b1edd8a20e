using Orleans.Raft.Storage.Rows;
using Orleans.Raft.Storage.States;

namespace Orleans.Raft.Storage.Indexes;

/// <summary>One attempt to read a range of an index from all groups (docs/safety/indexes.md#index-queries).</summary>
/// <remarks>
/// <para>
/// A group's page covers the positions from where it was asked to begin up to where the next page begins, as of one
/// moment. It also has the group's pending states at that moment. Their selectors run here, and the index keys that fall
/// between those two positions join the page. So each position is decided once, whether the state's entry exists yet or
/// not.
/// </para>
/// <para>
/// A <b>cursor</b> stands for some slots, and for the position from which they are unread. An entry is returned once it
/// lies before all cursors. Cursors at the same position are read together, by <see cref="BatchedPageReader"/> as far
/// as it can. If a page covers only a part of a cursor's slots, the group has been split, and new cursors continue the rest.
/// </para>
/// <para>
/// For <b>totals</b>, each cursor is read to its end at once and as of one moment, and no entry is returned
/// (docs/safety/indexes.md#aggregates).
/// </para>
/// </remarks>
/// <param name="groups">The provider's groups.</param>
/// <param name="owners">Their slots.</param>
/// <param name="index">The index.</param>
/// <param name="local">Its selectors; null if this silo does not declare it.</param>
/// <param name="read">The range, and what is wanted of it.</param>
/// <param name="only">The slots whose groups are asked; null for all.</param>
internal sealed class IndexScan(
    IndexGroups groups,
    SlotOwners owners,
    StoredIndex index,
    LocalIndex? local,
    IndexRead read,
    SlotRange[]? only = null
)
{
    private const int Parallelism = 64;

    // With more pending states in a group, a builder must not wait for its turn.
    private const int ManyPending = 64;

    private readonly PriorityQueue<Run, ReadOnlyMemory<byte>> _runs = new(initialCapacity: 1, read.Order);
    private readonly PriorityQueue<Cursor, ReadOnlyMemory<byte>> _cursors = FirstCursors(owners, only, read);
    private readonly Lock _gate = new();

    // Null unless it reads totals. The groups' pages arrive on any thread, and are added under the lock.
    private readonly IndexTotals? _totals =
        read.Kind is IndexReadKind.Totals ? new(index.ColumnShapes, read.Plan) : null;
    private bool _needsStates;

    /// <summary>Null if each group is to be asked by itself.</summary>
    public BatchedPageReader? Silos { get; init; }

    /// <summary>Null if this silo has none.</summary>
    public IndexBuilder? Builder { get; init; }

    /// <summary>Whether an entry follows those that were returned.</summary>
    public bool HasMore => _runs.Count > 0 || _cursors.Count > 0;

    /// <summary>Whether a cursor may have an entry before the first known one.</summary>
    public bool IsPageDue =>
        _cursors.TryPeek(out _, out var position)
        && (!_runs.TryPeek(out _, out var first) || read.Order.Compare(position, first) <= 0);

    /// <summary>
    /// How many entries some slots are asked for, if some are wanted of all slots. Slots are hashes, so their part of
    /// any range is binomial. They rarely have more than two deviations above the mean, and are then asked again.
    /// </summary>
    public static int ShareOf(int wanted, int slots)
    {
        var part = (double)slots / SlotMap.Count;
        var mean = wanted * part;
        return Math.Min(wanted, (int)Math.Ceiling(mean + (2 * Math.Sqrt(mean * (1 - part)))) + 1);
    }

    /// <summary>A query for as many entries as are wanted of all slots, cut down to the share of some slots.</summary>
    public static IndexRead ShareOf(IndexRead read, int slots) =>
        read.Kind is IndexReadKind.Entries ? read with { MaxRows = ShareOf(read.MaxRows, slots) } : read;

    /// <summary>The next entry, if it <see cref="HasMore"/> and no page <see cref="IsPageDue">is due</see>.</summary>
    public (RaftGroupId Group, IndexedRecord Entry) Take()
    {
        var run = _runs.Dequeue();
        var entry = run.Entries[run.Taken++];
        Enqueue(run);
        return (run.Group, entry);
    }

    /// <summary>Reads the next page of the cursors at the first position, and returns the sum of their counts.</summary>
    /// <param name="wanted">How many entries the caller expects to take from here on.</param>
    /// <param name="cancellationToken">Ends the wait.</param>
    /// <exception cref="IndexIncompleteException">A builder has yet to complete the index.</exception>
    /// <exception cref="RaftException">A group could not answer, or a selector failed.</exception>
    public async Task<long> FillAsync(int wanted, CancellationToken cancellationToken)
    {
        cancellationToken.ThrowIfCancellationRequested();
        var cursors = TakeFirstCursors();
        var rest = RestOf(cursors[0]) with { MaxRows = wanted };
        var pages = Silos is null
            ? new IndexPage?[cursors.Count]
            : await Silos.ReadAsync(
                cursors.ConvertAll(static cursor => (cursor.Group.Id, cursor.Slots.Count)),
                rest,
                cancellationToken
            );
        await ReadMissingAsync(cursors, pages, rest, cancellationToken);
        var count = 0L;
        for (var at = 0; at < cursors.Count; at++)
        {
            await TakeAsync(cursors[at], pages[at]!, cancellationToken);
            count += pages[at]!.Count;
        }

        return count;
    }

    /// <summary>The number of entries.</summary>
    /// <inheritdoc cref="FillAsync" path="/exception"/>
    public async Task<long> CountAsync(CancellationToken cancellationToken)
    {
        var count = 0L;
        while (IsPageDue)
        {
            // The only entries that are returned are those of pending states, and each of them is a run.
            count += await FillAsync(read.MaxRows, cancellationToken) + _runs.Count;
            _runs.Clear();
        }

        return count;
    }

    /// <summary>The totals of the entries; null if a group can't tell which of them are committed.</summary>
    /// <inheritdoc cref="FillAsync" path="/exception"/>
    public async Task<IndexTotals?> TotalAsync(CancellationToken cancellationToken)
    {
        while (!_needsStates && IsPageDue)
        {
            await FillAsync(read.MaxRows, cancellationToken);
        }

        return _needsStates ? null : _totals;
    }

    private static PriorityQueue<Cursor, ReadOnlyMemory<byte>> FirstCursors(
        SlotOwners owners,
        SlotRange[]? only,
        IndexRead read
    )
    {
        var parts = owners.PartsOf(SlotMap.All);
        var cursors = new PriorityQueue<Cursor, ReadOnlyMemory<byte>>(parts.Count, read.Order);
        foreach (var (group, slots) in parts)
        {
            if (only is null || Array.Exists(only, some => some.First <= slots.Last && slots.First <= some.Last))
            {
                cursors.Enqueue(new Cursor(group, slots, default), ReadOnlyMemory<byte>.Empty);
            }
        }

        return cursors;
    }

    private List<Cursor> TakeFirstCursors()
    {
        var first = _cursors.Dequeue();
        List<Cursor> cursors = [first];
        while (_cursors.TryPeek(out _, out var position) && position.Span.SequenceEqual(first.Position.Span))
        {
            cursors.Add(_cursors.Dequeue());
        }

        return cursors;
    }

    // Asks each group for which no silo has given a page.
    private async Task ReadMissingAsync(
        List<Cursor> cursors,
        IndexPage?[] pages,
        IndexRead rest,
        CancellationToken cancellationToken
    )
    {
        var reading = new List<Task>();
        for (var at = 0; at < cursors.Count; at++)
        {
            if (!cursors[at].Takes(pages[at]))
            {
                reading.Add(ReadOneAsync(at));
            }

            if (reading.Count == Parallelism || at == cursors.Count - 1)
            {
                await Task.WhenAll(reading);
                reading.Clear();
            }
        }

        async Task ReadOneAsync(int at)
        {
            var cursor = cursors[at];
            var own = ShareOf(rest, cursor.Slots.Count);
            SlotOwnerWait? wait = null;
            pages[at] = await ReadAloneAsync(cursor, own, cancellationToken);
            while (!cursor.Takes(pages[at]))
            {
                wait ??= owners.BeginWait();
                await wait.PauseAsync(cursor.Group.Id, cursor.Slots.First, cancellationToken);
                pages[at] = await ReadAloneAsync(cursor, own, cancellationToken);
            }
        }
    }

    // Of totals, it returns the first page as if that were the only one, and adds the others itself.
    private async Task<IndexPage> ReadAloneAsync(Cursor cursor, IndexRead own, CancellationToken cancellationToken)
    {
        if (_totals is null)
        {
            return await IndexGroups.ReadAsync(cursor.Group, own, cancellationToken);
        }

        IndexPage? first = null;
        var format = new TotalsFormat(own);
        await foreach (var page in ViewReader.ReadAsync(PinnedViewReads.Of(cursor.Group), format, cancellationToken))
        {
            if (first is not null)
            {
                Add(totals => totals.Add(page.Totals));
            }
            else if (cursor.Takes(page))
            {
                first = page;
            }
            else
            {
                return page;
            }
        }

        return first! with
        {
            Next = default,
        };
    }

    private void Add(Action<IndexTotals> add)
    {
        lock (_gate)
        {
            add(_totals!);
            _totals!.RequireFew(index.Name);
        }
    }

    // Adds a page's totals, and the entries of the states that the group has left out of them.
    private async Task AddAsync(RaftGroupId group, IndexPage page, CancellationToken cancellationToken)
    {
        Add(totals => totals.Add(page.Totals));
        if (page.Pending.Count == 0)
        {
            return;
        }

        var ranges = read.Ranges();
        foreach (var some in page.Pending.Chunk(Parallelism))
        {
            foreach (var list in await Task.WhenAll(some.Select(one => CommittedAsync(group, one, cancellationToken))))
            {
                foreach (var indexKey in list)
                {
                    if (IndexRead.Contains(ranges, indexKey))
                    {
                        Add(totals => totals.Add(indexKey.Span[1..], list.Included.Span));
                    }
                }
            }
        }
    }

    // The index keys of a state's committed value. A prepared value may have been acknowledged, or may yet abort.
    private async Task<IndexKeyList> CommittedAsync(
        RaftGroupId group,
        IndexedRecord one,
        CancellationToken cancellationToken
    )
    {
        var listed = await EvaluateAsync(group, one, cancellationToken);
        if (listed.Count == 0 || local?.Declared is not { Wrapper.IsTransactional: true } declared)
        {
            return listed;
        }

        var grainKey = IndexRowKeys.GrainKeyOf(one.Position);
        var record = await groups.StateOfAsync(group, index, grainKey, one.Record, cancellationToken);
        if (!await groups.SettleAsync(declared, record, cancellationToken))
        {
            return listed;
        }

        var settled = await groups.ReadAsync(new(record.GrainId, declared.StateName), cancellationToken);
        var stored = settled is null ? null : declared.StateOf(settled);
        return stored is null ? default : declared.CommittedListOf(record.GrainId, stored);
    }

    private async ValueTask TakeAsync(Cursor cursor, IndexPage page, CancellationToken cancellationToken)
    {
        _needsStates |= page.Result is IndexReadResult.NeedsStates;
        if (_needsStates)
        {
            return;
        }

        var group = cursor.Group.Id;
        if (page.Result is IndexReadResult.TooManyPending || page.Pending.Count > ManyPending)
        {
            Builder?.Hurry(group, index);
        }
        else if (page.Result is not IndexReadResult.Done || page.Pending.Count > 0)
        {
            Builder?.Watch(group);
        }

        if (page.Result is not IndexReadResult.Done)
        {
            throw new IndexIncompleteException(IndexGroups.WhyNotReady(group, page));
        }

        if (_totals is null)
        {
            await MatchAsync(cursor, page, cancellationToken);
        }
        else
        {
            await AddAsync(group, page, cancellationToken);
        }

        if (!page.Next.IsEmpty)
        {
            _cursors.Enqueue(new Cursor(cursor.Group, page.Slots, page.Next), page.Next);
        }

        if (page.Slots.Last < cursor.Slots.Last)
        {
            await owners.FindFirstAsync(page.Slots.Last + 1, cancellationToken);
            foreach (var (target, slots) in owners.PartsOf(SlotRange.Of(page.Slots.Last + 1, cursor.Slots.Last)))
            {
                _cursors.Enqueue(new Cursor(target, slots, cursor.Position), cursor.Position);
            }
        }
    }

    private IndexRead RestOf(Cursor cursor) => cursor.Position.IsEmpty ? read : read.From(cursor.Position);

    private async ValueTask MatchAsync(Cursor cursor, IndexPage page, CancellationToken cancellationToken)
    {
        var group = cursor.Group.Id;
        var entries = page.Records;
        if (entries.Any(static one => one.IsUnconfirmed))
        {
            entries = await ConfirmAsync(group, entries, cancellationToken);
        }

        Enqueue(new Run(group, entries));
        if (page.Pending.Count == 0)
        {
            return;
        }

        var ranges = RestOf(cursor).Ranges();
        foreach (var pending in page.Pending)
        {
            foreach (var indexKey in await EvaluateAsync(group, pending, cancellationToken))
            {
                var position = IndexRowKeys.WithIndexKey(pending.Position, indexKey.Span);
                var isInPage = page.Next.IsEmpty || read.Order.Compare(position, page.Next) < 0;
                if (isInPage && ranges.Exists(range => new IndexKeyRange(range.From, range.To).Contains(position)))
                {
                    Enqueue(new Run(group, [pending with { Position = position }]));
                }
            }
        }
    }

    private async Task<List<IndexedRecord>> ConfirmAsync(
        RaftGroupId group,
        IReadOnlyList<IndexedRecord> entries,
        CancellationToken cancellationToken
    )
    {
        var confirmed = new List<IndexedRecord>(entries.Count);
        foreach (var one in entries)
        {
            var indexKey = IndexRowKeys.IndexKeyOf(one.Position);
            if (!one.IsUnconfirmed || (await EvaluateAsync(group, one, cancellationToken)).Contains(indexKey.Span))
            {
                confirmed.Add(one);
            }
        }

        return confirmed;
    }

    private void Enqueue(Run run)
    {
        if (run.Taken < run.Entries.Count)
        {
            _runs.Enqueue(run, run.Entries[run.Taken].Position);
        }
    }

    private async ValueTask<IndexKeyList> EvaluateAsync(
        RaftGroupId group,
        IndexedRecord one,
        CancellationToken cancellationToken
    )
    {
        // A backing storage has given a newer version, whose record may tell.
        if (one.IsUnconfirmed && StateIndexKeys.Find(one.Record.IndexKeys, index.Id) is { IsPending: false } stored)
        {
            return stored;
        }

        if (local is null || index.IsOfWriteTime)
        {
            throw new IndexIncompleteException(
                $"some states of group {group} lack their entries, and this silo has no selector to find them with"
            );
        }

        var grainKey = IndexRowKeys.GrainKeyOf(one.Position);
        var state = await groups.StateOfAsync(group, index, grainKey, one.Record, cancellationToken);
        var (indexKeys, failure) = local.Evaluate(state);
        if (failure is null)
        {
            return indexKeys;
        }

        return read.Wants(IndexReadFlags.SkipFailed)
            ? default
            : throw new RaftIndexNotReadyException(
                $"{failure.Message.TrimEnd('.')}. So the query could miss that state. Write or clear the state, or "
                    + $"correct the selector, or skip such states ({nameof(RaftQuery<>.SkipFailedStates)}, --skip-failed).",
                failure.InnerException
            );
    }

    /// <summary>Entries of one group that are in order already. A merge compares only the first one left.</summary>
    private sealed class Run(RaftGroupId group, IReadOnlyList<IndexedRecord> entries)
    {
        public RaftGroupId Group => group;

        public IReadOnlyList<IndexedRecord> Entries => entries;

        public int Taken { get; set; }
    }

    /// <summary>Slots that are unread from a position on, or from the beginning if that is empty.</summary>
    private sealed record Cursor(IRaftGroup Group, SlotRange Slots, ReadOnlyMemory<byte> Position)
    {
        /// <summary>False if the replica is from before a split that this silo knows of, as after a recovery.</summary>
        public bool Takes(IndexPage? page) =>
            page is { Result: not IndexReadResult.NotOwned } && page.Slots.Last <= Slots.Last;
    }
}

/// <summary>A query has found an index incomplete, which a builder may change in a moment. The message says why.</summary>
internal sealed class IndexIncompleteException(string reason) : Exception(reason);

namespace Orleans.Raft.Replication;

/// <summary>
/// A generation's user rows, for queries and for work beside the replica. With a view they are those of one moment;
/// without, each read sees the latest row.
/// </summary>
internal sealed class GenerationRows(
    IStateStore store,
    long generation,
    StoredReplicaState state,
    IStateView? view = null
) : IStateReader, IRowsOfGeneration
{
    // Longer keys are put together on the heap.
    private const int ShortKey = 256;

    /// <inheritdoc/>
    public long Generation => generation;

    /// <summary>The store that has them.</summary>
    public IStateStore Store => store;

    /// <summary>Views that stay open between queries.</summary>
    public OpenViews Views => state.Views;

    /// <summary>Whether each read sees the latest row.</summary>
    public bool IsLive => view is null;

    /// <summary>A row that need not be read again, because no command is applied while these rows are in use.</summary>
    public PrefetchedRow? Known { get; init; }

    /// <summary>What earlier queries have computed from these rows.</summary>
    public KeptRanges Kept { get; private init; }

    /// <summary>The latest rows, for a thread that must not wait for the disk. Reading any other row throws.</summary>
    public GenerationRows Cached => field ??= new(store, generation, state) { IsCachedOnly = true };

    private bool IsCachedOnly { get; init; }

    /// <summary>Runs a query on rows that are of one moment.</summary>
    public T AtOneMoment<T>(Func<GenerationRows, T> query)
    {
        if (view is not null)
        {
            return query(this);
        }

        if (IsCachedOnly)
        {
            return AtOneMoment([this], now => query(now[0]), isCachedOnly: true);
        }

        var kept = KeptBeforeView();
        using var now = ISharedRows.OpenBriefView(store, generation);
        return query(In(now, kept));
    }

    /// <summary>Runs a query on the rows of several replicas in one store, each of which are of one moment.</summary>
    public static T AtOneMoment<T>(GenerationRows[] all, Func<GenerationRows[], T> query, bool isCachedOnly = false)
    {
        var kept = Array.ConvertAll(all, static rows => rows.KeptBeforeView());
        var views = IMultiViewStore.Open(
            all[0].Store,
            Array.ConvertAll(all, static rows => rows.Generation),
            isCachedOnly
        );
        try
        {
            var then = new GenerationRows[all.Length];
            for (var at = 0; at < all.Length; at++)
            {
                then[at] = all[at].In(views[at], kept[at]);
            }

            return query(then);
        }
        finally
        {
            Array.ForEach(views, static now => now.Dispose());
        }
    }

    /// <summary>Opens a view that stays open between queries.</summary>
    /// <exception cref="StateElsewhereException">There are too many, the replica stops, or these rows must not wait for the disk.</exception>
    public QueryView HoldView() =>
        IsCachedOnly ? throw new StateElsewhereException("a view may need the disk") : state.Views.Open(generation);

    /// <summary>Runs a query on the rows of such a view.</summary>
    /// <exception cref="StateElsewhereException">It was closed meanwhile.</exception>
    public T AsOf<T>(QueryView held, Func<GenerationRows, T> query) => held.Use(then => query(In(then)));

    /// <inheritdoc/>
    public byte[]? Get(ReadOnlySpan<byte> key)
    {
        if (Known is { } known && key.SequenceEqual(known.Key))
        {
            return known.Value;
        }

        var stored = key.Length < ShortKey ? stackalloc byte[key.Length + 1] : new byte[key.Length + 1];
        StateKeys.WriteUser(stored, key);
        if (IsCachedOnly && view is null && store is IBackgroundRowReads cache)
        {
            return cache.TryGetCached(generation, stored, out var row)
                ? row
                : throw new StateElsewhereException("the row is not in the cache");
        }

        return view is null ? store.Get(generation, stored) : view.Get(stored);
    }

    /// <summary>
    /// A row that rarely changes, decoded once for all queries; null if there is none. The result must depend on the
    /// row alone, and never change.
    /// </summary>
    public T? GetDecoded<T>(ReadOnlySpan<byte> key, Func<byte[], T> decode)
        where T : class
    {
        if (Kept.FirstFrom(key) is { Value: T known } range && key.SequenceEqual(range.From))
        {
            return known;
        }

        if (Get(key) is not { } row)
        {
            return null;
        }

        var decoded = decode(row);
        Kept.Keep([.. key], [.. key, 0], decoded);
        return decoded;
    }

    /// <inheritdoc/>
    public IEnumerable<StateRow> Scan(ReadOnlyMemory<byte> from) => Scan(from, default);

    /// <inheritdoc/>
    public IEnumerable<StateRow> Scan(ReadOnlyMemory<byte> from, ReadOnlyMemory<byte> to) =>
        view is null ? ScanNow(from, to) : Scan(view, from, to);

    /// <summary>
    /// The rows of a range in descending order. They must be of one moment, and the range must have an end.
    /// </summary>
    public IEnumerable<StateRow> ScanBackward(ReadOnlyMemory<byte> from, ReadOnlyMemory<byte> to) =>
        IBackwardView
            .Scan(view!, StateKeys.OfUser(from.Span), StateKeys.OfUser(to.Span))
            .Select(static row => new StateRow(row.Key[1..], row.Value));

    /// <summary>Only the keys of a range. The rows must be of one moment, and the range must have an end.</summary>
    public IEnumerable<ReadOnlyMemory<byte>> ScanKeys(ReadOnlySpan<byte> from, ReadOnlySpan<byte> to, bool isBackward)
    {
        var first = StateKeys.OfUser(from);
        var end = StateKeys.OfUser(to);
        var rows = isBackward ? IBackwardView.Scan(view!, first, end) : view!.Scan(first, end);
        return rows.Select(static row => new ReadOnlyMemory<byte>(row.Key)[1..]);
    }

    /// <summary>
    /// The rows of a range, each of which is valid only until the next one is asked for. They must be of one moment,
    /// and the range must have an end.
    /// </summary>
    public IEnumerable<(ReadOnlyMemory<byte> Key, byte[] Value)> ScanBorrowed(
        ReadOnlyMemory<byte> from,
        ReadOnlyMemory<byte> to
    )
    {
        foreach (var row in IBorrowedRowsView.Scan(view!, StateKeys.OfUser(from.Span), StateKeys.OfUser(to.Span)))
        {
            yield return (row.Key.AsMemory(1), row.Value);
        }
    }

    /// <summary>User rows of a view; an empty <paramref name="to"/> goes on to the last one.</summary>
    public static IEnumerable<StateRow> Scan(IStateView view, ReadOnlyMemory<byte> from, ReadOnlyMemory<byte> to)
    {
        byte[] end = to.IsEmpty ? [StateKeys.User + 1] : StateKeys.OfUser(to.Span);
        foreach (var row in view.Scan(StateKeys.OfUser(from.Span), end))
        {
            yield return new StateRow(row.Key[1..], row.Value);
        }
    }

    private GenerationRows In(IStateView now, KeptRanges kept = default) =>
        new(store, generation, state, now) { Kept = kept, IsCachedOnly = IsCachedOnly };

    private KeptRanges KeptBeforeView()
    {
        var ranges = state.Ranges;
        return ranges.Generation == generation ? ranges.BeforeView() : default;
    }

    private IEnumerable<StateRow> ScanNow(ReadOnlyMemory<byte> from, ReadOnlyMemory<byte> to)
    {
        using var now = ISharedRows.OpenBriefView(store, generation);
        foreach (var row in Scan(now, from, to))
        {
            yield return row;
        }
    }

    /// <summary>A metadata row of this replica only, or null.</summary>
    public byte[]? GetMetadata(ReadOnlySpan<byte> key) => store.Get(generation, StateKeys.OfLocal(key));

    /// <summary>
    /// Deletes the metadata rows whose keys begin alike. Those are deleted that are there at the call.
    /// </summary>
    public async ValueTask DeleteChangeRecordsAsync(byte[] prefix)
    {
        var first = StateKeys.OfLocal(prefix);
        var batch = new StateBatch(store, generation);
        using (var view = store.OpenView(generation))
        {
            foreach (
                var row in view.Scan(first, ReadOnlyMemory<byte>.Empty)
                    .TakeWhile(row => row.Key.AsSpan().StartsWith(first))
            )
            {
                batch.Delete(row.Key);
            }
        }

        if (!batch.IsEmpty)
        {
            await store.WriteAsync(batch).ConfigureAwait(false);
        }
    }

    /// <summary>Stores a metadata row of this replica only; it is no part of the replicated state.</summary>
    public ValueTask SetMetadataAsync(byte[] key, byte[]? value)
    {
        var batch = new StateBatch(store, generation);
        if (value is null)
        {
            batch.Delete(StateKeys.OfLocal(key));
        }
        else
        {
            batch.Put(StateKeys.OfLocal(key), value);
        }

        return store.WriteAsync(batch);
    }

    /// <summary>Makes the metadata rows durable: no log entry writes them again after a crash.</summary>
    public ValueTask FlushAsync(CancellationToken cancellationToken) => store.FlushAsync(cancellationToken);
}

/// <summary>
/// Rows that name their generation. What a state machine has derived from them holds within that generation, and not
/// after a snapshot has installed a new one.
/// </summary>
internal interface IRowsOfGeneration
{
    /// <summary>The generation.</summary>
    long Generation { get; }
}

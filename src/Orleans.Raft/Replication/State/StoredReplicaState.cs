using System.Runtime.InteropServices;
using System.Security.Cryptography;
using Orleans.Raft.Core;
using Orleans.Raft.Wire;

namespace Orleans.Raft.Replication;

/// <summary>
/// State as rows: rows, sessions, configuration and position change in one batch (docs/safety/commands.md#verdicts,
/// #applied-index, #overlay).
/// </summary>
internal sealed class StoredReplicaState : ReplicaState, IScannedRows, IRowsOfGeneration
{
    // Longer keys are put together on the heap.
    private const int ShortKey = 256;

    // A batch that has grown beyond it is not used again: emptying it would cost more than a new one. But a restore
    // would fill the next one as far.
    private const int MaxKeptRows = 1024;

    private readonly IStoredStateMachine _machine;
    private readonly IProjectedStateMachine? _projected;
    private readonly ReplicaStoreId _home;
    private readonly ColdRowPrefetcher? _cold;
    private volatile ReplicaRowsLocation _place;
    private volatile RangeCache _ranges;
    private volatile bool _isStopped;
    private OpenViews? _views;
    private PrefetchedRowHandoff? _loaded;

    // There only while a reader waits for the rows to change.
    private volatile TaskCompletionSource? _change;

    // Made by the first change; it belongs to the store while a commit is under way.
    private StateBatch? _batch;
    private Task _committing = Task.CompletedTask;

    // Why the store could not read a row for a command. The replica applies nothing afterwards.
    private IOException? _unreadable;

    // The row that a command read last. Commands usually read a row before they replace it, so this tells how much
    // space the change frees without a further read.
    private (int KeyHash, int Length) _lastRead;

    public StoredReplicaState(IStoredStateMachine machine, IStateStore store, long generation, ReplicaStoreId home)
        : base(store, generation)
    {
        _machine = machine;
        _projected = machine as IProjectedStateMachine;
        Keyed = machine as IKeyedStateMachine;
        _cold =
            machine is IKeyedStateMachine keyed && store is IBackgroundRowReads disk
                ? new ColdRowPrefetcher(keyed, store, disk)
                : null;
        WriteHints = machine is IKeyedStateMachine { TakesHints: true } hinted ? new WriteHints(hinted) : null;
        Prefixes =
            WriteHints is not null && store is IBackgroundRowReads cached
                ? new ReplicaRowPrefixCache(WriteHints.Machine, cached)
                : null;
        _home = home;
        _place = PlaceOf(generation);
        _ranges = new RangeCache(generation);
    }

    /// <summary>
    /// Views that stay open between queries. Created on the first request, from any thread; most replicas never get
    /// one.
    /// </summary>
    public OpenViews Views
    {
        get
        {
            if (_views is null)
            {
                Interlocked.CompareExchange(ref _views, new OpenViews(Store, Platform.Current.Time), null);
            }

            return _views;
        }
    }

    /// <summary>The rows as they are applied, for any thread; null once the replica has stopped.</summary>
    public GenerationRows? Rows => _isStopped ? null : _place.Rows;

    /// <summary>The state machine, if it can tell about its rows.</summary>
    public IKeyedStateMachine? Keyed { get; }

    /// <summary>What queries have computed from the rows. From any thread.</summary>
    public RangeCache Ranges => _ranges;

    /// <summary>The heads of the rows that it has written lately; null if its commands take no hints.</summary>
    public ReplicaRowPrefixCache? Prefixes { get; }

    /// <summary>Whether its rows compete for a cache that is smaller than the silo's data. From any thread.</summary>
    public bool ExceedsCache =>
        _cold is not null && _projected is null && Store is IBackgroundRowReads { Prefixes: not null };

    /// <summary>Completes when further commands have become visible in <see cref="Rows"/>; from any thread.</summary>
    public Task NextChange
    {
        get
        {
            var own = _change ?? new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously);
            return (Interlocked.CompareExchange(ref _change, own, null) ?? own).Task;
        }
    }

    private StateBatch Batch => _batch ??= new StateBatch(Store, Generation) { WrittenOnce = StateKeys.Answer };

    // Whether a row that was read ahead can stand for a later read: all changes so far are visible, and the machine
    // leaves the row as it is.
    private bool MayKeepRows => _committing.IsCompleted && _projected is null && _machine is IZeroCopyStateMachine;

    /// <inheritdoc/>
    public override bool IsSavedAsWhole => false;

    /// <inheritdoc/>
    public override ReadOnlyMemory<byte> Apply(CommandPosition position, ReadOnlyMemory<byte> command) =>
        Apply(position, command, default);

    /// <inheritdoc/>
    public override ReadOnlyMemory<byte> Apply(CommandPosition position, ReadOnlyMemory<byte> command, RowHint hint)
    {
        // A state machine may catch the store's error and go on without the row, or throw another in its place.
        try
        {
            WriteHints?.Begin(this, position, command, hint);
            var answer = _machine.Apply(this, position, command);
            return _unreadable is null ? Keep(answer) : throw _unreadable;
        }
        catch (Exception) when (_unreadable is not null)
        {
            throw new UnreadableRowException(_unreadable);
        }
    }

    /// <inheritdoc/>
    public override ReadOnlyMemory<byte> Query(ReadOnlyMemory<byte> query)
    {
        // Between two reads of one query a batch may land, and the query must see all of it or nothing.
        using var view = _committing.IsCompleted ? null : ISharedRows.OpenBriefView(Store, Generation);
        var rows = view is null ? _place.Rows : new GenerationRows(Store, Generation, this, view);
        return Keep(_machine.Query(rows, query));
    }

    /// <inheritdoc/>
    public override ReplicaRowsLocation? Place => _projected is null ? null : _place;

    /// <inheritdoc/>
    public override bool IsProjected => _projected is not null;

    /// <inheritdoc/>
    public override string? Refusal => _projected?.Refusal;

    /// <inheritdoc/>
    public override bool IsFetching => _projected is { IsFetching: true };

    /// <inheritdoc/>
    public override ValueTask<ReadOnlyMemory<byte>> QueryAsync(ReadOnlyMemory<byte> query)
    {
        var mayKeep = MayKeepRows;
        var found = default(PrefetchedRow?);
        if (_projected is not null)
        {
            return _projected.QueryAsync(_place, query);
        }

        if (_cold?.AsideReach(Generation, query, out found) is { } reach)
        {
            return QueryAsideAsync(_cold, reach, query);
        }

        if (found is not null && mayKeep)
        {
            return new(_machine.Query(new GenerationRows(Store, Generation, this) { Known = found }, query));
        }

        return base.QueryAsync(query);
    }

    /// <summary>Whether a query is short, and may run on any thread.</summary>
    public bool MayQueryDirectly(ReadOnlyMemory<byte> query) =>
        _projected is null && Keyed?.ReachOf(query) is QueryScope.Row or QueryScope.Ranges;

    /// <summary>Answers such a query on any thread. False if it would need the disk, or has failed.</summary>
    public bool TryQueryCached(GenerationRows rows, ReadOnlyMemory<byte> query, out ReadOnlyMemory<byte> answer)
    {
        try
        {
            answer = Keep(
                Keyed!.ReachOf(query) is QueryScope.Row
                    ? _machine.Query(rows.Cached, query)
                    : QueryAtOneMoment(rows.Cached, query)
            );
            return true;
        }
        catch (Exception)
        {
            // A row is not in the cache. Or the loop meets the same error, and reports it or names another replica.
            answer = default;
            return false;
        }
    }

    /// <inheritdoc/>
    public override Task LoadRowsAsync(ReadOnlySpan<Entry> entries) =>
        _cold?.LoadAsync(Generation, entries, MayKeepRows ? _loaded ??= new() : null, WriteHints) ?? Task.CompletedTask;

    /// <summary>Reads rows as they are visible now, or later. The task never fails.</summary>
    public Task ReadRowsAsync(List<PrefetchKey> wanted)
    {
        if (_cold is not null && Store is IBackgroundRowReads { IsSlow: true })
        {
            return _cold.LoadAsync(Generation, wanted);
        }

        PrefetchKey.Read(Store, Generation, CollectionsMarshal.AsSpan(wanted));
        return Task.CompletedTask;
    }

    /// <inheritdoc/>
    public override Task ForgetAsync(long generation, CancellationToken cancellationToken) =>
        _projected is null ? Task.CompletedTask : _projected.ForgetAsync(PlaceOf(generation), cancellationToken);

    /// <inheritdoc/>
    public override void Stop()
    {
        _isStopped = true;
        Views.Stop();
        _projected?.Stop();
    }

    /// <inheritdoc/>
    public override ValueTask CommitAsync(EntryId position, ConfState confState)
    {
        var batch = Batch;
        Sessions.WriteChanges(batch);
        batch.Applied = new AppliedState(position, confState);
        _batch = null;
        _committing = _projected is null ? Store.WriteAsync(batch).AsTask() : ProjectAsync(_projected, batch);
        if (_committing.IsCompletedSuccessfully && (batch.Changes.Capacity <= MaxKeptRows || batch.IsBulk))
        {
            batch.Clear();
            _batch = batch;
        }

        return new ValueTask(_committing);
    }

    /// <summary>What was committed last is visible now.</summary>
    public void OnVisible()
    {
        _ranges.OnVisible();
        if (_change is not null)
        {
            Interlocked.Exchange(ref _change, null)?.TrySetResult();
        }
    }

    /// <inheritdoc/>
    public override void Shrink()
    {
        base.Shrink();
        _loaded = null;
        if (_batch is { IsEmpty: true })
        {
            _batch = null;
        }
    }

    // The external store first: the applied position, stored with the rows, then covers only what is there for certain.
    private async Task ProjectAsync(IProjectedStateMachine projected, StateBatch batch)
    {
        var decided = batch
            .Rows.Where(row => row.Key[0] == StateKeys.User)
            .Select(row => new DecidedRow(row.Key[1..], row.Value))
            .ToArray();
        await projected.ProjectAsync(_place, decided).ConfigureAwait(false);
        foreach (var row in decided)
        {
            if (row.Value is not null)
            {
                batch.Put(StateKeys.OfUser(row.Key), projected.Reduce(row.Key, row.Value));
            }
        }

        await Store.WriteAsync(batch).ConfigureAwait(false);
    }

    /// <inheritdoc/>
    public override Task<byte[]?> HashAsync()
    {
        var rows = OpenRows();
        return Task.Run<byte[]?>(() =>
        {
            using (rows)
            {
                using var hash = IncrementalHash.CreateHash(HashAlgorithmName.SHA256);
                foreach (var row in rows.Rows)
                {
                    SnapshotInstall.Hash(hash, row.Key, row.Value);
                }

                return hash.GetHashAndReset();
            }
        });
    }

    /// <inheritdoc/>
    public override ComparableRows OpenRows()
    {
        var view = Store.OpenView(Generation);
        return new(
            _projected is null ? ComparedRowFormat.Stored : ComparedRowFormat.WithoutPayloads,
            ScanCompared(view),
            view
        );
    }

    /// <inheritdoc/>
    byte[]? IStateRows.Get(ReadOnlySpan<byte> key)
    {
        Span<byte> full = key.Length < ShortKey ? stackalloc byte[key.Length + 1] : new byte[key.Length + 1];
        StateKeys.WriteUser(full, key);
        try
        {
            if (_loaded is null || !_loaded.TryTake(full, out var value))
            {
                value = _machine is IZeroCopyStateMachine ? Batch.Peek(full) : Batch.Get(full);
            }

            _lastRead = value is null ? default : (KeyComparer.Instance.GetHashCode(key), value.Length);
            return value;
        }
        catch (IOException exception)
        {
            _unreadable = exception;
            throw;
        }
    }

    /// <inheritdoc/>
    RowHint IScannedRows.HintFor(ReadOnlySpan<byte> key)
    {
        var hint = WriteHints?.Current ?? default;
        _lastRead = hint.HasRow ? (KeyComparer.Instance.GetHashCode(key), hint.RowBytes) : default;
        return hint;
    }

    /// <inheritdoc/>
    void IScannedRows.MarkBulk() => Batch.IsBulk = true;

    /// <inheritdoc/>
    void IStateRows.Put(ReadOnlySpan<byte> key, byte[] value)
    {
        Span<byte> full = key.Length < ShortKey ? stackalloc byte[key.Length + 1] : new byte[key.Length + 1];
        StateKeys.WriteUser(full, key);
        Batch.Put(full, value);
        OnChanged(full, value);
        CountFreed(key, value.Length);
    }

    /// <inheritdoc/>
    void IScannedRows.PutCopy(ReadOnlySpan<byte> key, ReadOnlySpan<byte> value)
    {
        Span<byte> full = key.Length < ShortKey ? stackalloc byte[key.Length + 1] : new byte[key.Length + 1];
        StateKeys.WriteUser(full, key);
        OnChanged(full, Batch.PutCopy(full, value));
        CountFreed(key, value.Length);
    }

    /// <inheritdoc/>
    void IStateRows.Delete(ReadOnlySpan<byte> key)
    {
        DeleteRow(key);
        CountFreed(key, 0);
    }

    /// <inheritdoc/>
    void IScannedRows.Delete(ReadOnlySpan<byte> key, int valueBytes)
    {
        DeleteRow(key);
        Batch.FreedBytes += valueBytes;
    }

    /// <inheritdoc/>
    List<StateRow> IScannedRows.Scan(ReadOnlyMemory<byte> from, ReadOnlyMemory<byte> to, int maxRows, long maxBytes)
    {
        var rows = new List<StateRow>();
        try
        {
            using var view = ISharedRows.OpenBriefView(Store, Generation);
            foreach (var row in BatchScan.Merge(view, Batch, StateKeys.OfUser(from.Span), StateKeys.OfUser(to.Span)))
            {
                rows.Add(new StateRow(row.Key[1..], row.Value));
                maxBytes -= row.Value.Length;
                if (rows.Count >= maxRows || maxBytes <= 0)
                {
                    break;
                }
            }
        }
        catch (IOException exception)
        {
            _unreadable = exception;
            throw;
        }

        return rows;
    }

    /// <inheritdoc/>
    protected override void OnGeneration()
    {
        _batch = null;
        _loaded = null;
        _ranges = new RangeCache(Generation);
        Prefixes?.Forget();
        _place = PlaceOf(Generation);
        _projected?.Attach(_place);
    }

    /// <inheritdoc/>
    protected override void Load(IStateView view)
    {
        Sessions.Read(view);
    }

    private IEnumerable<StateRow> ScanCompared(IStateView view)
    {
        foreach (var row in view.Scan(ReadOnlyMemory<byte>.Empty, new[] { StateKeys.Local }))
        {
            yield return _projected is not null && row.Key[0] == StateKeys.User ? FactsOf(_projected, row) : row;
        }
    }

    private static StateRow FactsOf(IProjectedStateMachine projected, StateRow row)
    {
        try
        {
            return row with { Value = projected.FactsOf(row.Key[1..], row.Value) };
        }
        catch (Exception)
        {
            // A row that can't be decoded is compared as it is, and so differs from the intact ones.
            return row;
        }
    }

    private ValueTask<ReadOnlyMemory<byte>> QueryAsideAsync(
        ColdRowPrefetcher cold,
        QueryScope reach,
        ReadOnlyMemory<byte> query
    )
    {
        var place = _place;
        var view = reach is QueryScope.Ranges ? ISharedRows.OpenBriefView(Store, Generation) : null;
        var rows = view is null ? place.Rows : new GenerationRows(Store, Generation, this, view);
        return cold.QueryAsync(
            () => _machine.Query(rows, query),
            view,
            () => !_isStopped && ReferenceEquals(_place, place)
        );
    }

    private ReadOnlyMemory<byte> QueryAtOneMoment(GenerationRows rows, ReadOnlyMemory<byte> query) =>
        rows.AtOneMoment(now => _machine.Query(now, query));

    // A copy, since a state machine may give its next answer from the same buffer.
    private ReadOnlyMemory<byte> Keep(ReadOnlyMemory<byte> answer) =>
        _machine is IZeroCopyStateMachine ? answer : answer.ToArray();

    private void DeleteRow(ReadOnlySpan<byte> key)
    {
        var full = StateKeys.OfUser(key);
        Batch.Delete(full);
        OnChanged(full, row: default);
    }

    // Everything that remembers rows learns of a change before that is visible.
    private void OnChanged(ReadOnlySpan<byte> full, ReadOnlyMemory<byte> row)
    {
        _loaded?.OnChanged(full);
        Prefixes?.OnChanged(full, row);
        _ranges.OnChanging(full[1..]);
    }

    // A row that is replaced by one of similar size needs no hint: the writes themselves lead to compactions.
    private void CountFreed(ReadOnlySpan<byte> key, int length)
    {
        if (length < _lastRead.Length / 2 && KeyComparer.Instance.GetHashCode(key) == _lastRead.KeyHash)
        {
            Batch.FreedBytes += _lastRead.Length - length;
            _lastRead = default;
        }
    }

    private ReplicaRowsLocation PlaceOf(long generation) =>
        new(_home, generation, new GenerationRows(Store, generation, this));
}

/// <summary>
/// A state machine that changes neither the rows that it gets nor the answers that it has given, so that they need no
/// copies.
/// </summary>
internal interface IZeroCopyStateMachine : IStoredStateMachine;

using System.Collections.Concurrent;
using Microsoft.Extensions.Logging;
using Orleans.Raft.Replication;
using Orleans.Raft.Storage.Outbox;
using Orleans.Raft.Storage.Records;
using Orleans.Raft.Storage.Rows;
using Orleans.Raft.Storage.States;
using Orleans.Raft.Wire;

namespace Orleans.Raft.Storage.Provider;

/// <summary>
/// One replica's grain states, for a provider that keeps the serialized states (the payloads) in another Orleans grain
/// storage, such as Redis or PostgreSQL (docs/safety/commands.md#verdicts, docs/safety/states.md#backing-rows).
/// </summary>
/// <remarks>
/// <para>
/// All replicas must reach the same result for each command, and the backing storage can't be relied on for that: it may
/// be slow, lose rows or be restored from a backup. So each state has two rows. The row in the embedded engine holds the
/// version, a checksum and whether the state exists, and <see cref="GrainStateMachine"/> decides commands from it alone.
/// The row in the backing storage holds the payload. Each replica has its own rows there.
/// </para>
/// <para>
/// A batch of commands is applied in three steps. <see cref="Apply"/> decides each command.
/// <see cref="ProjectAsync(ReplicaRowsLocation, IReadOnlyList{DecidedRow})"/> writes the resulting payloads to the
/// storage, and retries until it has taken all. Only then does the engine store its rows, from which
/// <see cref="Reduce"/> has removed the payloads, and the applied index. After a crash the Raft log therefore still has
/// every payload that the storage may lack. Payloads that are too large for the storage stay in the engine. So do those
/// with a base, which only silos without a backing storage write.
/// </para>
/// <para>
/// A read takes the payload from the storage, and uses it only if its version and checksum match the engine's row.
/// Otherwise the read goes to another replica, and this replica starts a rebuild: it checks its rows in the background,
/// and fetches missing payloads from the other replicas. A snapshot carries only the engine's rows, so it is followed by
/// a rebuild too. A <see cref="ReplicaRowsLocation"/> names the generation of rows that a snapshot replaces; it is part
/// of each key in the storage, so late writes for an old generation can't damage the new one.
/// </para>
/// <para>This file applies commands. The class's other files read, query indexes, rebuild and export.</para>
/// </remarks>
internal sealed partial class BackedStateMachine(
    GroupOrigin origin,
    BackingRows backing,
    BackingMetrics metrics,
    IPayloadSource others,
    TimeProvider time,
    ILogger logger,
    bool keepsPayloads = false,
    int largest = int.MaxValue,
    OutboxSignal? signal = null,
    string serviceId = ""
) : IProjectedStateMachine, IKeyedStateMachine, IScanningStateMachine
{
    /// <summary>Maximum number of parallel storage calls for one batch, page or search.</summary>
    private const int Parallelism = 16;

    private readonly GrainStateMachine _machine = StateMachineFactory.Create(origin, serviceId, signal);
    private readonly RaftGroupId _group = origin.Id;

    // If the storage loses rows with any silo, the engine keeps the payloads too; otherwise losing one silo would take
    // some states from all replicas.
    private readonly bool _keepsPayloads = keepsPayloads;

    // Payloads of more bytes than this never go to the storage.
    private readonly int _largest = largest;
    private readonly CancellationTokenSource _stopping = new();

    // The records of the latest batch. They are committed and are in the storage, or about to be, while the engine may
    // still have the rows from before the batch.
    private volatile DecidedBatch _decided = new(null, new Dictionary<byte[], GrainRecord?>());

    private volatile ReplicaRowsLocation? _place;

    // The latest place whose payloads have all been checked once.
    private volatile ReplicaRowsLocation? _searched;
    private int _isRebuilding;
    private volatile Task _rebuilding = Task.CompletedTask;

    // The rows that the last search left missing; a failed read of one of them is not a new loss.
    private volatile ConcurrentDictionary<byte[], bool> _missed = new(KeyComparer.Instance);

    // Why the last search could not read a row from the storage; null where it read all.
    private volatile string? _unread;

    // Timestamp since which the other replicas have left fetches unanswered and delivered no payload.
    private long _unansweredSince;

    // Ends the pause between two searches.
    private TaskCompletionSource _searchNow = new();

    private ChangeRecords Changes => field ??= new(_machine);

    /// <inheritdoc/>
    public ReadOnlyMemory<byte> Apply(IScannedRows rows, CommandPosition position, ReadOnlyMemory<byte> command) =>
        Changes.Apply(rows, position, command);

    /// <inheritdoc/>
    public byte[]? RowOf(ReadOnlyMemory<byte> command) =>
        ChangeCodec.IsMessage(command) ? null : _machine.RowOf(command);

    /// <inheritdoc/>
    public QueryScope ReachOf(ReadOnlyMemory<byte> query) => _machine.ReachOf(query);

    /// <inheritdoc/>
    public ReadOnlyMemory<byte> Query(IStateReader rows, ReadOnlyMemory<byte> query) =>
        throw new NotSupportedException(
            $"Group {_group}: payloads are in a backing storage; queries are answered by {nameof(QueryAsync)}."
        );

    /// <inheritdoc/>
    public byte[] Reduce(byte[] key, byte[] value) =>
        RecordRow.IsRecord(key)
        && !_keepsPayloads
        && RecordRow.Decode(value) is { BaseId: 0 } record
        && record.Payload.Length <= LargestOf(key)
        && !_decided.NotStored.ContainsKey(record.Version)
            ? RecordRow.Encode(record, withPayload: false)
            : value;

    /// <inheritdoc/>
    public bool IsFetching => _searched != _place;

    /// <summary>Ends with the search for missing payloads that was started last.</summary>
    public Task Rebuilding => _rebuilding;

    /// <inheritdoc/>
    public byte[] FactsOf(byte[] key, byte[] value) =>
        RecordRow.IsRecord(key) ? RecordRow.Encode(RecordRow.Decode(value), withPayload: false) : value;

    /// <inheritdoc/>
    public string? Refusal => backing.Refusal ?? _unread;

    /// <inheritdoc/>
    public void Attach(ReplicaRowsLocation place)
    {
        if (_place is null)
        {
            place.Rows.Views.Emptied += period => _ = ForgetKeptAsync(_place!, KeptKeys(period));
        }

        _place = place;
        _ = ForgetKeptAsync(place, KeptPrefix);
        if (_keepsPayloads && IsWhole(place))
        {
            _searched = place;
        }
        else
        {
            StartRebuild(place);
        }
    }

    /// <inheritdoc/>
    public async Task ProjectAsync(ReplicaRowsLocation place, IReadOnlyList<DecidedRow> rows)
    {
        // A row that comes without its payload has only got new index keys from the builder of an index.
        var decided = rows.Where(row => RecordRow.IsRecord(row.Key))
            .Where(row => row.Value is null || !RecordRow.LacksPayload(row.Value))
            .ToDictionary(
                row => row.Key,
                row => row.Value is null ? (GrainRecord?)null : RecordRow.Decode(row.Value),
                KeyComparer.Instance
            );
        _decided = new DecidedBatch(place, decided);

        // A view reserved after this fence sees this batch; this batch sees a view reserved earlier.
        Interlocked.MemoryBarrier();
        var options = new ParallelOptions { MaxDegreeOfParallelism = Parallelism, CancellationToken = _stopping.Token };

        // Keys can be written in parallel: a batch has each key once, and batches run one after another.
        await Parallel
            .ForEachAsync(decided, options, (row, _) => new ValueTask(ProjectAsync(place, row.Key, row.Value)))
            .ConfigureAwait(false);
        if (_place != place)
        {
            // A snapshot has replaced these rows meanwhile and cleared the storage; this batch's rows must go too.
            await ClearAsync(place, decided.Keys, _stopping.Token).ConfigureAwait(false);
        }
    }

    /// <inheritdoc/>
    public async Task ForgetAsync(ReplicaRowsLocation place, CancellationToken cancellationToken)
    {
        try
        {
            if (_stopping.IsCancellationRequested)
            {
                // Waits for the rebuild, whose writes could land after the deletion. While the replica runs, the
                // rebuild clears such writes itself.
                await _rebuilding.WaitAsync(cancellationToken).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            }

            var after = RecordRow.KeyOf(default);
            while (RowsAfter(place, after) is { Length: > 0 } keys)
            {
                await ClearAsync(place, keys, cancellationToken).ConfigureAwait(false);
                after = keys[^1];
            }

            // If the replica stopped in the middle of a batch, the engine does not list that batch's rows.
            if (_decided is { Place: { } last, Rows: var rows } && last.Generation == place.Generation)
            {
                await ClearAsync(place, rows.Keys, cancellationToken).ConfigureAwait(false);
            }
        }
        catch (OperationCanceledException) when (cancellationToken.IsCancellationRequested)
        {
            // The silo is stopping; the old generation's rows stay in the storage and are never read.
        }
    }

    /// <inheritdoc/>
    public void Stop()
    {
        // Cancellation callbacks must not run on the replica's turn: a storage may block in them, for example to wait
        // for its database to end a statement, and the turn would never end.
        _ = _stopping.CancelAsync();
    }

    private Task ClearAsync(
        ReplicaRowsLocation place,
        IEnumerable<byte[]> rowKeys,
        CancellationToken cancellationToken
    ) =>
        Parallel.ForEachAsync(
            rowKeys,
            new ParallelOptions { MaxDegreeOfParallelism = Parallelism, CancellationToken = cancellationToken },
            (key, stopping) => new ValueTask(backing.ClearAsync(KeyOf(place, key), null, null, stopping))
        );

    private async Task ProjectAsync(ReplicaRowsLocation place, byte[] rowKey, GrainRecord? record)
    {
        Task Keep(BackedPayload overwritten) => KeepAsync(place, overwritten);
        var key = KeyOf(place, rowKey);
        if (record is not { Exists: true, BaseId: 0 } written || written.Payload.Length > LargestOf(rowKey))
        {
            await backing.ClearAsync(key, record?.Version, Keep, _stopping.Token).ConfigureAwait(false);
        }
        else if (
            !await backing
                .WriteAsync(key, written, PayloadOf(rowKey, written), Keep, _stopping.Token)
                .ConfigureAwait(false)
        )
        {
            _decided.NotStored[written.Version] = true;
        }
    }

    // A silo reads the samples of the state classes as it starts, when the storage may be away or no longer configured.
    private int LargestOf(byte[] rowKey) =>
        !_keepsPayloads && RecordRow.RecordKeyOf(rowKey).Span.SequenceEqual(FamilyMetadata.SamplesKey) ? 0 : _largest;

    // A complete payload in the engine's row is used whatever the limit is now. Only if the engine keeps all payloads
    // does the limit decide whether the storage should have a copy.
    private bool IsKeptHere(in GrainRecord record) =>
        record.BaseId != 0
        || ((!_keepsPayloads || record.Payload.Length > _largest) && !record.Payload.IsEmpty && record.IsComplete);

    private GrainId KeyOf(ReplicaRowsLocation place, byte[] rowKey) =>
        BackingRows.KeyOf(place, _group, RecordRow.RecordKeyOf(rowKey).Span);

    private static BackedPayload PayloadOf(byte[] rowKey, in GrainRecord record)
    {
        RecordKey.TryParse(RecordRow.RecordKeyOf(rowKey).Span, out var grain, out var state);
        return new BackedPayload
        {
            Grain = grain.ToString(),
            State = state,
            Version = record.Version.ToString(),
            Checksum = record.Checksum.ToString("x16", System.Globalization.CultureInfo.InvariantCulture),
            Payload = record.Payload.ToArray(),
        };
    }

    /// <summary>The records that a batch decided, and their place: they don't apply to another generation.</summary>
    private sealed record DecidedBatch(ReplicaRowsLocation? Place, IReadOnlyDictionary<byte[], GrainRecord?> Rows)
    {
        /// <summary>
        /// Writes that found a newer row in the storage. Their payloads stay in the engine: after a crash the newer
        /// entry is applied again, but a directory restored from a copy never receives that entry.
        /// </summary>
        public ConcurrentDictionary<RecordVersion, bool> NotStored { get; } = new();

        public bool TryGet(ReplicaRowsLocation place, byte[] rowKey, out GrainRecord? record)
        {
            record = null;
            return place == Place && Rows.TryGetValue(rowKey, out record);
        }
    }

    [LoggerMessage(
        EventId = 11,
        Level = LogLevel.Error,
        Message = "{Group}: row {Key} of version {Version} in the backing storage {Found}. Nothing is answered from "
            + "it; this replica's rows are checked and fetched from the others"
    )]
    private partial void LogMismatch(RaftGroupId group, GrainId key, RecordVersion version, string found);

    [LoggerMessage(
        EventId = 12,
        Level = LogLevel.Information,
        Message = "{Group}: all {Rows} rows in the backing storage are there; {Rebuilt} were fetched from other "
            + "replicas"
    )]
    private partial void LogRebuilt(RaftGroupId group, int rows, int rebuilt);

    [LoggerMessage(
        EventId = 13,
        Level = LogLevel.Error,
        Message = "{Group}: {Missing} rows are missing in the backing storage and no other replica has them now; "
            + "tried again in {Pause}"
    )]
    private partial void LogMissing(RaftGroupId group, int missing, TimeSpan pause);

    [LoggerMessage(
        EventId = 15,
        Level = LogLevel.Warning,
        Message = "{Group}: the backing storage can't be read, so it is unknown whether its rows are still there; "
            + "tried again in {Pause}"
    )]
    private partial void LogNotChecked(Exception exception, RaftGroupId group, TimeSpan pause);

    [LoggerMessage(
        EventId = 14,
        Level = LogLevel.Warning,
        Message = "{Group}: row {Key} could not be checked or fetched"
    )]
    private partial void LogNotFetched(Exception exception, RaftGroupId group, GrainId key);
}

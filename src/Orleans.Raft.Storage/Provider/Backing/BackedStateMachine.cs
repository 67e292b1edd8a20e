using System.Collections.Concurrent;
using Microsoft.Extensions.Logging;
using Orleans.Raft.Replication;

namespace Orleans.Raft.Storage.Provider;

/// <summary>
/// The grain states of one group with their payloads in a named grain storage. Verdicts are
/// <see cref="GrainStateMachine"/>'s, from the engine's rows only; the storage gets what was decided, and what it
/// returns counts only if version and checksum are those of the engine's row (docs/safety.md#verdicts,
/// #backing-rows).
/// </summary>
internal sealed partial class BackedStateMachine(
    GroupOrigin origin,
    BackingRows backing,
    BackingMetrics metrics,
    IPayloadSource others,
    TimeProvider time,
    ILogger logger,
    bool keepsPayloads = false,
    int largest = int.MaxValue
) : IProjectedStateMachine
{
    /// <summary>Rows of one replica that are on their way to the storage at once.</summary>
    private const int Parallelism = 16;

    private readonly GrainStateMachine _machine = new(origin);
    private readonly RaftGroupId _group = origin.Id;

    // For a storage whose rows are lost with any silo the engine keeps the payloads as well; else every silo's loss
    // would take some states from all replicas.
    private readonly bool _keepsPayloads = keepsPayloads;

    // What is larger never goes to the storage.
    private readonly int _largest = largest;
    private readonly CancellationTokenSource _stopping = new();

    // What the batch under way has decided. Its rows are committed and already in the storage, or about to be, while
    // the engine's rows are still those before it.
    private volatile DecidedBatch _decided = new(null, new Dictionary<byte[], GrainRecord?>());

    private volatile ReplicaPlace? _place;

    // The last place of which every payload was looked for once.
    private volatile ReplicaPlace? _searched;
    private int _isRebuilding;
    private volatile Task _rebuilding = Task.CompletedTask;

    // What the last search did not find anywhere: another read of that finds nothing new.
    private volatile ConcurrentDictionary<byte[], bool> _missed = new(KeyComparer.Instance);

    // Why the last search could not read a row from the storage; null where it read all.
    private volatile string? _unread;

    // Since when the others have neither answered nor given anything.
    private long _unansweredSince;

    // Ends the pause between two searches.
    private TaskCompletionSource _searchNow = new();

    /// <inheritdoc/>
    public ReadOnlyMemory<byte> Apply(IStateRows rows, CommandPosition position, ReadOnlyMemory<byte> command) =>
        _machine.Apply(rows, position, command);

    /// <inheritdoc/>
    public ReadOnlyMemory<byte> Query(IStateReader rows, ReadOnlyMemory<byte> query) =>
        throw new NotSupportedException(
            $"Group {_group}: payloads are in a backing storage; queries are answered by {nameof(QueryAsync)}."
        );

    /// <inheritdoc/>
    public byte[] Reduce(byte[] key, byte[] value) =>
        RecordRow.IsRecord(key)
        && !_keepsPayloads
        && RecordRow.Decode(value) is var record
        && record.Payload.Length <= _largest
        && !_decided.NotStored.ContainsKey(record.Version)
            ? RecordRow.Encode(record, withPayload: false)
            : value;

    /// <inheritdoc/>
    public bool IsFetching => _searched != _place;

    /// <inheritdoc/>
    public byte[] FactsOf(byte[] key, byte[] value) =>
        RecordRow.IsRecord(key) ? RecordRow.Encode(RecordRow.Decode(value), withPayload: false) : value;

    /// <inheritdoc/>
    public string? Refusal => backing.Refusal ?? _unread;

    /// <inheritdoc/>
    public void Attach(ReplicaPlace place)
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
    public async Task ProjectAsync(ReplicaPlace place, IReadOnlyList<DecidedRow> rows)
    {
        var decided = rows.Where(row => RecordRow.IsRecord(row.Key))
            .ToDictionary(
                row => row.Key,
                row => row.Value is null ? (GrainRecord?)null : RecordRow.Decode(row.Value),
                KeyComparer.Instance
            );
        _decided = new DecidedBatch(place, decided);

        // A view that is announced from now on sees this batch; one from before is seen by it.
        Interlocked.MemoryBarrier();
        var options = new ParallelOptions { MaxDegreeOfParallelism = Parallelism, CancellationToken = _stopping.Token };

        // Different keys in parallel; one key is in a batch once, and batches follow each other.
        await Parallel
            .ForEachAsync(decided, options, (row, _) => new ValueTask(ProjectAsync(place, row.Key, row.Value)))
            .ConfigureAwait(false);
        if (_place != place)
        {
            // A snapshot has replaced these rows meanwhile, and deleted what was there; so this is deleted, too.
            await ClearAsync(place, decided.Keys, _stopping.Token).ConfigureAwait(false);
        }
    }

    /// <inheritdoc/>
    public async Task ForgetAsync(ReplicaPlace place, CancellationToken cancellationToken)
    {
        try
        {
            if (_stopping.IsCancellationRequested)
            {
                // What it still writes would come after its deletion. While the replica runs it clears that itself.
                await _rebuilding.WaitAsync(cancellationToken).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            }

            var after = RecordRow.KeyOf(default);
            while (RowsAfter(place, after) is { Length: > 0 } keys)
            {
                await ClearAsync(place, keys, cancellationToken).ConfigureAwait(false);
                after = keys[^1];
            }

            // What the last batch wrote is not in the list where the replica stopped in the middle of it.
            if (_decided is { Place: { } last, Rows: var rows } && last.Generation == place.Generation)
            {
                await ClearAsync(place, rows.Keys, cancellationToken).ConfigureAwait(false);
            }
        }
        catch (OperationCanceledException) when (cancellationToken.IsCancellationRequested)
        {
            // The silo stops; rows of a generation that is no more stay behind, and are never read.
        }
    }

    /// <inheritdoc/>
    public void Stop()
    {
        // A storage may do anything when its call is cancelled, such as ask its database to end a statement, and wait
        // for it: not on the replica's turn, which would never end.
        _ = _stopping.CancelAsync();
    }

    private Task ClearAsync(ReplicaPlace place, IEnumerable<byte[]> rowKeys, CancellationToken cancellationToken) =>
        Parallel.ForEachAsync(
            rowKeys,
            new ParallelOptions { MaxDegreeOfParallelism = Parallelism, CancellationToken = cancellationToken },
            (key, stopping) => new ValueTask(backing.ClearAsync(KeyOf(place, key), null, null, stopping))
        );

    private async Task ProjectAsync(ReplicaPlace place, byte[] rowKey, GrainRecord? record)
    {
        Task Keep(BackedPayload overwritten) => KeepAsync(place, overwritten);
        var key = KeyOf(place, rowKey);
        if (record is not { Exists: true } written || written.Payload.Length > _largest)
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

    // Whatever the limit is now: the engine's row has a flag for a payload in the storage.
    private bool IsKeptHere(in GrainRecord record) =>
        (!_keepsPayloads || record.Payload.Length > _largest) && !record.Payload.IsEmpty && record.IsComplete;

    private GrainId KeyOf(ReplicaPlace place, byte[] rowKey) =>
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

    /// <summary>What a batch decided, and for which place's rows: it does not count for another generation's.</summary>
    private sealed record DecidedBatch(ReplicaPlace? Place, IReadOnlyDictionary<byte[], GrainRecord?> Rows)
    {
        /// <summary>
        /// Writes that met a later row in the storage. Their payloads stay in the engine: after a crash the later entry
        /// is applied again, but a directory that was put back from a copy never gets it.
        /// </summary>
        public ConcurrentDictionary<RecordVersion, bool> NotStored { get; } = new();

        public bool TryGet(ReplicaPlace place, byte[] rowKey, out GrainRecord? record)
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

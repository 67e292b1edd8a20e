using System.Collections.Concurrent;
using System.Text;
using Orleans.Raft.Replication;
using Orleans.Raft.Storage.States;

namespace Orleans.Raft.Storage.Provider;

/// <content>
/// Rebuilding: every payload that the engine's rows refer to and the storage lacks is fetched from another replica and
/// checked by version and checksum. This is needed after a snapshot, which carries only the engine's rows, and after
/// rows of the storage were deleted or restored from an old copy.
/// </content>
internal sealed partial class BackedStateMachine
{
    private const int RowsAtOnce = 256;

    /// <summary>
    /// The pause after a search is this many times the search's duration: a search reads every row from the storage,
    /// and a payload that no replica has may stay missing for ever.
    /// </summary>
    private const int PausePerSearch = 10;

    /// <summary>
    /// A search remembers at most this many missing rows; beyond that, no missing row counts as a new loss.
    /// </summary>
    private const int MaxMissed = 10_000;

    private static readonly TimeSpan RebuildPause = TimeSpan.FromSeconds(5);

    /// <summary>How long silent replicas may just be late; after that, payloads not received count as lost.</summary>
    private static readonly TimeSpan OthersTime = TimeSpan.FromSeconds(30);
    private static readonly TimeSpan LongestRebuildPause = TimeSpan.FromMinutes(5);

    /// <summary>The result of checking one row; all values after <see cref="Fetched"/> mean missing.</summary>
    private enum RowCheckResult
    {
        There,
        Fetched,
        Nowhere,

        /// <summary>The other replicas did not answer.</summary>
        Unanswered,

        /// <summary>The row could not be read from the storage, or any other error occurred.</summary>
        Unread,
    }

    private static bool IsWhole(ReplicaRowsLocation place) =>
        place.Rows.GetMetadata(CompletenessRow.Key) is { } completenessRow
        && CompletenessRow.IsWhole(completenessRow, place.Home, place.Generation);

    // After a new loss the next search begins at once.
    private void StartRebuild(ReplicaRowsLocation place, bool isNewLoss = true)
    {
        if (Interlocked.Exchange(ref _isRebuilding, 1) == 0)
        {
            _rebuilding = Task.Run(() => RebuildAsync(place));
        }
        else if (isNewLoss)
        {
            _searchNow.TrySetResult();
        }
    }

    private async Task RebuildAsync(ReplicaRowsLocation place)
    {
        try
        {
            var isThere = _searched != place && IsWhole(place) && await IsStillThereAsync(place).ConfigureAwait(false);
            _unread = null;
            if (isThere)
            {
                _searched = place;
            }
            else
            {
                await RebuildWholeAsync(place).ConfigureAwait(false);
            }

            await RecordNameAsync(place).ConfigureAwait(false);
        }
        catch (OperationCanceledException) when (_stopping.IsCancellationRequested)
        {
            // The replica has stopped; the CompletenessRow makes the next start rebuild again.
        }
        catch (LogStoreException)
        {
            // The state store has stopped, which faults the replica with its next batch.
        }
        finally
        {
            // A memory fence: a place attached after this starts its own rebuild; one attached earlier is seen below.
            Interlocked.Exchange(ref _isRebuilding, 0);
        }

        if (_place is { } next && next != place && !_stopping.IsCancellationRequested && !IsWhole(next))
        {
            StartRebuild(next);
        }
    }

    // With this name, the next start takes an empty storage for one that has lost its rows. So the silo must have passed
    // its BackingCheck first.
    private async Task RecordNameAsync(ReplicaRowsLocation place)
    {
        await backing.IsOpen.WaitAsync(_stopping.Token).ConfigureAwait(false);
        var name = Encoding.UTF8.GetBytes(backing.Name);
        if (_place == place && !name.AsSpan().SequenceEqual(place.Rows.GetMetadata(BackingCheck.NameKey)))
        {
            await place.Rows.SetMetadataAsync(BackingCheck.NameKey, name).ConfigureAwait(false);
        }
    }

    private async Task RebuildWholeAsync(ReplicaRowsLocation place)
    {
        MarkUnverified(place);
        var wasWhole = IsWhole(place);
        await place.Rows.SetMetadataAsync(CompletenessRow.Key, CompletenessRow.Partial).ConfigureAwait(false);
        if (wasWhole)
        {
            // A crash must not bring the old metadata row back: the next start samples the first rows, which are restored
            // first.
            await place.Rows.FlushAsync(_stopping.Token).ConfigureAwait(false);
        }

        while (_place == place && await TryRebuildAsync(place).ConfigureAwait(false) is { } pause)
        {
            if (await IsWokenAsync(place, pause).ConfigureAwait(false))
            {
                MarkUnverified(place);
            }
        }
    }

    // If one payload is missing, others may be too: this replica is not a full copy until all were checked.
    private void MarkUnverified(ReplicaRowsLocation place)
    {
        _unansweredSince = time.GetTimestamp();
        if (!_keepsPayloads)
        {
            Interlocked.CompareExchange(ref _searched, null, place);
        }
    }

    // Waits until the next search is due; true if a new loss or a new place ended the wait early.
    private async Task<bool> IsWokenAsync(ReplicaRowsLocation place, TimeSpan pause)
    {
        var searchNow = new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously);

        // A memory fence: a place attached after this ends the pause; one attached earlier is seen below.
        Interlocked.Exchange(ref _searchNow, searchNow);
        if (_place != place)
        {
            return true;
        }

        var isWoken = await searchNow.Task.CompletesWithinAsync(pause, time, _stopping.Token).ConfigureAwait(false);
        _stopping.Token.ThrowIfCancellationRequested();
        return isWoken;
    }

    // Checks a sample of rows, because the CompletenessRow dates from the previous process. A storage that was emptied or
    // replaced since then lacks every row, so a sample is enough.
    private async Task<bool> IsStillThereAsync(ReplicaRowsLocation place)
    {
        var some = RecordRow
            .Scan(place.Rows, RecordRow.KeyOf(default))
            .Take(GrainPage.MaxRows)
            .Where(row => RecordRow.Decode(row.Value) is { Exists: true } record && !IsKeptHere(record))
            .Take(Parallelism)
            .Select(row => row.Key)
            .ToArray();
        while (true)
        {
            try
            {
                foreach (var key in some)
                {
                    if (await FindLackingAsync(place, key).ConfigureAwait(false) is not null)
                    {
                        return false;
                    }
                }

                return true;
            }
            catch (Exception exception) when (!_stopping.IsCancellationRequested)
            {
                _unread = exception.Message;
                LogNotChecked(exception, _group, RebuildPause);
                await Task.Delay(RebuildPause, time, _stopping.Token).ConfigureAwait(false);
                if (_place != place)
                {
                    // A snapshot has replaced these rows; the snapshot's rows are checked next.
                    return true;
                }
            }
        }
    }

    /// <summary>The record as the engine has it, if the storage lacks its payload.</summary>
    private async Task<GrainRecord?> FindLackingAsync(ReplicaRowsLocation place, byte[] rowKey)
    {
        var stored = await backing.ReadAsync(KeyOf(place, rowKey), _stopping.Token).ConfigureAwait(false);

        // The engine is read after the storage: a write that landed meanwhile has stored its own payload.
        return
            RecordRow.Find(place.Rows, rowKey) is not { Exists: true } record
            || IsKeptHere(record)
            || (stored is not null && (stored.Matches(record) || stored.IsNewerThan(record.Version)))
            ? null
            : record;
    }

    // Whether the state exists once the batch under way is applied.
    private bool IsThere(ReplicaRowsLocation place, byte[] rowKey) =>
        (_decided.TryGet(place, rowKey, out var decided) ? decided : RecordRow.Find(place.Rows, rowKey))
            is { Exists: true };

    private static byte[][] RowsAfter(ReplicaRowsLocation place, byte[] after) =>
        [
            .. RecordRow
                .Scan(place.Rows, after)
                .Select(row => row.Key)
                .Where(key => !key.AsSpan().SequenceEqual(after))
                .Take(RowsAtOnce),
        ];

    private static TimeSpan PauseAfter(TimeSpan search) =>
        TimeSpan.FromTicks(Math.Clamp(search.Ticks * PausePerSearch, RebuildPause.Ticks, LongestRebuildPause.Ticks));

    // Searches once. Returns the pause before the next search; null if no further search is needed.
    private async Task<TimeSpan?> TryRebuildAsync(ReplicaRowsLocation place)
    {
        var started = time.GetTimestamp();
        var rows = 0;
        var rebuilt = 0;
        var missing = 0;
        var unread = 0;
        var unanswered = 0;
        var missed = new ConcurrentDictionary<byte[], bool>(KeyComparer.Instance);
        var after = RecordRow.KeyOf(default);
        while (RowsAfter(place, after) is { Length: > 0 } keys)
        {
            await Parallel
                .ForEachAsync(
                    keys,
                    new ParallelOptions { MaxDegreeOfParallelism = Parallelism, CancellationToken = _stopping.Token },
                    async (key, _) =>
                    {
                        var found = await EnsureAsync(place, key).ConfigureAwait(false);
                        if (found > RowCheckResult.Fetched && Interlocked.Increment(ref missing) <= MaxMissed)
                        {
                            missed.TryAdd(key, true);
                        }

                        Interlocked.Add(ref rebuilt, found is RowCheckResult.Fetched ? 1 : 0);
                        Interlocked.Add(ref unread, found is RowCheckResult.Unread ? 1 : 0);
                        Interlocked.Add(ref unanswered, found is RowCheckResult.Unanswered ? 1 : 0);
                    }
                )
                .ConfigureAwait(false);
            if (_place != place)
            {
                // A snapshot has replaced these rows meanwhile. The old generation's clean-up may have passed these
                // keys before their payloads were stored, so they are cleared here.
                await ClearAsync(place, keys, _stopping.Token).ConfigureAwait(false);
                return null;
            }

            rows += keys.Length;
            after = keys[^1];
        }

        // A payload that no replica has is reported and searched for again; the silo goes on without it. The result is
        // not final if the storage did not answer, or if the other replicas did not: they may be starting too.
        if (unanswered == 0 || rebuilt > 0)
        {
            _unansweredSince = time.GetTimestamp();
        }

        var isSure = unread == 0 && (unanswered == 0 || time.GetElapsedTime(_unansweredSince) >= OthersTime);
        _missed = missed;
        if (unread == 0)
        {
            _unread = null;
        }

        if (isSure)
        {
            _searched = place;
        }

        metrics.Rebuilt(_group.Name, rebuilt);
        if (missing > 0)
        {
            // If the storage or the other replicas did not answer, a retry may succeed soon.
            var pause = isSure ? PauseAfter(time.GetElapsedTime(started)) : RebuildPause;
            LogMissing(_group, missing, pause);
            return pause;
        }

        await place
            .Rows.SetMetadataAsync(CompletenessRow.Key, CompletenessRow.Of(place.Home, place.Generation))
            .ConfigureAwait(false);
        LogRebuilt(_group, rows, rebuilt);
        return null;
    }

    private async Task<RowCheckResult> EnsureAsync(ReplicaRowsLocation place, byte[] rowKey)
    {
        var key = KeyOf(place, rowKey);
        try
        {
            if (await FindLackingAsync(place, rowKey).ConfigureAwait(false) is not { } record)
            {
                return RowCheckResult.There;
            }

            // A record from the last batch still has its payload in memory. If that batch is under way, it writes the
            // same payload.
            if ((_decided.TryGet(place, rowKey, out var decided) ? decided : record) is not { Exists: true } written)
            {
                // The batch removes the row. A second removal here could land after the next write and delete it.
                return RowCheckResult.There;
            }

            if (written.IsComplete)
            {
                await ProjectAsync(place, rowKey, written).ConfigureAwait(false);
            }
            else if (await FetchAsync(rowKey, written).ConfigureAwait(false) is { } whole)
            {
                await backing
                    .WriteAsync(key, written, PayloadOf(rowKey, whole), null, _stopping.Token)
                    .ConfigureAwait(false);
            }
            else
            {
                // Either the other replicas are ahead and the log will replace this row, or they lack it too.
                return RecordRow.Find(place.Rows, rowKey)?.Version == written.Version
                    ? RowCheckResult.Nowhere
                    : RowCheckResult.There;
            }

            if (!IsThere(place, rowKey))
            {
                // A batch removed the state meanwhile, and may have run before the payload was stored here.
                await backing
                    .ClearAsync(key, written.Version, overwritten => KeepAsync(place, overwritten), _stopping.Token)
                    .ConfigureAwait(false);
            }

            return RowCheckResult.Fetched;
        }
        catch (Exception exception) when (!_stopping.IsCancellationRequested)
        {
            LogNotFetched(exception, _group, key);

            // The fetch also fails as "unavailable" when no other replica has the payload.
            if (exception is RaftUnavailableException)
            {
                return RowCheckResult.Unanswered;
            }

            _unread = exception.Message;
            return RowCheckResult.Unread;
        }
    }

    private async Task<GrainRecord?> FetchAsync(byte[] rowKey, GrainRecord record) =>
        await others.FetchAsync(RecordRow.RecordKeyOf(rowKey), _stopping.Token).ConfigureAwait(false) is { } fetched
        && fetched.Version == record.Version
        && GrainCommand.ChecksumOf(fetched.Payload.Span) == record.Checksum
            ? record with
            {
                Payload = fetched.Payload,
            }
            : null;
}

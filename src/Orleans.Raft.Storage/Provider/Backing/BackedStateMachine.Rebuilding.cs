using System.Collections.Concurrent;
using Orleans.Raft.Replication;

namespace Orleans.Raft.Storage.Provider;

/// <content>
/// Rebuilding: every payload that the engine's table names and the storage lacks is fetched from another replica, by
/// version and checksum. So it ends after a snapshot, which carries the table only, and after rows were deleted
/// or restored from an old copy.
/// </content>
internal sealed partial class BackedStateMachine
{
    private const int RowsAtOnce = 256;

    /// <summary>
    /// A pause is so many times as long as the search before it, which read every row from the storage: what no replica
    /// has may be missing for ever.
    /// </summary>
    private const int PausePerSearch = 10;

    /// <summary>So many rows that a search has missed are noted; beyond that every one counts as known.</summary>
    private const int MaxMissed = 10_000;

    private static readonly TimeSpan RebuildPause = TimeSpan.FromSeconds(5);

    /// <summary>So long others that do not answer may only be late; then what they don't give is lost.</summary>
    private static readonly TimeSpan OthersTime = TimeSpan.FromSeconds(30);
    private static readonly TimeSpan LongestRebuildPause = TimeSpan.FromMinutes(5);

    /// <summary>What became of a row that was looked for; what follows <see cref="Fetched"/> is missing.</summary>
    private enum Found
    {
        There,
        Fetched,
        Nowhere,

        /// <summary>The other replicas did not answer.</summary>
        Unanswered,

        /// <summary>The storage did not answer.</summary>
        Unread,
    }

    private static bool IsWhole(ReplicaPlace place) =>
        place.Rows.GetNote(WholeNote.Key) is { } note && WholeNote.IsWhole(note, place.Home, place.Generation);

    // After a new loss the next search begins at once.
    private void StartRebuild(ReplicaPlace place, bool isNewLoss = true)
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

    private async Task RebuildAsync(ReplicaPlace place)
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
        }
        catch (OperationCanceledException) when (_stopping.IsCancellationRequested)
        {
            // The replica is no more; the note has the next start begin again.
        }
        catch (LogStoreException)
        {
            // The state store has stopped, which faults the replica with its next batch.
        }
        finally
        {
            // With a fence: a place that is set from here on starts its rebuild itself, one from before is seen below.
            Interlocked.Exchange(ref _isRebuilding, 0);
        }

        if (_place is { } next && next != place && !_stopping.IsCancellationRequested && !IsWhole(next))
        {
            StartRebuild(next);
        }
    }

    private async Task RebuildWholeAsync(ReplicaPlace place)
    {
        MarkUnverified(place);
        await place.Rows.NoteAsync(WholeNote.Key, WholeNote.Partial).ConfigureAwait(false);
        while (_place == place && await TryRebuildAsync(place).ConfigureAwait(false) is { } pause)
        {
            if (await IsWokenAsync(place, pause).ConfigureAwait(false))
            {
                MarkUnverified(place);
            }
        }
    }

    // Where one payload is missing others may be as well: until all were looked for this copy doesn't count as
    // complete.
    private void MarkUnverified(ReplicaPlace place)
    {
        _unansweredSince = time.GetTimestamp();
        if (!_keepsPayloads)
        {
            Interlocked.CompareExchange(ref _searched, null, place);
        }
    }

    // Waits for the next search; true where something has come up that the last one did not know.
    private async Task<bool> IsWokenAsync(ReplicaPlace place, TimeSpan pause)
    {
        var searchNow = new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously);

        // With a fence: a place that is set from here on ends the pause, one from before is seen.
        Interlocked.Exchange(ref _searchNow, searchNow);
        if (_place != place)
        {
            return true;
        }

        try
        {
            await searchNow.Task.WaitAsync(pause, time, _stopping.Token).ConfigureAwait(false);
            return true;
        }
        catch (TimeoutException)
        {
            return false;
        }
    }

    // The note is as of the end of the last process. A storage that was emptied or exchanged since then lacks
    // whatever is looked for.
    private async Task<bool> IsStillThereAsync(ReplicaPlace place)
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
                    // A snapshot has replaced these rows; what it brought is looked for next.
                    return true;
                }
            }
        }
    }

    /// <summary>The record as the engine has it, if the storage lacks its payload.</summary>
    private async Task<GrainRecord?> FindLackingAsync(ReplicaPlace place, byte[] rowKey)
    {
        var stored = await backing.ReadAsync(KeyOf(place, rowKey), _stopping.Token).ConfigureAwait(false);

        // Read after the storage: what was overtaken meanwhile is there by its own entry.
        return
            RecordRow.Find(place.Rows, rowKey) is not { Exists: true } record
            || IsKeptHere(record)
            || (stored is not null && (stored.Matches(record) || stored.IsNewerThan(record.Version)))
            ? null
            : record;
    }

    // Once the batch under way is applied.
    private bool IsThere(ReplicaPlace place, byte[] rowKey) =>
        (_decided.TryGet(place, rowKey, out var decided) ? decided : RecordRow.Find(place.Rows, rowKey))
            is { Exists: true };

    private static byte[][] RowsAfter(ReplicaPlace place, byte[] after) =>
        [
            .. RecordRow
                .Scan(place.Rows, after)
                .Select(row => row.Key)
                .Where(key => !key.AsSpan().SequenceEqual(after))
                .Take(RowsAtOnce),
        ];

    private static TimeSpan PauseAfter(TimeSpan search) =>
        TimeSpan.FromTicks(Math.Clamp(search.Ticks * PausePerSearch, RebuildPause.Ticks, LongestRebuildPause.Ticks));

    // How long to wait before the next search; null where none is needed.
    private async Task<TimeSpan?> TryRebuildAsync(ReplicaPlace place)
    {
        var started = time.GetTimestamp();
        var (rows, rebuilt, missing, unread, unanswered) = (0, 0, 0, 0, 0);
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
                        if (found > Found.Fetched && Interlocked.Increment(ref missing) <= MaxMissed)
                        {
                            missed.TryAdd(key, true);
                        }

                        Interlocked.Add(ref rebuilt, found is Found.Fetched ? 1 : 0);
                        Interlocked.Add(ref unread, found is Found.Unread ? 1 : 0);
                        Interlocked.Add(ref unanswered, found is Found.Unanswered ? 1 : 0);
                    }
                )
                .ConfigureAwait(false);
            if (_place != place)
            {
                // A snapshot has replaced these rows meanwhile, and their deletion may have passed them before they
                // were fetched.
                await ClearAsync(place, keys, _stopping.Token).ConfigureAwait(false);
                return null;
            }

            rows += keys.Length;
            after = keys[^1];
        }

        // A payload that no replica has is reported, and looked for again; the silo goes on without it. Where the
        // storage did not answer, the outcome is open; so it is where the other replicas did not, which may be starting
        // as well.
        _unansweredSince = unanswered == 0 || rebuilt > 0 ? time.GetTimestamp() : _unansweredSince;
        var isSure = unread == 0 && (unanswered == 0 || time.GetElapsedTime(_unansweredSince) >= OthersTime);
        _missed = missed;
        _unread = unread == 0 ? null : _unread;
        _searched = isSure ? place : _searched;
        metrics.Rebuilt(_group.Name, rebuilt);
        if (missing > 0)
        {
            // Where the storage or the others did not answer it may all be there in a moment.
            var pause = isSure ? PauseAfter(time.GetElapsedTime(started)) : RebuildPause;
            LogMissing(_group, missing, pause);
            return pause;
        }

        await place.Rows.NoteAsync(WholeNote.Key, WholeNote.Of(place.Home, place.Generation)).ConfigureAwait(false);
        LogRebuilt(_group, rows, rebuilt);
        return null;
    }

    private async Task<Found> EnsureAsync(ReplicaPlace place, byte[] rowKey)
    {
        var key = KeyOf(place, rowKey);
        try
        {
            if (await FindLackingAsync(place, rowKey).ConfigureAwait(false) is not { } record)
            {
                return Found.There;
            }

            // What the last batch decided has its payload still here; a batch under way writes the same.
            if ((_decided.TryGet(place, rowKey, out var decided) ? decided : record) is not { Exists: true } written)
            {
                // The batch removes it. Done here too, it could come after the next write, and take that with it.
                return Found.There;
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
                // The others are ahead, and what makes this row superfluous comes by the log; or they lack it as well.
                return RecordRow.Find(place.Rows, rowKey)?.Version == written.Version ? Found.Nowhere : Found.There;
            }

            if (!IsThere(place, rowKey))
            {
                // Removed meanwhile, by a batch that found nothing to remove in the storage.
                await backing
                    .ClearAsync(key, written.Version, overwritten => KeepAsync(place, overwritten), _stopping.Token)
                    .ConfigureAwait(false);
            }

            return Found.Fetched;
        }
        catch (Exception exception) when (!_stopping.IsCancellationRequested)
        {
            LogNotFetched(exception, _group, key);

            // The other replicas count as unavailable also where none of them has the payload.
            if (exception is RaftUnavailableException)
            {
                return Found.Unanswered;
            }

            _unread = exception.Message;
            return Found.Unread;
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

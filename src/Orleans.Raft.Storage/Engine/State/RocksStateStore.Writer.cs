using System.Diagnostics;
using System.Globalization;
using RocksDbSharp;
using IOException = System.IO.IOException;

namespace Orleans.Raft.Storage.Engine;

/// <summary>The thread that writes: a stalled database stalls only this thread.</summary>
internal sealed partial class RocksStateStore
{
    // Longer keys are put together on the heap.
    private const int ShortKey = 256;

    private static readonly TimeSpan StallPause = TimeSpan.FromMilliseconds(2);
    private static readonly TimeSpan RoomPause = TimeSpan.FromMilliseconds(100);

    private void Write()
    {
        var taken = new List<TakenRows>();
        try
        {
            while (_overlay.TryTake(taken))
            {
                using (var batch = new RocksDbSharp.WriteBatch())
                {
                    foreach (var (generation, rows) in taken)
                    {
                        Add(batch, generation, rows);
                    }

                    WriteWhenNotStalled(batch);
                }

                _overlay.Written(taken);
            }
        }
        catch (Exception e)
        {
            _overlay.Abort(Fail(e));
        }
        finally
        {
            _stopped.SetResult();
        }
    }

    private static void Add(RocksDbSharp.WriteBatch into, long generation, PendingRows rows)
    {
        if (rows.HidesStored)
        {
            var (first, end) = (StateKeys.FirstRow(generation), StateKeys.FirstRow(generation + 1));
            into.Delete(StateKeys.Applied(generation));
            into.DeleteRange(first, (ulong)first.Length, end, (ulong)end.Length);
        }

        rows.ForEach(
            (key, value, isDeleted) =>
            {
                Span<byte> whole =
                    key.Length <= ShortKey
                        ? stackalloc byte[StateKeys.PrefixSize + key.Length]
                        : new byte[StateKeys.PrefixSize + key.Length];
                StateKeys.WriteRow(whole, generation, key);
                if (isDeleted)
                {
                    into.Delete(whole);
                }
                else
                {
                    into.Put(whole, value);
                }
            }
        );

        if (rows.Applied is { } applied)
        {
            into.Put(StateKeys.Applied(generation), AppliedCodec.Encode(applied));
        }
    }

    private void WriteWhenNotStalled(RocksDbSharp.WriteBatch batch)
    {
        Stall? stall = null;
        while (true)
        {
            try
            {
                _database.Write(batch, _writeOptions);
                return;
            }
            catch (RocksDbException e) when (MayGetRoom(e))
            {
                // Refused before it changed anything.
                Thread.Sleep(RoomPause);
            }
            catch (RocksDbException e) when (e.Message.StartsWith("Result incomplete", StringComparison.Ordinal))
            {
                // Memtables or files are waiting to be flushed or compacted. Nothing was written; a replica that waits
                // for this write applies no more meanwhile.
                var refused = Stopwatch.GetTimestamp();
                stall ??= new Stall(this);
                do
                {
                    stall.ThrowIfStuck();
                    Thread.Sleep(StallPause);
                } while (IsTooEarly(batch, refused));
            }
        }
    }

    /// <summary>
    /// A database that only wants slower writes counts a refused one as if it were written. Tried again before its time
    /// is over, the same write is put off for ever.
    /// </summary>
    private bool IsTooEarly(RocksDbSharp.WriteBatch batch, long refused)
    {
        var rate = ReadNumber("rocksdb.actual-delayed-write-rate");
        Native.Instance.rocksdb_writebatch_data(batch.Handle, out var bytes);
        return Stopwatch.GetElapsedTime(refused).TotalSeconds * rate < 2.0 * bytes && rate > 0;
    }

    /// <summary>
    /// After a flush that found no room the database refuses writes. It looks every few seconds whether there is room
    /// again, and then writes what it has in memory to new files. True while that is worth waiting for.
    /// </summary>
    private bool MayGetRoom(RocksDbException refusal) =>
        refusal.Message.Contains("No space left on device", StringComparison.Ordinal) && !_overlay.IsClosed;

    /// <summary>How often flushing or merging files has failed.</summary>
    private long CountBackgroundErrors() => ReadNumber("rocksdb.background-errors");

    private long ReadNumber(string property) =>
        long.Parse(_database.GetProperty(property), CultureInfo.InvariantCulture);

    private LogStoreException Fail(Exception cause)
    {
        var failure = new LogStoreException(
            $"{_path}: the state store stopped: {cause.Message} What was not flushed is applied again from the log "
                + $"after a restart. Check the disk and restart the silo.",
            cause
        );
        if (Interlocked.CompareExchange(ref _failure, failure, null) is { } first)
        {
            return first;
        }

        _overlay.Close();
        if (Failed is { } failed)
        {
            ThreadPool.UnsafeQueueUserWorkItem(_ => failed(failure), null);
        }

        return failure;
    }

    /// <summary>
    /// Writes that wait for files to be merged. A database that is only slow goes on, and so does one whose disk gets
    /// room again; one that fails to merge its files again and again for another reason never will.
    /// </summary>
    private sealed class Stall(RocksStateStore store)
    {
        // What failed in the first may have done so before there was room again.
        private const int MaxBadPeriods = 2;

        private readonly long _since = Stopwatch.GetTimestamp();
        private long _period = Stopwatch.GetTimestamp();
        private long _errors = store.CountBackgroundErrors();
        private int _badPeriods;

        public void ThrowIfStuck()
        {
            if (Stopwatch.GetElapsedTime(_period) <= store.StallTimeout)
            {
                return;
            }

            store._room.Look();
            var errors = store.CountBackgroundErrors();
            var hasFailed = errors > _errors;
            _badPeriods = hasFailed && !store._room.IsShort ? _badPeriods + 1 : 0;
            if (_badPeriods == MaxBadPeriods || (hasFailed && store._overlay.IsClosed))
            {
                throw new IOException(
                    string.Create(
                        CultureInfo.InvariantCulture,
                        $"writes have waited for {Stopwatch.GetElapsedTime(_since).TotalSeconds:0} s for files to be "
                            + $"merged, which failed again and again; disk space left: "
                            + $"{new DriveInfo(store._path).AvailableFreeSpace >> 10} KiB."
                    )
                );
            }

            (_period, _errors) = (Stopwatch.GetTimestamp(), errors);
        }
    }
}

using System.Diagnostics;
using System.Globalization;
using System.Runtime.ExceptionServices;

namespace Orleans.Raft.Storage.Engine;

/// <summary>
/// The state store on RocksDB: one database, one column family (so that rows and applied record are flushed together,
/// docs/safety/disk.md#applied-index), without a log of its own. One thread writes, so a stalled database stalls
/// only that thread.
/// </summary>
internal sealed partial class RocksStateStore
    : IStateStore,
        ISharedRows,
        IMultiViewStore,
        IDamageReporter,
        ISizedStateStore
{
    // Longer keys are put together on the heap.
    private const int ShortKey = 256;

    private const string UnreadableAdvice =
        "Keep a copy of the directory and check the disk. Then re-create the affected replicas, or let this silo join "
        + "again with an empty directory: its replicas are then copied from the other silos.";

    private static readonly TimeSpan CloseTimeout = TimeSpan.FromSeconds(30);

    /// <summary>How long writes wait for a database whose files can't be merged.</summary>
    internal TimeSpan StallTimeout { get; set; } = TimeSpan.FromSeconds(10);

    private readonly string _path;
    private readonly long _fileBytes;
    private readonly RocksHandles _handles;
    private readonly RocksDb _database;
    private readonly DatabaseCloseGuard _gate;
    private readonly FreeSpaceMonitor _freeSpace;
    private readonly RocksReadOptions _persisted = new(ReadTier.Persisted);
    private readonly SemaphoreSlim _flushing = new(1);
    private readonly StateOverlay _overlay;
    private readonly SpaceReclaimer _reclaimer;
    private readonly DeletedKeyRanges _gaps = new();
    private readonly Thread _writer;
    private readonly TaskCompletionSource _stopped = new(TaskCreationOptions.RunContinuationsAsynchronously);

    private readonly RocksReadOptions _cached = new(ReadTier.Cache);
    private readonly RowReaderThreads _readers = new();
    private readonly SlowReadDetector _slowReads = new(TimeProvider.System);
    private readonly CacheMonitor _cache;
    private readonly IngestionPlacement _placement;
    private volatile float _debt;
    private long _loadedFiles;

    // Only the writer's thread changes it, and does so before each write.
    private volatile Hole? _hole;

    // When the debt is to be measured again; long.MaxValue during a measurement.
    private long _debtDueAt;

    private LogStoreException? _failure;
    private int _isDisposed;

    private static readonly TimeSpan StallPause = TimeSpan.FromMilliseconds(2);
    private static readonly TimeSpan RoomPause = TimeSpan.FromMilliseconds(100);

    private RocksStateStore(string path, RocksHandles handles, RocksDb database, RaftEngineOptions options)
    {
        _freeSpace = new FreeSpaceMonitor(PhysicalFileSystem.Instance, path, options.ReserveBytes);
        _overlay = new StateOverlay { MaxBytes = options.StatePendingBytes };
        _path = path;
        _fileBytes = options.StateFileBytes;
        _cache = new CacheMonitor(options.StateMemoryBytes);
        _handles = handles;
        _database = database;
        _placement = new IngestionPlacement(database, handles);
        _gate = new DatabaseCloseGuard(path);
        _reclaimer = new SpaceReclaimer(path, database, _gate, options);
        _writer = new Thread(Write) { IsBackground = true, Name = "raft-state-writer" };
    }

    public event Action<LogStoreException>? Failed;

    public string? Damage { get; private set; }

    public IReadOnlyCollection<long> Generations
    {
        get
        {
            // The overlay is read first: changes that leave it meanwhile are then found in the database.
            var pending = _overlay.Generations.ToDictionary(pair => pair.Key, pair => pair.Value.Remains);
            SortedSet<long> generations = [.. pending.Where(pair => pair.Value is true).Select(pair => pair.Key)];
            using var use = _gate.Enter();
            using var iterator = _database.NewIterator();
            for (
                iterator.Seek(StateKeys.FirstApplied);
                iterator.IsValid && StateKeys.TryReadApplied(iterator.Key, out var generation);
                iterator.Next()
            )
            {
                generations.Add(generation);
            }

            // Checked now, because the next Seek clears the iterator's error.
            ThrowIfDamaged(iterator);
            for (
                iterator.Seek(StateKeys.FirstRow(0));
                iterator.IsValid && StateKeys.TryReadRow(iterator.Key, out var generation);
                iterator.Seek(StateKeys.FirstRow(generation + 1))
            )
            {
                generations.Add(generation);
            }

            ThrowIfDamaged(iterator);

            generations.RemoveWhere(generation => pending.GetValueOrDefault(generation) is false);
            return generations;
        }
    }

    /// <summary>Opens the database of a store, making it where there is none.</summary>
    public static RocksStateStore Open(string path, Guid storeId, RaftEngineOptions options)
    {
        EngineOwnedFiles.RefuseLookalikes(path);
        var tables = CheckFiles(path);
        PhysicalFileSystem.Instance.CreateDirectory(path);
        var handles = new RocksHandles(path, options);
        RocksDb? database = null;
        try
        {
            database = RocksDb.Open(handles.Options, path);
            var store = new RocksStateStore(path, handles, database, options);
            handles.Quota.Start(store.RepeatFlush);
            store.BindToStore(storeId, tables);
            DeleteUnfinishedLoads(path);
            store._writer.Start();
            store._reclaimer.Start();
            return store;
        }
        catch (Exception e)
        {
            database?.Dispose();
            handles.Dispose();
            if (e is RocksDbException refusal)
            {
                throw NotOpened(path, refusal);
            }

            throw;
        }
    }

    public string? FindMissing()
    {
        // A compaction deletes a file only after the database has stopped listing it.
        using var use = _gate.TryEnter();
        return use is not null && Array.FindAll(ListTables(), EngineDirectory.IsGone) is [_, ..] missing
            ? missing.Intersect(ListTables()).Select(static file => $"{file} is gone").FirstOrDefault()
            : null;
    }

    private string[] ListTables() => Array.ConvertAll(_database.ListFiles(), file => Path.Join(_path, file.Name));

    public AppliedState GetApplied(long generation) =>
        _overlay.Find(generation)?.FindApplied() ?? ReadApplied(generation, null);

    public AppliedState GetDurableApplied(long generation) => ReadApplied(generation, _persisted);

    public byte[]? Get(long generation, ReadOnlySpan<byte> key) =>
        _overlay.Find(generation) is { } pending && pending.TryGet(key, mayShare: false, out var value)
            ? value
            : Get(generation, key, null);

    public byte[]? Peek(long generation, ReadOnlySpan<byte> key) =>
        _overlay.Find(generation) is { } pending && pending.TryGet(key, mayShare: true, out var value)
            ? value
            : Get(generation, key, null);

    public IStateView OpenView(long generation) => OpenView(generation, isBrief: false);

    public IStateView OpenBriefView(long generation) => OpenView(generation, isBrief: true);

    public IStateView[] OpenViews(long[] generations, bool isCachedOnly)
    {
        var use = _gate.Enter();
        var number = _gaps.Number;
        var pending = PendingGeneration.Capture(generations, _overlay.Find, _database, out var snapshot);
        var options = new RocksReadOptions(isCachedOnly ? ReadTier.Cache : ReadTier.All, snapshot);
        var views = new IStateView[generations.Length];
        for (var at = 0; at < views.Length; at++)
        {
            DatabaseCloseGuard.Use? held = at == views.Length - 1 ? use : null;
            views[at] = new RocksView(this, generations[at], snapshot, options, pending[at], number, held)
            {
                IsCachedOnly = isCachedOnly,
            };
        }

        return views;
    }

    private RocksView OpenView(long generation, bool isBrief)
    {
        var use = _gate.Enter();
        var number = _gaps.Number;
        RocksSnapshot? snapshot = null;
        var pending = _overlay.Find(generation)?.Capture(_database, out snapshot);
        snapshot ??= _database.CreateSnapshot();

        try
        {
            var view = new RocksView(
                this,
                generation,
                snapshot,
                new RocksReadOptions(ReadTier.All, snapshot),
                pending,
                number,
                use
            );
            if (!isBrief)
            {
                view.ReadApplied();
            }

            return view;
        }
        catch
        {
            snapshot.Dispose();
            use.Dispose();
            throw;
        }
    }

    public ValueTask WriteAsync(StateBatch batch)
    {
        ArgumentNullException.ThrowIfNull(batch);
        _reclaimer.OnFreed(batch.FreedBytes);
        return _overlay.TryAdd(batch, out var room) ? room : ValueTask.FromException(Refusal);
    }

    public ValueTask DeleteAsync(long generation) =>
        _overlay.TryDelete(generation, out var room) ? room : ValueTask.FromException(Refusal);

    public async ValueTask FlushAsync(CancellationToken cancellationToken)
    {
        await _flushing.WaitAsync(cancellationToken).ConfigureAwait(false);
        try
        {
            await _overlay.DrainAsync().WaitAsync(cancellationToken).ConfigureAwait(false);

            // A flush blocks for as long as the disk takes, so it gets its own thread instead of a pool thread.
            await Platform.Current.RunOnOwnThread(Flush).ConfigureAwait(false);
        }
        finally
        {
            _flushing.Release();
        }
    }

    /// <summary>Writes and flushes what is queued, then closes the database.</summary>
    public async ValueTask DisposeAsync()
    {
        _overlay.Close();
        if (Interlocked.Exchange(ref _isDisposed, 1) != 0)
        {
            return;
        }

        _handles.Quota.IsWaiting = false;
        _reclaimer.Stop();
        LogStoreException? unflushed = null;
        try
        {
            if (_handles.Quota.HasLostFolder)
            {
                // This flush fails for good, which ends the waits for an earlier one.
                await Task.Run(RepeatFlush).WaitAsync(CloseTimeout).ConfigureAwait(false);
            }

            await _stopped.Task.WaitAsync(CloseTimeout).ConfigureAwait(false);
            if (_failure is null)
            {
                await FlushAsync(CancellationToken.None).AsTask().WaitAsync(CloseTimeout).ConfigureAwait(false);
            }
        }
        catch (TimeoutException e)
        {
            throw new IOException(
                $"{_path}: the state store could not be closed within {CloseTimeout}: the disk does not answer. What "
                    + $"was not flushed is applied again from the log after a restart.",
                e
            );
        }
        catch (LogStoreException e)
        {
            // The database is closed all the same, or this process could never open it again.
            unflushed = e;
        }

        var left = await Task.Run(() => _gate.Close(CloseTimeout)).ConfigureAwait(false);
        if (left > 0)
        {
            // Closing the database during a read would kill the process. It is flushed, so leaving it open loses
            // nothing.
            throw new IOException(
                $"{_path}: {left} views or reads of the state store are still open after {CloseTimeout}; it stays "
                    + $"open until the process ends."
            );
        }

        _database.Dispose();
        _handles.Dispose();
        if (unflushed is not null)
        {
            ExceptionDispatchInfo.Throw(unflushed);
        }
    }

    // I/O errors are reported as corruption too: the caller can then read from another replica.
    private static CorruptionException Unreadable(string path, string what, RocksDbException e) =>
        new(path, 0, $"{what} as it was written", e.Message, UnreadableAdvice);

    private CorruptionException Met(string what, RocksDbException e)
    {
        RecordIfDamage(e);
        return Unreadable(_path, what, e);
    }

    private void RecordIfDamage(Exception cause) =>
        Damage ??= cause is RocksDbException e && StateScrub.IsDamage(e) ? $"{_path}: {e.Message}" : null;

    /// <summary>Why a database can't be opened: damage, or anything else.</summary>
    internal static IOException NotOpened(string path, RocksDbException e) =>
        e.Message.StartsWith("Corruption", StringComparison.Ordinal)
            ? Unreadable(path, "the database", e)
            : new IOException($"{path}: the database: {e.Message}", e);

    private LogStoreException Refusal =>
        Volatile.Read(ref _failure)
        ?? new LogStoreException($"{_path}: the state store is closed; nothing was written.");

    private AppliedState ReadApplied(long generation, RocksReadOptions? options)
    {
        using var use = _gate.Enter();
        try
        {
            return AppliedCodec.Decode(_path, Read(StateKeys.Applied(generation), options));
        }
        catch (RocksDbException e)
        {
            throw Met($"applied record of generation {generation}", e);
        }
    }

    private byte[]? Get(long generation, ReadOnlySpan<byte> key, RocksReadOptions? options)
    {
        Span<byte> whole =
            key.Length <= ShortKey
                ? stackalloc byte[StateKeys.PrefixSize + key.Length]
                : new byte[StateKeys.PrefixSize + key.Length];
        StateKeys.WriteRow(whole, generation, key);
        using var use = _gate.Enter();
        if (options is null && _hole?.Contains(whole) is true)
        {
            return null;
        }

        try
        {
            var began = Stopwatch.GetTimestamp();
            var blocks = RocksCounters.BlockReads;
            var value = Read(whole, options);
            _slowReads.OnRead(began);
            _cache.OnLookup(hasReadFile: RocksCounters.BlockReads != blocks);
            _reclaimer.OnRead();
            return value;
        }
        catch (RocksDbException e)
        {
            throw Met($"row {Convert.ToHexString(key)} of generation {generation}", e);
        }
    }

    private byte[]? Read(ReadOnlySpan<byte> key, RocksReadOptions? options)
    {
        while (true)
        {
            try
            {
                return _database.Get(key, options);
            }
            catch (RocksDbException e) when (MayGetFile(e))
            {
                Thread.Sleep(RoomPause);
            }
        }
    }

    private bool Flush()
    {
        using var use = _gate.Enter();

        // In a deleted folder nothing can become durable. The attempt would stop the store, whose open files and
        // memory may be the last copy (docs/safety/damage.md#missing-files).
        if (EngineDirectory.IsGone(Path.Combine(_path, "CURRENT")))
        {
            return false;
        }

        while (true)
        {
            try
            {
                _database.Flush();
                return true;
            }
            catch (RocksDbException e) when (MayGetRoom(e))
            {
                // The next flush writes another file, from memory.
                Thread.Sleep(RoomPause);
            }
            catch (RocksDbException e)
            {
                throw Fail(e);
            }
        }
    }

    /// <summary>
    /// Throws if RocksDB would create a new database over existing data, or would never finish opening. Returns the
    /// number of SST files.
    /// </summary>
    internal static int CheckFiles(string path)
    {
        if (!Directory.Exists(path))
        {
            return 0;
        }

        var tables = EngineOwnedFiles.OfState(path, "*.sst").Length;
        var current = Path.Combine(path, "CURRENT");
        if (tables > 0 && !File.Exists(current))
        {
            throw new CorruptionException(
                current,
                0,
                "the name of the newest manifest",
                $"no such file beside {tables} files of rows"
            );
        }

        RocksManifest.Check(path);
        return tables;
    }

    /// <summary>The error if the database is not this store's; null if it is, or if it is still unused.</summary>
    internal static CorruptionException? CheckOwner(RocksDb database, string path, Guid storeId, int tables)
    {
        var ownerRow = database.Get(StateKeys.Owner);
        var found = ownerRow switch
        {
            null => IsUnused(database, tables) ? null : $"no store id, and {tables} files of rows",
            var owner => new Guid(owner) == storeId ? null : $"that of store {new Guid(owner):N}",
        };
        return found is null
            ? null
            : new CorruptionException(path, 0, $"the state of store {storeId:N}", found)
            {
                IsForeign = ownerRow is not null,
            };
    }

    // A new database gets its owner before anything else, and a crash in between leaves it empty.
    private static bool IsUnused(RocksDb database, int tables)
    {
        using var iterator = database.NewIterator();
        iterator.Seek([]);

        // A damaged block looks like the end.
        iterator.ThrowIfFailed();
        return tables <= 1 && !iterator.IsValid;
    }

    private void BindToStore(Guid storeId, int tables)
    {
        if (CheckOwner(_database, _path, storeId, tables) is { } damage)
        {
            throw damage;
        }

        if (_database.Get(StateKeys.Owner) is null)
        {
            // A start without room fails, as it does on a full disk.
            _handles.Quota.IsWaiting = false;
            _database.Put(StateKeys.Owner, storeId.ToByteArray());
            _database.Flush();
            _handles.Quota.IsWaiting = true;
        }
    }

    /// <summary>
    /// An iterator that meets a damaged block ends as if there were no more rows; only this call reports it.
    /// </summary>
    private void ThrowIfDamaged(RocksIterator iterator)
    {
        if (iterator.FindError() is { } error)
        {
            throw Met("rows in a scan", error);
        }
    }

    /// <summary>
    /// Like <see cref="ThrowIfDamaged"/>, but pauses and returns true if a new iterator may get further.
    /// </summary>
    private bool PauseIfOutOfFiles(RocksIterator iterator)
    {
        try
        {
            iterator.ThrowIfFailed();
            return false;
        }
        catch (RocksDbException e) when (MayGetFile(e))
        {
            Thread.Sleep(RoomPause);
            return true;
        }
        catch (RocksDbException e)
        {
            throw Met("rows in a scan", e);
        }
    }

    private void Write()
    {
        var taken = new List<FlushingRows>();
        try
        {
            while (_overlay.TryTake(taken))
            {
                if (!TryIngest(taken))
                {
                    using var writing = _gaps.BeginWrite();
                    using var batch = new RocksBatch();
                    foreach (var (generation, rows) in taken)
                    {
                        Add(batch, generation, rows, writing);
                    }

                    writing.Cut();
                    WriteWhenNotStalled(batch);
                }

                _reclaimer.OnWritten(taken);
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

    private static void Add(RocksBatch into, long generation, PendingRows rows, DeletedKeyRanges.Writing writing)
    {
        if (rows.HidesStored)
        {
            var first = StateKeys.FirstRow(generation);
            var end = StateKeys.FirstRow(generation + 1);
            into.Delete(StateKeys.Applied(generation));
            into.DeleteRange(first, end);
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
                    writing.OnPut(whole);
                }
            }
        );

        if (rows.Applied is { } applied)
        {
            into.Put(StateKeys.Applied(generation), AppliedCodec.Encode(applied));
        }
    }

    private void WriteWhenNotStalled(RocksBatch batch)
    {
        Stall? stall = null;
        while (true)
        {
            try
            {
                _database.Write(batch);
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
    /// When RocksDB throttles writes, it charges a refused write against the rate as if it had succeeded. A write that
    /// is retried before its delay has passed would be refused for ever.
    /// </summary>
    private bool IsTooEarly(RocksBatch batch, long refused)
    {
        var rate = ReadNumber("rocksdb.actual-delayed-write-rate");
        return Stopwatch.GetElapsedTime(refused).TotalSeconds * rate < 2.0 * batch.Bytes && rate > 0;
    }

    /// <summary>
    /// True if the error is a full disk, a quota or a lack of descriptors, and the store is still open. After a flush
    /// fails for lack of space, RocksDB refuses writes, checks for space every few seconds, and then flushes its memory
    /// to new files. For the other two, see <see cref="QuotaListener"/>.
    /// </summary>
    private bool MayGetRoom(RocksDbException refusal) =>
        (
            refusal.Message.Contains("No space left on device", StringComparison.Ordinal)
            || Quota.IsNamedBy(refusal.Message)
            || OpenFiles.RecordIfNamedBy(refusal.Message)
        ) && !_overlay.IsClosed;

    /// <summary>
    /// True if a read could not open a table file for lack of a descriptor, and the store is still open. The read then
    /// waits, as for a disk that hangs: a replica that could not read a row for a command would stop for good.
    /// </summary>
    private bool MayGetFile(RocksDbException refusal) =>
        OpenFiles.RecordIfNamedBy(refusal.Message) && !_overlay.IsClosed;

    /// <summary>How often flushing or merging files has failed.</summary>
    private long CountBackgroundErrors() => ReadNumber("rocksdb.background-errors");

    internal long ReadNumber(string property) => _database.ReadNumber(property);

    private LogStoreException Fail(Exception cause)
    {
        RecordIfDamage(cause);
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

    internal void RepeatFlush()
    {
        using var use = _gate.TryEnter();
        try
        {
            if (use is not null && !TryStartFlush())
            {
                var bytes = ReadNumber("rocksdb.cur-size-all-mem-tables");
                _handles.Quota.FlushIfFits(bytes, () => _database.Flush());
            }
        }
        catch (RocksDbException e)
        {
            // RocksDB recovers from a full disk by itself.
            if (!MayGetRoom(e))
            {
                Fail(e);
            }
        }
    }

    // Once all memtables are full, RocksDB starts a flush only for a caller that waits for it.
    private bool TryStartFlush()
    {
        try
        {
            _database.Flush(waits: false);
            return true;
        }
        catch (RocksDbException e) when (e.Message.Contains("Writes have been stopped", StringComparison.Ordinal))
        {
            return false;
        }
    }

    public long MeasureRows(long generation)
    {
        using var use = _gate.Enter();
        return _database.Measure(StateKeys.FirstRow(generation), StateKeys.FirstRow(generation + 1));
    }

    public (long Free, long Size)? MeasureVolume()
    {
        try
        {
            var path = Path.GetFullPath(_path);
            var volume = new DriveInfo(OperatingSystem.IsWindows() ? Path.GetPathRoot(path)! : path);
            var free = volume.AvailableFreeSpace;
            var used = volume.TotalSize - volume.TotalFreeSpace;
            free = Quota.RoomOf(path) ?? free;
            return free + used > 0 ? (free, free + used) : null;
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException or ArgumentException)
        {
            return null;
        }
    }

    /// <summary>
    /// Tracks a write that waits for RocksDB's compaction. A slow database recovers, and so does one whose full disk
    /// gets room again; one whose compactions keep failing for another reason never does.
    /// </summary>
    private sealed class Stall(RocksStateStore store)
    {
        // Two, because errors in the first period may date from before the disk had room again.
        private const int MaxBadPeriods = 2;

        private readonly long _since = Stopwatch.GetTimestamp();
        private long _period = Stopwatch.GetTimestamp();
        private long _errors = store.CountBackgroundErrors();
        private long _cleared = store._handles.Quota.Cleared;
        private int _badPeriods;

        public void ThrowIfStuck()
        {
            if (Stopwatch.GetElapsedTime(_period) <= store.StallTimeout)
            {
                return;
            }

            store._freeSpace.Look();
            var errors = store.CountBackgroundErrors();
            var cleared = store._handles.Quota.Cleared;
            var hasFailed = errors > _errors;
            _badPeriods = hasFailed && cleared == _cleared && !store._freeSpace.IsShort ? _badPeriods + 1 : 0;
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

            _period = Stopwatch.GetTimestamp();
            _errors = errors;
            _cleared = cleared;
        }
    }
}

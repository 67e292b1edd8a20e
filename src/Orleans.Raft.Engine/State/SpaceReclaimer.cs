using System.Collections.Concurrent;
using System.Diagnostics;
using System.Numerics;

namespace Orleans.Raft.Storage.Engine;

/// <summary>
/// Gives the disk space of deleted rows back, on a thread of its own. It compacts the key range of a large deleted
/// generation, and the whole database when <see cref="FullCompactionPolicy"/> says so. On a volume with little room
/// it makes compactions go in small steps. A compaction changes no row.
/// </summary>
/// <param name="path">The database's directory.</param>
/// <param name="database">The database.</param>
/// <param name="gate">Keeps it open during a compaction.</param>
/// <param name="options">The store's sizes.</param>
internal sealed class SpaceReclaimer(string path, RocksDb database, DatabaseCloseGuard gate, RaftEngineOptions options)
{
    // A compaction goes in steps, each of which needs room for its output before it deletes its input. RocksDB's
    // default is 25 files a step.
    private const int MostFilesInStep = 25;
    private const int LeastFilesInStep = 2;

    private readonly FullCompactionPolicy _policy = new(leastBytes: options.StateFileBytes / 2);
    private readonly ConcurrentQueue<long> _deleted = new();
    private readonly Stopwatch _clock = Stopwatch.StartNew();
    private readonly object _signal = new();
    private long _step = MostFilesInStep * options.StateFileBytes;
    private TimeSpan _deletedSince;
    private long _written;
    private long _freed;
    private long _reads;
    private long _skipped;
    private bool _isStopped;
    private bool _isWorking;
    private TaskCompletionSource? _asked;

    private long Room => PhysicalFileSystem.Instance.GetRoom(path).Free;

    public void Start() => new Thread(Run) { IsBackground = true, Name = "raft-state-reclaimer" }.Start();

    /// <summary>Commands have deleted or shortened rows by so many bytes. From any thread.</summary>
    public void OnFreed(long bytes)
    {
        if (bytes > 0)
        {
            Interlocked.Add(ref _freed, bytes);
        }
    }

    /// <summary>A row was read from the database. From any thread.</summary>
    public void OnRead() => Interlocked.Increment(ref _reads);

    /// <summary>A scan has stepped over so many deleted rows. From any thread.</summary>
    public void OnSkipped(long rows)
    {
        if (rows > 0)
        {
            Interlocked.Add(ref _skipped, rows);
        }
    }

    /// <summary>Changes are in the database.</summary>
    public void OnWritten(List<FlushingRows> taken)
    {
        foreach (var (generation, rows) in taken)
        {
            Interlocked.Add(ref _written, rows.Bytes);
            if (rows.HidesStored)
            {
                _deleted.Enqueue(generation);
            }
        }
    }

    /// <summary>Rewrites all files, as far as there is room. The caller must check which are left.</summary>
    public Task CompactAllAsync()
    {
        lock (_signal)
        {
            Monitor.Pulse(_signal);
            return _isStopped
                ? Task.CompletedTask
                : (_asked ??= new(TaskCreationOptions.RunContinuationsAsynchronously)).Task;
        }
    }

    /// <summary>Ends the thread, and aborts a running compaction. Call it before the gate is closed.</summary>
    public void Stop()
    {
        lock (_signal)
        {
            _isStopped = true;
            Interlocked.Exchange(ref _asked, null)?.SetResult();
            Monitor.Pulse(_signal);
            if (_isWorking)
            {
                // The call waits for the compaction, which may be stuck on the disk.
                var use = gate.Enter();
                _ = Task.Run(() =>
                {
                    using (use)
                    {
                        database.EndCompactions();
                    }
                });
            }
        }
    }

    private void Run()
    {
        while (WaitForTurn() is { } use)
        {
            using (use)
            {
                FitStep(Room);
                if (_deleted.IsEmpty)
                {
                    _deletedSince = _clock.Elapsed;
                }

                var isDue =
                    !_deleted.IsEmpty
                    && FullCompactionPolicy.AreRangesDue(
                        _clock.Elapsed - _deletedSince,
                        ReadFiles(),
                        Volatile.Read(ref _written),
                        Room
                    );
                while (isDue && !Volatile.Read(ref _isStopped) && _deleted.TryDequeue(out var generation))
                {
                    Reclaim(StateKeys.FirstRow(generation), StateKeys.FirstRow(generation + 1));
                }

                CompactIfAsked();
                CompactIfDue();
            }
        }
    }

    private DatabaseCloseGuard.Use? WaitForTurn()
    {
        lock (_signal)
        {
            _isWorking = false;
            if (!_isStopped && _asked is null)
            {
                Monitor.Wait(_signal, options.ReclaimInterval);
            }

            _isWorking = !_isStopped;
            return _isWorking ? gate.Enter() : null;
        }
    }

    private void CompactIfAsked()
    {
        if (Interlocked.Exchange(ref _asked, null) is not { } asked)
        {
            return;
        }

        // A compaction that runs out of room would fail the store's writes.
        if (Room > options.ReserveBytes / 2 + Math.Min(ReadFiles().Bytes, 2 * _step))
        {
            database.Compact(rewritesAll: true);
        }

        asked.SetResult();
    }

    private void CompactIfDue()
    {
        var start = _clock.Elapsed;
        var files = ReadFiles();
        var written = Interlocked.Exchange(ref _written, 0);
        var freed = Interlocked.Exchange(ref _freed, 0);
        var reads = Interlocked.Exchange(ref _reads, 0);
        var skipped = Interlocked.Exchange(ref _skipped, 0);
        var room = Room;
        var slowsScans = _policy.SlowsScans(start, files, written + freed, skipped, room - options.ReserveBytes);
        var wastesSpace = _policy.IsDue(
            start,
            files,
            written,
            freed,
            room,
            LeastFilesInStep * options.StateFileBytes,
            reads
        );
        if (slowsScans || wastesSpace)
        {
            // A file that is only moved to the last level keeps its deletions.
            database.Compact(rewritesAll: slowsScans);
            _policy.OnCompacted(_clock.Elapsed, _clock.Elapsed - start, files.Bytes, ReadFiles().Bytes);
        }
    }

    // For RocksDB's own compactions, too. Several may run at once, and a power of two changes seldom.
    private void FitStep(long room)
    {
        var fitting = 1L << BitOperations.Log2((ulong)room / 4);
        var step = Math.Clamp(
            fitting,
            LeastFilesInStep * options.StateFileBytes,
            MostFilesInStep * options.StateFileBytes
        );
        try
        {
            if (step != _step)
            {
                database.SetOption("max_compaction_bytes", step);
                _step = step;
            }
        }
        catch (RocksDbException)
        {
            // RocksDB could not record its options on the disk; the next turn tries again.
        }
    }

    // A small range would cost the rewriting of a whole file, so it only counts as garbage.
    private void Reclaim(byte[] first, byte[] end)
    {
        var bytes = database.Measure(first, end);
        if (bytes < options.StateFileBytes / 4)
        {
            OnFreed(bytes);
        }
        else
        {
            database.Compact(first, end);
        }
    }

    private StateFiles ReadFiles()
    {
        var files = database.ListFiles();
        var lastLevel = files.Select(static file => file.Level).Append(1).Max();
        var oldRows = files.Where(file => file.Level == lastLevel).Sum(static file => file.Entries);
        var rows = files.Sum(static file => file.Entries) + database.ReadNumber("rocksdb.num-deletes-active-mem-table");
        return new StateFiles(files.Sum(static file => file.Bytes), oldRows, rows - oldRows);
    }
}

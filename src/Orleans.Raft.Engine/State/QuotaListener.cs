using System.Runtime.InteropServices;
using static Orleans.Raft.Storage.Engine.RocksLibrary;

namespace Orleans.Raft.Storage.Engine;

/// <summary>
/// Makes a database wait out an exceeded quota of disk space or of open files. RocksDB does that by itself for a full
/// disk (ENOSPC), but takes EDQUOT, EMFILE or ENFILE in a flush or a compaction for a fatal error, after which it accepts
/// no write until it is reopened. So this listener clears such errors. The rows of a failed flush stay in memory, and
/// writes stall once that is full. RocksDB repeats a failed compaction by itself, and the listener repeats the flush.
/// </summary>
internal sealed class QuotaListener : IDisposable
{
    private static readonly TimeSpan RetryPause = TimeSpan.FromSeconds(1);

    private readonly string _dataDirectory;
    private readonly string _current;
    private readonly Timer _retry;

    // RocksDB calls the listener until the database is closed.
    private GCHandle _keptAlive;

    private volatile Action? _flush;
    private volatile bool _isWaiting = true;
    private volatile bool _hasLostFolder;
    private int _isRetryDue;
    private int _awaitedFlushes;
    private long _cleared;

    /// <param name="options">Options of a database that is about to open.</param>
    /// <param name="path">The database's directory, which lies in a data directory.</param>
    public unsafe QuotaListener(RocksOptions options, string path)
    {
        _dataDirectory = Path.GetDirectoryName(Path.GetFullPath(path))!;
        _current = Path.Combine(path, "CURRENT");
        _retry = new Timer(_ => Retry());
        if (OperatingSystem.IsWindows())
        {
            return;
        }

        // RocksDB calls all callbacks of a listener. A native function without effects keeps its threads out of .NET.
        var nothing = NativeLibrary.GetExport(NativeLibrary.GetMainProgramHandle(), "getpid");
        _keptAlive = GCHandle.Alloc(this);
        var listener = rocksdb_eventlistener_create(
            GCHandle.ToIntPtr(_keptAlive),
            nothing,
            nothing,
            nothing,
            nothing,
            nothing,
            nothing,
            nothing,
            nothing,
            &OnError,
            nothing,
            nothing
        );

        // The options own the listener from here on.
        rocksdb_options_add_eventlistener(options, listener);
    }

    /// <summary>Whether the database waits for room. Otherwise an exceeded quota stops it, and fails those who wait.</summary>
    public bool IsWaiting
    {
        get => _isWaiting;
        set => _isWaiting = value;
    }

    /// <summary>
    /// Whether a flush or compaction has failed because the folder was deleted. The listener does not repeat that
    /// flush, so writes may go on waiting for it.
    /// </summary>
    public bool HasLostFolder => _hasLostFolder;

    /// <summary>How many errors it has cleared.</summary>
    public long Cleared => Volatile.Read(ref _cleared);

    /// <summary>The database is open, and a flush can be started like this.</summary>
    public void Start(Action flush) => _flush = flush;

    /// <summary>
    /// Runs a flush that blocks until some flush has succeeded, or tries again later if it would fail again.
    /// </summary>
    public void FlushIfFits(long bytes, Action flush)
    {
        if (_isWaiting && Quota.IsRefused(_dataDirectory, bytes))
        {
            Quota.OnRefused(_dataDirectory);
            ScheduleRetry();
            return;
        }

        if (_isWaiting && OpenFiles.IsRefused(_dataDirectory))
        {
            ScheduleRetry();
            return;
        }

        Interlocked.Increment(ref _awaitedFlushes);
        try
        {
            flush();
        }
        finally
        {
            Interlocked.Decrement(ref _awaitedFlushes);
        }
    }

    /// <summary>Must be called after the database was closed.</summary>
    public void Dispose()
    {
        _retry.Dispose();
        if (_keptAlive.IsAllocated)
        {
            _keptAlive.Free();
        }
    }

    [UnmanagedCallersOnly]
    private static void OnError(nint listener, uint reason, nint status)
    {
        rocksdb_status_ptr_get_error(status, out var error);
        if (TakeText(error) is { } text && ((QuotaListener)GCHandle.FromIntPtr(listener).Target!).Clears(text))
        {
            rocksdb_reset_status(status);
        }
    }

    private bool Clears(string error)
    {
        // The folder was deleted. The rows stay readable for a backup (docs/safety/damage.md#missing-files).
        // Even an idle database gets here: when a view closes, RocksDB may compact a file of the last level.
        if (error.Contains("No such file", StringComparison.Ordinal) && !File.Exists(_current))
        {
            _hasLostFolder = true;
            return _isWaiting;
        }

        if (_isWaiting && Quota.IsNamedBy(error))
        {
            Quota.OnRefused(_dataDirectory);
        }
        else if (!_isWaiting || !OpenFiles.RecordIfNamedBy(error))
        {
            return false;
        }

        Interlocked.Increment(ref _cleared);
        ScheduleRetry();
        return true;
    }

    // Compactions that keep failing must not postpone the flush.
    private void ScheduleRetry()
    {
        if (Interlocked.Exchange(ref _isRetryDue, 1) == 0)
        {
            // Each awaited flush that has failed holds a thread, so each doubles the pause.
            var factor = 1 << Math.Min(Volatile.Read(ref _awaitedFlushes), 16);
            _retry.Change(RetryPause * factor, Timeout.InfiniteTimeSpan);
        }
    }

    private void Retry()
    {
        Volatile.Write(ref _isRetryDue, 0);
        _flush?.Invoke();
    }
}

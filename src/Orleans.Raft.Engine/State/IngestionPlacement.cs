using System.Diagnostics;

namespace Orleans.Raft.Storage.Engine;

/// <summary>Keeps the way into the deep levels open for the runs of a restore. Only the store's writer uses it.</summary>
/// <remarks>
/// RocksDB puts a file into the deepest level where no other file's range reaches across it. The small files beside a run
/// lie on both sides of it, so their compactions can close that way:
/// <list type="bullet">
/// <item>A file can't pass a level into which a compaction is writing its range. So ingestion waits for compactions.</item>
/// <item>A small database compacts level 0 straight into the last level. So the first level is made small meanwhile,
/// which puts further levels in between.</item>
/// </list>
/// A run that ends up in level 0 all the same costs more than a flush does. The memtable then gets the next ones.
/// </remarks>
/// <param name="database">The database.</param>
/// <param name="handles">Its settings.</param>
internal sealed class IngestionPlacement(RocksDb database, RocksHandles handles)
{
    private const int SmallerPart = 32;
    private const int RunsAfterMiss = 16;

    // Replicas apply nothing for most of this time.
    private static readonly TimeSpan LongestWait = TimeSpan.FromSeconds(2);
    private static readonly TimeSpan Pause = TimeSpan.FromMilliseconds(2);
    private static readonly TimeSpan EndOfRestore = TimeSpan.FromMinutes(1);

    private readonly Stopwatch _sinceRun = new();
    private int _skippedRuns;

    private long Level0 => database.ReadNumber("rocksdb.num-files-at-level0");

    /// <summary>Whether the next run is to be ingested.</summary>
    public bool TryBegin()
    {
        // RocksDB takes files however far its compactions lag, and makes only other writes wait.
        if (_skippedRuns > 0 || handles.DebtOf(Level0, pendingBytes: 0) >= 1)
        {
            _skippedRuns = Math.Max(0, _skippedRuns - 1);
            return false;
        }

        if (!_sinceRun.IsRunning && !TrySetFirstLevel(handles.FirstLevelBytes / SmallerPart))
        {
            return false;
        }

        _sinceRun.Restart();
        return true;
    }

    /// <summary>Hands the files of a run to the database.</summary>
    public void Ingest(TableFiles files)
    {
        files.Cut();
        for (var waited = Stopwatch.StartNew(); waited.Elapsed < LongestWait && IsCompacting(); )
        {
            Thread.Sleep(Pause);
        }

        var before = Level0;
        var count = files.Count;
        files.Ingest();
        _skippedRuns = Level0 - before >= count ? RunsAfterMiss : 0;
    }

    /// <summary>Called before each write.</summary>
    public void EndIfOver()
    {
        if (_sinceRun.Elapsed > EndOfRestore && TrySetFirstLevel(handles.FirstLevelBytes))
        {
            _sinceRun.Reset();
        }
    }

    private bool IsCompacting() =>
        database.ReadNumber("rocksdb.num-running-compactions") + database.ReadNumber("rocksdb.compaction-pending") > 0;

    private bool TrySetFirstLevel(long bytes)
    {
        try
        {
            database.SetOption("max_bytes_for_level_base", bytes);
            return true;
        }
        catch (RocksDbException)
        {
            // RocksDB could not record its options on the disk. The write that follows meets the same cause.
            return false;
        }
    }
}

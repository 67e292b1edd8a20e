using static Orleans.Raft.Storage.Engine.RocksLibrary;

namespace Orleans.Raft.Storage.Engine;

/// <summary>
/// Sizes RocksDB's thread pools. All databases of a process share them, and RocksDB sizes them for one database. With
/// several silos in a process, one silo's long compaction would then stall the writes of all others.
/// </summary>
internal static class RocksThreads
{
    private static readonly Lock Gate = new();
    private static int _databases;

    /// <summary>
    /// Flushes and compactions that one database runs at once; a quarter of them are flushes. At least three, so that
    /// level 0 can be compacted while a long compaction of a lower level runs.
    /// </summary>
    public static int Jobs { get; } = Math.Clamp(Environment.ProcessorCount, 3, 8);

    /// <summary>Counts a database that opens. The pools only grow: an idle thread costs nothing.</summary>
    public static void OnOpening()
    {
        lock (Gate)
        {
            var flushes = Math.Max(1, Jobs / 4);
            var most = 2 * Math.Max(Jobs, Environment.ProcessorCount);
            var high = Math.Min(++_databases * flushes, most);
            var low = Math.Min(_databases * (Jobs - flushes), most);
            var pools = rocksdb_create_default_env();
            high = Math.Max(high, rocksdb_env_get_high_priority_background_threads(pools));
            low = Math.Max(low, rocksdb_env_get_low_priority_background_threads(pools));
            rocksdb_env_set_high_priority_background_threads(pools, high);
            rocksdb_env_set_low_priority_background_threads(pools, low);
            rocksdb_env_destroy(pools);
        }
    }

    /// <summary>Counts a database that has closed.</summary>
    public static void OnClosed()
    {
        lock (Gate)
        {
            _databases--;
        }
    }
}

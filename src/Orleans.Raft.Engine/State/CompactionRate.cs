using static Orleans.Raft.Storage.Engine.RocksLibrary;

namespace Orleans.Raft.Storage.Engine;

/// <summary>
/// Spreads compactions over time. Unlimited, they fill the disk's queue for seconds, and each fsync of the log waits
/// behind them. The limit applies to their reads, so that flushes, which read nothing, are never held up.
/// </summary>
internal static class CompactionRate
{
    private const long BytesPerProcessor = 64 << 20;

    // A volume does not get faster with the number of processors, and a container without a limit sees all of its node's.
    private const long MostBytes = 256 << 20;

    private const long RefillMicroseconds = 20_000;
    private const int Fairness = 10;
    private const int ReadsOnly = 0;

    // Lives as long as the process, like RocksDB's threads. Silos of one process mostly share a disk, too.
    private static readonly Lazy<IntPtr> Shared = new(static () => Create(DefaultFor(Environment.ProcessorCount)));

    /// <summary>The bytes per second that the databases of a process share unless they have a limit of their own.</summary>
    public static long DefaultFor(int processors) => Math.Min(BytesPerProcessor * processors, MostBytes);

    /// <summary>Gives a database a limit of its own, or with null a share of the process's.</summary>
    public static void Limit(RocksOptions options, long? bytesPerSecond)
    {
        var limiter = bytesPerSecond is { } rate ? Create(rate) : Shared.Value;
        rocksdb_options_set_ratelimiter(options, limiter);
        if (bytesPerSecond is not null)
        {
            // The options have a reference of their own.
            rocksdb_ratelimiter_destroy(limiter);
        }
    }

    private static IntPtr Create(long bytesPerSecond) =>
        rocksdb_ratelimiter_create_with_mode(bytesPerSecond, RefillMicroseconds, Fairness, ReadsOnly, 0);
}

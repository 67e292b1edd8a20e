using RocksDbSharp;

namespace Orleans.Raft.Storage.Engine;

/// <summary>
/// Spreads compactions over time. Unlimited, they fill the disk's queue for seconds, and each fsync of the log waits
/// behind them. The limit applies to their reads, so that flushes, which read nothing, are never held up.
/// </summary>
internal static class CompactionRate
{
    private const long BytesPerProcessor = 64 << 20;
    private const long RefillMicroseconds = 20_000;
    private const int Fairness = 10;
    private const int ReadsOnly = 0;

    // Lives as long as the process, like RocksDB's threads. Silos of one process mostly share a disk, too.
    private static readonly Lazy<IntPtr> Shared = new(static () =>
        Create(BytesPerProcessor * Environment.ProcessorCount)
    );

    /// <summary>Gives a database a limit of its own, or with null a share of the process's.</summary>
    public static void Limit(DbOptions options, long? bytesPerSecond)
    {
        var limiter = bytesPerSecond is { } rate ? Create(rate) : Shared.Value;
        Native.Instance.rocksdb_options_set_ratelimiter(options.Handle, limiter);
        if (bytesPerSecond is not null)
        {
            // The options have a reference of their own.
            Native.Instance.rocksdb_ratelimiter_destroy(limiter);
        }
    }

    private static IntPtr Create(long bytesPerSecond) =>
        Native.Instance.rocksdb_ratelimiter_create_with_mode(
            bytesPerSecond,
            RefillMicroseconds,
            Fairness,
            ReadsOnly,
            0
        );
}

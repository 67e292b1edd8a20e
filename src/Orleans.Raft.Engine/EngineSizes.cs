using System.Numerics;

namespace Orleans.Raft.Storage.Engine;

/// <summary>
/// Chooses the sizes that the options leave open. The documented defaults apply from a volume of 4 GiB and 2 GiB of
/// available memory on, and shrink in proportion below that. From 4 GiB of memory on, the state store's memory
/// grows with it.
/// </summary>
internal static class EngineSizes
{
    private const long MiB = 1 << 20;
    private const long MostStateMemory = 1024 * MiB;
    private const long MostWriteBuffer = 64 * MiB;

    // A small store gets this fraction of what the silo's main store gets.
    private const int SmallStorePart = 16;

    /// <summary>The options with which a store is opened.</summary>
    /// <param name="options">What the user has configured.</param>
    /// <param name="volume">Size of the store's volume.</param>
    /// <param name="memory">Memory that is available to .NET: three quarters of a container's limit.</param>
    /// <param name="isSmall">True for the membership table's store (<see cref="LogStoreSettings.IsSmall"/>).</param>
    /// <param name="hasBallast">Whether the directory may have a <see cref="Ballast"/>.</param>
    public static RaftEngineOptions Fit(
        RaftEngineOptions options,
        long volume,
        long memory,
        bool isSmall,
        bool hasBallast = false
    )
    {
        // A power of two, so that spare segments still fit when a volume reports a slightly different size.
        var file = 1L << BitOperations.Log2((ulong)Size(volume / 64, MiB, RaftEngineOptions.DefaultSegmentBytes));
        var state = Math.Max(
            Size(memory / 16, 8 * MiB, RaftEngineOptions.DefaultStateMemoryBytes),
            isSmall ? 0 : Math.Min(memory / 32, MostStateMemory)
        );
        var writeBuffer = options.StateWriteBuffer.Chosen ?? WriteBuffer(options.StateMemory.Chosen ?? state, volume);
        return new RaftEngineOptions
        {
            SegmentBytes = options.Segment.Chosen ?? file,
            MaxBatchBytes = options.MaxBatchBytes,
            MaxQueuedBytes = options.Queued.Chosen
                ?? Size(memory / 32, 4 * MiB, RaftEngineOptions.DefaultMaxQueuedBytes),
            CacheBytes = options.Cache.Chosen ?? Size(memory / 32, 2 * MiB, RaftEngineOptions.DefaultCacheBytes),
            IdleMark = options.IdleMark,
            StateMemoryBytes = options.StateMemory.Chosen
                ?? Math.Max(state, Math.Min(4 * writeBuffer, RaftEngineOptions.DefaultStateMemoryBytes)),
            StateWriteBufferBytes = writeBuffer,
            StateCompactionBytesPerSecond = options.StateCompactionBytesPerSecond,
            StateFileBytes = file,
            StatePendingBytes = Size(memory / 64, 8 * MiB, StateOverlay.DefaultMaxBytes),

            // A silo can't start without writing to the membership table, and only a running silo cuts its logs.
            ReserveBytes = isSmall ? Math.Min(options.ReserveBytes, MiB) : options.ReserveBytes,
            AcceptMissingLocks = options.AcceptMissingLocks,
            HasBallast = hasBallast && options.ReserveBytes > 0,
        };

        long Size(long share, long least, long most) =>
            Math.Max(least, Math.Min(share, most) / (isSmall ? SmallStorePart : 1));
    }

    // Larger buffers make fewer files in level 0: with 64 MiB, RocksDB writes half of what it does with 16 MiB.
    private static long WriteBuffer(long stateMemory, long volume)
    {
        var usual = Math.Clamp(stateMemory / 8, RaftEngineOptions.DefaultStateWriteBufferBytes, MostWriteBuffer);
        return Math.Min(Math.Min(usual, stateMemory / 4), Math.Max(MiB, volume / 128));
    }
}

using RocksDbSharp;

namespace Orleans.Raft.Storage.Engine;

/// <summary>Settings of the database, and the native objects that must outlive it.</summary>
internal sealed class RocksHandles : IDisposable
{
    private const int WriteBuffers = 3;
    private const int FilesInFirstLevel = 4;
    private const int BloomBits = 10;
    private const int CacheFlushedBlocks = 1;
    private const double MemoryBloomShare = 0.02;

    // RocksDB erases a deleted file's blocks from the cache until it finds fewer than about 5 % of them there.
    private const uint UncacheEffort = 300;

    // Blocks of 4 KiB trade scans for random reads, about evenly. Blob files for large rows save written bytes, but
    // writes are no faster with them, and reads are slower.
    private const ulong BlockSize = 8 << 10;
    private const ulong SyncEvery = 1 << 20;
    private const int EventLogs = 2;
    private const ulong EventLogBytes = 2 << 20;

    // Limited, because opening the database reads the whole manifest into memory.
    public const ulong ManifestBytes = 4 << 20;

    // RocksDB's default: how far a manifest may grow beyond the size with which it began.
    public const int ManifestGrowthPercent = 500;
    private const nuint ManifestStep = 64 << 10;

    // Each compaction of level 0 rewrites the level below it, so twice RocksDB's number of files saves a third of the
    // bytes written. Filters keep the further files from slowing reads down.
    private const int Level0Compacted = 8;
    private const int Level0Slowed = 32;
    private const int Level0Stopped = 48;

    // Debt begins above what gathers during one compaction, and is at its most just before RocksDB slows writes down
    // itself, which it does abruptly: at Level0Slowed, and at 64 GiB of pending compactions.
    private const int Level0Free = 14;
    private const int Level0Most = Level0Slowed - 2;
    private const int PendingFilesFree = 128;
    private const int PendingFilesMost = 768;

    private readonly long _fileBytes;
    private readonly IntPtr _cache;
    private IntPtr _bufferManager;

    public RocksHandles(string path, RaftEngineOptions options)
    {
        RocksLibrary.EnsureLoaded();
        OpenFiles.ReadLimit();
        _fileBytes = options.StateFileBytes;
        FirstLevelBytes = FirstLevelBytesOf(options);
        _cache = CreateCache(options.StateMemoryBytes);
        var table = CreateTableOptions(_cache, options);
        Options = new DbOptions()
            .SetCreateIfMissing(true)
            .SetMaxOpenFiles(OpenFiles.PerStore)
            .SetWriteBufferSize((ulong)options.StateWriteBufferBytes)
            .SetMaxWriteBufferNumber(WriteBuffers)
            .SetCompression(Compression.Lz4)
            .SetLevelCompactionDynamicLevelBytes(true)
            .SetTargetFileSizeBase((ulong)options.StateFileBytes)
            .SetMaxBytesForLevelBase((ulong)FirstLevelBytes)
            .SetLevel0FileNumCompactionTrigger(Level0Compacted)
            .SetLevel0SlowdownWritesTrigger(Level0Slowed)
            .SetLevel0StopWritesTrigger(Level0Stopped)
            .SetKeepLogFileNum(EventLogs)
            .SetMaxLogFileSize(EventLogBytes)
            .SetMaxManifestFileSize(ManifestBytes)
            .SetBlockBasedTableFactory(table);

        Native.Instance.rocksdb_options_set_max_background_jobs(Options.Handle, RocksThreads.Jobs);

        // Below this level, RocksDB's log has the keys at which compactions pause, and it would keep erased ones.
        Options.SetInfoLogLevel(InfoLogLevel.Warn);
        CompactionRate.Limit(Options, options.StateCompactionBytesPerSecond);

        // Otherwise even a small store fills the whole cache over time, with blocks that compactions have replaced.
        Native.Instance.rocksdb_options_set_uncache_aggressiveness(Options.Handle, UncacheEffort);

        // Otherwise a new manifest claims 4 MiB at once, which a store that opens on a full volume needs for its log.
        Native.Instance.rocksdb_options_set_manifest_preallocation_size(Options.Handle, ManifestStep);

        // A Bloom filter for the memtable: a new grain's row is looked up four times across three replicas, and a miss
        // is the slowest search of unflushed rows.
        Native.Instance.rocksdb_options_set_memtable_prefix_bloom_size_ratio(Options.Handle, MemoryBloomShare);
        Native.Instance.rocksdb_options_set_memtable_whole_key_filtering(Options.Handle, 1);

        // Large flushes in small pieces, so that the log's fsyncs don't queue behind them; and unflushed writes count
        // as cache.
        Options.SetBytesPerSync(SyncEvery);
        _bufferManager = Native.Instance.rocksdb_write_buffer_manager_create_with_cache(
            (UIntPtr)(ulong)Math.Min(options.StateMemoryBytes / 2, options.StateWriteBufferBytes * WriteBuffers),
            _cache,
            0
        );
        Native.Instance.rocksdb_options_set_write_buffer_manager(Options.Handle, _bufferManager);

        // Otherwise a flush waits for compaction, which never finishes on a full disk.
        FlushOptions = new FlushOptions().SetWaitForFlush(true);
        Native.Instance.rocksdb_flushoptions_set_allow_write_stall(FlushOptions.Handle, 1);
        FlushLaterOptions = new FlushOptions().SetWaitForFlush(false);
        Native.Instance.rocksdb_flushoptions_set_allow_write_stall(FlushLaterOptions.Handle, 1);
        Quota = new QuotaListener(Options, path);
        RocksThreads.OnOpening();
    }

    public DbOptions Options { get; }

    /// <summary>The most that the level below level 0 is to hold.</summary>
    public long FirstLevelBytes { get; }

    public FlushOptions FlushOptions { get; }

    /// <summary>Options of a flush that the caller does not wait for.</summary>
    public FlushOptions FlushLaterOptions { get; }

    public QuotaListener Quota { get; }

    /// <summary>The database's debt, from 0 to 1 (<see cref="IStateStoreBacklog"/>).</summary>
    /// <param name="level0">Files in level 0.</param>
    /// <param name="pendingBytes">Bytes that compactions have to rewrite until all levels have their sizes.</param>
    public double DebtOf(long level0, long pendingBytes) =>
        Math.Max(
            IStateStoreBacklog.Between(level0, Level0Free, Level0Most),
            IStateStoreBacklog.Between((double)pendingBytes / _fileBytes, PendingFilesFree, PendingFilesMost)
        );

    public void Dispose()
    {
        var manager = Interlocked.Exchange(ref _bufferManager, IntPtr.Zero);
        if (manager != IntPtr.Zero)
        {
            Native.Instance.rocksdb_write_buffer_manager_destroy(manager);
            Native.Instance.rocksdb_cache_destroy(_cache);
            Quota.Dispose();
            RocksThreads.OnClosed();
        }
    }

    private static BlockBasedTableOptions CreateTableOptions(IntPtr cache, RaftEngineOptions options)
    {
        var table = new BlockBasedTableOptions()
            .SetBlockCache(cache)
            .SetBlockSize(BlockSize)
            .SetFilterPolicy(BloomFilterPolicy.Create(BloomBits, false))
            .SetCacheIndexAndFilterBlocks(true)
            .SetPinL0FilterAndIndexBlocksInCache(true);

        // Otherwise the rows of active grains would leave memory with each flush. But compactions read cached blocks
        // without regard to their limit, so a limit that the user has chosen for a slow disk takes precedence.
        if (options.StateCompactionBytesPerSecond is null)
        {
            Native.Instance.rocksdb_block_based_options_set_prepopulate_block_cache(table.Handle, CacheFlushedBlocks);
        }

        // In parts, so that a cache miss reads 4 KiB and not a whole file's filter or index.
        table.SetIndexType(BlockBasedTableIndexType.TwoLevelIndex);
        Native.Instance.rocksdb_block_based_options_set_partition_filters(table.Handle, 1);
        return table;
    }

    // A level that is smaller than what level 0 brings at once would pass most of it on, a few files at a time, and
    // each of those rewrites much of the next level. The size of files limits it, since that fits the volume.
    private static long FirstLevelBytesOf(RaftEngineOptions options) =>
        Math.Clamp(
            options.StateWriteBufferBytes * Level0Compacted,
            options.StateFileBytes * FilesInFirstLevel,
            options.StateFileBytes * Level0Compacted
        );

    // The LRU cache has shards, and keeps no row that is larger than one of them. This one needs no locks, and so only
    // one shard. A charge of 0 lets its table grow with the number of blocks.
    private static IntPtr CreateCache(long bytes)
    {
        var options = Native.Instance.rocksdb_hyper_clock_cache_options_create((nuint)bytes, 0);
        Native.Instance.rocksdb_hyper_clock_cache_options_set_num_shard_bits(options, 0);
        var cache = Native.Instance.rocksdb_cache_create_hyper_clock_opts(options);
        Native.Instance.rocksdb_hyper_clock_cache_options_destroy(options);
        return cache;
    }
}

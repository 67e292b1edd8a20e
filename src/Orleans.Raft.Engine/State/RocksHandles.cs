using static Orleans.Raft.Storage.Engine.RocksLibrary;

namespace Orleans.Raft.Storage.Engine;

/// <summary>Settings of the database, and the native objects that must outlive it.</summary>
internal sealed class RocksHandles : IDisposable
{
    private const int WriteBuffers = 3;
    private const int FilesInFirstLevel = 4;
    private const int BloomBits = 10;

    // RocksDB erases a deleted file's blocks from the cache until it finds fewer than about 5 % of them there.
    private const int UncacheEffort = 300;

    // Blocks of 4 KiB trade scans for random reads, about evenly. Blob files for large rows save written bytes, but
    // writes are no faster with them, and reads are slower.
    private const long BlockSize = 8 << 10;
    private const long SyncEvery = 1 << 20;
    private const int EventLogs = 2;
    private const long EventLogBytes = 2 << 20;

    // Limited, because opening the database reads the whole manifest into memory.
    public const long ManifestBytes = 4 << 20;

    // RocksDB's default: how far a manifest may grow beyond the size with which it began.
    public const int ManifestGrowthPercent = 500;
    private const int ManifestStep = 64 << 10;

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
        Options = new RocksOptions();
        OpenFiles.ReadLimit();
        _fileBytes = options.StateFileBytes;
        FirstLevelBytes = FirstLevelBytesOf(options);
        _cache = CreateCache(options.StateMemoryBytes);
        SetTableOptions(options);
        Options.Set(
            "create_if_missing=true",
            $"max_open_files={OpenFiles.PerStore}",
            $"max_background_jobs={RocksThreads.Jobs}",
            $"write_buffer_size={options.StateWriteBufferBytes}",
            $"max_write_buffer_number={WriteBuffers}",
            "compression=kLZ4Compression",
            "level_compaction_dynamic_level_bytes=true",
            $"target_file_size_base={options.StateFileBytes}",
            $"max_bytes_for_level_base={FirstLevelBytes}",
            $"level0_file_num_compaction_trigger={Level0Compacted}",
            $"level0_slowdown_writes_trigger={Level0Slowed}",
            $"level0_stop_writes_trigger={Level0Stopped}",
            $"keep_log_file_num={EventLogs}",
            $"max_log_file_size={EventLogBytes}",
            $"max_manifest_file_size={ManifestBytes}",
            // Below this level, RocksDB's log has the keys at which compactions pause, and it would keep erased ones.
            "info_log_level=WARN_LEVEL",
            // Otherwise even a small store fills the whole cache over time, with blocks that compactions have replaced.
            $"uncache_aggressiveness={UncacheEffort}",
            // Otherwise a new manifest claims 4 MiB at once, which a store on a full volume needs for its log.
            $"manifest_preallocation_size={ManifestStep}",
            // A Bloom filter for the memtable: a new grain's row is looked up four times across three replicas, and a
            // miss is the slowest search of unflushed rows.
            "memtable_prefix_bloom_size_ratio=0.02",
            "memtable_whole_key_filtering=true",
            // Large flushes in small pieces, so that the log's fsyncs don't queue behind them.
            $"bytes_per_sync={SyncEvery}"
        );
        CompactionRate.Limit(Options, options.StateCompactionBytesPerSecond);

        // Unflushed writes count as cache.
        _bufferManager = rocksdb_write_buffer_manager_create_with_cache(
            (nint)Math.Min(options.StateMemoryBytes / 2, options.StateWriteBufferBytes * WriteBuffers),
            _cache,
            0
        );
        rocksdb_options_set_write_buffer_manager(Options, _bufferManager);
        Quota = new QuotaListener(Options, path);
        RocksThreads.OnOpening();
    }

    public RocksOptions Options { get; }

    /// <summary>The most that the level below level 0 is to hold.</summary>
    public long FirstLevelBytes { get; }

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
            rocksdb_write_buffer_manager_destroy(manager);
            rocksdb_cache_destroy(_cache);
            Options.Dispose();
            Quota.Dispose();
            RocksThreads.OnClosed();
        }
    }

    private void SetTableOptions(RaftEngineOptions options)
    {
        var table = rocksdb_block_based_options_create();
        rocksdb_block_based_options_set_block_cache(table, _cache);
        rocksdb_options_set_block_based_table_factory(Options, table);
        rocksdb_block_based_options_destroy(table);
        string[] changes =
        [
            $"block_size={BlockSize}",
            $"filter_policy=bloomfilter:{BloomBits}",
            "cache_index_and_filter_blocks=true",
            "pin_l0_filter_and_index_blocks_in_cache=true",
            // Otherwise the rows of active grains would leave memory with each flush. But compactions read cached blocks
            // without regard to their limit, so a limit that the user has chosen for a slow disk takes precedence.
            $"prepopulate_block_cache={(options.StateCompactionBytesPerSecond is null ? "kFlushOnly" : "kDisable")}",
            // In parts, so that a cache miss reads 4 KiB and not a whole file's filter or index.
            "index_type=kTwoLevelIndexSearch",
            "partition_filters=true",
        ];
        Options.Set($"block_based_table_factory={{{string.Join(';', changes)}}}");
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
        var options = rocksdb_hyper_clock_cache_options_create((nint)bytes, 0);
        rocksdb_hyper_clock_cache_options_set_num_shard_bits(options, 0);
        var cache = rocksdb_cache_create_hyper_clock_opts(options);
        rocksdb_hyper_clock_cache_options_destroy(options);
        return cache;
    }
}

using static Orleans.Raft.Storage.Engine.RocksLibrary;

namespace Orleans.Raft.Storage.Engine;

/// <summary>What RocksDB counts for each thread.</summary>
internal sealed class RocksCounters
{
    [ThreadStatic]
    private static RocksCounters? _own;

    private readonly nint _handle = rocksdb_perfcontext_create();

    ~RocksCounters() => rocksdb_perfcontext_destroy(_handle);

    /// <summary>How many blocks this thread has read from files: <c>block_read_count</c>.</summary>
    public static long BlockReads => Read(2);

    /// <summary>How many deleted rows its iterators have stepped over: <c>internal_delete_skipped_count</c>.</summary>
    public static long SkippedDeletions => Read(11);

    private static long Read(int number) => rocksdb_perfcontext_metric((_own ??= new())._handle, number);
}

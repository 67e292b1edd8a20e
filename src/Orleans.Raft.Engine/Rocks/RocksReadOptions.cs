using System.Runtime.InteropServices;
using Microsoft.Win32.SafeHandles;
using static Orleans.Raft.Storage.Engine.RocksLibrary;

namespace Orleans.Raft.Storage.Engine;

/// <summary>Where a read may look for its rows. The numbers are RocksDB's.</summary>
internal enum ReadTier
{
    All = 0,

    /// <summary>Memtables and cached blocks. A read that would need the disk fails.</summary>
    Cache = 1,

    /// <summary>Flushed rows. RocksDB's own log is off, so these are what survives a crash.</summary>
    Persisted = 2,
}

/// <summary>The options of reads. They must outlive the iterators that were made with them.</summary>
internal sealed unsafe class RocksReadOptions : SafeHandleZeroOrMinusOneIsInvalid
{
    // RocksDB keeps only pointers to the bounds.
    private byte* _bounds;

    public RocksReadOptions(ReadTier tier = ReadTier.All, RocksSnapshot? snapshot = null)
        : base(ownsHandle: true)
    {
        SetHandle(rocksdb_readoptions_create());
        rocksdb_readoptions_set_read_tier(handle, (int)tier);
        rocksdb_readoptions_set_snapshot(handle, snapshot?.Handle ?? 0);
        if (tier is ReadTier.Cache)
        {
            // Otherwise the last iterator on a compacted file would delete it.
            rocksdb_readoptions_set_background_purge_on_iterator_cleanup(handle, 1);
        }
    }

    /// <summary>Keeps the blocks that are read from now on out of the cache.</summary>
    public RocksReadOptions BypassCache()
    {
        ObjectDisposedException.ThrowIf(IsClosed, this);
        rocksdb_readoptions_set_fill_cache(handle, 0);
        return this;
    }

    /// <summary>Also shows the rows that the deletion of a range hides.</summary>
    public RocksReadOptions ShowDeletedRanges()
    {
        rocksdb_readoptions_set_ignore_range_deletions(handle, 1);
        return this;
    }

    /// <summary>Limits iterators to the keys from the first, unless that is empty, to before the end. Call it once.</summary>
    public RocksReadOptions Between(ReadOnlySpan<byte> first, ReadOnlySpan<byte> end)
    {
        _bounds = (byte*)NativeMemory.Alloc((nuint)(first.Length + end.Length));
        first.CopyTo(new(_bounds, first.Length));
        end.CopyTo(new(_bounds + first.Length, end.Length));
        rocksdb_readoptions_set_iterate_lower_bound(handle, first.IsEmpty ? null : _bounds, first.Length);
        rocksdb_readoptions_set_iterate_upper_bound(handle, _bounds + first.Length, end.Length);
        return this;
    }

    protected override bool ReleaseHandle()
    {
        rocksdb_readoptions_destroy(handle);
        NativeMemory.Free(_bounds);
        return true;
    }
}

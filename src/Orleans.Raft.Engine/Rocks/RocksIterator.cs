using static Orleans.Raft.Storage.Engine.RocksLibrary;

namespace Orleans.Raft.Storage.Engine;

/// <summary>A position among the keys of a database. Its key and value are valid until it moves.</summary>
/// <param name="database">The database, which must stay open.</param>
/// <param name="options">Its options.</param>
internal sealed unsafe class RocksIterator(RocksDb database, RocksReadOptions options) : IDisposable
{
    private nint _handle = rocksdb_create_iterator(database.Handle, options);

    /// <summary>False at the end, and also at a damaged block, which only <see cref="FindError"/> reports.</summary>
    public bool IsValid => rocksdb_iter_valid(_handle) != 0;

    public ReadOnlySpan<byte> Key => new(rocksdb_iter_key(_handle, out var length), (int)length);

    public ReadOnlySpan<byte> Value => new(rocksdb_iter_value(_handle, out var length), (int)length);

    /// <summary>Moves to the first key from this one on, and forgets any error.</summary>
    public void Seek(ReadOnlySpan<byte> key) => rocksdb_iter_seek(_handle, key, key.Length);

    public void SeekToLast() => rocksdb_iter_seek_to_last(_handle);

    public void Next() => rocksdb_iter_next(_handle);

    public void Previous() => rocksdb_iter_prev(_handle);

    public RocksDbException? FindError()
    {
        rocksdb_iter_get_error(_handle, out var error);
        return error == 0 ? null : new(TakeText(error)!);
    }

    public void ThrowIfFailed()
    {
        rocksdb_iter_get_error(_handle, out var error);
        Check(error);
    }

    public void Dispose()
    {
        rocksdb_iter_destroy(Interlocked.Exchange(ref _handle, 0));
        GC.KeepAlive(options);
    }
}

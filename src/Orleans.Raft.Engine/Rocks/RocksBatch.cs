using static Orleans.Raft.Storage.Engine.RocksLibrary;

namespace Orleans.Raft.Storage.Engine;

/// <summary>Changes that a database makes at once.</summary>
internal sealed class RocksBatch : IDisposable
{
    private nint _handle = rocksdb_writebatch_create();

    public nint Handle => _handle;

    public long Bytes
    {
        get
        {
            rocksdb_writebatch_data(_handle, out var bytes);
            return bytes;
        }
    }

    public void Put(ReadOnlySpan<byte> key, ReadOnlySpan<byte> value) =>
        rocksdb_writebatch_put(_handle, key, key.Length, value, value.Length);

    public void Delete(ReadOnlySpan<byte> key) => rocksdb_writebatch_delete(_handle, key, key.Length);

    public void DeleteRange(ReadOnlySpan<byte> first, ReadOnlySpan<byte> end) =>
        rocksdb_writebatch_delete_range(_handle, first, first.Length, end, end.Length);

    public void Dispose() => rocksdb_writebatch_destroy(Interlocked.Exchange(ref _handle, 0));
}

using Orleans.Configuration;
using Orleans.Raft.Storage.Engine;
using Xunit;

namespace Orleans.Raft.Storage.Tests.Faults;

/// <summary>RocksDB's own flushes meet a deleted folder (docs/safety/damage.md#missing-files).</summary>
[Trait("Suite", "Slow")]
public sealed class DeletedFolderTests
{
    [Fact]
    public async Task The_store_keeps_its_rows_readable_and_closes_although_its_writes_wait()
    {
        using var directory = new TemporaryDirectory();
        var path = Path.Combine(directory.Path, "state");
        var options = new RaftEngineOptions { StateWriteBufferBytes = 64 << 10 };
        await using var store = RocksStateStore.Open(path, Guid.NewGuid(), options);
        Directory.Move(path, path + "-gone");
        var rows = 0;
        await Until.AsyncTrue(WriteAsync, static isStopped => isStopped);
        await WriteAsync();
        using (var view = store.OpenView(1))
        {
            Assert.Equal(rows, view.Scan(default, default).Count());
        }

        Assert.Null(await Record.ExceptionAsync(() => store.DisposeAsync().AsTask()));

        async Task<bool> WriteAsync()
        {
            var batch = new StateBatch(store, 1);
            batch.Put(BitConverter.GetBytes(rows++), new byte[100_000]);
            await store.WriteAsync(batch);
            return store.ReadNumber("rocksdb.is-write-stopped") > 0
                && store.ReadNumber("rocksdb.background-errors") > 0;
        }
    }
}

using Orleans.Configuration;
using Orleans.Raft.Storage.Engine;
using Xunit;

namespace Orleans.Raft.Storage.Tests.Faults;

/// <summary>How RocksDB behaves with the state store's settings.</summary>
public sealed class RocksHandlesTests
{
    [Fact]
    public void The_cache_does_not_keep_the_blocks_of_deleted_files()
    {
        using var directory = new TemporaryDirectory();
        using var handles = new RocksHandles(directory.Path, new RaftEngineOptions { StateMemoryBytes = 128 << 20 });
        using var database = RocksDb.Open(handles.Options, directory.Path);
        var value = new byte[4096];

        // 32 MiB pass through a store of 1 MiB.
        for (var round = 0; round < 32; round++)
        {
            for (var row = 0; row < 256; row++)
            {
                database.Put(BitConverter.GetBytes(row), value);
            }

            database.Flush();
            database.Compact();
        }

        var cached = database.ReadNumber("rocksdb.block-cache-usage");
        Assert.InRange(cached, 0, 12 << 20);
    }
}

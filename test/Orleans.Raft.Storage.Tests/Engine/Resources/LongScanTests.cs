using Orleans.Configuration;
using Orleans.Raft.Storage.Engine;
using Orleans.Raft.Storage.Tests.Clustering;
using Orleans.Raft.Storage.Tests.Faults;
using Xunit;

namespace Orleans.Raft.Storage.Tests.Resources;

/// <summary>An audit or a snapshot reads for minutes, while compactions replace the files that it began with.</summary>
public sealed class LongScanTests
{
    private const int Rows = 200;
    private const int RowBytes = 64 << 10;

    [Fact]
    public async Task A_scan_lets_go_of_replaced_files_and_still_shows_its_own_moment()
    {
        using var directory = new TemporaryDirectory();
        await using var store = RocksStateStore.Open(directory.Path, Guid.NewGuid(), new RaftEngineOptions());
        await FillAsync(store, 1);
        var first = Directory.GetFiles(directory.Path, "*.sst").MaxBy(static file => new FileInfo(file).Length);
        using var view = store.OpenView(1);
        var read = 0;
        foreach (var row in view.Scan(default, default))
        {
            Assert.Equal((read, 1), (row.Key[0], row.Value[0]));
            if (++read == 1)
            {
                await FillAsync(store, 2);
                store.Database().Compact();
                Assert.True(File.Exists(first));
            }
            else if (read == Rows - 1)
            {
                await Until.TrueAsync(() => !File.Exists(first), "the replaced file is deleted");
            }
        }

        Assert.Equal(Rows, read);
    }

    private static async Task FillAsync(RocksStateStore store, byte version)
    {
        var batch = new StateBatch(store, 1);
        for (var row = 0; row < Rows; row++)
        {
            batch.Put([(byte)row], Enumerable.Repeat(version, RowBytes).ToArray());
        }

        await store.WriteAsync(batch);
        await store.FlushAsync(default);
    }
}

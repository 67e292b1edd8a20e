using Orleans.Configuration;
using Orleans.Raft.Replication;
using Orleans.Raft.Storage.Engine;
using Xunit;

namespace Orleans.Raft.Storage.Tests.Faults;

/// <summary>A scan does not pay for deleted rows outside its range. Counted by RocksDB, for the test's thread.</summary>
public sealed class BoundedScanTests
{
    [Fact]
    public async Task A_scan_steps_over_the_deletions_in_its_range_only()
    {
        using var directory = new TemporaryDirectory();
        await using var store = RocksStateStore.Open(directory.Path, Guid.NewGuid(), new RaftEngineOptions());
        var batch = new StateBatch(store, 1);
        batch.Put(Replication.StateKeys.OfUser([1]), [1]);
        for (var row = 0; row < 1000; row++)
        {
            batch.Delete(Replication.StateKeys.OfUser([2, .. BitConverter.GetBytes(row)]));
        }

        await store.WriteAsync(batch);
        await store.FlushAsync(default);
        using var view = store.OpenView(1);
        Assert.Equal((1, 1000), Count(GenerationRows.Scan(view, new byte[] { 1 }, default)));
        Assert.Equal((1, 0), Count(GenerationRows.Scan(view, new byte[] { 1 }, new byte[] { 2 })));
    }

    private static (int Rows, int Skipped) Count(IEnumerable<StateRow> scan)
    {
        var before = RocksCounters.SkippedDeletions;
        return (scan.Count(), (int)(RocksCounters.SkippedDeletions - before));
    }
}

using Orleans.Configuration;
using Orleans.Raft.Core;
using Orleans.Raft.Storage.Engine;
using Xunit;

namespace Orleans.Raft.Storage.Tests.Faults;

/// <summary>A state store that is written to faster than it can merge its files.</summary>
public sealed class StateStallTests : IDisposable
{
    private readonly TemporaryDirectory _directory = new();

    public void Dispose() => _directory.Dispose();

    [Fact]
    public async Task A_database_that_asks_for_slower_writes_gets_slower_ones_and_not_none()
    {
        await using var store = RocksStateStore.Open(_directory.Path, Guid.NewGuid(), new RaftEngineOptions());

        // It asks for them from the first file on, and goes on to, since nothing is merged.
        store.Database().SetOption("level0_file_num_compaction_trigger", 1000);
        store.Database().SetOption("level0_slowdown_writes_trigger", 1);
        store.Database().SetOption("level0_stop_writes_trigger", 1000);
        for (var index = 1; index <= 20; index++)
        {
            var batch = new StateBatch(store, 1)
            {
                Applied = new AppliedState(new EntryId(1, index), ConfState.Of([new(1)])),
            };
            batch.Put(BitConverter.GetBytes(index), new byte[200_000]);
            await store.WriteAsync(batch).AsTask().WaitAsync(TimeSpan.FromSeconds(30));
        }

        Assert.NotEqual(0, store.Database().ReadNumber("rocksdb.actual-delayed-write-rate"));
    }
}

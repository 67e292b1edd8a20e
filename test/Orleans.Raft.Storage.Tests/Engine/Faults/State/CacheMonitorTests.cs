using Orleans.Configuration;
using Orleans.Raft.Storage.Engine;
using Xunit;

namespace Orleans.Raft.Storage.Tests.Faults;

/// <summary>What the state store says about its cache.</summary>
public sealed class CacheMonitorTests : IDisposable
{
    private const int CacheBytes = 4 << 20;
    private const int RowBytes = 4096;

    private readonly TemporaryDirectory _directory = new();

    public void Dispose() => _directory.Dispose();

    [Theory]
    [InlineData(50, false, 0.85, 1)]
    [InlineData(5000, true, 0, 0.4)]
    public async Task The_store_tells_its_hits_and_whether_its_data_exceeds_its_cache(
        int rows,
        bool exceeds,
        double leastHits,
        double mostHits
    )
    {
        var (random, options) = (new Random(1), new RaftEngineOptions { StateMemoryBytes = CacheBytes });
        options.StateWriteBufferBytes = CacheBytes / 4;
        await using var store = RocksStateStore.Open(_directory.Path, Guid.NewGuid(), options);
        var batch = new StateBatch(store, generation: 1);
        for (var row = 0; row < rows; row++)
        {
            var value = new byte[RowBytes];
            random.NextBytes(value);
            batch.Put(BitConverter.GetBytes(row), value);
        }

        await store.WriteAsync(batch);
        await store.FlushAsync(default);
        for (var read = 0; read < 1000; read++)
        {
            using var view = store.OpenBriefView(generation: 1);
            Assert.NotNull(view.Get(BitConverter.GetBytes(random.Next(rows))));
        }

        // A question for the debt starts the measurement.
        Assert.True(SpinWait.SpinUntil(() => store is { Debt: >= 0, CacheHits: not null }, TimeSpan.FromMinutes(1)));
        Assert.InRange(store.CacheHits!.Value, leastHits, mostHits);
        Assert.Equal(exceeds, store.Prefixes is not null);
    }
}

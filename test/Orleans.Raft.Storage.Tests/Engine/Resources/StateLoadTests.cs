using System.Collections.Concurrent;
using Microsoft.Extensions.Time.Testing;
using Orleans.Configuration;
using Orleans.Hosting;
using Orleans.Raft.Storage.Engine;
using Orleans.Raft.Storage.Tests.Clustering;
using Orleans.Raft.Storage.Tests.Faults;
using Xunit;

namespace Orleans.Raft.Storage.Tests.Resources;

/// <summary>What the state store says of its load, and what a silo makes of it.</summary>
public sealed class StateLoadTests : IDisposable
{
    private readonly TemporaryDirectory _directory = new();
    private readonly Guid _store = Guid.NewGuid();

    public void Dispose() => _directory.Dispose();

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public async Task The_pages_of_a_backup_stay_out_of_the_cache(bool isBackup)
    {
        byte[] key = [StoredTags.ReplicaRows.User];
        await using (var first = Open())
        {
            // Opening a view reads the applied index, which must not be in the same block.
            var batch = new StateBatch(first, generation: 1);
            batch.Put([1], new byte[64 << 10]);
            batch.Put(key, new byte[64 << 10]);
            await first.WriteAsync(batch);
            await first.FlushAsync(default);
        }

        await using var store = Open();
        Assert.NotNull(store.Get(1, [1]));
        using var view = new Replication.QueryView(default, store.OpenView(1), TimeProvider.System)
        {
            IsAtBarrier = isBackup,
        };
        view.Scan(default, static _ => true);
        Assert.Equal(!isBackup, store.TryGetCached(1, key, out _));
    }

    [Fact]
    public async Task A_row_is_cached_once_it_was_written_or_read_and_not_after_a_start()
    {
        await using (var first = Open())
        {
            await WriteAsync(first, [1]);
            Assert.True(first.TryGetCached(1, [1], out _));
        }

        await using var store = Open();
        Assert.True(store.IsSlow);
        Assert.False(store.TryGetCached(1, [1], out _));
        Assert.NotNull(store.Get(1, [1]));
        Assert.True(store.TryGetCached(1, [1], out _));
    }

    [Fact]
    public async Task A_large_row_is_cached_after_its_flush()
    {
        await using var store = Open();
        var batch = new StateBatch(store, 1);
        batch.Put([1], new byte[4 << 20]);
        await store.WriteAsync(batch);
        await store.FlushAsync(default);

        Assert.True(store.TryGetCached(1, [1], out var row));
        Assert.Equal(4 << 20, row!.Length);
    }

    [Fact]
    public async Task A_long_scan_caches_only_its_first_rows()
    {
        await using (var first = Open())
        {
            var batch = new StateBatch(first, 1);
            for (byte key = 1; key <= 100; key++)
            {
                batch.Put([key], new byte[16 << 10]);
            }

            await first.WriteAsync(batch);
        }

        await using var store = Open();
        using (var view = store.OpenView(1))
        {
            Assert.Equal(100, view.Scan(new byte[] { 1 }, default).Count());
        }

        Assert.True(store.TryGetCached(1, [2], out _));
        Assert.False(store.TryGetCached(1, [90], out _));
    }

    [Fact]
    public async Task Reads_that_wait_for_the_disk_overlap()
    {
        var readers = new RowReaderThreads();
        using var together = new Barrier(50);
        var met = new ConcurrentBag<bool>();
        for (var read = 0; read < together.ParticipantCount; read++)
        {
            Assert.True(readers.TryRun(() => met.Add(together.SignalAndWait(Until.Limit)), isUrgent: read % 2 == 0));
        }

        await Until.TrueAsync(() => met.Count == 50, "all reads have ended");
        Assert.All(met, Assert.True);
    }

    [Theory]
    [InlineData(1000, false)]
    [InlineData(10, true)]
    public void Reads_count_as_slow_from_a_notable_share_on(int oneIn, bool isSlow)
    {
        var time = new FakeTimeProvider();
        var speed = new SlowReadDetector(time);
        for (var read = 1; read < 10_000; read++)
        {
            time.Advance(TimeSpan.FromMilliseconds(1));
            speed.Add(TimeSpan.FromMilliseconds(read > 1000 && read % oneIn == 0 ? 2 : 0.01));
        }

        Assert.Equal(isSlow, speed.IsSlow);
    }

    [Fact]
    public void A_large_batch_that_reads_its_loaded_rows_does_not_make_the_disk_seem_quick()
    {
        var speed = new SlowReadDetector(new FakeTimeProvider());
        foreach (var milliseconds in Enumerable.Repeat(2.0, 5000).Concat(Enumerable.Repeat(0.01, 5000)))
        {
            speed.Add(TimeSpan.FromMilliseconds(milliseconds));
        }

        Assert.True(speed.IsSlow);
    }

    [Fact]
    public async Task The_debt_follows_the_files_that_wait_for_compaction()
    {
        await using var store = Open();
        store.Database().SetOption("level0_file_num_compaction_trigger", 32);
        for (var file = 0; file < 21; file++)
        {
            await WriteAsync(store, [1]);
        }

        await Until.TrueAsync(() => store.Debt is >= 0.4 and <= 0.6, "the debt has risen");
        store.Database().SetOption("level0_file_num_compaction_trigger", 8);
        await Until.TrueAsync(() => store.Debt == 0, "the debt is paid");
    }

    [Fact]
    [Trait("Suite", "Slow")]
    public async Task Callers_of_a_silo_whose_compactions_lag_are_slowed_down_and_none_fails()
    {
        await using var silos = new StoringSilos(_directory.Path);
        silos.Configure = silo =>
            silo.AddRaftEngine(options =>
                (options.StateWriteBufferBytes, options.StateCompactionBytesPerSecond) = (128 << 10, 1 << 20)
            );
        await silos.StartAsync();

        for (var (rounds, inDebt) = (0, 0); inDebt < 5; rounds++)
        {
            Assert.InRange(rounds, 0, 2000);
            await silos.WriteAsync(256, bytes: 1000);
            inDebt += silos[0].Opened.Load.Own.Debt >= 50 ? 1 : 0;
        }

        Assert.True(await silos.IsIntactAsync(0));
    }

    private RocksStateStore Open() => RocksStateStore.Open(_directory.Path, _store, new RaftEngineOptions());

    private static async Task WriteAsync(RocksStateStore store, byte[] key)
    {
        var batch = new StateBatch(store, 1);
        batch.Put(key, new byte[100]);
        await store.WriteAsync(batch);
        await store.FlushAsync(default);
    }
}

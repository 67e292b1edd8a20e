using Orleans.Configuration;
using Orleans.Hosting;
using Orleans.Raft.Storage.Engine;
using Orleans.Raft.Storage.Tests.Clustering;
using Orleans.Raft.Storage.Tests.Faults;
using Xunit;

namespace Orleans.Raft.Storage.Tests.Resources;

/// <summary>Disk space comes back by itself after data is deleted.</summary>
[Trait("Suite", "Slow")]
public sealed class SpaceComesBackTests : IDisposable
{
    private const long MiB = 1 << 20;

    private static readonly RaftEngineOptions Options = new()
    {
        StateFileBytes = 2 * MiB,
        ReclaimInterval = TimeSpan.FromMilliseconds(50),
    };

    private readonly TemporaryDirectory _directory = new();
    private readonly Guid _store = Guid.NewGuid();

    private long TableBytes =>
        new DirectoryInfo(_directory.Path).EnumerateFiles("*.sst").Sum(static file => file.Exists ? file.Length : 0);

    public void Dispose() => _directory.Dispose();

    [Fact]
    public async Task A_silo_whose_states_are_cleared_keeps_little_more_than_two_log_files()
    {
        await using var silos = new StoringSilos(_directory.Path);
        silos.Configure = silo => silo.AddRaftEngine(options => options.SegmentBytes = 8 * MiB);
        await silos.StartAsync();
        await silos.WriteAsync(1000);
        await silos.ClearAsync(1000);
        await Until.TrueAsync(() => SizeOf("state") < 33 * MiB, "100 MB of rows are gone");
        await Until.TrueAsync(() => SizeOf("log") < 50 * MiB, "100 MB of entries are cut");

        // The entries since the last sweep stay if they are few, and how many that are depends on when it came.
        var log = silos[0].Opened.Shared.Store;
        await Until.TrueAsync(
            () => !Directory.EnumerateFiles(_directory.Path, "spare-*", SearchOption.AllDirectories).Any(),
            "spare files are deleted"
        );

        // A segment of which more than a quarter is live is not worth emptying.
        await Until.TrueAsync(() => SizeOf("log") < (4 * log.GetStatus().LiveBytes) + (17 * MiB), "the log is small");

        long SizeOf(string folder) => StoringSilos.SizeOf(Path.Combine(_directory.Path, folder));
    }

    [Fact]
    public async Task The_rows_of_a_replica_that_has_left_are_compacted_away_and_the_others_stay()
    {
        await using var store = RocksStateStore.Open(_directory.Path, _store, Options);
        await FillAsync(store, generation: 1, rows: 100);
        await FillAsync(store, generation: 2, rows: 900);
        await store.DeleteAsync(1);
        await Until.TrueAsync(() => TableBytes < 9_500_000, "the generation's space is free");
        using var view = store.OpenView(2);
        Assert.Equal(900, view.Scan(default, default).Count());
    }

    [Fact]
    public async Task Rows_that_were_deleted_before_a_restart_are_compacted_away_after_it()
    {
        await using (var store = RocksStateStore.Open(_directory.Path, _store, new RaftEngineOptions()))
        {
            await FillAsync(store, generation: 1, rows: 1000);
            var batch = new StateBatch(store, 1);
            for (var row = 0; row < 900; row++)
            {
                batch.Delete(BitConverter.GetBytes(row));
            }

            await store.WriteAsync(batch);
        }

        Assert.True(TableBytes > 9 * MiB);
        await using var restarted = RocksStateStore.Open(_directory.Path, _store, Options);
        await Until.TrueAsync(() => TableBytes < 2 * MiB, "the rows' space is free");
        Assert.NotNull(restarted.Get(1, BitConverter.GetBytes(950)));
    }

    [Fact]
    public async Task Scattered_deletions_are_compacted_away_once_scans_keep_stepping_over_them()
    {
        await using var store = RocksStateStore.Open(_directory.Path, _store, Options);
        var batch = new StateBatch(store, 1);
        for (var row = 0; row < 22_000; row++)
        {
            byte[] key = [(byte)(row >> 8), (byte)row];
            if (row % 11 == 0)
            {
                batch.Put(key, key);
            }
            else
            {
                batch.Delete(key);
            }
        }

        await store.WriteAsync(batch);
        await store.FlushAsync(default);
        Assert.Equal(20_000, CountSkipped());
        await Until.TrueAsync(() => Enumerable.Range(0, 20).Sum(_ => CountSkipped()) == 0, "the deletions are gone");

        long CountSkipped()
        {
            using var view = store.OpenView(1);
            var before = RocksCounters.SkippedDeletions;
            Assert.Equal(2000, view.Scan(default, default).Count());
            return RocksCounters.SkippedDeletions - before;
        }
    }

    [Theory]
    [InlineData(5_000_000, 0, 4000 * MiB, true)]
    [InlineData(1_000_000, 0, 4000 * MiB, false)]
    [InlineData(5_000_000, 8 * MiB, 4000 * MiB, false)]
    [InlineData(5_000_000, 0, 1500 * MiB, false)]
    public void Scans_start_a_compaction_only_if_they_lose_much_time_and_the_store_is_calm_and_has_room(
        long skipped,
        long changed,
        long room,
        bool isDue
    )
    {
        var policy = new FullCompactionPolicy(32 * MiB);
        var files = new StateFiles(1000 * MiB, OldRows: 1_000_000, NewRows: 0);
        var checks = Enumerable
            .Range(0, 1000)
            .Select(_ => policy.SlowsScans(TimeSpan.Zero, files, changed, skipped, room));
        Assert.Equal(isDue, checks.Contains(true));
    }

    [SkippableFact]
    public async Task Deleted_rows_are_compacted_away_on_a_volume_without_room_for_a_copy_of_the_others()
    {
        const int Rows = 6000;
        using var disk = new SmallDisk(256 << 10);
        var options = new RaftEngineOptions { StateFileBytes = MiB, ReclaimInterval = Options.ReclaimInterval };
        await using var store = RocksStateStore.Open(disk.Directory, _store, options);
        await FillAsync(store, generation: 1, Rows);

        // The first call only moves the one large file down; the second splits it.
        store.Database().Compact();
        await FillAsync(store, generation: 1, Rows);
        store.Database().Compact();
        await Until.TrueAsync(
            () => StoringSilos.SizeOf(disk.Directory) < 64 * MiB && disk.TryLeave(10 << 10),
            "the volume is shrunk"
        );

        await Until.TrueAsync(
            () => HasOption(disk.Directory, $"max_compaction_bytes={2 * MiB}"),
            "the store has noticed"
        );
        var batch = new StateBatch(store, 1) { FreedBytes = Rows / 2 * 10_000 };
        for (var row = 0; row < Rows / 2; row++)
        {
            batch.Delete(BitConverter.GetBytes(row));
        }

        await store.WriteAsync(batch);
        await store.FlushAsync(default);
        await Until.TrueAsync(() => StoringSilos.SizeOf(disk.Directory) < 36 * MiB, "the rows' space is free");
        Assert.Equal(0, store.Database().ReadNumber("rocksdb.background-errors"));
    }

    [Fact]
    public void A_few_large_rows_among_many_count_by_their_bytes_once_the_store_is_calm_and_has_room()
    {
        var (policy, files) = (
            new FullCompactionPolicy(32 * MiB),
            new StateFiles(1000 * MiB, OldRows: 1_000_000, NewRows: 500)
        );
        Assert.False(policy.IsDue(TimeSpan.Zero, files, 0, 0, long.MaxValue, 1600 * MiB));
        Assert.False(policy.IsDue(TimeSpan.Zero, files, 0, 500 * MiB, long.MaxValue, 1600 * MiB));
        Assert.False(policy.IsDue(TimeSpan.Zero, files, 0, 0, room: 400 * MiB, 1600 * MiB));
        Assert.True(policy.IsDue(TimeSpan.Zero, files, 0, 0, room: 600 * MiB, 1600 * MiB));
    }

    [Fact]
    public void Under_load_neither_an_estimate_nor_a_replica_that_has_just_left_starts_a_compaction()
    {
        var files = new StateFiles(1000 * MiB, OldRows: 1000, NewRows: 1000);
        Assert.False(new FullCompactionPolicy(32 * MiB).IsDue(TimeSpan.Zero, files, 3 * MiB, 0, long.MaxValue, 0));
        Assert.False(FullCompactionPolicy.AreRangesDue(TimeSpan.Zero, files, 3 * MiB, long.MaxValue));
        Assert.True(FullCompactionPolicy.AreRangesDue(TimeSpan.Zero, files, 0, long.MaxValue));
        Assert.True(FullCompactionPolicy.AreRangesDue(TimeSpan.Zero, files, 3 * MiB, room: 1000 * MiB));
        Assert.True(FullCompactionPolicy.AreRangesDue(TimeSpan.FromMinutes(4), files, 3 * MiB, long.MaxValue));
    }

    [Theory]
    [InlineData(0, true)]
    [InlineData(5000, false)]
    public void An_estimate_waits_until_writes_and_reads_have_paused_for_more_than_a_minute(int reads, bool isDue)
    {
        var (policy, files) = (
            new FullCompactionPolicy(32 * MiB),
            new StateFiles(1000 * MiB, OldRows: 1000, NewRows: 1000)
        );
        var verdicts = Enumerable
            .Range(0, 24)
            .Select(check => policy.IsDue(TimeSpan.FromSeconds(5 * check), files, 0, 0, long.MaxValue, 0, reads))
            .ToArray();
        Assert.DoesNotContain(true, verdicts[..12]);
        Assert.Equal(isDue, verdicts[^1]);
    }

    [Fact]
    public void An_estimate_that_stays_wrong_leads_to_few_compactions_in_a_day()
    {
        var (policy, files) = (
            new FullCompactionPolicy(32 * MiB),
            new StateFiles(1000 * MiB, OldRows: 1000, NewRows: 1000)
        );
        var compactions = 0;
        for (var now = TimeSpan.Zero; now < TimeSpan.FromDays(1); now += TimeSpan.FromSeconds(5))
        {
            if (policy.IsDue(now, files, 0, 0, long.MaxValue, 0))
            {
                compactions++;
                policy.OnCompacted(now, TimeSpan.FromSeconds(1), files.Bytes, files.Bytes);
            }
        }

        Assert.InRange(compactions, 2, 10);
    }

    // RocksDB keeps its two latest files of options, so the latest one is not deleted while it is read.
    private static bool HasOption(string directory, string line) =>
        File.ReadAllText(Directory.GetFiles(directory, "OPTIONS-??????").Max()!)
            .Contains(line, StringComparison.Ordinal);

    private static async Task FillAsync(IStateStore store, long generation, int rows)
    {
        var batch = new StateBatch(store, generation);
        for (var row = 0; row < rows; row++)
        {
            var value = new byte[10_000];
            new Random(row).NextBytes(value);
            batch.Put(BitConverter.GetBytes(row), value);
        }

        await store.WriteAsync(batch);
        await store.FlushAsync(default);
    }
}

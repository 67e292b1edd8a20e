using System.Diagnostics;
using Orleans.Configuration;
using Orleans.Raft.Core;
using Orleans.Raft.Storage.Engine;
using Orleans.Raft.Storage.Tests.Clustering;
using Xunit;
using Xunit.Abstractions;

namespace Orleans.Raft.Storage.Tests.Faults;

/// <summary>
/// A real disk that fills up: more is refused while a reserve is left, what was taken waits, and all goes on by itself
/// when there is room. Nothing that was there is hurt, and a restart works, too.
/// </summary>
[Trait("Suite", "Slow")]
[Trait("Verdict", "Final")]
public sealed class FullDiskTests(ITestOutputHelper output)
{
    private static readonly RaftEngineOptions Options = new()
    {
        SegmentBytes = 256 << 10,
        CacheBytes = 0,
        StateMemoryBytes = 4 << 20,
        StateWriteBufferBytes = 256 << 10,
    };

    private static readonly RaftGroupId Orders = new("orders", 1);

    [SkippableFact]
    public async Task A_log_refuses_more_while_a_reserve_is_left_and_takes_it_again_when_there_is_room()
    {
        using var disk = new SmallDisk(20_000);
        await using var store = await OpenAsync(disk);
        var log = await store.OpenAsync(Orders, default);
        Assert.False(store.IsFull);
        disk.FillUpTo(1 << 20);
        await Until.TrueAsync(() => store.IsFull, "the store is short of room");
        Assert.Contains("1 MiB are kept free (RaftEngineOptions.ReserveBytes)", store.GetStatus().Shortage);
        Assert.False(store.GetStatus().LacksFiles);

        // What has to be written, a vote for instance, still is.
        await DiskFailureTests.Write(store, log, 1, Payload(1));
        disk.Empty();
        await Until.TrueAsync(() => !store.IsFull, "there is room again");
        Assert.Null(store.GetStatus().Shortage);
    }

    [SkippableFact]
    public async Task A_disk_without_room_for_a_large_segment_is_used_up_by_small_ones()
    {
        using var disk = new SmallDisk(14 << 10);
        await using var store = await new StorageEngine(
            new RaftEngineOptions { SegmentBytes = 64 << 20, CacheBytes = 0 }
        ).OpenAsync(Settings(disk), default);
        var log = await store.OpenAsync(Orders, default);
        for (var index = 1; index <= 110; index++)
        {
            await DiskFailureTests.Write(store, log, index, new byte[100 << 10]).WaitAsync(Until.Limit);
        }

        Assert.True(store.GetStatus().SegmentCount > 3, $"{store.GetStatus()}");
    }

    [SkippableFact]
    public async Task What_a_full_disk_has_no_room_for_waits_and_is_written_when_there_is_room()
    {
        using var disk = new SmallDisk(6000);
        await using var store = await OpenAsync(disk);
        var log = await store.OpenAsync(Orders, default);
        disk.Fill();
        var (written, waiting) = await WriteUntilItWaitsAsync(store, log);
        Assert.True(store.IsFull);
        Assert.Null(store.GetStatus().Failure);
        Assert.False(waiting.IsCompleted);
        disk.Empty();
        await waiting.WaitAsync(Until.Limit);
        await Until.TrueAsync(() => !store.IsFull, "there is room again");
        await DiskFailureTests.Write(store, log, written + 2, Payload(written + 2));
        Assert.All(Conformance.LogText.Read(log.Reader), static entry =>
            Assert.Equal(Payload(entry.Index), entry.Data.ToArray())
        );
    }

    [SkippableFact]
    public async Task FullDisk_OfTheLog_HoldsUpNoEnd_AndARestartWithSpaceHasEverythingAcknowledged()
    {
        using var disk = new SmallDisk(1500);
        var store = await OpenAsync(disk);
        var (acknowledged, waiting) = await WriteUntilItWaitsAsync(store, await store.OpenAsync(Orders, default));
        await store.DisposeAsync();
        var failure = await Assert.ThrowsAsync<LogStoreException>(() => waiting);
        output.WriteLine($"after {acknowledged} entries: {failure.Message}");
        Assert.Contains("space", failure.Message);
        Assert.Same(failure, store.GetStatus().Failure);
        Assert.True(acknowledged > 100);

        // Still full: an opening may fail, and says why; it hurts nothing.
        disk.Fill();
        await Assert.ThrowsAnyAsync<IOException>(() => OpenAsync(disk));
        Assert.NotEqual(EngineCondition.Corrupt, EngineInspector.Inspect(disk.Directory).Condition);
        disk.Empty();
        disk.Resize(6000);

        for (var life = 0; life < 2; life++)
        {
            await using var later = await OpenAsync(disk);
            var log = await later.OpenAsync(Orders, default);
            Assert.InRange(log.Reader.LastIndex, acknowledged, acknowledged + 1);
            Assert.All(Conformance.LogText.Read(log.Reader), static entry =>
                Assert.Equal(Payload(entry.Index), entry.Data.ToArray())
            );
            for (acknowledged = log.Reader.LastIndex; acknowledged % 100 != 0; acknowledged++)
            {
                await DiskFailureTests.Write(later, log, acknowledged + 1, Payload(acknowledged + 1));
            }

            await DiskFailureTests.Write(later, log, ++acknowledged, Payload(acknowledged));
        }
    }

    [SkippableFact]
    public async Task What_the_state_store_has_no_room_for_waits_and_is_written_when_there_is_room()
    {
        using var disk = new SmallDisk(8000);
        await using var log = await OpenAsync(disk);
        await using var state = await new StorageEngine(Options).OpenAsync(Settings(disk), log, default);
        await WriteAsync(state, 1);
        await state.FlushAsync(default);
        disk.Fill();
        var applied = 1L;
        var flushing = Task.CompletedTask;
        while (flushing.IsCompletedSuccessfully)
        {
            // Some blocks of files that exist are free still.
            await WriteAsync(state, ++applied);
            flushing = state.FlushAsync(default).AsTask();
            await Task.WhenAny(flushing, Until.TrueAsync(() => HasRefused(state), "there is no room"));
        }

        var writing = WriteAsync(state, ++applied);
        Assert.False(flushing.IsCompleted);
        disk.Empty();
        await flushing.WaitAsync(Until.Limit);
        await writing.WaitAsync(Until.Limit);
        await state.FlushAsync(default);
        Assert.Equal(applied, state.GetDurableApplied(1).Position.Index);
        using var view = state.OpenView(1);
        Assert.Equal(applied, view.Scan(default, default).Count());
    }

    [SkippableFact]
    public async Task A_state_store_whose_memory_has_filled_up_under_a_quota_continues_when_there_is_room()
    {
        // RocksDB's errors name their file, so with this name a full volume reads as an exceeded quota.
        using var disk = new SmallDisk(8000);
        await using var state = RocksStateStore.Open(
            Path.Combine(disk.Directory, "quota exceeded"),
            Guid.NewGuid(),
            Options
        );
        disk.Fill();
        var applied = 0L;
        while (state.Database().ReadNumber("rocksdb.num-immutable-mem-table") != 3)
        {
            await WriteAsync(state, ++applied);
            await Until.TrueAsync(
                () =>
                    state.Database().ReadNumber("rocksdb.num-entries-active-mem-table") != 0
                    || state.Database().ReadNumber("rocksdb.num-immutable-mem-table") == applied,
                "the row is in the database"
            );
            state.RepeatFlush();
        }

        state.RepeatFlush();
        await WriteAsync(state, ++applied);
        disk.Empty();
        await state.FlushAsync(default).AsTask().WaitAsync(Until.Limit);
        Assert.Equal(applied, state.GetDurableApplied(1).Position.Index);
    }

    [SkippableFact]
    public async Task FullDisk_OfTheStateStore_HoldsUpNoEnd_AndARestartWithSpaceHasWhatWasFlushed()
    {
        using var disk = new SmallDisk(4000);
        var flushed = 0L;
        await using (var log = await OpenAsync(disk))
        {
            var state = await new StorageEngine(Options).OpenAsync(Settings(disk), log, default);
            async Task FillAsync()
            {
                for (var index = 1L; index < 100_000; index++)
                {
                    await WriteAsync(state, index);
                    if (index % 50 == 0)
                    {
                        await state.FlushAsync(default);
                        flushed = index;
                        Assert.Equal(index, state.GetDurableApplied(1).Position.Index);
                    }
                }
            }

            var filling = FillAsync();
            await Until.TrueAsync(() => HasRefused(state), "there is no room");

            // Whether the closing still finds something to flush, and says that it could not, is a matter of moments.
            var closing = await Record.ExceptionAsync(() => state.DisposeAsync().AsTask());
            Assert.True(closing is null or LogStoreException, $"{closing}");
            var failure = await Assert.ThrowsAsync<LogStoreException>(() => filling);
            output.WriteLine($"after {flushed} batches: {failure.Message}");
        }

        Assert.True(flushed > 100);
        disk.Resize(20_000);
        for (var life = 0; life < 2; life++)
        {
            await using var log = await OpenAsync(disk);
            await using var state = await new StorageEngine(Options).OpenAsync(Settings(disk), log, default);
            using var view = state.OpenView(1);
            var applied = view.Applied.Position.Index;
            Assert.True(applied >= flushed, $"applied {applied}, flushed {flushed}");
            var rows = view.Scan(default, default).ToList();
            Assert.Equal(applied, rows.Count);
            Assert.All(rows, static row => Assert.Equal(Payload(BitConverter.ToInt64(row.Key)), row.Value));
            await WriteAsync(state, applied + 1);
            await state.FlushAsync(default);
            flushed = applied + 1;
        }
    }

    [SkippableFact]
    public async Task Writes_that_wait_for_files_to_be_merged_go_on_when_there_is_room_for_that()
    {
        const int Rows = 2000;
        using var disk = new SmallDisk(20_000);
        await using var log = await OpenAsync(disk);
        await using var state = (RocksStateStore)
            await new StorageEngine(Options).OpenAsync(Settings(disk), log, default);
        state.StallTimeout = TimeSpan.FromSeconds(1);

        // Two unmerged files are too many already: writes wait until they are merged with all that is there.
        state.Database().SetOption("level0_file_num_compaction_trigger", 2);
        state.Database().SetOption("level0_slowdown_writes_trigger", 2);
        state.Database().SetOption("level0_stop_writes_trigger", 2);
        for (var row = 1; row <= Rows; row++)
        {
            await WriteAsync(state, row);
        }

        await state.FlushAsync(default);
        var writing = Task.CompletedTask;
        for (var row = 1; writing.IsCompletedSuccessfully; row = (row + 40) % Rows)
        {
            disk.FillUpTo(1 << 20);
            writing = WriteAndFlushAsync(state, row);
            var since = Stopwatch.StartNew();
            await Until.TrueAsync(
                () => writing.IsCompleted || since.Elapsed > 3 * state.StallTimeout,
                "the row is written, or held up for long"
            );
        }

        Assert.True(HasRefused(state), "no merge has failed");
        Assert.False(writing.IsCompleted, $"{writing.Exception}");
        disk.Empty();
        await writing.WaitAsync(Until.Limit);
    }

    /// <summary>Writes one entry after the other until one finds no room.</summary>
    private static async Task<(long Written, Task Waiting)> WriteUntilItWaitsAsync(ILogStore store, GroupLog log)
    {
        for (var written = 0L; ; written++)
        {
            var writing = DiskFailureTests.Write(store, log, written + 1, Payload(written + 1));
            await Until.TrueAsync(
                () => writing.IsCompleted || store.GetStatus().OldestPendingAge > TimeSpan.FromSeconds(1),
                "the entry is written, or waits"
            );
            if (!writing.IsCompleted)
            {
                Assert.Contains("no room for a file", store.GetStatus().Shortage);
                return (written, writing);
            }

            await writing;
        }
    }

    private static bool HasRefused(IStateStore state) =>
        ((RocksStateStore)state).Database().ReadNumber("rocksdb.background-errors") != 0;

    private static byte[] Payload(long index)
    {
        var bytes = new byte[1000];
        new Random((int)index).NextBytes(bytes);
        return bytes;
    }

    private static async Task WriteAndFlushAsync(IStateStore state, long index)
    {
        await WriteAsync(state, index);
        await state.FlushAsync(default);
    }

    private static Task WriteAsync(IStateStore state, long index)
    {
        var batch = new StateBatch(state, 1)
        {
            Applied = new AppliedState(new EntryId(1, index), ConfState.Of([new(1)])),
        };
        batch.Put(BitConverter.GetBytes(index), Payload(index));
        return state.WriteAsync(batch).AsTask();
    }

    private static LogStoreSettings Settings(SmallDisk disk) => new(disk.Directory, "service", "silo-1");

    private static Task<ILogStore> OpenAsync(SmallDisk disk) =>
        new StorageEngine(Options).OpenAsync(Settings(disk), default).AsTask();
}

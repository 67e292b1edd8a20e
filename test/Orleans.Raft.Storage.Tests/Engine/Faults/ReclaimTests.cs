using Orleans.Configuration;
using Orleans.Raft.Core;
using Orleans.Raft.Storage.Engine;
using Xunit;
using Xunit.Abstractions;

namespace Orleans.Raft.Storage.Tests.Faults;

/// <summary>What a log costs on the disk and in memory while it runs for long.</summary>
public sealed class ReclaimTests(ITestOutputHelper output)
{
    private static readonly LogStoreSettings Settings = new("/disk", "service", "silo-1");
    private static readonly RaftEngineOptions Options = new() { SegmentBytes = 256 << 10, CacheBytes = 0 };

    [Fact]
    public async Task One_idle_group_and_255_busy_ones_stay_below_twice_the_live_bytes_plus_four_segments()
    {
        const int Groups = 256,
            Rounds = 60,
            Kept = 3;
        var disk = new SimulatedDisk(1);
        var store = new InlineLogStore(disk, Settings, Options);
        var logs = new GroupLog[Groups];
        for (var i = 0; i < Groups; i++)
        {
            logs[i] = await store.OpenAsync(new RaftGroupId("g", i), default);
        }

        var idle = logs[0];
        await DiskFailureTests.Write(store, idle, 1, [1, 2, 3]);
        await DiskFailureTests.Write(store, idle, 2, new byte[3000]);
        var worst = 0.0;
        for (var round = 1; round <= Rounds; round++)
        {
            var batch = new WriteBatch();
            foreach (var log in logs.Skip(1))
            {
                batch.Append(log, [new Entry(1, round, EntryType.EntryNormal, new byte[300])]);
                if (round > Kept)
                {
                    batch.CompactTo(log, new EntryId(1, round - Kept));
                }
            }

            await store.WriteAsync(batch);
            var status = store.GetStatus();
            var onDisk = disk.Files.Sum(path => (long)disk[path].Length);
            var bound = (2 * status.LiveBytes) + (4 * Options.SegmentBytes);
            worst = Math.Max(worst, (double)onDisk / bound);
            Assert.True(onDisk <= bound, $"round {round}: {onDisk} bytes on disk, bound {bound}, {status}");
        }

        output.WriteLine($"worst {worst:p0} of the bound, {store.GetStatus()}");
        store.Abandon();
        disk.PowerCut();
        store = new InlineLogStore(disk, Settings, Options);
        var reader = (await store.OpenAsync(idle.Group, default)).Reader;
        List<Entry> entries = [];
        Assert.True(reader.TryRead(1, 3, long.MaxValue, entries));
        Assert.Equal([1, 2, 3], entries[0].Data.ToArray());
        Assert.Equal(3000, entries[1].Data.Length);
    }

    [Theory]
    [InlineData(0)]
    [InlineData(24)]
    public async Task Concurrent_writers_never_take_the_directory_beyond_its_bound(int fullSegments)
    {
        const int Groups = 64,
            Rounds = 150,
            Kept = 3;
        using var directory = new TemporaryDirectory();
        var settings = Settings with { Directory = directory.Path };
        await using var store = WalLogStore.Open(PhysicalFileSystem.Instance, settings, Options, TimeProvider.System);
        var idle = await store.OpenAsync(new RaftGroupId("idle", 0), default);

        // Whole segments of an idle group's entries stand before all that dies: moving them alone gains nothing.
        var idleEntries = 1 + (fullSegments * 4);
        for (var index = 1; index <= idleEntries; index++)
        {
            await DiskFailureTests.Write(store, idle, index, new byte[fullSegments == 0 ? 3000 : 60_000]);
        }

        var (worst, samples) = (0.0, 0);
        await Task.WhenAll(
            Enumerable
                .Range(0, Groups)
                .Select(number =>
                    Task.Run(async () =>
                    {
                        var log = await store.OpenAsync(new RaftGroupId("g", number), default);
                        var batch = new WriteBatch();
                        for (var index = 1; index <= Rounds; index++)
                        {
                            batch.Clear();
                            batch.Append(log, [new Entry(1, index, EntryType.EntryNormal, new byte[700])]);
                            if (index > Kept)
                            {
                                batch.CompactTo(log, new EntryId(1, index - Kept));
                            }

                            await store.WriteAsync(batch);
                            var share = Share(store.GetStatus());
                            lock (directory)
                            {
                                (worst, samples) = (Math.Max(worst, share), samples + 1);
                            }
                        }
                    })
                )
        );

        output.WriteLine(
            $"worst {worst:p0} of the bound in {samples} samples, {Share(store.GetStatus()):p0} at the end, "
                + $"{store.GetStatus()}"
        );
        Assert.True(worst <= 1, $"{worst:p0}, {store.GetStatus()}");
        Assert.All(Conformance.LogText.Read(idle.Reader), entry =>
            Assert.Equal(fullSegments == 0 ? 3000 : 60_000, entry.Data.Length)
        );
        Assert.Equal(idleEntries, idle.Reader.LastIndex);
        var live = store.GetStatus().LiveBytes;
        await store.DisposeAsync();
        var onDisk = Directory
            .GetFiles(directory.Path, "*", SearchOption.AllDirectories)
            .Sum(static path => new FileInfo(path).Length);
        Assert.True(onDisk <= (2 * live) + (4 * Options.SegmentBytes), $"{onDisk} bytes on disk, {live} live");

        static double Share(LogStoreStatus status) =>
            (double)status.TotalBytes / ((2 * status.LiveBytes) + (4 * Options.SegmentBytes));
    }

    [Fact]
    public void When_most_of_the_log_dies_at_a_stroke_no_write_waits_until_the_rest_is_moved()
    {
        const int Rounds = 5000;
        var disk = new SimulatedDisk(1);
        var (wal, held) = new WalOpener(disk, Settings.Directory, Options).Open(Settings.ServiceId, Settings.SiloName);
        using (held)
        using (wal)
        {
            var (kept, cut) = (Open(wal, 0), Open(wal, 1));
            for (var index = 1; index <= Rounds; index++)
            {
                Write(wal, batch =>
                {
                    batch.Append(kept, [new Entry(1, index, EntryType.EntryNormal, new byte[500])]);
                    batch.Append(cut, [new Entry(1, index, EntryType.EntryNormal, new byte[1500])]);
                });
            }

            // A quarter of each segment lives on.
            Write(wal, batch => batch.CompactTo(cut, new EntryId(1, Rounds)));
            var (before, longest, writes) = (Excess(wal), 0, 0);
            Assert.True(before > 5 * Options.SegmentBytes, $"{before} bytes too many");
            for (; Excess(wal) > 0; writes++)
            {
                var operations = disk.Operations;
                Write(wal, batch =>
                    batch.Append(kept, [new Entry(1, Rounds + writes + 1, EntryType.EntryNormal, new byte[500])])
                );
                longest = Math.Max(longest, disk.Operations - operations);
                // The index of the segment that was left is written when the next one begins.
                Assert.True(
                    Excess(wal) <= before + (Options.SegmentBytes / 8),
                    $"write {writes}: {Excess(wal)} bytes too many, after {before}"
                );
            }

            output.WriteLine(
                $"{before} bytes too many were gone after {writes} writes of at most {longest} operations on the disk"
            );
            Assert.InRange(writes * 500L, 1, before);
            Assert.InRange(longest, 1, 100);
        }

        static long Excess(WalLog wal)
        {
            var figures = wal.Segments.GetFigures();
            return figures.TotalBytes - (2 * figures.LiveBytes) - (4 * Options.SegmentBytes);
        }

        static GroupLog Open(WalLog wal, int number)
        {
            var open = new PendingWrite { Group = new RaftGroupId("g", number), RecordBytes = 100 };
            wal.Commit([open]);
            return open.Opened!;
        }

        static void Write(WalLog wal, Action<WriteBatch> fill)
        {
            var batch = new WriteBatch();
            fill(batch);
            var write = new PendingWrite { Batch = batch, RecordBytes = (int)RecordSizes.Of(batch) };
            wal.Commit([write]);
            Assert.Null(write.Refusal);
        }
    }

    [Fact]
    public async Task When_most_of_the_log_dies_at_a_stroke_the_directory_becomes_small_by_itself()
    {
        const int Rounds = 5000,
            Kept = 100;
        using var directory = new TemporaryDirectory();
        await using var store = WalLogStore.Open(
            PhysicalFileSystem.Instance,
            Settings with
            {
                Directory = directory.Path,
            },
            Options,
            TimeProvider.System
        );
        var logs = await Task.WhenAll(
            store.OpenAsync(new RaftGroupId("g", 0), default).AsTask(),
            store.OpenAsync(new RaftGroupId("g", 1), default).AsTask()
        );
        var batch = new WriteBatch();
        for (var first = 1; first <= Rounds; first += Kept)
        {
            batch.Clear();
            batch.Append(
                logs[0],
                [
                    .. Enumerable
                        .Range(first, Kept)
                        .Select(static index => new Entry(1, index, EntryType.EntryNormal, new byte[500])),
                ]
            );
            batch.Append(
                logs[1],
                [
                    .. Enumerable
                        .Range(first, Kept)
                        .Select(static index => new Entry(1, index, EntryType.EntryNormal, new byte[1500])),
                ]
            );
            await store.WriteAsync(batch);
        }

        batch.Clear();
        batch.CompactTo(logs[1], new EntryId(1, Rounds));
        await store.WriteAsync(batch);
        Assert.True(
            SpinWait.SpinUntil(
                () =>
                    store.GetStatus() is var status
                    && status.TotalBytes <= (2 * status.LiveBytes) + (4 * Options.SegmentBytes),
                TimeSpan.FromSeconds(30)
            ),
            $"{store.GetStatus()}"
        );
        Assert.Equal(Rounds, Conformance.LogText.Read(logs[0].Reader).Count());
    }

    [Theory]
    [InlineData(0, 6500)]
    [InlineData(6500, 0)]
    [InlineData(13_000, 29_000)]
    public async Task Live_entries_that_leave_room_wherever_they_stand_are_not_moved_for_ever(int carried, int payload)
    {
        var disk = new SimulatedDisk(1);
        var options = new RaftEngineOptions { SegmentBytes = 64 << 10, CacheBytes = 0 };
        var store = new InlineLogStore(disk, Settings, options);
        var log = await store.OpenAsync(new RaftGroupId("g", 0), default);
        var batch = new WriteBatch();
        batch.SetMetadata(log, new byte[carried]);
        await store.WriteAsync(batch);
        var together = Math.Max(1, 650 / (payload + RecordHeader.Size));
        for (var index = 1; store.GetStatus().LiveBytes < 15 * options.SegmentBytes; index += together)
        {
            // All that there is can be moved with fewer operations.
            disk.CutAt = disk.Operations + 2000;
            batch.Clear();
            batch.Append(
                log,
                [
                    .. Enumerable
                        .Range(index, together)
                        .Select(i => new Entry(1, i, EntryType.EntryNormal, new byte[payload])),
                ]
            );
            await store.WriteAsync(batch);
        }
    }

    [Fact]
    public async Task A_reader_keeps_its_segment_while_the_log_goes_on()
    {
        using var directory = new TemporaryDirectory();
        await using var store = WalLogStore.Open(
            PhysicalFileSystem.Instance,
            Settings with
            {
                Directory = directory.Path,
            },
            Options,
            TimeProvider.System
        );
        var log = await store.OpenAsync(new RaftGroupId("g", 0), default);
        using var stop = new CancellationTokenSource();
        var reading = Task.Run(() =>
        {
            var read = 0;
            List<Entry> entries = [];
            while (!stop.IsCancellationRequested)
            {
                entries.Clear();
                var first = log.Reader.FirstIndex;
                if (log.Reader.TryRead(first, first + 5, long.MaxValue, entries))
                {
                    foreach (var entry in entries)
                    {
                        Assert.Equal(BitConverter.GetBytes(entry.Index), entry.Data[..8].ToArray());
                        read++;
                    }
                }
            }

            return read;
        });

        var batch = new WriteBatch();
        for (var index = 1; index <= 4000; index++)
        {
            var payload = new byte[700];
            BitConverter.TryWriteBytes(payload, (long)index);
            batch.Clear();
            batch.Append(log, [new Entry(1, index, EntryType.EntryNormal, payload)]);
            if (index > 10)
            {
                batch.CompactTo(log, new EntryId(1, index - 10));
            }

            await store.WriteAsync(batch);
        }

        stop.Cancel();
        Assert.True(await reading > 0);
        output.WriteLine($"{await reading} entries read, {store.GetStatus()}");
    }

    [Fact]
    public void Committing_allocates_nothing()
    {
        using var directory = new TemporaryDirectory();
        var opener = new WalOpener(
            PhysicalFileSystem.Instance,
            directory.Path,
            new RaftEngineOptions { SegmentBytes = 16 << 20 }
        );
        var (wal, held) = opener.Open("service", "silo-1");
        using (held)
        using (wal)
        {
            var open = new PendingWrite() { Group = new RaftGroupId("g", 0), RecordBytes = 100 };
            wal.Commit([open]);
            var log = open.Opened!;
            var payload = new byte[200];
            var batch = new WriteBatch();
            var entries = new Entry[4];
            var write = new PendingWrite() { Batch = batch };
            List<PendingWrite> writes = [write];
            var index = 0L;
            for (var i = 0; i < 300; i++)
            {
                Step();
            }

            var before = GC.GetAllocatedBytesForCurrentThread();
            for (var i = 0; i < 200; i++)
            {
                Step();
            }

            Assert.Equal(0, GC.GetAllocatedBytesForCurrentThread() - before);

            void Step()
            {
                for (var i = 0; i < entries.Length; i++)
                {
                    entries[i] = new Entry(1, ++index, EntryType.EntryNormal, payload);
                }

                batch.Clear();
                batch.Append(log, entries);
                batch.SetHardState(log, new HardState(1, default, index));
                if (index > 100)
                {
                    batch.CompactTo(log, new EntryId(1, index - 50));
                }

                write.RecordBytes = (int)RecordSizes.Of(batch);
                wal.Commit(writes);
                Assert.Null(write.Refusal);
            }
        }
    }
}

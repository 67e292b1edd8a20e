using System.Collections.Concurrent;
using Orleans.Configuration;
using Orleans.Raft.Storage.Engine;
using Orleans.Raft.Storage.Tests.Clustering;
using Xunit;

namespace Orleans.Raft.Storage.Tests.Faults;

/// <summary>
/// How a new segment gets its zeros: written ahead, or promised by the file system when the writer can't wait.
/// </summary>
[Trait("Suite", "Slow")]
[Trait("Verdict", "Final")]
public sealed class SegmentFileTests
{
    private const int Size = 4 << 20;
    private static readonly Guid Store = new("6f9c1c55-0d0b-4a5e-9f5e-7d0f5a1c2b3d");

    [Fact]
    public void Zeros_are_written_ahead()
    {
        var disk = new SimulatedDisk(1);
        using var segment = new SegmentFiles(disk, new WalPaths("/disk")).Make(Store, 7, Size, areZerosWritten: true);
        Assert.True(disk.Operations > Size >> 20, $"{disk.Operations} operations");
        AssertEmptySegment(disk);
    }

    [Fact]
    public void A_writer_that_waits_from_the_start_waits_for_no_zeros()
    {
        var disk = new SimulatedDisk(1);
        using var segment = new SegmentFiles(disk, new WalPaths("/disk")) { IsAwaited = true }.Make(
            Store,
            7,
            Size,
            areZerosWritten: true
        );
        AssertEmptySegment(disk);
        Assert.DoesNotContain(disk.Files, static path => path.EndsWith(".tmp", StringComparison.Ordinal));
    }

    [Fact]
    public void A_writer_that_overtakes_the_filling_ends_it()
    {
        var disk = new SimulatedDisk(1);
        var files = new SegmentFiles(disk, new WalPaths("/disk"));
        var filled = 0;
        disk.Before = (operation, _) => files.IsAwaited |= operation == DiskOperation.Write && ++filled == 2;
        using var segment = files.Make(Store, 7, Size, areZerosWritten: true);
        Assert.Equal(3, filled);
        AssertEmptySegment(disk);
    }

    [Fact]
    public async Task A_new_log_is_small_and_its_segments_grow_before_the_writer_needs_them()
    {
        var disk = new SimulatedDisk(1);
        var madeByWriter = new ConcurrentQueue<string>();
        disk.Before = (operation, path) =>
        {
            if (operation == DiskOperation.Create && Thread.CurrentThread.Name == "raft-log-writer")
            {
                madeByWriter.Enqueue(path);
            }
        };
        await using var store = WalLogStore.Open(
            disk,
            new LogStoreSettings("/disk", "service", "silo-1"),
            new RaftEngineOptions { CacheBytes = 0 },
            TimeProvider.System
        );
        var log = await store.OpenAsync(new RaftGroupId("g", 0), default);
        string[] Segments() => [.. disk.Files.Where(static path => path.EndsWith(".wal", StringComparison.Ordinal))];
        Task NextIsReadyAsync() =>
            Until.TrueAsync(() => Segments().Length > store.GetStatus().SegmentCount, "the next segment is ready");

        await NextIsReadyAsync();
        Assert.Equal([1 << 20, 8 << 20], Segments().Select(path => disk[path].Length));
        for (var index = 1; store.GetStatus().SegmentCount < 3; index++)
        {
            await DiskFailureTests.Write(store, log, index, new byte[300 << 10]);
            await NextIsReadyAsync();
        }

        Assert.Equal([1 << 20, 8 << 20, 64 << 20, 64 << 20], Segments().Select(path => disk[path].Length));
        Assert.Empty(madeByWriter);
    }

    [Theory]
    [InlineData(20 << 10, true)]
    [InlineData(300 << 10, false)]
    public async Task A_segment_gets_zeros_only_if_the_last_full_one_had_small_batches(int bytes, bool hasZeros)
    {
        var disk = new SimulatedDisk(1);
        await using var store = WalLogStore.Open(
            disk,
            new LogStoreSettings("/disk", "service", "silo-1"),
            new RaftEngineOptions { CacheBytes = 0, SegmentBytes = 2 << 20 },
            TimeProvider.System
        );
        var log = await store.OpenAsync(new RaftGroupId("g", 0), default);
        var writes = 0;
        for (var index = 1; store.GetStatus().SegmentCount < 4; index++)
        {
            await DiskFailureTests.Write(store, log, index, new byte[bytes]);
            await Until.TrueAsync(() =>
                disk.Files.Count(static path => path.EndsWith(".wal", StringComparison.Ordinal))
                > store.GetStatus().SegmentCount
            );
            if (store.GetStatus().SegmentCount == 3)
            {
                disk.Before = (operation, path) =>
                    writes +=
                        operation == DiskOperation.Write
                        && path.EndsWith(SegmentFiles.NextName, StringComparison.Ordinal)
                            ? 1
                            : 0;
            }
        }

        Assert.Equal(hasZeros, writes > 10);
    }

    [SkippableFact]
    public void Room_that_a_full_disk_does_not_have_is_refused_at_once()
    {
        using var disk = new SmallDisk(1000);
        PhysicalFileSystem.Instance.CreateDirectory(disk.Directory);
        var path = Path.Combine(disk.Directory, "file");
        using var file = PhysicalFileSystem.Instance.Create(path);
        file.Extend(500 << 10);
        Assert.Equal(500 << 10, file.Length);
        Assert.Equal(new byte[500 << 10], PhysicalFileSystem.Instance.ReadAll(path));
        var refusal = Assert.Throws<NoRoomException>(() => file.Extend(2 << 20));
        Assert.Contains(path, refusal.Message);
        Assert.Contains("space", refusal.Message);
    }

    private static void AssertEmptySegment(SimulatedDisk disk)
    {
        disk.PowerCut();
        var bytes = disk[new WalPaths("/disk").Segment(7)];
        Assert.Equal(Size, bytes.Length);
        Assert.Equal(new SegmentHeader(Store, 7, Size).ToBytes(), bytes[..SegmentHeader.Size]);
        Assert.True(
            bytes.AsSpan(SegmentHeader.Size).IndexOfAnyExcept((byte)0) < 0,
            "Something but zeros follows the head."
        );
    }
}

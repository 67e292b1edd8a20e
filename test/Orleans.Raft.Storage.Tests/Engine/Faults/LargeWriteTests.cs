using Orleans.Configuration;
using Orleans.Raft.Core;
using Orleans.Raft.Storage.Engine;
using Xunit;

namespace Orleans.Raft.Storage.Tests.Faults;

/// <summary>
/// A write that is larger than a segment, right behind a refused one for which a segment was taken: the empty one must
/// not stay in the middle.
/// </summary>
public sealed class LargeWriteTests
{
    private static readonly LogStoreSettings Settings = new("/disk", "service", "silo-1");
    private static readonly RaftEngineOptions Options = new() { SegmentBytes = 64 << 10, CacheBytes = 0 };
    private static readonly RaftGroupId Group = new("g", 0);

    [Fact]
    public async Task Large_write_behind_a_refused_one_keeps_no_later_segment_from_being_used_again()
    {
        var disk = new SimulatedDisk(1);
        var store = new InlineLogStore(disk, Settings, Options);
        var log = await WriteAsync(store);
        for (var index = 4; index < 200; index++)
        {
            await DiskFailureTests.Write(store, log, index, new byte[10_000]);
            await CompactAsync(store, log, index - 1);
        }

        Assert.InRange(disk.Files.Sum(path => (long)disk[path].Length), 1, 5 * Options.SegmentBytes);
        await store.DisposeAsync();
        Assert.Equal(
            199,
            (await new InlineLogStore(disk, Settings, Options).OpenAsync(Group, default)).Reader.LastIndex
        );
    }

    [Fact]
    public async Task Large_write_behind_a_refused_one_that_a_crash_tore_does_not_close_the_directory_for_later_lives()
    {
        var disk = new SimulatedDisk(1);
        var store = new InlineLogStore(disk, Settings, Options);
        await WriteAsync(store);
        store.Abandon();
        disk.Kill();
        var torn = disk.Files.Last(path => disk[path].Length > 100_000);
        disk[torn][5000] ^= 1;

        // The first segment goes, so the list is written anew.
        store = new InlineLogStore(disk, Settings, Options);
        await CompactAsync(store, await store.OpenAsync(Group, default), 1);
        await store.DisposeAsync();
        Assert.Equal(2, (await new InlineLogStore(disk, Settings, Options).OpenAsync(Group, default)).Reader.LastIndex);
    }

    /// <summary>
    /// Two entries in a segment each, a refused write that would need a third one, and an entry too large for that.
    /// </summary>
    private static async Task<GroupLog> WriteAsync(InlineLogStore store)
    {
        var log = await store.OpenAsync(Group, default);
        await DiskFailureTests.Write(store, log, 1, new byte[40_000]);
        await DiskFailureTests.Write(store, log, 2, new byte[40_000]);
        await Assert.ThrowsAsync<InvalidOperationException>(() =>
            DiskFailureTests.Write(store, log, 7, new byte[40_000])
        );
        await DiskFailureTests.Write(store, log, 3, new byte[100_000]);
        return log;
    }

    private static async Task CompactAsync(InlineLogStore store, GroupLog log, long index)
    {
        var batch = new WriteBatch();
        batch.CompactTo(log, new EntryId(1, index));
        await store.WriteAsync(batch);
    }
}

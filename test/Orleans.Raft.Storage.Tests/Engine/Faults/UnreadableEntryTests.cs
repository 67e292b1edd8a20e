using Orleans.Configuration;
using Orleans.Raft.Core;
using Orleans.Raft.Storage.Engine;
using Xunit;

namespace Orleans.Raft.Storage.Tests.Faults;

/// <summary>
/// An idle group's entry that can't be read any more can't be moved either, and keeps its segment and all behind it.
/// </summary>
public sealed class UnreadableEntryTests
{
    private static readonly LogStoreSettings Settings = new("/disk", "service", "silo-1");
    private static readonly RaftEngineOptions Options = new() { SegmentBytes = 64 << 10, CacheBytes = 0 };

    [Fact]
    public async Task The_group_is_named_until_it_has_cut_the_entry_off_and_then_its_segments_are_used_again()
    {
        var disk = new SimulatedDisk(1);
        var store = new InlineLogStore(disk, Settings, Options);
        var idle = await store.OpenAsync(new RaftGroupId("idle", 0), default);
        var busy = await store.OpenAsync(new RaftGroupId("busy", 0), default);
        await DiskFailureTests.Write(store, idle, 1, new byte[100]);
        var damaged = disk
            .Files.Where(path => path.EndsWith(".wal", StringComparison.Ordinal))
            .Order(StringComparer.Ordinal)
            .First();
        using (var file = disk.Open(damaged, readOnly: false))
        {
            file.Write(SegmentHeader.Size, new byte[4096]);
        }

        await WriteAsync(from: 1, to: 100);
        Assert.Equal(idle.Group, Assert.Single(store.GetStatus().DamagedGroups));
        Assert.True(OnDisk() > 10 * Options.SegmentBytes, $"{OnDisk()} bytes on disk");

        var batch = new WriteBatch();
        batch.CompactTo(idle, new EntryId(1, 1));
        await store.WriteAsync(batch);
        await WriteAsync(from: 101, to: 120);
        Assert.Empty(store.GetStatus().DamagedGroups);
        Assert.InRange(OnDisk(), 1, 5 * Options.SegmentBytes);

        async Task WriteAsync(long from, long to)
        {
            for (var index = from; index <= to; index++)
            {
                await DiskFailureTests.Write(store, busy, index, new byte[10_000]);
                var cut = new WriteBatch();
                cut.CompactTo(busy, new EntryId(1, index));
                await store.WriteAsync(cut);
            }
        }

        long OnDisk() => disk.Files.Sum(path => (long)disk[path].Length);
    }
}

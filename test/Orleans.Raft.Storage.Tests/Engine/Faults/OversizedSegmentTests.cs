using Orleans.Configuration;
using Orleans.Raft.Storage.Engine;
using Xunit;

namespace Orleans.Raft.Storage.Tests.Faults;

/// <summary>A directory whose active and ready segments were sized for a larger volume.</summary>
[Trait("Verdict", "Final")]
public sealed class OversizedSegmentTests
{
    private const int Written = 3;
    private static readonly LogStoreSettings Settings = new("/disk", "service", "silo-1");
    private static readonly RaftEngineOptions Large = new() { SegmentBytes = 1 << 20, CacheBytes = 0 };
    private static readonly RaftEngineOptions Small = new() { SegmentBytes = 64 << 10, CacheBytes = 0 };
    private static readonly RaftGroupId Group = new("g", 0);

    [Fact]
    public async Task The_opening_gives_the_space_of_the_ready_one_back()
    {
        var disk = await WriteAsync();
        await using var store = new InlineLogStore(disk, Settings, Small);

        Assert.Single(disk.Files, path => disk[path].Length > Small.SegmentBytes);
        Assert.Equal(Written, (await store.OpenAsync(Group, default)).Reader.LastIndex);
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task A_power_cut_at_any_step_of_that_opening_loses_nothing(bool hasTornBatch)
    {
        var disk = await WriteAsync();
        if (hasTornBatch)
        {
            // Too large for the rest of the active segment.
            var writer = new InlineLogStore(disk, Settings, Large);
            var log = await writer.OpenAsync(Group, default);
            await DiskFailureTests.Write(writer, log, Written + 1, new byte[Large.SegmentBytes - 15_000]);
            writer.Abandon();
            disk.Kill();
            disk["/disk/log/0000000000000002.wal"][50_000] ^= 1;
        }

        var acknowledged = Written;
        for (var cut = 1; acknowledged < Written + 3; cut++)
        {
            var fork = disk.Fork(cut);
            (fork.CutAt, acknowledged) = (fork.Operations + cut, Written);
            try
            {
                var store = new InlineLogStore(fork, Settings, Small);
                var log = await store.OpenAsync(Group, default);
                for (; acknowledged < Written + 3; acknowledged++)
                {
                    await DiskFailureTests.Write(store, log, acknowledged + 1, new byte[500]);
                }
            }
            catch (IOException)
            {
                // The power is cut.
            }

            fork.PowerCut();
            var found = (await new InlineLogStore(fork, Settings, Small).OpenAsync(Group, default)).Reader;
            Assert.InRange(found.LastIndex, acknowledged, acknowledged + 1);
            Assert.Equal(found.LastIndex, Conformance.LogText.Read(found).Count());
        }
    }

    private static async Task<SimulatedDisk> WriteAsync()
    {
        var disk = new SimulatedDisk(1);
        await using (var store = WalLogStore.Open(disk, Settings, Large, TimeProvider.System))
        {
            var log = await store.OpenAsync(Group, default);
            for (var index = 1; index <= Written; index++)
            {
                await DiskFailureTests.Write(store, log, index, new byte[5000]);
            }

            await Until.TrueAsync(() => store.GetStatus().TotalBytes == 2 * Large.SegmentBytes, "a segment is ready");
        }

        return disk;
    }
}

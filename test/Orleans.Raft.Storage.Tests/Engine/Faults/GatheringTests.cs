using Orleans.Configuration;
using Orleans.Raft.Core;
using Orleans.Raft.Storage.Engine;
using Xunit;

namespace Orleans.Raft.Storage.Tests.Faults;

/// <summary>The log takes writes into a sync batch while it plans those that came first.</summary>
public sealed class GatheringTests
{
    private const int Writers = 256;
    private const int Rounds = 100;
    private static readonly LogStoreSettings Settings = new("/disk", "service", "silo-1");

    // Segments end often, and a batch may fill a quarter of one.
    private static readonly RaftEngineOptions Options = new() { SegmentBytes = 64 << 10, CacheBytes = 0 };

    [Fact]
    public async Task Whoever_comes_while_a_batch_is_planned_finds_room_in_its_segment_or_waits_for_the_next()
    {
        var disk = new SimulatedDisk(1);
        await using (var store = WalLogStore.Open(disk, Settings, Options, TimeProvider.System))
        {
            await Task.WhenAll(
                Enumerable.Range(0, Writers).Select(writer => Task.Run(() => WriteAsync(store, writer)))
            );
        }

        await using var reopened = WalLogStore.Open(disk, Settings, Options, TimeProvider.System);
        for (var writer = 0; writer < Writers; writer++)
        {
            var log = await reopened.OpenAsync(new RaftGroupId("g", writer), default);
            List<Entry> entries = [];
            Assert.True(log.Reader.TryRead(Rounds, Rounds + 1, long.MaxValue, entries));
            Assert.Equal(Payload(writer, Rounds), entries[0].Data.ToArray());
        }
    }

    private static async Task WriteAsync(WalLogStore store, int writer)
    {
        var log = await store.OpenAsync(new RaftGroupId("g", writer), default);
        for (var index = 1; index <= Rounds; index++)
        {
            var batch = new WriteBatch();
            batch.Append(log, [new Entry(1, index, EntryType.EntryNormal, Payload(writer, index))]);
            if (index > 1)
            {
                batch.CompactTo(log, new EntryId(1, index - 1));
            }

            await store.WriteAsync(batch);
        }
    }

    private static byte[] Payload(int writer, int index) =>
        [.. Enumerable.Repeat((byte)(writer + index), 1 + ((writer * 31) + (index * 17)) % 600)];
}

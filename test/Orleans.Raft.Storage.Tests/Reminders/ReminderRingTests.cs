using Orleans.Raft.Storage.Reminders;
using Orleans.Raft.Storage.Rows;
using Orleans.Raft.Storage.Tests.Provider;
using Orleans.Runtime;
using Xunit;

namespace Orleans.Raft.Storage.Tests.Reminders;

public sealed class ReminderRingTests
{
    private readonly FakeRaftGroups _groups = new();

    // A change would make reminders disappear.
    [Theory]
    [InlineData(0, 0x5555_5555u, 0)]
    [InlineData(0, 0x5555_5556u, 1)]
    [InlineData(1, 0x555f_ffffu, 0)]
    [InlineData(1, 0x5560_0000u, 1)]
    public void Of_three_groups_the_second_begins_at_a_third_of_the_ring_or_at_the_next_slot(
        int rule,
        uint hash,
        int group
    ) => Assert.Equal(group, Array.IndexOf(Groups(3), Ring(rule, 3).GroupOf(hash)));

    [Theory]
    [InlineData(0)]
    [InlineData(1)]
    public void The_groups_of_a_range_are_those_of_its_hashes(int rule)
    {
        var random = new Random(20261223);
        for (var i = 0; i < 20_000; i++)
        {
            var ring = Ring(rule, random.Next(1, 20));
            var (begin, end) = ((uint)random.NextInt64(1L << 32), (uint)random.NextInt64(1L << 32));
            var length = unchecked(end - begin);
            var within = unchecked(begin + 1 + (uint)random.NextInt64(length));
            var part = Assert.Single(ring.PartsOf(begin, end), part => part.Group == ring.GroupOf(within));

            // Just so many of its ranges have the hash as keys do: one.
            byte[] key = [.. RowKey.AfterHash(within - 1), 0];
            Assert.Single(part.Ranges, range => IsIn(key, range));
        }
    }

    [Fact]
    public void The_slots_of_a_range_of_keys_are_those_of_its_hashes()
    {
        Assert.Equal(new SlotRange(0, 4095), KeyRange.Of(0, 0)[0].Slots);
        Assert.Equal(new SlotRange(1, 2), KeyRange.OfHashes(0x0010_0000, 0x002f_ffff).Slots);
        Assert.Equal(new SlotRange(4095, 4095), KeyRange.OfHashes(uint.MaxValue, uint.MaxValue).Slots);
        Assert.Null(KeyRange.Of(uint.MaxValue, 7)[1].Slots);
        var random = new Random(20261223);
        for (var i = 0; i < 1000; i++)
        {
            var grain = GrainId.Create("cart", $"{random.Next()}");
            var slot = (ushort)(grain.GetUniformHashCode() >> RowKey.SlotShift);
            Assert.Equal(new SlotRange(slot, slot), KeyRange.OfPrefix(ReminderKey.OfGrain(grain)).Slots);
            Assert.Equal(new SlotRange(slot, slot), KeyRange.OfKey(ReminderKey.Create(grain, "r")).Slots);
            Assert.True(RowKey.TryGetSlot(ReminderKey.Create(grain, "r"), out var found));
            Assert.Equal(slot, found);
        }
    }

    private static bool IsIn(byte[] key, in KeyRange range) =>
        key.AsSpan().SequenceCompareTo(range.From.Span) >= 0 && key.AsSpan().SequenceCompareTo(range.To.Span) < 0;

    private HashRing Ring(int rule, int count) => new(new GroupFamily(_groups, "r", Groups(count), (SlotRule)rule));

    private IRaftGroup[] Groups(int count) =>
        [.. Enumerable.Range(0, count).Select(index => _groups.GetGroup("r", index))];
}

using System.Reflection;
using System.Runtime.CompilerServices;
using Orleans.Raft.Storage.Provider;
using Orleans.Raft.Storage.Reminders;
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
            byte[] key = [.. ReminderKey.AfterHash(within - 1), 0];
            Assert.Single(part.Ranges, range => IsIn(key, range));
        }
    }

    [Fact]
    public void No_hash_is_left_out_where_slots_move_while_the_parts_are_made()
    {
        var (first, second) = (Groups(1)[0], DispatchProxy.Create<IRaftGroup, WatchedGroup>());
        var ring = new ReminderRing(new GroupFamily([first, second], (SlotRule)1));
        ((WatchedGroup)second).OnLookUp = () => Array.Fill(OwnersOf(ring)!, first);
        var slots = ring.PartsOf(0, 0).SelectMany(part => part.Ranges).Select(range => range.Slots!.Value);
        Assert.Equal(GrainSlot.Count, slots.Sum(range => range.Last - range.First + 1));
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
            var slot = (ushort)(grain.GetUniformHashCode() >> ReminderRing.SlotShift);
            Assert.Equal(new SlotRange(slot, slot), KeyRange.Of(grain)[0].Slots);
            Assert.Equal(new SlotRange(slot, slot), KeyRange.Of(ReminderKey.Create(grain, "r"))[0].Slots);
            Assert.True(ReminderKey.TryGetSlot(ReminderKey.Create(grain, "r"), out var found));
            Assert.Equal(slot, found);
        }
    }

    [UnsafeAccessor(UnsafeAccessorKind.Field, Name = "_owners")]
    private static extern ref IRaftGroup[]? OwnersOf(ReminderRing ring);

    private static bool IsIn(byte[] key, in KeyRange range) =>
        key.AsSpan().SequenceCompareTo(range.From.Span) >= 0 && key.AsSpan().SequenceCompareTo(range.To.Span) < 0;

    private ReminderRing Ring(int rule, int count) => new(new GroupFamily(Groups(count), (SlotRule)rule));

    private IRaftGroup[] Groups(int count) =>
        [.. Enumerable.Range(0, count).Select(index => _groups.GetGroup("r", index))];

    /// <summary>A group that runs an action when a dictionary looks for it.</summary>
    public class WatchedGroup : DispatchProxy
    {
        public Action? OnLookUp { get; set; }

        public override int GetHashCode()
        {
            OnLookUp?.Invoke();
            return 0;
        }

        protected override object? Invoke(MethodInfo? targetMethod, object?[]? args) => null;
    }
}

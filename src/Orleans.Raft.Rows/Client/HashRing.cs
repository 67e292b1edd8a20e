namespace Orleans.Raft.Storage.Rows;

/// <summary>One group's part of a range of the ring.</summary>
/// <param name="Group">The group.</param>
/// <param name="Ranges">Keys to ask it for, in ascending order.</param>
internal readonly record struct HashRingPart(IRaftGroup Group, KeyRange[] Ranges);

/// <summary>
/// Maps hashes to groups. When the family is created each group gets an equal, contiguous part of the ring, so a silo's
/// share of the ring lies in few groups. In families that have slots, the parts begin at slot boundaries,
/// and each group's own state says which slots it currently owns.
/// </summary>
internal sealed class HashRing(GroupFamily family)
{
    private readonly IRaftGroup[] _groups = family.Groups;

    /// <summary>The last known owner of each slot. In families without slots it only lists the groups.</summary>
    public SlotOwners Owners { get; } = new(family);

    /// <summary>The group of a hash.</summary>
    public IRaftGroup GroupOf(uint hash) =>
        family.HasSlotsOfRing ? Owners[hash >> RowKey.SlotShift] : _groups[IndexOf(hash)];

    /// <summary>The groups that have hashes of a range, see <see cref="KeyRange.Of(uint, uint)"/>.</summary>
    public IReadOnlyList<HashRingPart> PartsOf(uint begin, uint end)
    {
        if (!family.HasSlotsOfRing)
        {
            var ranges = KeyRange.Of(begin, end);
            return [.. GroupsOf(begin, end).Select(group => new HashRingPart(group, ranges))];
        }

        // A group refuses what it does not own, so each is asked for its own slots only.
        var owners = Owners.Current;
        var parts = new Dictionary<IRaftGroup, List<KeyRange>>();
        foreach (var (first, last) in Straight(begin, end))
        {
            var from = first;
            for (var slot = first >> RowKey.SlotShift; slot <= last >> RowKey.SlotShift; slot++)
            {
                var owner = owners[(int)slot];
                var isLast = slot == last >> RowKey.SlotShift;
                if (!isLast && owner == owners[(int)slot + 1])
                {
                    continue;
                }

                var to = isLast ? last : ((slot + 1) << RowKey.SlotShift) - 1;
                var ranges = parts.TryGetValue(owner, out var known) ? known : parts[owner] = [];
                ranges.Add(KeyRange.OfHashes(from, to));
                from = unchecked(to + 1);
            }
        }

        return [.. parts.Select(part => new HashRingPart(part.Key, [.. part.Value]))];
    }

    private int IndexOf(uint hash) => (int)(((ulong)hash * (ulong)_groups.Length) >> 32);

    private IEnumerable<IRaftGroup> GroupsOf(uint begin, uint end)
    {
        var first = IndexOf(begin == uint.MaxValue ? begin : begin + 1);
        var last = IndexOf(end);
        return _groups.Where(
            (_, group) => begin < end ? group >= first && group <= last : group >= first || group <= last
        );
    }

    // Splits a range of the ring at hash 0 into ranges that don't wrap, with both ends included.
    private static IEnumerable<(uint First, uint Last)> Straight(uint begin, uint end)
    {
        if (begin == end)
        {
            return [(0, uint.MaxValue)];
        }

        if (begin < end)
        {
            return [(begin + 1, end)];
        }

        if (begin == uint.MaxValue)
        {
            return [(0, end)];
        }

        return [(0, end), (begin + 1, uint.MaxValue)];
    }
}

using Orleans.Raft.Storage.Provider;

namespace Orleans.Raft.Storage.Reminders;

/// <summary>One group's part of a range of the ring.</summary>
/// <param name="Group">The group.</param>
/// <param name="Ranges">Keys to ask it for, in ascending order.</param>
internal readonly record struct RingPart(IRaftGroup Group, KeyRange[] Ranges);

/// <summary>
/// Maps hashes to groups. When the family is created each group gets an equal, contiguous part of the ring, so a silo's
/// share of the ring lies in few groups. In families that place reminders by slots, the parts begin at slot boundaries,
/// and each group's own state says which slots it currently owns.
/// </summary>
internal sealed class ReminderRing(GroupFamily family)
{
    /// <summary>A slot is the highest 12 bits of a hash.</summary>
    public const int SlotShift = 20;

    private const int Parallelism = 16;

    private readonly IRaftGroup[] _groups = family.Groups;

    // The last known owner of each slot; null in families without slots.
    private readonly IRaftGroup[]? _owners = family.HasSlotsOfRing ? family.FirstOwners() : null;

    /// <summary>All groups.</summary>
    public IRaftGroup[] Groups => _groups;

    /// <summary>The group of a hash.</summary>
    public IRaftGroup GroupOf(uint hash) => _owners?[hash >> SlotShift] ?? _groups[IndexOf(hash)];

    /// <summary>The groups that have hashes of a range, see <see cref="KeyRange.Of(uint, uint)"/>.</summary>
    public IReadOnlyList<RingPart> PartsOf(uint begin, uint end)
    {
        if (_owners is null)
        {
            var ranges = KeyRange.Of(begin, end);
            return [.. GroupsOf(begin, end).Select(group => new RingPart(group, ranges))];
        }

        // A group refuses what it does not own, so each is asked for its own slots only.
        var parts = new Dictionary<IRaftGroup, List<KeyRange>>();
        foreach (var (first, last) in Straight(begin, end))
        {
            var from = first;
            for (var slot = first >> SlotShift; slot <= last >> SlotShift; slot++)
            {
                // Read once: FindOwnersAsync may change it meanwhile.
                var owner = _owners[slot];
                var isLast = slot == last >> SlotShift;
                if (!isLast && owner == _owners[slot + 1])
                {
                    continue;
                }

                var to = isLast ? last : ((slot + 1) << SlotShift) - 1;
                var ranges = parts.TryGetValue(owner, out var known) ? known : parts[owner] = [];
                ranges.Add(KeyRange.OfHashes(from, to));
                from = unchecked(to + 1);
            }
        }

        return [.. parts.Select(part => new RingPart(part.Key, [.. part.Value]))];
    }

    /// <summary>Asks all groups which slots they own by now.</summary>
    /// <exception cref="RaftException">One of them did not answer.</exception>
    public Task FindOwnersAsync(CancellationToken cancellationToken) =>
        Parallel.ForEachAsync(
            _groups,
            new ParallelOptions { MaxDegreeOfParallelism = Parallelism, CancellationToken = cancellationToken },
            async (group, stopping) =>
            {
                var facts = await RangeReading.ReadFactsAsync(group, stopping);
                foreach (var (first, last) in facts.Slots)
                {
                    _owners.AsSpan(first, last - first + 1).Fill(group);
                }
            }
        );

    private int IndexOf(uint hash) => (int)(((ulong)hash * (ulong)_groups.Length) >> 32);

    private IEnumerable<IRaftGroup> GroupsOf(uint begin, uint end)
    {
        var (first, last) = (IndexOf(begin == uint.MaxValue ? begin : begin + 1), IndexOf(end));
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

        return begin < end ? [(begin + 1, end)]
            : begin == uint.MaxValue ? [(0, end)]
            : [(0, end), (begin + 1, uint.MaxValue)];
    }
}

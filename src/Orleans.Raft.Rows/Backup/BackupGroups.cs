using Google.Protobuf;
using Orleans.Raft.Replication;
using Orleans.Raft.Storage.Rows;
using Orleans.Raft.Wire;

namespace Orleans.Raft.Storage.Backup;

/// <summary>
/// The groups of a backup, while splits may add some. A moment counts only if the marked groups own all slots at it
/// (docs/safety/splits.md#split-listings). No slot ever has two owners, so counting them is enough.
/// </summary>
internal sealed class BackupGroups(BackupContext silo)
{
    /// <summary>The groups that own slots now, family by family.</summary>
    /// <exception cref="RaftException">A family is not there, or a group that is being split does not answer.</exception>
    public async Task<RaftGroupId[]> ListAsync(CancellationToken cancellationToken)
    {
        var groups = new List<RaftGroupId>();
        foreach (var name in silo.Families.Select(static family => family.Name))
        {
            var family = await silo.Groups.FindFamilyAsync(name, cancellationToken);
            var indexes = Enumerable.Range(0, family.Count).ToList();

            // A new group that owns nothing yet need not have a leader.
            foreach (var (split, target) in family.Unfinished)
            {
                var source = silo.Groups.GetGroup(name, split.Source);
                var status = await source.ReadAsync(SplitCodec.Status, RaftReadOptions.Linearizable, cancellationToken);
                if (SplitCodec.TryRead(SplitAnswer.Parser, status)?.Owns(split.Slots.First) is true)
                {
                    indexes.Remove(target);
                }
            }

            groups.AddRange(indexes.Select(index => new RaftGroupId(name, index)));
        }

        return [.. groups];
    }

    /// <summary>Why the views of a barrier entry don't have all rows; null if they do.</summary>
    /// <exception cref="RaftException">A view is gone.</exception>
    public async Task<string?> WhyIncompleteAsync(
        RaftGroupId[] groups,
        Guid barrierId,
        CancellationToken cancellationToken
    )
    {
        var query = SplitCodec.Encode(new SplitQuery { View = ByteString.CopyFrom(barrierId.ToByteArray()) });
        foreach (var marked in groups.Where(id => silo.Host.HasSlots(id.Name)).GroupBy(static id => id.Name))
        {
            var first = (await silo.Groups.FindFamilyAsync(marked.Key, cancellationToken)).Groups;
            var slots = 0;
            await Parallel.ForEachAsync(marked, cancellationToken, async (id, stopping) =>
            {
                // The state machine of a provider with a backing storage knows no splits.
                var status = SplitCodec.TryRead(
                    SplitAnswer.Parser,
                    await Open(id, barrierId).ReadAsync(query, stopping)
                );
                Interlocked.Add(ref slots, status?.Count ?? SlotMap.SlotsOf(id.Index, first).Count);
            });
            if (slots != SlotMap.Count)
            {
                return $"a group of {marked.Key} was being split at that moment";
            }
        }

        return null;
    }

    /// <summary>Reads a group's view at a barrier entry.</summary>
    public BarrierView Open(
        RaftGroupId id,
        Guid barrierId,
        uint? since = null,
        bool isElsewhere = false,
        int slots = 1,
        DateTimeOffset? moment = null
    ) =>
        new(silo.Groups.Get(id), barrierId, silo.Time)
        {
            Since = since,
            IsElsewhere = isElsewhere,
            Slots = slots,
            Moment = moment,
        };
}

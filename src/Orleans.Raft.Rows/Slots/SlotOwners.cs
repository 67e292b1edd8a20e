using System.Collections.Immutable;
using Orleans.Raft.Hosting;
using Orleans.Raft.Wire;

namespace Orleans.Raft.Storage.Rows;

/// <summary>
/// Which group owns each slot, as far as this silo knows (docs/safety/liveness.md#finding-groups). Only the groups
/// know it for certain, and a group refuses a slot that it does not own. The catalog's splits say where such a slot has
/// gone. It is sent there once the split is done, or the new group has said that it has taken over.
/// </summary>
internal sealed class SlotOwners(GroupFamily family)
{
    // How often a caller asks the new group before it tries the source again.
    private const int MaxProbes = 8;

    private readonly Lock _gate = new();
    private volatile Map _map = Build(family, null, []);

    /// <summary>The family.</summary>
    public GroupFamily Family => family;

    /// <summary>The last known owner of each slot. The list never changes.</summary>
    public IReadOnlyList<IRaftGroup> Current => Refresh().Owners;

    /// <summary>The last known owner of a slot.</summary>
    public IRaftGroup this[uint slot] => Refresh().Owners[slot];

    /// <summary>The last known owners of some slots, in order.</summary>
    public List<(IRaftGroup Group, SlotRange Slots)> PartsOf(SlotRange slots)
    {
        var map = Refresh();
        var parts = new List<(IRaftGroup, SlotRange)>();
        for (int first = slots.First; first <= slots.Last; first = map.Ends[first] + 1)
        {
            parts.Add((map.Owners[first], SlotRange.Of(first, Math.Min(map.Ends[first], slots.Last))));
        }

        return parts;
    }

    /// <summary>Begins an operation's wait for owners, which is over after the family's request timeout.</summary>
    public SlotOwnerWait BeginWait() => new(family.Catalog, family.Name);

    /// <summary>Called after a group has refused slots. Returns when it is worth asking their last known owner.</summary>
    /// <param name="refusing">The group.</param>
    /// <param name="slot">The slot; null if the operation has several.</param>
    /// <param name="wait">The operation's wait.</param>
    /// <param name="cancellationToken">Ends the wait.</param>
    /// <exception cref="RaftException">No owner was found in time. Nothing was done.</exception>
    public async Task FollowAsync(
        RaftGroupId refusing,
        int? slot,
        SlotOwnerWait wait,
        CancellationToken cancellationToken
    )
    {
        for (var probes = 0; probes < MaxProbes; probes++)
        {
            var map = Refresh();
            if (slot is { } moved && map.Owners[moved].Id != refusing)
            {
                return;
            }

            var (split, target) = map.Splitting.FirstOrDefault(one =>
                one.Split.Source == refusing.Index && (slot is null || one.Split.Slots.Contains(slot.Value))
            );
            if (split is not null && await HasTakenOverAsync(family.GroupAt(target), cancellationToken))
            {
                Refresh(target);
                return;
            }

            await wait.PauseAsync(refusing, slot, cancellationToken);
            if (split is null || slot is null)
            {
                return;
            }
        }
    }

    /// <summary>The group whose slots begin at a slot, before which another group's answer has ended.</summary>
    /// <exception cref="RaftException">It has not taken over in time.</exception>
    public async ValueTask<IRaftGroup> FindFirstAsync(int slot, CancellationToken cancellationToken)
    {
        SlotOwnerWait? wait = null;
        var owners = Refresh().Owners;
        while (slot > 0 && owners[slot] == owners[slot - 1])
        {
            await FollowAsync(owners[slot].Id, slot, wait ??= BeginWait(), cancellationToken);
            owners = Refresh().Owners;
        }

        return this[(uint)slot];
    }

    private static async Task<bool> HasTakenOverAsync(IRaftGroup group, CancellationToken cancellationToken)
    {
        var status = await group.ReadAsync(SplitCodec.Status, RaftReadOptions.Linearizable, cancellationToken);
        return SplitCodec.TryRead(SplitAnswer.Parser, status) is { IsPending: false };
    }

    private Map Refresh(int? taken = null)
    {
        var map = _map;
        var known = family.Catalog.Find(family.Name);
        if (taken is null && (known is null || ReferenceEquals(known, map.Seen)))
        {
            return map;
        }

        lock (_gate)
        {
            // A silo that renews its data directory knows an older catalog for a while.
            map = _map;
            var latest = known is null ? map.Latest : map.Latest?.OrLater(known) ?? known;
            return _map = Build(family, latest, taken is { } target ? map.Taken.Add(target) : map.Taken) with
            {
                Seen = known,
            };
        }
    }

    private static Map Build(GroupFamily family, CatalogFamily? latest, ImmutableHashSet<int> taken)
    {
        var owners = new IRaftGroup[SlotMap.Count];
        for (var index = 0; index < (latest?.Count ?? family.Groups.Length); index++)
        {
            var split = latest?.OriginOf(index);
            if (split is null || split.IsDone || taken.Contains(index))
            {
                var slots = split?.Slots ?? SlotMap.SlotsOf(index, family.Groups.Length);
                owners.AsSpan(slots.First, slots.Count).Fill(family.GroupAt(index));
            }
        }

        return new Map(owners, latest, taken, [.. latest?.Unfinished.Where(one => !taken.Contains(one.Target)) ?? []]);
    }

    /// <summary>What is known at one moment.</summary>
    /// <param name="Owners">The owner of each slot.</param>
    /// <param name="Latest">The family with the most splits.</param>
    /// <param name="Taken">New groups that have said that they own their slots.</param>
    /// <param name="Splitting">The splits whose slots are still sent to the source.</param>
    private sealed record Map(
        IRaftGroup[] Owners,
        CatalogFamily? Latest,
        ImmutableHashSet<int> Taken,
        (GroupSplit Split, int Target)[] Splitting
    )
    {
        /// <summary>The family as the silo had it when this was made.</summary>
        public CatalogFamily? Seen { get; init; }

        /// <summary>For each slot, the last one up to which its owner has all slots.</summary>
        public ushort[] Ends { get; } = EndsOf(Owners);

        private static ushort[] EndsOf(IRaftGroup[] owners)
        {
            var ends = new ushort[owners.Length];
            for (var slot = owners.Length - 1; slot >= 0; slot--)
            {
                ends[slot] =
                    slot + 1 < owners.Length && owners[slot] == owners[slot + 1] ? ends[slot + 1] : (ushort)slot;
            }

            return ends;
        }
    }
}

/// <summary>One operation's wait for slots that are between two owners.</summary>
internal sealed class SlotOwnerWait(IFamilyCatalog catalog, string family)
{
    private static readonly Backoff Pauses = new(TimeSpan.FromMilliseconds(2), TimeSpan.FromMilliseconds(32));

    private readonly Deadline _deadline = Deadline.After(
        catalog.BudgetOf(family).Timeout,
        catalog.BudgetOf(family).Time
    );
    private int _pauses;

    /// <summary>Waits a little longer than the last time.</summary>
    /// <exception cref="RaftUnavailableException">The time is up.</exception>
    public async Task PauseAsync(RaftGroupId refusing, int? slot, CancellationToken cancellationToken)
    {
        if (!await _deadline.TryPauseAsync(Pauses.After(_pauses++), cancellationToken))
        {
            var timeout = catalog.BudgetOf(family).Timeout;
            var error =
                $"Group {refusing} does not own {(slot is null ? "some of the slots" : $"slot {slot}")}, and no other "
                + $"group has taken over within {timeout}. Nothing was done. A split may be held up: "
                + "'orleans-raft autopilot plan' shows why.";
            catalog.OnFailed(family, timeout, error);
            throw new RaftUnavailableException(error);
        }
    }
}

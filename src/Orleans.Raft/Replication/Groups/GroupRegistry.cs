using System.Collections.Concurrent;
using System.Diagnostics.CodeAnalysis;

namespace Orleans.Raft.Replication;

/// <summary>
/// The groups that a silo knows, with or without a replica of its own. Spreads them over the slots of the tick
/// interval, and lets callers wait for a group that is not there yet.
/// </summary>
internal sealed class GroupRegistry
{
    // Groups that may tick at the same moment before they are spread.
    private const int SharedSlot = 64;

    private readonly ConcurrentDictionary<RaftGroupId, GroupRuntime> _groups = new();

    // The groups that have had a replica here. In a large cluster they are few of all, and each tick goes through them.
    private readonly ConcurrentDictionary<RaftGroupId, GroupRuntime> _held = new();
    private readonly TimeProvider _time;
    private readonly IGroupErrors _errors;
    private readonly TickSlot[] _slots;
    private readonly Lock _gate = new();
    private TaskCompletionSource _grown = new(TaskCreationOptions.RunContinuationsAsynchronously);

    /// <summary>Creates an empty registry.</summary>
    /// <param name="time">Measures how long callers wait.</param>
    /// <param name="errors">Makes the error for callers that have waited too long.</param>
    public GroupRegistry(TimeProvider time, IGroupErrors errors)
    {
        _time = time;
        _errors = errors;
        _slots = [.. Enumerable.Range(0, RaftTicker.Slots).Select(_ => new TickSlot(() => TicksNeeded?.Invoke()))];
    }

    /// <summary>Raised on any thread when a group begins to need ticks.</summary>
    public event Action? TicksNeeded;

    /// <summary>All groups.</summary>
    public IEnumerable<GroupRuntime> All => _groups.Select(static group => group.Value);

    /// <summary>The replicas of this silo.</summary>
    public IEnumerable<Replica> Replicas => _held.Select(static group => group.Value.Replica).OfType<Replica>();

    /// <summary>The silos of the groups of which this silo has a replica; names repeat.</summary>
    public IEnumerable<string> Neighbors =>
        from pair in _held
        where pair.Value.Replica is not null
        from member in pair.Value.Descriptor.Members
        select member.Silo;

    /// <summary>How many groups there are.</summary>
    public int Count => _groups.Count;

    /// <summary>True while a group outside the first slot needs ticks.</summary>
    public bool IsSpread => Array.FindIndex(_slots, 1, static slot => slot.TickedCount > 0) > 0;

    /// <summary>True while no group needs ticks.</summary>
    public bool IsIdle => Array.TrueForAll(_slots, static slot => slot.TickedCount == 0);

    /// <summary>Finds a group.</summary>
    public bool TryFind(RaftGroupId id, [NotNullWhen(true)] out GroupRuntime? group) =>
        _groups.TryGetValue(id, out group);

    /// <summary>The silo's replica of a group; null where it holds none or does not know the group.</summary>
    public Replica? ReplicaOf(RaftGroupId id) => TryFind(id, out var group) ? group.Replica : null;

    /// <summary>Adds groups, those that are there already excepted, and wakes the callers that wait for one.</summary>
    public void Add(IEnumerable<GroupRuntime> groups)
    {
        Action<GroupRuntime> hold = group => _held.TryAdd(group.Descriptor.Id, group);
        lock (_gate)
        {
            foreach (var group in groups)
            {
                if (_groups.TryAdd(group.Descriptor.Id, group))
                {
                    SlotForNext().Add(group);
                    group.ReplicaSet = hold;
                    if (group.Replica is not null)
                    {
                        hold(group);
                    }
                }
            }
        }

        WakeCallers();
    }

    /// <summary>Lets the callers in <see cref="WaitAsync"/> search again.</summary>
    public void WakeCallers() =>
        Interlocked
            .Exchange(ref _grown, new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously))
            .TrySetResult();

    /// <summary>Forgets groups that were dropped. They have no replicas, so their slots stop ticking them.</summary>
    public void Remove(IEnumerable<RaftGroupId> ids)
    {
        foreach (var id in ids)
        {
            _groups.TryRemove(id, out _);
            _held.TryRemove(id, out _);
        }
    }

    /// <summary>Waits until something can be found that comes with new groups.</summary>
    /// <param name="find">Looks for it, at once and after each <see cref="Add"/>; null while it is not there. What it
    /// throws ends the wait.</param>
    /// <param name="budget">How long to wait.</param>
    /// <param name="grace">Says after that time how much longer to wait.</param>
    /// <param name="describe">What is waited for and why it is not there, for the error.</param>
    /// <param name="cancellationToken">Ends the wait.</param>
    public async Task<T> WaitAsync<T>(
        Func<T?> find,
        TimeSpan budget,
        Func<TimeSpan> grace,
        Func<string> describe,
        CancellationToken cancellationToken
    )
        where T : class
    {
        var deadline = Deadline.After(budget, _time);
        var hasGrace = false;
        while (true)
        {
            // Read before the search, so that a group that is added afterwards is not missed.
            var grown = Volatile.Read(ref _grown).Task;
            if (find() is { } found)
            {
                return found;
            }

            try
            {
                await grown.WaitAsync(deadline.Left, _time, cancellationToken);
            }
            catch (TimeoutException)
            {
                // A timer runs before other work, so the search is repeated even if there is no grace.
                (deadline, hasGrace) = hasGrace
                    ? throw _errors.Unavailable(describe())
                    : (Deadline.After(grace(), _time), true);
            }
        }
    }

    /// <summary>One tick of the groups in a slot. Called by the ticker only.</summary>
    public void Tick(int slot) => _slots[slot].Tick();

    // Heartbeats of groups that tick together leave together, one message for each silo. Only where that would be much
    // work at once the groups are spread.
    private TickSlot SlotForNext() =>
        Array.Find(_slots, static slot => slot.MemberCount < SharedSlot)
        ?? _slots.MinBy(static slot => slot.MemberCount)!;
}

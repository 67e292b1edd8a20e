using System.Collections.Immutable;
using Orleans.Raft.Core;
using Orleans.Raft.Wire;

namespace Orleans.Raft.Replication;

/// <summary>One group in one silo: what is known of it, its client, and its replica where the silo holds one.</summary>
internal sealed class GroupRuntime : IGroupRoutes
{
    /// <summary>
    /// Entries that a replica may be behind and still count as caught up: what a busy group has under way at any
    /// moment. A read on it waits until they are applied.
    /// </summary>
    public const long ReadyLag = 1_000;

    private readonly IFrameSender _outlet;
    private readonly ReplicaIncarnation _incarnation;
    private readonly string _silo;
    private volatile GroupDescriptor _descriptor;
    private volatile Replica? _replica;

    // The flag is 1 while the slot ticks the group. NeedTicks sets it; Tick clears it and then checks once more.
    private volatile TickSlot? _slot;
    private int _isTicked;

    public GroupRuntime(
        GroupDescriptor descriptor,
        GroupClientSettings settings,
        IFrameSender outlet,
        StoreIdentity incarnation,
        IReplicaScheduler scheduler,
        IReplicaClock clock
    )
    {
        _descriptor = descriptor;
        _silo = settings.Silo;
        _outlet = outlet;
        _incarnation = new ReplicaIncarnation(incarnation.StoreId, incarnation.OpenCounter, 0);
        Client = new GroupClient(descriptor.Id, settings, this, scheduler, clock);
    }

    /// <summary>What is known of the group.</summary>
    public GroupDescriptor Descriptor => _descriptor;

    /// <summary>The silo's client of the group.</summary>
    public GroupClient Client { get; }

    /// <summary>Is called just before <see cref="Replica"/> changes.</summary>
    public Action<GroupRuntime>? ReplicaSet { get; set; }

    /// <summary>The silo's replica; null where it holds none.</summary>
    public Replica? Replica
    {
        get => _replica;
        set
        {
            ReplicaSet?.Invoke(this);
            _replica = value;
            NeedTicks();
        }
    }

    /// <summary>The replica's log, as it was opened for it.</summary>
    public GroupLog? Log { get; set; }

    /// <summary>Commands that the replica passes over, or has promised not to apply, as recorded beside its log.</summary>
    public ImmutableArray<SkippedCommand> Skipped { get; set; } = [];

    /// <summary>The replica that is in quarantine, as recorded beside its log; none if there is no such record.</summary>
    public ReplicaId Damaged { get; set; }

    /// <summary>The silo has given up its stores, and knows the group as another object now.</summary>
    public bool IsReplaced { get; set; }

    /// <summary>Until then, reads don't try to do without the replica's loop. Set by any thread.</summary>
    public TimeSpan DirectFrom { get; set; } = TimeSpan.MinValue;

    /// <inheritdoc/>
    public ReplicaId Local => Replica?.Id ?? ReplicaId.None;

    /// <inheritdoc/>
    public bool ReadsLocally => Replica is { } replica && replica.WhyNotReady(ReadyLag) is null;

    /// <inheritdoc/>
    /// <remarks>
    /// If every replica answers reads, all caches compete for the same rows. But the leader needs a round trip of its
    /// own to confirm a read, which between zones takes longer than the disk.
    /// </remarks>
    public bool PrefersLeader => Replica is { ExceedsCache: true } && NetworkDelay.Places == 0;

    /// <inheritdoc/>
    public IReadOnlyList<ReplicaId> Replicas => InOrder(_descriptor);

    /// <inheritdoc/>
    public IReadOnlyList<GroupMember> Members => _descriptor.Members;

    /// <inheritdoc/>
    public NetworkDelay NetworkDelay => _outlet.NetworkDelay;

    /// <summary>The group's replicas have changed.</summary>
    public void Update(GroupDescriptor descriptor)
    {
        if (descriptor.Incarnation == _descriptor.Incarnation)
        {
            _descriptor = descriptor;
        }
        else
        {
            Client.StartOver(() => _descriptor = descriptor);
        }

        Replica?.PostMembers(descriptor.Members);
    }

    /// <inheritdoc/>
    public bool TrySend(ReplicaId replica, ChannelItemKind kind, long request, ReadOnlyMemory<byte> body)
    {
        if (_replica is { } local && local.Id == replica)
        {
            var work = kind == ChannelItemKind.Read ? ReplicaWorkKind.Read : ReplicaWorkKind.Propose;
            local.Post(new ReplicaWork(work, Number: request, Data: body));
            return true;
        }

        var silo = Descriptor.SiloOf(replica);
        if (silo is null)
        {
            return false;
        }

        var addresses = new ChannelItem(
            Descriptor.Id.Name,
            Descriptor.Id.Index,
            Descriptor.Incarnation,
            ReplicaId.None,
            replica,
            _incarnation,
            default
        );
        var content = kind == ChannelItemKind.Read ? ClientCodec.Encode(new QueryMessage(request, body)) : body;
        return _outlet.TrySend(silo, ChannelFrame.Of(addresses, kind, content));
    }

    /// <summary>The group belongs to a slot from now on.</summary>
    public void Join(TickSlot slot)
    {
        _slot = slot;
        NeedTicks();
    }

    /// <inheritdoc/>
    public void NeedTicks()
    {
        // A full fence: the state that needs ticks must be visible to the ticker before this thread reads the flag.
        if (_slot is { } slot && Interlocked.Exchange(ref _isTicked, 1) == 0)
        {
            slot.Wake(this);
        }
    }

    /// <summary>
    /// Time passes. False when nothing here needs the next tick: then <see cref="NeedTicks"/> brings the group back.
    /// Called by the slot only.
    /// </summary>
    public bool Tick()
    {
        if (_replica is { NeedsTicks: true } replica)
        {
            replica.PostTick();
        }

        Client.OnTick();
        if (NeedsTicks)
        {
            return true;
        }

        // Checks again after clearing the flag: a concurrent caller may have seen it set, and relies on the next tick.
        Interlocked.Exchange(ref _isTicked, 0);
        return NeedsTicks && Interlocked.Exchange(ref _isTicked, 1) == 0;
    }

    private bool NeedsTicks => _replica is { NeedsTicks: true } || !Client.IsIdle;

    private ReplicaId[] InOrder(GroupDescriptor descriptor) =>
        [
            .. descriptor
                .Members.OrderBy(member => member.IsLeaving)
                .ThenBy(member => !string.Equals(member.Silo, _silo, StringComparison.Ordinal))
                .Select(member => member.Replica),
        ];
}

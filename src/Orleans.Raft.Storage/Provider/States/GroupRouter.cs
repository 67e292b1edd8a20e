using Orleans.Raft.Hosting;
using Orleans.Raft.Replication;
using Orleans.Raft.Storage.Records;
using Orleans.Raft.Storage.Rows;
using Orleans.Raft.Wire;

namespace Orleans.Raft.Storage.States;

/// <summary>Where a grain state lives.</summary>
/// <param name="Slot">Its slot.</param>
/// <param name="Key">Its key within the group.</param>
/// <param name="Group">The group that owns the slot.</param>
internal readonly record struct StateLocation(ushort Slot, byte[] Key, IRaftGroup Group);

/// <summary>
/// Finds the group of a grain state. The provider's family is read from the catalog once, and is the same on every
/// silo. Each group stores which slots it owns; when a group refuses a slot, the router follows its split.
/// </summary>
internal sealed class GroupRouter(string serviceId, string providerName, IRaftGroupFactory factory)
{
    private readonly IFamilyCatalog _catalog = IFamilyCatalog.Of(factory);
    private volatile Family? _family;

    // Null until the silo is crowded for the first time.
    private ReadThenWriteEstimator? _followed;

    /// <summary>The fences that the groups have told this silo.</summary>
    public PurgeFenceCache Fences { get; } = new();

    /// <summary>Counts the calls of grains; null if nothing does.</summary>
    public HotStateTracker? HotStates { get; init; }

    /// <summary>How writes are packed.</summary>
    public RaftStatePacking Packing { get; init; }

    /// <summary>Compresses a plain write, if that is allowed and worth it. Its operation then has another serializer id.</summary>
    public GrainCommand Pack(in GrainCommand plain) =>
        Packing is RaftStatePacking.None ? plain : Envelope.Compress(plain);

    /// <summary>Tells the result of a state that can't be deserialized.</summary>
    public void OnUnreadable(GrainId grain, string stateName) =>
        _catalog.OnUnreadable(providerName, $"state '{stateName}' of the grain type {grain.Type}", $"{grain.Key}");

    /// <summary>The groups that own the provider's slots.</summary>
    public async ValueTask<SlotOwners> OwnersAsync(CancellationToken cancellationToken) =>
        (_family ?? await AskAsync(cancellationToken)).Owners;

    /// <summary>Locates a state.</summary>
    /// <exception cref="RaftException">The catalog's family was not there in time. Nothing was done with the
    /// state.</exception>
    public async ValueTask<StateLocation> LocateAsync(
        GrainId grainId,
        string stateName,
        CancellationToken cancellationToken
    )
    {
        var key = RecordKey.Create(grainId, stateName);
        var family = _family ?? await AskAsync(cancellationToken);
        var slot = GrainSlot.Of(family.Rule, serviceId, providerName, grainId, stateName);
        return new StateLocation(slot, key, family.Owners[slot]);
    }

    /// <summary>The slot of a state.</summary>
    public ushort SlotOf(SlotOwners owners, GrainId grainId, string stateName) =>
        GrainSlot.Of(owners.Family.Rule, serviceId, providerName, grainId, stateName);

    /// <summary>Records a grain's request. Returns a failed task if it would be rejected for overload; else null.</summary>
    public Task? RejectEarly(GrainId grainId, string stateName, bool isRead)
    {
        HotStates?.Record(new(providerName, grainId, stateName), isRead);
        if (!isRead)
        {
            _followed?.OnWrite(grainId);
        }

        if (_family is not { } family || !_catalog.IsCrowded || grainId.IsDefault || stateName is null)
        {
            return null;
        }

        var followed = _followed ??= new ReadThenWriteEstimator();
        var kind = RequestKind.Write;
        if (isRead)
        {
            kind = followed.AreMost ? RequestKind.ReadBeforeWrite : RequestKind.Read;
        }

        var group = family.Owners[GrainSlot.Of(family.Rule, serviceId, providerName, grainId, stateName)];
        return _catalog.Reject(group, kind) is { } busy ? Task.FromException(busy) : null;
    }

    /// <summary>Records that a grain has got its state.</summary>
    public void OnRead(GrainId grainId) => _followed?.OnRead(grainId);

    /// <summary>Reads a record, from the group that owns its slot by now.</summary>
    /// <exception cref="RaftException">No group owns the slot, or the answer has an unexpected result.</exception>
    public async ValueTask<GrainRecord?> ReadAsync(
        StateLocation location,
        RaftReadOptions options,
        CancellationToken cancellationToken
    )
    {
        var query = GrainQuery.Get(location.Slot, groups: 0, location.Key).Encode();
        for (SlotOwnerWait? wait = null; ; )
        {
            var bytes = await location.Group.ReadAsync(query, options, cancellationToken);
            var answer = GrainAnswer.Decode(location.Group.Id, bytes);
            if (answer.Result is GrainResult.Read)
            {
                return answer.Record;
            }

            // The local replica may be behind a split.
            options = RaftReadOptions.Linearizable;
            (location, wait) = await FollowAsync(location, answer.Result, wait, cancellationToken);
        }
    }

    /// <summary>The command that gives a record a new version and the same content. An absent one becomes a placeholder.</summary>
    public static GrainCommand RewriteOf(StateLocation location, GrainRecord? found) =>
        new(
            found is { Exists: true } ? GrainCommandKind.Write : GrainCommandKind.Clear,
            location,
            OperationIds.Next(found?.Operation.Serializer ?? SerializerId.Placeholder),
            found is { } present ? WritePrecondition.Exactly(present.Version) : WritePrecondition.Absent,
            found?.Checksum ?? 0,
            found?.Payload ?? default
        )
        {
            KeepsIndexKeys = true,
        };

    /// <summary>Proposes a command to the group that owns its slot by now.</summary>
    /// <exception cref="OutcomeUnknownException">Whether it was applied is not known.</exception>
    /// <exception cref="RaftException">It was not applied, or its answer can't be read.</exception>
    public async ValueTask<GrainAnswer> ProposeAsync(
        StateLocation location,
        GrainCommand command,
        CancellationToken cancellationToken
    )
    {
        while (true)
        {
            command = command with { Fence = Fences.Of(location) };
            var answer = await ProposeAsync(location, command.Encode(), cancellationToken);
            if (answer.Result is not GrainResult.Fenced)
            {
                return answer;
            }

            Fences.Learn(location, answer.Fence);
        }
    }

    /// <summary>Proposes a command as it is. Without a fence, it cannot create a state that may have been purged.</summary>
    /// <inheritdoc cref="ProposeAsync(StateLocation, GrainCommand, CancellationToken)"/>
    public async ValueTask<GrainAnswer> ProposeAsync(
        StateLocation location,
        byte[] command,
        CancellationToken cancellationToken
    )
    {
        for (SlotOwnerWait? wait = null; ; )
        {
            var bytes = await location.Group.ProposeAsync(command, cancellationToken);
            var answer = GrainAnswer.Decode(location.Group.Id, bytes);
            if (answer.Result is not (GrainResult.NotOwned or GrainResult.Moved))
            {
                return answer;
            }

            (location, wait) = await FollowAsync(location, answer.Result, wait, cancellationToken);
        }
    }

    /// <summary>After a group has refused: the location to try next, and the wait to pass in after another refusal.</summary>
    /// <exception cref="RaftException">The refusal had another reason, or no group has taken the slot over in time. The
    /// state is unchanged.</exception>
    public async ValueTask<(StateLocation Location, SlotOwnerWait Wait)> FollowAsync(
        StateLocation location,
        GrainResult refusal,
        SlotOwnerWait? wait,
        CancellationToken cancellationToken
    )
    {
        if (refusal is GrainResult.Moved)
        {
            throw GateRefusal.Of(location.Group.Id);
        }

        if (refusal is not GrainResult.NotOwned)
        {
            throw new RaftException(
                $"Group {location.Group.Id} answered {refusal}. Do all silos run the same release, and is the group this "
                    + "provider's?"
            );
        }

        var owners = await OwnersAsync(cancellationToken);
        await owners.FollowAsync(location.Group.Id, location.Slot, wait ??= owners.BeginWait(), cancellationToken);
        return (location with { Group = owners[location.Slot] }, wait);
    }

    private async Task<Family> AskAsync(CancellationToken cancellationToken)
    {
        var found = await GroupFamily.FindAsync(_catalog, providerName, cancellationToken);
        return _family = new Family(new SlotOwners(found), found.Rule);
    }

    /// <summary>The provider's groups.</summary>
    /// <param name="Owners">The owner of each slot, as last known.</param>
    /// <param name="Rule">How slots follow from grains.</param>
    private sealed record Family(SlotOwners Owners, SlotRule Rule);
}

using Orleans.Raft.Hosting;
using Orleans.Raft.Wire;

namespace Orleans.Raft.Storage.Provider;

/// <summary>Where a grain state lives.</summary>
/// <param name="Slot">Its slot.</param>
/// <param name="Groups">The provider's number of groups; 0 if commands omit it (<see cref="GrainCommand"/>).</param>
/// <param name="Key">Its key within the group.</param>
/// <param name="Group">The group that owns the slot.</param>
internal readonly record struct StateLocation(ushort Slot, ushort Groups, byte[] Key, IRaftGroup Group);

/// <summary>
/// Finds the group of a grain state. The provider's family is read from the catalog once, and is the same on every
/// silo. Each group stores which slots it owns; when a group refuses a slot, the router searches for the owner.
/// </summary>
internal sealed class GroupRouter(string serviceId, string providerName, IRaftGroupFactory factory)
{
    /// <summary>How often one operation follows a slot to another group before it fails.</summary>
    public const int MaxMoves = 3;

    private const int Parallelism = 16;

    private volatile Family? _family;

    /// <summary>All groups of the provider.</summary>
    public async ValueTask<IReadOnlyList<IRaftGroup>> GroupsAsync(CancellationToken cancellationToken) =>
        (_family ?? await AskAsync(cancellationToken)).Groups;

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
        return new StateLocation(slot, family.NamedGroups, key, family.Owners[slot]);
    }

    /// <summary>A failed task if a request for the state would be rejected for overload; else null.</summary>
    public Task? RejectEarly(GrainId grainId, string stateName, bool isRead) =>
        _family is { } family
        && factory is IGroupAdmission { IsCrowded: true } admission
        && !grainId.IsDefault
        && stateName is not null
        && admission.Reject(
            family.Owners[GrainSlot.Of(family.Rule, serviceId, providerName, grainId, stateName)],
            isRead
        )
            is { } busy
            ? Task.FromException(busy)
            : null;

    /// <summary>Reads a record, from the group that owns its slot by now.</summary>
    /// <exception cref="RaftException">No group owns the slot, or the answer has an unexpected verdict.</exception>
    public async ValueTask<GrainRecord?> ReadAsync(
        StateLocation location,
        RaftReadOptions options,
        CancellationToken cancellationToken
    )
    {
        var query = GrainQuery.Get(location.Slot, location.Groups, location.Key).Encode();
        for (var moves = 0; ; moves++)
        {
            var bytes = await location.Group.ReadAsync(query, options, cancellationToken);
            var answer = GrainAnswer.Decode(location.Group.Id, bytes);
            if (answer.Verdict is GrainVerdict.Read)
            {
                return answer.Record;
            }

            location = await FollowAsync(location, answer.Verdict, moves, cancellationToken);
        }
    }

    /// <summary>Proposes a command to the group that owns its slot by now.</summary>
    /// <exception cref="OutcomeUnknownException">Whether it was applied is not known.</exception>
    /// <exception cref="RaftException">It was not applied, or its answer can't be read.</exception>
    public async ValueTask<GrainAnswer> ProposeAsync(
        StateLocation location,
        GrainCommand command,
        CancellationToken cancellationToken
    )
    {
        for (var moves = 0; ; moves++)
        {
            var bytes = await location.Group.ProposeAsync(command.Encode(), cancellationToken);
            var answer = GrainAnswer.Decode(location.Group.Id, bytes);
            if (answer.Verdict is not GrainVerdict.NotOwned)
            {
                return answer;
            }

            location = await FollowAsync(location, answer.Verdict, moves, cancellationToken);
        }
    }

    /// <summary>After a group has refused: the location in the group that owns the slot by now.</summary>
    /// <exception cref="RaftException">The refusal had another reason, or the slot has no owner or keeps moving. The
    /// state is unchanged.</exception>
    public async ValueTask<StateLocation> FollowAsync(
        StateLocation location,
        GrainVerdict refusal,
        int moves,
        CancellationToken cancellationToken
    )
    {
        if (refusal is not GrainVerdict.NotOwned)
        {
            throw new RaftException(
                $"Group {location.Group.Id} answered {refusal}. Do all silos run the same release, and is the group this "
                    + "provider's?"
            );
        }

        var owner = moves < MaxMoves ? await FindOwnerAsync(location, cancellationToken) : null;
        return owner is null
            ? throw new RaftException(
                $"Group {location.Group.Id} does not own slot {location.Slot} of provider {providerName}, and "
                    + (moves < MaxMoves ? "no other group does" : $"the slot has moved {moves} times meanwhile")
                    + ". Nothing was done. Try again; if that does not help, export the provider's states and report this."
            )
            : location with
            {
                Group = owner,
            };
    }

    // A group that answers a read of the slot owns it.
    private async Task<IRaftGroup?> FindOwnerAsync(StateLocation location, CancellationToken cancellationToken)
    {
        var family = _family ?? await AskAsync(cancellationToken);
        var query = GrainQuery.Get(location.Slot, location.Groups, location.Key).Encode();
        IRaftGroup? owner = null;
        await Parallel.ForEachAsync(
            family.Groups,
            new ParallelOptions { MaxDegreeOfParallelism = Parallelism, CancellationToken = cancellationToken },
            async (group, stopping) =>
            {
                var bytes = await group.ReadAsync(query, RaftReadOptions.Linearizable, stopping);
                if (GrainAnswer.Decode(group.Id, bytes).Verdict is GrainVerdict.Read)
                {
                    family.Owners[location.Slot] = owner = group;
                }
            }
        );
        return owner;
    }

    private async Task<Family> AskAsync(CancellationToken cancellationToken)
    {
        var found = await GroupFamily.FindAsync(factory, providerName, cancellationToken);
        var hasParts = factory is IFamilyCatalog { FeatureLevel: >= FeatureLevels.SlotsOfGrains };
        var namedGroups = (ushort)(hasParts ? 0 : found.Groups.Length);
        return _family = new Family(found.Groups, found.FirstOwners(), found.Rule, namedGroups);
    }

    /// <summary>The provider's groups.</summary>
    /// <param name="Groups">All of them.</param>
    /// <param name="Owners">The owner of each slot, as last known.</param>
    /// <param name="Rule">How slots follow from grains.</param>
    /// <param name="NamedGroups">The number of groups that commands carry; 0 if they omit it.</param>
    private sealed record Family(IRaftGroup[] Groups, IRaftGroup[] Owners, SlotRule Rule, ushort NamedGroups);
}

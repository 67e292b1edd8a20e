using Orleans.Raft.Core;
using Orleans.Raft.Wire;

namespace Orleans.Raft.Cluster;

/// <content>
/// Skipping a command on which a state machine throws. The skip is decided once every replica that could ever run has
/// promised not to apply the command. So no two replicas differ, and no command is skipped that a replica has answered
/// (docs/safety/commands.md#skipped-commands).
/// </content>
internal sealed partial class MetaMachine
{
    private string? Skip(CommandPosition position, SkippedCommand request) =>
        _catalog.Skipped.FirstOrDefault(request.IsSameCommand) is { } known
            ? Agree(position, known, ReplicaId.None)
            : Request(position, request);

    // An answer to a withdrawn request does not count for a later request.
    private SkippedCommand? Undecided(SkippedCommand request) =>
        _catalog.Skipped.FirstOrDefault(request.IsSameCommand) is { IsDecided: false } known
        && known.RequestIndex == request.RequestIndex
            ? known
            : null;

    private void Withdraw(CommandPosition position, SkippedCommand request)
    {
        if (Undecided(request) is { } known)
        {
            Change(_catalog with { Version = position.Index, Skipped = _catalog.Skipped.Remove(known) });
        }
    }

    private string? Request(CommandPosition position, SkippedCommand request)
    {
        if (_catalog.FeatureLevel < FeatureLevels.SkippedCommands)
        {
            return "some silos run older binaries, which would apply what others pass over; upgrade them first";
        }

        if (request.Group == CatalogGroups.MetaId || _catalog.PlacementOf(request.Group) is null)
        {
            return $"there is no group {request.Group} of a state machine of yours";
        }

        if (_catalog.Skipped.FirstOrDefault(skip => skip.Group == request.Group && !skip.IsDecided) is { } other)
        {
            return $"it is not decided yet whether {other} is passed over";
        }

        var recorded = new SkippedCommand(request.Group, request.Index, request.Offset)
        {
            RequestIndex = position.Index,
        };
        Change(_catalog with { Version = position.Index, Skipped = _catalog.Skipped.Add(recorded) });
        return null;
    }

    // Also runs without a new promise: a replica that has not promised may have left meanwhile.
    private string? Agree(CommandPosition position, SkippedCommand known, ReplicaId replica)
    {
        var agreed = replica.IsNone || known.Agreed.Contains(replica) ? known.Agreed : known.Agreed.Add(replica);
        var isDecided = known.IsDecided || _catalog.MayRun(known.Group).All(placed => agreed.Contains(placed.Replica));
        if (agreed != known.Agreed || isDecided != known.IsDecided)
        {
            var next = known with { Agreed = agreed, IsDecided = isDecided };
            Change(_catalog with { Version = position.Index, Skipped = _catalog.Skipped.Replace(known, next) });
        }

        return null;
    }
}

using Microsoft.Extensions.Logging;
using Orleans.Raft.Core;
using Orleans.Raft.Replication;
using Orleans.Raft.Wire;

namespace Orleans.Raft.Cluster;

/// <content>Puts the replicas that the catalog marks as damaged into quarantine (docs/safety/damage.md#audits).</content>
internal sealed partial class ReplicaKeeper
{
    private async Task FollowAuditsAsync(Catalog known)
    {
        if (ReferenceEquals(_audited, known))
        {
            return;
        }

        var isSettled = progress.IsSettled;
        foreach (var group in groups.All)
        {
            if (group.Replica is not { } replica || !known.Audits.TryGetValue(replica.Group, out var audit))
            {
                continue;
            }

            var placement = known.PlacementOf(replica.Group)!;
            var isMarked = audit.ShowsDamage(replica.Id, placement);

            // Just after a start the catalog may be older than the flag.
            if (isMarked != (group.Damaged == replica.Id) && (isMarked || isSettled) && IsFollowed(placement))
            {
                group.Damaged = isMarked ? replica.Id : ReplicaId.None;
                replica.SetDamaged(isMarked);
                DistrustIfDamaged(replica);

                // After a restart the replica runs before the silo has a catalog.
                await RecordMembersAsync(group, placement);
                var (level, state) = isMarked
                    ? (LogLevel.Error, $"{Replica.QuarantineReason}. It serves no request, and is to be rebuilt")
                    : (LogLevel.Information, "no longer counts as damaged");
                LogQuarantine(level, replica.Group, replica.Id, settings.Silo, state);
            }

            DistrustIfDamaged(replica);
        }

        _audited = isSettled ? known : null;
    }

    // False for a placement from before a recovery that this silo has followed.
    private bool IsFollowed(GroupPlacement placement) =>
        placement.Group == CatalogGroups.MetaId
        || (groups.TryFind(placement.Group, out var group) && placement.RecoveredAt == RecoveredAt(group));

    private void DistrustIfDamaged(Replica replica)
    {
        if (replica.IsQuarantined && replica.Group == CatalogGroups.MetaId && catalog.IsFollowed)
        {
            catalog.Distrust();
        }
    }

    [LoggerMessage(EventId = (int)RaftEvent.Quarantine, Message = "Replica {Group} {Replica} on {Silo}: {State}.")]
    private partial void LogQuarantine(LogLevel level, RaftGroupId group, ReplicaId replica, string silo, string state);
}

using Microsoft.Extensions.Logging;
using Orleans.Raft.Core;
using Orleans.Raft.Replication;
using Orleans.Raft.Wire;

namespace Orleans.Raft.Cluster;

/// <content>This silo's part in the recovery of a group (<see cref="RecoveryPlanner"/>).</content>
internal sealed partial class ReplicaKeeper
{
    /// <summary>
    /// Waits until this silo runs no replica that a recovery has removed. Lost silos that return together may have a
    /// majority of the group as it was, and would serve their own grains from it. The same holds for a family that was
    /// dropped. Returns null, or why the silo must not serve.
    /// </summary>
    public async Task<string?> AwaitRecoveriesAsync(CancellationToken cancellationToken)
    {
        if (record.Genesis is not { } genesis || !groups.Replicas.Any())
        {
            return null;
        }

        await catalog.CatchUpAsync(genesis);

        // The follower may be waiting for the control group, for one request at most.
        var deadline = Deadline.After(3 * settings.RequestTimeout, settings.Time);
        while (groups.Replicas.FirstOrDefault(IsRemovedByRecovery) is { } replica)
        {
            if (!await deadline.TryPauseAsync(settings.TickInterval, cancellationToken))
            {
                return $"{replica.Group} was recovered without the replica on {settings.Silo}, which could not be deleted "
                    + $"in time: {progress.WaitsFor}. Start the silo again, or empty {settings.DataDirectory} first.";
            }
        }

        await deadline.UntilAsync(() => !UsesDropped(), settings.TickInterval, cancellationToken);
        if (!_outlived.IsEmpty)
        {
            return $"Raft on {settings.Silo}: {progress.Failure}.";
        }

        if (UsesDropped())
        {
            return $"Raft on {settings.Silo}: could not delete its copy of dropped groups in time. Start it again.";
        }

        return null;
    }

    private bool IsRemovedByRecovery(Replica replica) =>
        catalog.Current?.Placements.GetValueOrDefault(replica.Group) is { RecoveredAt: > 0 } placement
        && placement.Removed.Contains(replica.Id);

    // The last recovery of the group that this silo has followed; 0 for none.
    private long RecoveredAt(GroupRuntime group) =>
        finder.TryGet(group.Descriptor.Id.Name, out var family) && group.Descriptor.Incarnation > family.Incarnation
            ? group.Descriptor.Incarnation
            : 0;

    // Makes this silo's replica the only voter if it is the survivor of a new recovery. False if the placement is not to
    // be followed now.
    private async Task<bool> TryFollowRecoveryAsync(
        GroupRuntime group,
        GroupPlacement placement,
        CancellationToken cancellationToken
    )
    {
        if (placement.RecoveredAt <= RecoveredAt(group))
        {
            // After a start the catalog may be older than the recovery, and name replicas that are gone.
            return placement.RecoveredAt == RecoveredAt(group);
        }

        if (group.Replica is not { } former || placement.Removed.Contains(former.Id))
        {
            return true;
        }

        // A restored copy from before the recovery looks like a survivor that has yet to carry it out.
        if (!progress.IsSettled || progress.Refusal is not null || progress.Void.Contains(placement.Group, former.Id))
        {
            return false;
        }

        // The replica may hang, and the other groups must not wait for it. Each round tries again.
        var ending = former.EndAsync();
        if (!await ending.CompletesWithinAsync(PeerClient.Timeout, settings.Time, cancellationToken))
        {
            return false;
        }

        await ending;
        var log = await store.OpenAsync(placement.Group, cancellationToken);
        var groupRecord = MetaCodec.ReadGroupRecord(log.Metadata);
        var survivor = new SurvivingGroup(
            placement.Group,
            log,
            former.Id,
            states.GetApplied(log.Generation),
            groupRecord
        );
        var last = survivor.Last;
        group.Skipped = groupRecord.Skipped.RemoveAll(skipped => skipped.Index > last.Index);

        // One write, so that a crash leaves the recovery either done or to be done.
        var batch = new WriteBatch();
        finder.TryGet(placement.Group.Name, out var family);
        survivor.AppendRemoval(batch, survivor.ReadMembers().Named.Order(), family);
        batch.SetMetadata(
            log,
            MetaCodec.Encode(
                groupRecord with
                {
                    Members = placement.Replicas,
                    Skipped = group.Skipped,
                    RecoveredAt = placement.RecoveredAt,
                }
            )
        );
        await store.WriteAsync(batch);

        group.Update(CatalogGroups.Describe(placement, group.Descriptor.Incarnation));
        StartReplica(group, await store.OpenAsync(placement.Group, cancellationToken), former.Id);
        LogRecovered(placement.Group, former.Id, settings.Silo, last);
        return true;
    }

    [LoggerMessage(
        EventId = (int)RaftEvent.GroupRecovered,
        Level = LogLevel.Warning,
        Message = "Replica {Group} {Replica} on {Silo}: the group was recovered from this replica, and continues after "
            + "entry {Last}. Writes that only the other replicas had are lost."
    )]
    private partial void LogRecovered(RaftGroupId group, ReplicaId replica, string silo, EntryId last);
}

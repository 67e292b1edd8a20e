using Microsoft.Extensions.Logging;
using Orleans.Raft.Replication;
using Orleans.Raft.Wire;

namespace Orleans.Raft.Cluster;

/// <content>Creates the groups that splits add to a family.</content>
internal sealed partial class ReplicaKeeper
{
    private async Task MakeSplitGroupsAsync(Catalog known, CatalogFamily family, CancellationToken cancellationToken)
    {
        for (var index = _made.GetValueOrDefault(family.Name, family.Groups); index < family.Count; index++)
        {
            var placement = known.PlacementOf(new RaftGroupId(family.Name, index))!;
            if (!groups.TryFind(placement.Group, out var group))
            {
                group = factory.NewGroup(CatalogGroups.Describe(placement, family.Incarnation));
                groups.Add([group]);
            }

            if (
                group.Replica is null
                && FindOwn(known, placement.Group) is { } own
                && own.Replica.Value <= family.FirstNumbersOf(index)
            )
            {
                await MakeFirstAsync(known, family, group, own, cancellationToken);
            }

            _made[family.Name] = index + 1;
        }
    }

    // As for a family's first replicas, the replica and the record that it was made are one write.
    private async Task MakeFirstAsync(
        Catalog known,
        CatalogFamily family,
        GroupRuntime group,
        PlacedReplica own,
        CancellationToken cancellationToken
    )
    {
        var id = group.Descriptor.Id;
        if (record.Value.CreatedFamilies.Contains(id.ToString()))
        {
            if (!store.Groups.Contains(id))
            {
                LogReplicaLost(id, settings.Silo);
            }

            return;
        }

        await RecordSplitAsync(known, new(id.Name, family.OriginOf(id.Index)!.Source));
        var first = new WriteBatch();
        var placement = known.PlacementOf(id)!;
        var log = await store.OpenAsync(id, cancellationToken);
        AddFirst(first, log, known, family, placement, own.Replica);
        var created = record.Value.CreatedFamilies.Add(id.ToString());
        await record.WriteAsync(record.Value with { CreatedFamilies = created }, first);
        group.Update(CatalogGroups.Describe(placement, group.Descriptor.Incarnation));
        group.Skipped = known.SkippedBy(id);
        StartReplica(group, log, own.Replica);
    }

    // The source's record gets the split, too, since the new group's replica may move away.
    private async Task RecordSplitAsync(Catalog known, RaftGroupId source)
    {
        if (known.Placements.ContainsKey(source))
        {
            // It is written when the placement is followed again.
            _followed.Remove(source);
        }
        else if (groups.TryFind(source, out var group))
        {
            await RecordMembersAsync(group, known.PlacementOf(source)!);
        }
    }

    // A split that began after BackingStorageName was removed could never end, and would keep it from being set again.
    private void RecordIfBacked(FamilySplitting? splitting, GroupLog log)
    {
        try
        {
            if (
                splitting is { Refusal: null }
                && states.Get(log.Generation, StateKeys.OfLocal(CompletenessRow.Key)) is not null
            )
            {
                splitting.RecordBacked();
            }
        }
        catch (IOException exception)
        {
            // The other replicas have the record, too.
            RoundLoop.LogFailed(_logger, settings.Silo, "looking for traces of a backing storage", exception);
        }
    }

    [LoggerMessage(
        EventId = (int)RaftEvent.SplitRefused,
        Level = LogLevel.Error,
        Message = "Replica {Group} on {Silo}: does not run, because groups of its family have been split, and {Reason}."
    )]
    private partial void LogSplitRefused(RaftGroupId group, string silo, string reason);
}

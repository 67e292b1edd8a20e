using Orleans.Raft.Cluster;
using Orleans.Raft.Replication;
using Orleans.Raft.Wire;

namespace Orleans.Raft.Hosting;

/// <summary>The open directory of a stopped silo, read for a recovery.</summary>
/// <param name="Silo">The silo's name.</param>
/// <param name="Store">Its log.</param>
/// <param name="States">Its state store.</param>
/// <param name="Record">What it keeps beside the meta group's log.</param>
/// <param name="Groups">Its groups. The meta group is among them even if the silo has no replica of it.</param>
internal sealed record SurvivorDirectory(
    string Silo,
    ILogStore Store,
    IStateStore States,
    MetaRecord Record,
    IReadOnlyList<SurvivingGroup> Groups
)
{
    /// <summary>The meta group.</summary>
    public SurvivingGroup Meta => Groups.Single(static group => group.Id == CatalogGroups.MetaId);

    /// <summary>Reads a directory; null if it belongs to no cluster.</summary>
    public static async Task<SurvivorDirectory?> ReadAsync(
        string silo,
        ILogStore store,
        IStateStore states,
        CancellationToken cancellationToken
    )
    {
        await ControlReplicaRemoval.EndAsync(store);
        if (!store.Groups.Contains(CatalogGroups.MetaId))
        {
            return null;
        }

        var groups = new List<SurvivingGroup>();
        MetaRecord? meta = null;
        foreach (var id in store.Groups.ToArray())
        {
            var log = await store.OpenAsync(id, cancellationToken);
            if (log.Metadata.IsEmpty)
            {
                continue;
            }

            var record = id == CatalogGroups.MetaId ? null : MetaCodec.ReadGroupRecord(log.Metadata);
            meta ??= record is null ? MetaCodec.ReadRecord(log.Metadata) : null;
            var replica = record?.Replica ?? meta!.Replica;
            var home = new ReplicaStoreId(store.Identity.StoreId, replica.Value);
            groups.Add(
                new SurvivingGroup(id, log, replica, states.GetApplied(log.Generation), record)
                {
                    IsDamaged = !replica.IsNone && replica == (record?.Damaged ?? meta!.Damaged),
                    LacksPayloads =
                        states.Get(log.Generation, StateKeys.OfLocal(CompletenessRow.Key)) is { } completenessRow
                        && !CompletenessRow.IsWhole(completenessRow, home, log.Generation),
                }
            );
        }

        return meta is null ? null : new SurvivorDirectory(silo, store, states, meta, groups);
    }

    /// <summary>
    /// The catalog after the meta group's whole log, uncommitted entries included: better too many groups than too few.
    /// </summary>
    public Catalog ReadCatalog()
    {
        var machine = new MetaMachine(Record.Genesis);
        Meta.Replay(machine, States, static message => new RaftException(message));
        return machine.Catalog;
    }
}

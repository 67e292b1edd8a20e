using Orleans.Raft.Core;
using Orleans.Raft.Replication;
using Orleans.Raft.Wire;

namespace Orleans.Raft.Cluster;

/// <summary>
/// What a silo keeps beside the control group's log, with or without a replica of that group: which cluster it belongs
/// to, where the control group is, and when the silo last registered. A change takes effect only once it is on
/// disk.
/// </summary>
/// <param name="silo">This silo's name.</param>
/// <param name="store">The silo's store.</param>
internal sealed class SiloRecord(string silo, ILogStore store)
{
    private MetaRecord? _value;
    private GroupLog? _log;
    private MetaRecord? _setAside;

    /// <summary>The cluster to which the silo belongs; null before it belongs to one.</summary>
    public Genesis? Genesis => _value?.Genesis;

    /// <summary>The record.</summary>
    /// <exception cref="InvalidOperationException">The silo belongs to no cluster yet.</exception>
    public MetaRecord Value => _value ?? throw Missing();

    /// <summary>The control group's log.</summary>
    /// <exception cref="InvalidOperationException">The silo belongs to no cluster yet.</exception>
    public GroupLog Log => _log ?? throw Missing();

    /// <summary>Reads the record, if there is one, and ends a removal that was interrupted.</summary>
    public async Task OpenAsync(CancellationToken cancellationToken)
    {
        await ControlReplicaRemoval.EndAsync(store);
        if (store.Groups.Contains(CatalogGroups.MetaId))
        {
            var log = await store.OpenAsync(CatalogGroups.MetaId, cancellationToken);
            if (!log.Metadata.IsEmpty)
            {
                _log = log;
                _value = MetaCodec.ReadRecord(log.Metadata);
            }
        }
    }

    /// <summary>
    /// Lets a founder that has lost its directory, and has had no replica since, look for its cluster again. It has
    /// promised nothing, and the cluster that it heard of may have been given up by now (docs/safety/history.md#bootstrap).
    /// </summary>
    public void SetAsideIfUnused()
    {
        if (
            _value is { Replica.IsNone: true } record
            && record.Genesis.Silos.Any(founder => founder.Silo == silo && founder.Store != store.Identity.StoreId)
            && store.GetRemovedReplicas(CatalogGroups.MetaId).Count == 0
        )
        {
            _setAside = record;
            _value = null;
        }
    }

    /// <summary>
    /// Records that the silo belongs to a cluster. The silo holds a first replica of the control group if the genesis
    /// names its store, and that replica was never removed.
    /// </summary>
    public async Task CreateAsync(Genesis genesis, CancellationToken cancellationToken)
    {
        if (_setAside?.Genesis.Incarnation == genesis.Incarnation)
        {
            _value = _setAside;
            return;
        }

        var binding = genesis.Silos.FirstOrDefault(binding =>
            binding.Silo == silo && binding.Store == store.Identity.StoreId
        );
        var removed = store.GetRemovedReplicas(CatalogGroups.MetaId);
        var isHolder = binding is not null && !removed.Contains(binding.Replica);
        _log = await store.OpenAsync(CatalogGroups.MetaId, cancellationToken);

        // A store that once had a replica of the group has registered. In which opening is unknown (null): that
        // was recorded in the record, which a crash lost together with the replica.
        var record = new MetaRecord(
            genesis,
            [],
            isHolder ? binding!.Replica : ReplicaId.None,
            CatalogGroups.PlacementOf(CatalogGroups.Begin(genesis), CatalogGroups.MetaId)!.Replicas
        )
        {
            Registered = removed.Count == 0 ? 0 : null,
        };
        await WriteAsync(record, WithFirstMembers(genesis));
    }

    /// <summary>Changes the record.</summary>
    /// <param name="value">The new one.</param>
    /// <param name="batch">What is written together with it.</param>
    public async Task WriteAsync(MetaRecord value, WriteBatch? batch = null)
    {
        batch ??= new WriteBatch();
        batch.SetMetadata(Log, MetaCodec.Encode(value));
        await store.WriteAsync(batch);
        _value = value;
    }

    /// <summary>Changes what is recorded about restored copies. False if the store has failed, which the silo reports anyway.</summary>
    public async Task<bool> TryWriteAsync(RestoredCopyState copyState)
    {
        try
        {
            await WriteAsync(Value with { Copies = copyState });
            return true;
        }
        catch (LogStoreException)
        {
            return false;
        }
    }

    /// <summary>The silo holds another replica of the control group from now on.</summary>
    public Task AddReplicaAsync(ReplicaId replica) =>
        WriteAsync(Value with { Replica = replica }, WithFirstMembers(Value.Genesis));

    /// <summary>Erases the silo's replica of the control group and keeps the record.</summary>
    public async Task EraseReplicaAsync(Replica replica)
    {
        var value = Value with { Replica = ReplicaId.None };
        await ControlReplicaRemoval.RunAsync(store, value, replica.EraseAsync);
        _log = await store.OpenAsync(CatalogGroups.MetaId, CancellationToken.None);
        _value = value;
    }

    // A replica that joins later starts from the first members, too: the log, or a snapshot, brings what has changed
    // since.
    private WriteBatch WithFirstMembers(Genesis genesis)
    {
        var batch = new WriteBatch();
        batch.SetConfState(Log, ConfState.Of(genesis.Silos.Select(binding => binding.Replica)));
        return batch;
    }

    private InvalidOperationException Missing() => new($"The silo {silo} belongs to no cluster yet.");
}

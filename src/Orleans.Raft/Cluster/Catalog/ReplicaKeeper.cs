using System.Collections.Immutable;
using Microsoft.Extensions.Logging;
using Orleans.Raft.Core;
using Orleans.Raft.Replication;
using Orleans.Raft.Wire;

namespace Orleans.Raft.Cluster;

/// <summary>
/// Creates and erases this silo's replicas as the catalog says, never because a message arrived
/// (docs/safety/history.md#replica-numbers). At the start it opens the replicas that the store has.
/// </summary>
/// <param name="settings">The silo.</param>
/// <param name="store">Its log.</param>
/// <param name="states">Its state store.</param>
/// <param name="record">Its record.</param>
/// <param name="catalog">What is decided.</param>
/// <param name="groups">The silo's groups.</param>
/// <param name="finder">The families that are known.</param>
/// <param name="factory">Makes replicas.</param>
/// <param name="progress">Shows whether the silo's store is refused.</param>
internal sealed partial class ReplicaKeeper(
    RaftSiloSettings settings,
    ILogStore store,
    IStateStore states,
    SiloRecord record,
    CatalogView catalog,
    GroupRegistry groups,
    GroupFinder finder,
    ReplicaFactory factory,
    SiloJoinProgress progress
)
{
    private readonly ILogger _logger = settings.Logger;

    // Placements that this silo has followed.
    private readonly Dictionary<RaftGroupId, GroupPlacement> _followed = [];

    // Removed replicas that are slow to end. Until one has ended, its group gets no new replica on this silo.
    private readonly Dictionary<RaftGroupId, Task> _erasing = [];

    // Families whose settings were compared with the catalog's, and families that were reported to lack snapshots.
    private readonly HashSet<string> _compared = new(StringComparer.Ordinal);
    private readonly HashSet<string> _uncut = new(StringComparer.Ordinal);

    // For each family, the first index whose group has yet to be made from a split.
    private readonly Dictionary<string, int> _made = new(StringComparer.Ordinal);

    // The catalog whose audits this silo has followed.
    private Catalog? _audited;

    // The logs of families that are registered again, and may have been dropped meanwhile. They are not opened yet.
    private readonly List<StoredGroup> _heldBack = [];

    // The logs of replicas that do not run, because their families are not registered.
    private volatile ImmutableDictionary<RaftGroupId, GroupLog> _idle = [];

    // The family whose rows are being deleted.
    private volatile string? _dropping;

    // Registered families that were dropped after this process had opened them. Its features may remember their groups,
    // so it opens no successor.
    private volatile ImmutableHashSet<string> _outlived = [];

    /// <summary>Opens the control group, and its replica where the silo holds one.</summary>
    public void OpenControlGroup()
    {
        var group = factory.NewGroup(CatalogGroups.Describe(CatalogGroups.MetaId, 0, record.Value.Members));
        group.Damaged = record.Value.Damaged;
        if (!record.Value.Replica.IsNone)
        {
            StartControlReplica(group);
        }

        groups.Add([group]);
    }

    /// <summary>Opens the groups that the store has.</summary>
    /// <returns>Why the silo's settings do not fit them, so that none was opened; null otherwise.</returns>
    public async Task<string?> OpenOthersAsync(CancellationToken cancellationToken)
    {
        var generations = new HashSet<long> { record.Log.Generation };
        var opened = new List<StoredGroup>();
        foreach (var id in store.Groups.Where(id => id != CatalogGroups.MetaId).ToArray())
        {
            var log = await store.OpenAsync(id, cancellationToken);
            if (log.Metadata.IsEmpty)
            {
                // A crash came between the log's opening and its first write. Following the catalog creates the replica
                // again.
                continue;
            }

            generations.Add(log.Generation);
            (IsHeldBack(id.Name) ? _heldBack : opened).Add(new(id, log, MetaCodec.ReadGroupRecord(log.Metadata)));
        }

        if (opened.Select(Inspect).FirstOrDefault(static reason => reason is not null) is { } refusal)
        {
            return refusal;
        }

        Open(opened, isLate: false);

        // Rows of snapshots that never became current, and of states that a snapshot replaced
        // (docs/safety/disk.md#snapshots).
        await DeleteRowsAsync(generation => !generations.Contains(generation));
        return null;
    }

    /// <summary>Brings this silo's groups and replicas to the catalog's desired state.</summary>
    /// <returns>The catalog without the families that were dropped, or may have been.</returns>
    public async Task<Catalog> FollowAsync(Catalog known, CancellationToken cancellationToken)
    {
        known = await FollowDropsAsync(known, cancellationToken);
        foreach (var family in known.Families)
        {
            if (finder.Add(family) || !groups.TryFind(new RaftGroupId(family.Name, family.Groups - 1), out _))
            {
                await MakeFamilyAsync(known, family, cancellationToken);
            }

            await MakeSplitGroupsAsync(known, family, cancellationToken);
            ReportDifference(family);
        }

        foreach (var (id, placement) in known.Placements)
        {
            if (
                (_followed.TryGetValue(id, out var followed) && CatalogGroups.IsSame(followed, placement))
                || !groups.TryFind(id, out var group)
                || !await TryFollowRecoveryAsync(group, placement, cancellationToken)
            )
            {
                continue;
            }

            group.Update(CatalogGroups.Describe(placement, group.Descriptor.Incarnation));
            await EraseRemovedAsync(group, placement);
            if (!_erasing.ContainsKey(id))
            {
                await MakePlacedAsync(known, group, placement, cancellationToken);
                await RecordMembersAsync(group, placement);
                _followed[id] = placement;
            }
        }

        await FollowAuditsAsync(known);
        return known;
    }

    /// <summary>
    /// Records where a group's replicas are, and its skipped commands: after a restart the silo must find the others
    /// before it has a catalog.
    /// </summary>
    public async Task RecordMembersAsync(GroupRuntime group, GroupPlacement placement)
    {
        if (placement.Group == CatalogGroups.MetaId)
        {
            await record.WriteAsync(record.Value with { Members = placement.Replicas, Damaged = group.Damaged });
        }
        else if (group is { Log: { } log, Replica: { } replica } && finder.TryGet(placement.Group.Name, out var family))
        {
            var batch = new WriteBatch();
            var groupRecord = new GroupRecord(family, replica.Id, placement.Replicas)
            {
                Skipped = group.Skipped,
                RecoveredAt = RecoveredAt(group),
                Damaged = group.Damaged,
            };
            batch.SetMetadata(log, MetaCodec.Encode(groupRecord));
            await store.WriteAsync(batch);
        }
    }

    /// <summary>Starts this silo's replica of a group, unless the group's family is not registered here.</summary>
    public void StartReplica(GroupRuntime group, GroupLog log, ReplicaId replica)
    {
        var id = group.Descriptor.Id;
        if (!settings.Families.TryGetValue(id.Name, out var family) || !finder.TryGet(id.Name, out var created))
        {
            LogFamilyNotRegistered(id, settings.Silo, FamilySettings.RegistrationOf(id.Name));
            _idle = _idle.SetItem(id, log);
            if (log.Reader.LastIndex is > 0 and var last && log.Reader.TryGetTerm(last, out var term))
            {
                progress.IdleGroups = progress.IdleGroups.SetItem(id, new(term, last));
            }

            return;
        }

        if (!created.Splits.IsEmpty && family.Splitting?.Refusal is { } refusal)
        {
            LogSplitRefused(id, settings.Silo, refusal);
            return;
        }

        RecordIfBacked(family.Splitting, log);
        var machine = family.Create(
            new GroupOrigin(id, created.Groups, record.Value.Genesis.Origin, created.Incarnation)
            {
                SlotRule = created.SlotRule,
                Taken = created.OriginOf(id.Index)?.Slots,
            }
        );
        if (machine is IStateMachine and not ISnapshotStateMachine && _uncut.Add(family.Name))
        {
            LogNeverCut(settings.Silo, family.Name, machine.GetType());
        }

        factory.Start(group, log, machine, replica);
    }

    private void StartControlReplica(GroupRuntime group)
    {
        var machine = new MetaMachine(record.Value.Genesis);
        var replica = factory.Start(group, record.Log, settings.ControlMachine(machine), record.Value.Replica);

        // Reads the catalog between two work items of the replica, never inside an entry. All commands of an entry give
        // the catalog the same version: a silo that fetched it after only some of them would not ask for the rest.
        Action look = () =>
        {
            if (!replica.IsQuarantined)
            {
                catalog.Follow(machine.Catalog);
            }
        };
        machine.Changed += _ => replica.Post(new ReplicaWork(ReplicaWorkKind.Action, Payload: look));
        catalog.Follow(machine.Catalog);
        DistrustIfDamaged(replica);
    }

    private string? Inspect(StoredGroup group)
    {
        try
        {
            var home = new ReplicaStoreId(store.Identity.StoreId, group.Record.Replica.Value);
            var family = settings.Families.GetValueOrDefault(group.Id.Name);

            // None of its replicas would run, so a rolling restart would take the majority away silo by silo.
            return family?.Splitting?.Refusal is { } refusal && !group.Record.Family.Splits.IsEmpty
                ? $"groups of '{family.Name}' have been split, and {refusal}. Remove that setting again. To use it, copy "
                    + "the states to a new provider."
                : family?.Inspect?.Invoke(new(group.Id, home, group.Log.Generation, states));
        }
        catch (IOException exception) when (exception is not LogStoreException)
        {
            // A replica whose rows are damaged notices when it reads them, and is repaired from the others.
            RoundLoop.LogFailed(_logger, settings.Silo, $"comparing {group.Id} with the settings", exception);
            return null;
        }
    }

    private void Open(List<StoredGroup> stored, bool isLate)
    {
        // First, because any of the records may be the one that knows the latest splits.
        stored.ForEach(one => finder.Add(one.Record.Family));
        foreach (var (id, log, groupRecord) in stored)
        {
            var descriptor = CatalogGroups.Describe(
                id,
                Math.Max(groupRecord.Family.Incarnation, groupRecord.RecoveredAt),
                groupRecord.Members
            );
            var group = factory.NewGroup(descriptor);
            group.Skipped = groupRecord.Skipped;
            group.Damaged = groupRecord.Damaged;
            StartReplica(group, log, groupRecord.Replica);
            if (isLate && (progress.Refusal is not null || progress.Void.Contains(id, groupRecord.Replica)))
            {
                // The silo has already stopped its other replicas for this reason.
                group.Replica?.PostFault(progress.Refusal ?? $"Replica {id} on {settings.Silo} is a restored copy.");
            }

            groups.Add([group]);
        }

        foreach (var family in finder.Created)
        {
            AddClients(family, id => CatalogGroups.Group(family, id.Index));
        }
    }

    private void AddGroup(
        GroupDescriptor descriptor,
        GroupLog log,
        ReplicaId replica,
        ImmutableArray<SkippedCommand> skipped
    )
    {
        var group = factory.NewGroup(descriptor);
        group.Skipped = skipped;
        StartReplica(group, log, replica);
        groups.Add([group]);
    }

    // The silo also needs clients for the groups of which it holds no replica.
    private void AddClients(CatalogFamily family, Func<RaftGroupId, GroupDescriptor> describe) =>
        groups.Add([
            .. Enumerable
                .Range(0, family.Count)
                .Select(index => new RaftGroupId(family.Name, index))
                .Where(id => !groups.TryFind(id, out _))
                .Select(id => factory.NewGroup(describe(id))),
        ]);

    private async Task DeleteRowsAsync(Func<long, bool> isOrphan)
    {
        try
        {
            foreach (var orphan in states.Generations.Where(isOrphan).ToArray())
            {
                await states.DeleteAsync(orphan);
            }
        }
        catch (IOException exception) when (exception is not LogStoreException)
        {
            // Orphaned rows only take up space, so a failed or corrupt read does no harm here. A replica whose own rows
            // are damaged notices when it reads them.
            RoundLoop.LogFailed(settings.Logger, settings.Silo, "deleting rows that no group has any more", exception);
        }
    }

    // Makes the first replicas that the catalog places on this silo, all in one write together with the record that they
    // were made.
    private async Task MakeFamilyAsync(Catalog known, CatalogFamily family, CancellationToken cancellationToken)
    {
        var first = new WriteBatch();
        var made = new List<(GroupDescriptor Group, GroupLog Log, ReplicaId Replica)>();
        var wasMade = record.Value.CreatedFamilies.Contains(family.Name);
        for (var index = 0; index < family.Groups; index++)
        {
            var placement = known.PlacementOf(new RaftGroupId(family.Name, index))!;
            if (
                FindOwn(known, placement.Group) is not { } own
                || own.Replica.Value > family.FirstNumbersOf(index)
                || groups.TryFind(placement.Group, out _)
            )
            {
                continue;
            }

            if (wasMade)
            {
                // The replica existed here and its log is gone. If it were created again, it would have forgotten its
                // votes (docs/safety/history.md#openings).
                LogReplicaLost(placement.Group, settings.Silo);
                continue;
            }

            var log = await store.OpenAsync(placement.Group, cancellationToken);
            AddFirst(first, log, known, family, placement, own.Replica);
            made.Add((CatalogGroups.Describe(placement, family.Incarnation), log, own.Replica));
        }

        if (made.Count > 0)
        {
            var created = record.Value.CreatedFamilies.Add(family.Name);
            await record.WriteAsync(record.Value with { CreatedFamilies = created }, first);
        }

        foreach (var (group, log, replica) in made)
        {
            AddGroup(group, log, replica, known.SkippedBy(group.Id));
        }

        AddClients(family, id => CatalogGroups.Describe(known.PlacementOf(id)!, family.Incarnation));
    }

    // Erases a replica only if the catalog lists its number as removed: a catalog that merely lacks it may be old.
    private async Task EraseRemovedAsync(GroupRuntime group, GroupPlacement placement)
    {
        if (group.Replica is not { } replica || !placement.Removed.Contains(replica.Id))
        {
            if (_erasing.TryGetValue(placement.Group, out var begun) && begun.IsCompleted)
            {
                _erasing.Remove(placement.Group);
                await begun;
            }

            return;
        }

        group.Replica = null;
        group.Log = null;
        if (placement.Group == CatalogGroups.MetaId)
        {
            await record.EraseReplicaAsync(replica);
            catalog.Unfollow();
        }
        else
        {
            // Its state machine may hang, and the other groups must not wait for it.
            var erasing = replica.EraseAsync();
            if (!await erasing.CompletesWithinAsync(PeerClient.Timeout, settings.Time, CancellationToken.None))
            {
                _erasing[placement.Group] = erasing;
                return;
            }

            await erasing;
        }

        LogErased(replica.Group, replica.Id, settings.Silo);
    }

    private async Task MakePlacedAsync(
        Catalog known,
        GroupRuntime group,
        GroupPlacement placement,
        CancellationToken cancellationToken
    )
    {
        var id = placement.Group;
        if (group.Replica is not null || FindOwn(known, id) is not { } own)
        {
            return;
        }

        if (id == CatalogGroups.MetaId)
        {
            // A founder's replica is created with the record. A later replica that is already leaving is not created:
            // it never ran, so its vote can't be needed.
            if (!own.IsLeaving && !record.Value.Genesis.Silos.Any(binding => binding.Replica == own.Replica))
            {
                await record.AddReplicaAsync(own.Replica);
                StartControlReplica(group);
                LogPlaced(id, own.Replica, settings.Silo);
            }

            return;
        }

        var family = known.Families.First(family => family.Name == id.Name);
        if (own.Replica.Value > family.FirstNumbersOf(id.Index))
        {
            var log = await store.OpenAsync(id, cancellationToken);
            if (log.Metadata.IsEmpty)
            {
                // A log with metadata was created before; its replica does not run because the family is not registered
                // here.
                var first = new WriteBatch();
                AddFirst(first, log, known, family, placement, own.Replica);
                await store.WriteAsync(first);
            }

            group.Skipped = known.SkippedBy(id);
            StartReplica(group, log, own.Replica);
            LogPlaced(id, own.Replica, settings.Silo);
        }
    }

    // A replica that joins later starts from the group's first members, too: the log, or a snapshot, brings what has
    // changed since.
    private static void AddFirst(
        WriteBatch batch,
        GroupLog log,
        Catalog known,
        CatalogFamily family,
        GroupPlacement placement,
        ReplicaId replica
    )
    {
        var first = CatalogGroups.Group(family, placement.Group.Index).Members;
        batch.SetConfState(log, ConfState.Of(first.Select(member => member.Replica)));
        var groupRecord = new GroupRecord(family, replica, placement.Replicas)
        {
            Skipped = known.SkippedBy(placement.Group),
            RecoveredAt = placement.RecoveredAt,
        };
        batch.SetMetadata(log, MetaCodec.Encode(groupRecord));
    }

    // A leaving replica counts, too: only a leader can remove it, electing that leader may need its vote, and no
    // command is skipped without its promise. A replica that was erased here does not count, even if an older catalog
    // names it.
    private PlacedReplica? FindOwn(Catalog known, RaftGroupId group) =>
        progress.Refusal is null
        && known.MayRun(group).LastOrDefault(replica => replica.Silo == settings.Silo) is { } own
        && own.Store == store.Identity.StoreId
        && !progress.Void.Contains(group, own.Replica)
        && !store.GetRemovedReplicas(group).Contains(own.Replica)
            ? own
            : null;

    private void ReportDifference(CatalogFamily created)
    {
        if (
            _compared.Add(created.Name)
            && settings.Families.TryGetValue(created.Name, out var own)
            && (
                (own.Groups != FamilySettings.AutomaticGroups && own.Groups < created.Groups)
                || own.Groups > created.Count
                || (
                    settings.Placement().ModeIn(record.Genesis) is not AutopilotMode.On
                    && Math.Min(own.ReplicationFactor, created.Silos.Length) != created.ReplicationFactor
                )
            )
        )
        {
            LogDiffers(
                settings.Silo,
                created.Name,
                own.Groups == FamilySettings.AutomaticGroups ? created.Groups : own.Groups,
                own.ReplicationFactor,
                created.Groups,
                created.ReplicationFactor
            );
        }
    }

    [LoggerMessage(
        EventId = (int)RaftEvent.ConfigurationDiffers,
        Level = LogLevel.Warning,
        Message = "Raft on {Silo}: family {Family} is configured with {Groups} groups of {Factor} replicas; it was "
            + "created with {CreatedGroups} of {CreatedFactor}. The number of groups never falls. While RaftOptions.Autopilot is On "
            + "and all holders agree, the number of replicas follows the configuration, and groups of reminders, "
            + "journals and grain states without a backing storage split until there are as many as configured."
    )]
    private partial void LogDiffers(
        string silo,
        string family,
        int groups,
        int factor,
        int createdGroups,
        int createdFactor
    );

    [LoggerMessage(
        EventId = (int)RaftEvent.FamilyNotRegistered,
        Level = LogLevel.Error,
        Message = "Replica {Group} on {Silo}: is in the store, but its family is not registered; it does not run. "
            + "On this silo, call {Registration}."
    )]
    private partial void LogFamilyNotRegistered(RaftGroupId group, string silo, string registration);

    [LoggerMessage(
        EventId = (int)RaftEvent.NeverCut,
        Level = LogLevel.Warning,
        Message = "Raft on {Silo}: the state machine of {Family}, {Machine}, has no snapshots. Its groups' logs are "
            + "never compacted: they grow with every command, and every start applies all of them. Implement "
            + "ISnapshotStateMachine, or IStoredStateMachine."
    )]
    private partial void LogNeverCut(string silo, string family, Type machine);

    [LoggerMessage(
        EventId = (int)RaftEvent.ReplicaLost,
        Level = LogLevel.Critical,
        Message = "Replica {Group} on {Silo}: this silo had the replica, but its log is gone. It stays off, "
            + "because it would have forgotten its votes. Re-create it with 'orleans-raft group rebuild GROUP SILO', "
            + "or with RemoveReplicaAsync and AddReplicaAsync."
    )]
    private partial void LogReplicaLost(RaftGroupId group, string silo);

    [LoggerMessage(
        EventId = (int)RaftEvent.ReplicaPlaced,
        Level = LogLevel.Information,
        Message = "Replica {Group} {Replica} on {Silo}: was created and is joining its group."
    )]
    private partial void LogPlaced(RaftGroupId group, ReplicaId replica, string silo);

    [LoggerMessage(
        EventId = (int)RaftEvent.ReplicaErased,
        Level = LogLevel.Information,
        Message = "Replica {Group} {Replica} on {Silo}: has left its group; its data is deleted."
    )]
    private partial void LogErased(RaftGroupId group, ReplicaId replica, string silo);
}

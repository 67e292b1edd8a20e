using System.Collections.Immutable;
using Orleans.Raft.Cluster;
using Orleans.Raft.Core;
using Orleans.Raft.Replication;
using Orleans.Raft.Wire;

namespace Orleans.Raft.Hosting;

/// <summary>
/// Starts a new cluster from the directories of several stopped silos, when the control group has lost its majority.
/// <para>
/// Only the control group is changed here. The best of its replicas gets a new catalog as its saved state, and becomes
/// the only voter. That catalog records a recovery (<see cref="RecoveryPlanner"/>) for each group of which the
/// directories have no intact majority, and the silos carry those out when they start, as they would in a running
/// cluster. The surviving catalog may be older than the groups, so it is completed from what the directories hold. All
/// directories get a new cluster id, which keeps the lost silos out.
/// </para>
/// </summary>
internal sealed class ClusterRecovery
{
    private readonly SurvivorDirectory[] _silos;
    private readonly SurvivorDirectory _control;
    private readonly HashSet<string> _restored;
    private readonly List<string> _lines = [];
    private Catalog _catalog;
    private bool _isPartial;

    /// <summary>Plans the recovery.</summary>
    /// <exception cref="RaftException">No cluster can start from the directories.</exception>
    public ClusterRecovery(SurvivorDirectory[] silos)
    {
        _silos = silos;
        var best = RecoveryPlanner.Best(
            CopiesOf(CatalogGroups.MetaId).Where(static copy => copy.Group.IsVoter).Select(static copy => copy.Summary)
        )
            ?? throw Refused(
                $"None of these silos has a complete replica of {CatalogGroups.MetaId}, which lists the cluster's groups"
            );
        _control = silos.Single(silo => silo.Silo == best.Silo);

        // An interrupted recovery leaves directories with two cluster ids.
        var isResumed = silos.Any(static silo => silo.Record.IsRecovering);
        var genesis = _control.Record.Genesis;
        if (
            silos.FirstOrDefault(silo =>
                isResumed
                    ? silo.Record.Genesis.Origin != genesis.Origin
                    : silo.Record.Genesis.Incarnation != genesis.Incarnation
            ) is
            { } other
        )
        {
            throw Refused($"The directories of {other.Silo} and {_control.Silo} belong to different clusters");
        }

        // The silos may have carried out drops that this catalog has not heard of, or the other way round.
        var catalog = silos
            .SelectMany(static silo => silo.Record.Dropped)
            .Aggregate(_control.ReadCatalog(), CatalogDrops.With);
        _restored = [.. silos.Where(silo => IsRestored(silo, catalog)).Select(static silo => silo.Silo)];
        _catalog = Complete(catalog);
        foreach (var group in CatalogGroups.All(_catalog).ToArray())
        {
            PlanGroup(group, group == CatalogGroups.MetaId ? best : null);
        }
    }

    /// <summary>What the operator has to type.</summary>
    public string Phrase =>
        $"recover {string.Join(' ', _silos.Select(static silo => silo.Silo).Order(StringComparer.Ordinal))} "
        + $"{(_isPartial ? "without what is missing " : "")}from {_control.Record.Genesis.Incarnation:N}";

    /// <summary>What would happen to each group.</summary>
    public string Describe() =>
        string.Join(
            Environment.NewLine,
            [
                $"Cluster {_control.Record.Genesis.Incarnation:N}: {_lines.Count} groups, {_silos.Length} surviving silos.",
                .. _lines.Select(static line => $"  {line}"),
                .. _restored.Select(static silo =>
                    $"The directory of {silo} is an earlier copy. It does not count for a majority."
                ),
                "All other silos must be stopped. Their directories belong to the former cluster afterwards, and are "
                    + "refused. If one of them still exists, add it to this command.",
                $"To confirm, type: {Phrase}",
            ]
        );

    /// <summary>Makes the new cluster. Every directory refuses to start from the first write until its last.</summary>
    public async Task<string> RunAsync(CancellationToken cancellationToken)
    {
        foreach (var silo in _silos)
        {
            await WriteAsync(silo, silo.Record with { IsRecovering = true }, cancellationToken);
        }

        await SaveCatalogAsync(cancellationToken);
        foreach (var silo in _silos.Where(silo => silo != _control && !silo.Record.Replica.IsNone))
        {
            // The log is removed with the record's return; its rows are deleted at the next start.
            var record = silo.Record with { Replica = ReplicaId.None, IsRecovering = true };
            await ControlReplicaRemoval.RunAsync(silo.Store, record, static () => Task.CompletedTask);
        }

        var cluster = Guid.NewGuid();
        foreach (var silo in _silos)
        {
            var record = silo.Record with
            {
                Genesis = silo.Record.Genesis with { Incarnation = cluster },
                Replica = silo == _control ? silo.Record.Replica : ReplicaId.None,
                Members = _catalog.PlacementOf(CatalogGroups.MetaId)!.Replicas,
                IsRecovering = false,
                Copies = RestoredCopyState.None,
            };
            await WriteAsync(silo, record, cancellationToken);
        }

        return $"The directories form the new cluster {cluster:N}. Start these silos with this release, and all others "
            + "with empty directories."
            + $"{Environment.NewLine}With UseRaftClustering, first empty the folder 'clustering' in each of them.";
    }

    private static RaftException Refused(string reason) => new($"{reason}. Nothing was changed.");

    private static async Task WriteAsync(SurvivorDirectory silo, MetaRecord record, CancellationToken cancellationToken)
    {
        var batch = new WriteBatch();
        batch.SetMetadata(
            await silo.Store.OpenAsync(CatalogGroups.MetaId, cancellationToken),
            MetaCodec.Encode(record)
        );
        await silo.Store.WriteAsync(batch);
    }

    // As if a snapshot had arrived: the catalog is saved at a position after the log, which then begins there.
    private async Task SaveCatalogAsync(CancellationToken cancellationToken)
    {
        var log = await _control.Store.OpenAsync(CatalogGroups.MetaId, cancellationToken);
        var position = new EntryId(log.Reader.InitialState.HardState.Term + 1, _catalog.Version);
        var members = ConfState.Of([_control.Record.Replica]);
        var machine = new MetaMachine(_control.Record.Genesis);
        machine.Change(_catalog);
        await ReplicaState.Of(machine, _control.States, log.Generation).SaveAsync(position, members);
        await _control.States.FlushAsync(cancellationToken);

        var batch = new WriteBatch();
        batch.ResetTo(log, position, members);
        batch.SetHardState(log, new HardState(position.Term, ReplicaId.None, position.Index));
        await _control.Store.WriteAsync(batch);
    }

    // Whether a directory is an earlier copy, by its own records, by the catalog, or by what another survivor has seen of
    // it.
    private bool IsRestored(SurvivorDirectory silo, Catalog catalog) =>
        silo.Record.Copies is not { IsAllVoid: false, Void.IsEmpty: true }
        || silo.Record.Registered < catalog.BindingOf(silo.Silo)?.OpenCounter
        || _silos
            .SelectMany(static other => other.Record.Copies.HighWaterMarks)
            .Any(mark =>
                mark.Store.StoreId == silo.Store.Identity.StoreId && mark.Sequence > silo.Store.DurableSequence
            );

    // Adds the silos, families and splits that the catalog has not heard of, and gives it a version above all that were
    // in use.
    private Catalog Complete(Catalog catalog)
    {
        if (
            _silos.FirstOrDefault(silo =>
                catalog.BindingOf(silo.Silo) is { } known && known.Store != silo.Store.Identity.StoreId
            ) is
            { } replaced
        )
        {
            throw Refused($"The cluster knows another directory for {replaced.Silo} than this one. Leave it out");
        }

        var records = _silos
            .SelectMany(static silo => silo.Groups)
            .Select(static group => group.Record)
            .OfType<GroupRecord>()
            .Where(record => !IsDropped(record, catalog))
            .ToArray();
        var bindings = _silos.Select(static silo => new SiloBinding(
            default,
            silo.Silo,
            silo.Store.Identity.StoreId,
            0,
            default
        ));
        var level = FeatureLevels.Holders;
        if (!catalog.Dropped.IsEmpty)
        {
            level = FeatureLevels.Drops;
        }
        else if (records.Any(static record => !record.Family.Splits.IsEmpty))
        {
            level = FeatureLevels.Splits;
        }

        return catalog with
        {
            Version =
                records
                    .Select(static record => Math.Max(record.Family.Incarnation, record.RecoveredAt))
                    .Concat([_control.Meta.Last.Index, _control.Meta.Applied.Position.Index])
                    .Max() + 1,
            FeatureLevel = Math.Max(catalog.FeatureLevel, level),

            // The new cluster must accept the openings of restored copies, too.
            Silos =
            [
                .. catalog
                    .Silos.Select(silo =>
                        _restored.Contains(silo.Silo) ? silo with { OpenCounter = 0, Process = default } : silo
                    )
                    .UnionBy(bindings, static silo => silo.Silo),
            ],
            Families =
            [
                .. catalog
                    .Families.Concat(records.Select(static record => record.Family))
                    .GroupBy(static family => family.Name)
                    .Select(static versions => versions.Aggregate(static (one, other) => one.OrLater(other))),
            ],
        };
    }

    private void PlanGroup(RaftGroupId group, SurvivingCopy? chosen)
    {
        var placement = _catalog.PlacementOf(group)!;
        var copies = CopiesOf(group)
            .Where(copy => !placement.Removed.Contains(copy.Group.Replica) || copy.Summary == chosen)
            .Select(copy => chosen is null ? copy with { Group = copy.Group.WithDamageFrom(_catalog) } : copy)
            .ToArray();
        var best = chosen ?? RecoveryPlanner.Best(copies.Select(static copy => copy.Summary));
        if (best is null)
        {
            _isPartial = true;
            _lines.Add(
                $"{group} has NO replica on these silos. It stays unavailable until you recover it as an empty group."
            );
            return;
        }

        if (chosen is null && IsIntact(placement, copies, best))
        {
            _lines.Add(
                $"{group} has a majority, on {string.Join(", ", copies.Select(static copy => copy.Silo.Silo))}. Nothing is lost."
            );
            return;
        }

        _isPartial |= copies.Single(copy => copy.Summary == best).Group.Lack is not null;
        _lines.Add($"{group} {best.DescribeLoss()}{CatalogSplits.DescribeRecovery(_catalog, group)}");

        // Replicas that the catalog has not heard of are removed, too, and their numbers are not used again.
        var present = copies.Select(static copy => new PlacedReplica(
            copy.Group.Replica,
            copy.Silo.Silo,
            copy.Silo.Store.Identity.StoreId,
            false
        ));
        var numbers = copies
            .SelectMany(static copy => copy.Group.ReadMembers().Named.Append(copy.Group.Replica))
            .Concat(_silos.SelectMany(silo => silo.Store.GetRemovedReplicas(group)));
        var known = placement with
        {
            Replicas = [.. present.UnionBy(placement.Replicas, static replica => replica.Replica)],
            Removed = placement.Removed.Remove(best.Replica),
            NextReplica = Math.Max(placement.NextReplica, numbers.Max().Value + 1),
            RecoveredAt = group == CatalogGroups.MetaId ? 0 : _catalog.Version,
            IsEmptied = placement.IsEmptied || EmptiedGroups.IsEmptiedBy(_catalog, group, best.Last.Index),
        };
        var refill = RecoveryPlanner.Refill(
            _catalog,
            group,
            best.Silo,
            _silos.Select(static silo => silo.Silo).Where(MayHold)
        );
        _catalog = CatalogMoves.WithRecovered(_catalog, CatalogMoves.KeepOnly(known, best.Replica), best.Last.Index);
        if (CatalogMoves.TryMove(ref _catalog, refill) is { } refusal)
        {
            throw Refused(refusal);
        }
    }

    // A catalog from before holders were recorded knows no holder settings.
    private bool MayHold(string silo) =>
        _catalog.BindingOf(silo) is { } binding
        && (
            Holders.Includes(binding)
            || (
                binding is { IsRetired: false, HolderSetting: HolderSetting.Unknown }
                && CatalogGroups.Occupied(_catalog).Contains(silo)
            )
        );

    // True if the copies are a majority of the members that both the catalog and the best log name. A restored copy of a
    // directory has forgotten what it acknowledged, and must not vote.
    private bool IsIntact(GroupPlacement placement, Copy[] copies, SurvivingCopy best)
    {
        var placed = placement.Replicas.Select(static replica => replica.Replica).ToHashSet();
        var (named, voters) = copies.Single(copy => copy.Summary == best).Group.ReadMembers();
        return placement.Staying().Count() == placed.Count
            && voters.SetEquals(placed)
            && named.All(replica => replica.Value < placement.NextReplica)
            && copies.Count(static copy => copy.Group.IsVoter) > placed.Count / 2
            && copies.All(copy =>
                placed.Contains(copy.Group.Replica)
                && copy.Group.Record!.RecoveredAt == placement.RecoveredAt
                && !_restored.Contains(copy.Silo.Silo)
            );
    }

    private ImmutableArray<Copy> CopiesOf(RaftGroupId id) =>
        [
            .. _silos.SelectMany(silo =>
                silo.Groups.Where(group => group.Id == id && !group.Replica.IsNone && !group.HasGap)
                    .Where(group => !IsDropped(group.Record, _catalog))
                    .Select(group => new Copy(silo, group))
            ),
        ];

    private static bool IsDropped(GroupRecord? record, Catalog catalog) =>
        record is not null && catalog.Dropped.Any(drop => drop.Covers(record.Family));

    private sealed record Copy(SurvivorDirectory Silo, SurvivingGroup Group)
    {
        public SurvivingCopy Summary =>
            new(Silo.Silo, Group.Replica, Group.Last, Group.LacksPayloads)
            {
                RecoveredAt = Group.Record?.RecoveredAt ?? 0,
                IsDamaged = Group.IsDamaged,
            };
    }
}

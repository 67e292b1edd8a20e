using System.Globalization;
using System.Text;
using Orleans.Raft.Cluster;
using Orleans.Raft.Core;
using Orleans.Raft.Wire;

namespace Orleans.Raft.Hosting;

/// <summary>
/// A stopped silo's directory, opened to start a new cluster from it. Every group's new configuration is this silo's
/// replica alone. If a group has a saved state, its log is cut there. If not, a joining replica replays the log from
/// the group's creation in the former cluster. So the log gets entries that remove all other replicas: the group's
/// first replicas, and those that unapplied changes name (docs/safety/history.md#bootstrap, #replacement).
/// </summary>
internal sealed class SurvivorRecovery(string silo, ILogStore store, IStateStore states)
{
    private const string LastSurvivor = "If no other is left, add --allow-missing-groups to orleans-raft recover.";

    private readonly List<SurvivingGroup> _groups = [];
    private MetaRecord? _meta;
    private Catalog? _catalog;

    /// <summary>
    /// What the operator has to type. An incomplete group changes the phrase instead of being refused: if this is the
    /// only directory left, a refusal would keep the complete groups from being recovered, too.
    /// </summary>
    public string Phrase =>
        $"recover {silo} {(IsPartial ? "without what is missing " : "")}from {_meta!.Genesis.Incarnation:N}";

    private bool IsPartial => _groups.Exists(group => group.Lack is not null);

    private SurvivingGroup MetaGroup => _groups.Single(group => group.Id == CatalogGroups.MetaId);

    /// <summary>What is there, and what recovering means.</summary>
    public string Describe()
    {
        var text = new StringBuilder();
        text.AppendLine(
            CultureInfo.InvariantCulture,
            $"Silo {silo}, store {store.Identity}, cluster {_meta!.Genesis.Incarnation:N}: {_groups.Count} groups."
        );
        foreach (var group in _groups.OrderBy(group => group.Id, RaftGroupId.Order))
        {
            text.AppendLine(
                CultureInfo.InvariantCulture,
                $"  {group.Id}: log ends at {group.Last}, state is saved at {group.Applied.Position}, replica "
                    + $"{group.Replica}{(group.Lack is { } lack ? $" is no full copy: {lack}" : "")}"
            );
        }

        foreach (var group in _groups.Where(group => group.WithDamageFrom(_catalog!).IsDamaged))
        {
            text.AppendLine(
                CultureInfo.InvariantCulture,
                $"An audit has found the replica of {group.Id} DAMAGED, so some of its rows are wrong. Take another "
                    + $"silo if there is one, or recover from all survivors together."
            );
        }

        if (_meta.IsRecovering)
        {
            text.AppendLine(
                "A recovery of this directory was interrupted. A replica that it reported as incomplete is still "
                    + "incomplete, even if it is not marked above."
            );
        }

        if (IsPartial)
        {
            text.AppendLine("Take another silo if there is one with full copies: what is missing here is lost.");
        }

        text.AppendLine(
            "Compare group by group with every other survivor: the log of the higher term is ahead, of equal terms "
                + "the longer one. Take the silo that is behind in no group; if there is none, stop here and "
                + "recover from all survivors together, by repeating --from-survivor. "
                + "Writes that were acknowledged and are not in these logs are lost."
        );
        text.AppendLine(
            "All other silos must be stopped, and start with empty directories afterwards: what they hold belongs "
                + "to the former cluster and is rejected."
        );
        text.Append(CultureInfo.InvariantCulture, $"To confirm, type: {Phrase}");
        return text.ToString();
    }

    /// <summary>Makes the new cluster.</summary>
    public async Task<string> RunAsync(CancellationToken cancellationToken)
    {
        // Reads all logs before the first write. If a log proved unreadable after that write, the directory could
        // neither start nor be recovered.
        var incarnation = Guid.NewGuid();
        var record = _meta! with
        {
            Genesis = _meta!.Genesis with { Incarnation = incarnation },
            IsRecovering = false,
            Copies = RestoredCopyState.None,
        };
        var all = new WriteBatch();
        foreach (var group in _groups)
        {
            Isolate(all, group);
        }

        // Marks the record first, so that the silo's next start notices an interrupted recovery and asks to repeat it.
        var before = new WriteBatch();
        var meta = MetaGroup;
        all.SetMetadata(meta.Log, MetaCodec.Encode(record));
        before.SetMetadata(meta.Log, MetaCodec.Encode(_meta! with { IsRecovering = true }));
        await store.WriteAsync(before);

        foreach (var group in _groups.Where(group => group.Applied.Position.Index > 0))
        {
            var batch = new StateBatch(states, group.Log.Generation)
            {
                Applied = group.Applied with { ConfState = ConfState.Of([group.Replica]) },
            };
            await states.WriteAsync(batch);
        }

        await states.FlushAsync(cancellationToken);
        await store.WriteAsync(all);
        return $"The silo {silo} is the only voter of {_groups.Count} groups of the new cluster {incarnation:N}. "
            + "Start it with this release, and all others with empty directories."
            + $"{Environment.NewLine}With UseRaftClustering, first empty its folder 'clustering'.";
    }

    private void Isolate(WriteBatch batch, SurvivingGroup group)
    {
        var entries = group.ReadUnsaved();

        // A replica number that the catalog does not know yet will be assigned again, and the new replica must not find
        // itself among the voters while it replays the log. So changes are blanked from the first that names such a
        // number. The log is rewritten only in that case, since it may be larger than one write allows.
        var next = CatalogGroups.PlacementOf(_catalog!, group.Id)!.NextReplica;
        var first = entries.FindIndex(entry =>
            SurvivingGroup.ChangeIn(entry).Changes.Any(change => change.Replica.Value >= next)
        );
        if (first >= 0)
        {
            batch.Append(group.Log, entries[first..].ConvertAll(WithoutChange));
        }

        batch.SetConfState(group.Log, ConfState.Of([group.Replica]));
        var kept = entries.Take(first >= 0 ? first : entries.Count).Where(entry => entry.Type != EntryType.EntryNormal);
        AppendRemovalOfOthers(batch, group, [.. kept.Select(SurvivingGroup.ChangeIn)]);
        if (group.Applied.Position.Index > 0 && group.Applied.Position.Index >= group.Log.Reader.FirstIndex)
        {
            batch.CompactTo(group.Log, group.Applied.Position);
        }
    }

    private static Entry WithoutChange(Entry entry) =>
        entry.Type == EntryType.EntryNormal
            ? entry
            : new Entry(entry.Term, entry.Index, EntryType.EntryNormal, default);

    private void AppendRemovalOfOthers(WriteBatch batch, SurvivingGroup group, ConfChangeV2[] former)
    {
        var isReplayed = group.Applied.Position.Index == 0;
        var family = _catalog!.FamilyOf(group.Id.Name);
        if (!isReplayed && former.Length == 0 && family is not { Splits.IsEmpty: false })
        {
            return;
        }

        var first = group.Record is { } record
            ? CatalogGroups.Group(record.Family, group.Id.Index).Members.Select(member => member.Replica)
            : _meta!.Genesis.Silos.Select(founder => founder.Replica);
        var named = former.SelectMany(change => change.Changes.Select(single => single.Replica));
        group.AppendRemoval(batch, named.Concat(isReplayed ? first : []), family);
    }

    /// <summary>Reads the directory, and refuses one that no cluster can start from. Called first.</summary>
    public async Task ReadAsync(CancellationToken cancellationToken)
    {
        var directory = await SurvivorDirectory.ReadAsync(silo, store, states, cancellationToken);
        _groups.AddRange(directory?.Groups ?? []);
        _meta = directory?.Record;
        if (!store.Groups.Contains(CatalogGroups.MetaId))
        {
            throw new RaftException($"The directory of {silo} holds no cluster. Nothing was changed.");
        }

        if (_meta is null || _meta.Replica.IsNone)
        {
            throw new RaftException(
                $"The silo {silo} holds no replica of the meta group, which lists the cluster's groups. "
                    + $"Recover from a silo that holds one. Nothing was changed."
            );
        }

        RefuseWhatIsNotWhole(directory!);
    }

    private void RefuseWhatIsNotWhole(SurvivorDirectory directory)
    {
        var damaged = _groups.FirstOrDefault(static group => group.HasGap);
        if (damaged is not null)
        {
            throw new RaftException(
                $"{damaged.Id}: the state is saved at {damaged.Applied.Position}, and the log begins at "
                    + $"{damaged.Log.Reader.FirstIndex}: what lies between is lost. Recover from another silo. Nothing "
                    + $"was changed."
            );
        }

        var catalog = _catalog = directory.ReadCatalog();
        var missing = CatalogGroups.All(catalog).Except(_groups.Select(group => group.Id)).ToArray();
        if (missing.Length > 0)
        {
            throw new RaftException(
                $"The silo {silo} has no replica of {string.Join(", ", missing)}. Recover from a silo that has all "
                    + $"groups, or from several silos at once. {LastSurvivor} Nothing was changed."
            );
        }

        // A replica that has left would be erased at the next start; a number that the catalog does not know yet would
        // be given out once more (docs/safety/history.md#replica-numbers).
        var strange = _groups.Find(group =>
            catalog.PlacementOf(group.Id)?.Replicas.Any(placed => placed.Replica == group.Replica) is not true
            || group.Record?.RecoveredAt > catalog.PlacementOf(group.Id)!.RecoveredAt
            || group.Record?.Family.Count > catalog.FamilyOf(group.Id.Name)?.Count
        );
        if (strange is not null)
        {
            throw new RaftException(
                $"{strange.Id}: replica {strange.Replica} is here, and by the meta group's log of {silo}, which ends "
                    + $"at {MetaGroup.Log.Reader.LastIndex}, the group has none of that number: it has left, or the log "
                    + $"is older than the replica. Recover from another silo. {LastSurvivor} Nothing was changed."
            );
        }

        if (!MetaGroup.IsVoter)
        {
            // The meta group must be a full copy: only its catalog lists the groups and their placements.
            throw new RaftException(
                $"{MetaGroup.Id}: replica {MetaGroup.Replica} is no full copy: {MetaGroup.Lack}; its log ends at "
                    + $"{MetaGroup.Last}. Recover from another silo. Nothing was changed."
            );
        }
    }
}

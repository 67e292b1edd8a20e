using Orleans.Raft.Core;
using Orleans.Raft.Replication;
using Orleans.Raft.Wire;

namespace Orleans.Raft.Cluster;

/// <summary>A group as a silo's stores have it while its replica does not run.</summary>
/// <param name="Id">Which group.</param>
/// <param name="Log">Its log.</param>
/// <param name="Replica">The silo's replica.</param>
/// <param name="Applied">How far its state is saved.</param>
/// <param name="Record">What is kept beside the log; null for the meta group.</param>
internal sealed record SurvivingGroup(
    RaftGroupId Id,
    GroupLog Log,
    ReplicaId Replica,
    AppliedState Applied,
    GroupRecord? Record
)
{
    /// <summary>The last entry, by which logs are compared.</summary>
    public EntryId Last =>
        new(Log.Reader.TryGetTerm(Log.Reader.LastIndex, out var term) ? term : 0, Log.Reader.LastIndex);

    /// <summary>A part of the state is in another store, and not all of it is there.</summary>
    public bool LacksPayloads { get; init; }

    /// <summary>An audit has found that its state differs from that of a majority.</summary>
    public bool IsDamaged { get; init; }

    /// <summary>Why the replica is no full copy; null if it is one.</summary>
    public string? Lack
    {
        get
        {
            if (!IsVoter)
            {
                return "it has no vote, so it was still being brought up from the others, or has left";
            }

            return LacksPayloads ? "its backing storage lacks payloads" : null;
        }
    }

    /// <summary>
    /// Whether the replica votes, by its saved state or by a change in its log. Its promotion follows in the log all
    /// entries that were committed before. A replica without the promotion may lack any of them, or be empty.
    /// </summary>
    public bool IsVoter
    {
        get
        {
            var promotion = new ConfChangeSingle(ConfChangeType.AddNode, Replica);
            return Saved.Voters.Contains(Replica)
                || Saved.VotersOutgoing.Contains(Replica)
                || ReadUnsaved().Exists(entry => ChangeIn(entry).Changes.Contains(promotion));
        }
    }

    /// <summary>True when the log no longer has entries that the saved state lacks.</summary>
    public bool HasGap => Applied.Position.Index < Log.Reader.FirstIndex - 1;

    /// <summary>Takes over the catalog's flag of damage, which the silo may not have recorded before it stopped.</summary>
    public SurvivingGroup WithDamageFrom(Catalog catalog) =>
        catalog.Audits.GetValueOrDefault(Id)?.Damaged.Contains(Replica) is true ? this with { IsDamaged = true } : this;

    private ConfState Saved => Applied.Position.Index > 0 ? Applied.ConfState : Log.Reader.InitialState.ConfState;

    /// <summary>All replicas that the saved configuration or a later entry names, and the voters after the last entry.</summary>
    public (HashSet<ReplicaId> Named, HashSet<ReplicaId> Voters) ReadMembers()
    {
        HashSet<ReplicaId> named = [.. Saved.Voters, .. Saved.VotersOutgoing, .. Saved.Learners, .. Saved.LearnersNext];
        HashSet<ReplicaId> voters = [.. Saved.Voters];
        foreach (var change in ReadUnsaved().SelectMany(static entry => ChangeIn(entry).Changes))
        {
            named.Add(change.Replica);
            _ = change.Type is ConfChangeType.AddNode ? voters.Add(change.Replica) : voters.Remove(change.Replica);
        }

        return (named, voters);
    }

    /// <summary>The change of members that an entry holds; an empty one where it holds none.</summary>
    public static ConfChangeV2 ChangeIn(Entry entry)
    {
        ConfChangeCodec.TryDecode(entry, out var change);
        return change;
    }

    /// <summary>
    /// Makes this replica the group's only voter. Appends committed entries that remove the others, as the leader of a
    /// new term would have written them. So the replica reaches its new configuration before it campaigns, and a later
    /// replica that replays the log reaches the same. All entries before them count as committed.
    /// A last entry brings the slots of a group that has had a part in splits into accord with its family.
    /// </summary>
    public void AppendRemoval(WriteBatch batch, IEnumerable<ReplicaId> others, CatalogFamily? family)
    {
        var term = Log.Reader.InitialState.HardState.Term + 1;
        var last = Log.Reader.LastIndex;

        // The empty first change leaves a joint configuration; it has no effect if the configuration is not joint.
        var changes = others
            .Where(other => other != Replica && !other.IsNone)
            .Distinct()
            .Select(other => new ConfChangeSingle(ConfChangeType.RemoveNode, other))
            .Prepend(new ConfChangeSingle(ConfChangeType.AddNode, Replica))
            .Select(change => new ConfChangeV2 { Changes = [change] })
            .Prepend(new ConfChangeV2())
            .Select(change => new Entry(term, ++last, EntryType.EntryConfChangeV2, ConfChangeCodec.Encode(change)))
            .ToArray();
        if (family is not null && CatalogSplits.AfterRecovery(family, Id.Index) is { } command)
        {
            var data = CommandCodec.Encode([new Command(Session: 0, Sequence: 0, LowWater: 0, command)]);
            changes = [.. changes, new Entry(term, ++last, EntryType.EntryNormal, data)];
        }

        batch.Append(Log, changes);
        batch.SetHardState(Log, new HardState(term, ReplicaId.None, last));
    }

    /// <summary>The entries after the saved state, committed or not.</summary>
    public List<Entry> ReadUnsaved()
    {
        var reader = Log.Reader;
        var entries = new List<Entry>();
        var from = Math.Max(reader.FirstIndex, Applied.Position.Index + 1);
        if (reader.LastIndex >= from)
        {
            reader.TryRead(from, reader.LastIndex + 1, long.MaxValue, entries);
        }

        return entries;
    }

    /// <summary>Gives a machine in memory the saved state and the whole log, uncommitted entries included.</summary>
    public void Replay(ISnapshotStateMachine machine, IStateStore states, Func<string, Exception> newError)
    {
        var state = ReplicaState.Of(machine, states, Log.Generation);
        state.Load(Log.Generation);
        foreach (
            var entry in ReadUnsaved().Where(entry => entry.Type == EntryType.EntryNormal && entry.Data.Length > 0)
        )
        {
            var batch = CommandCodec.Decode(entry.Data);
            if (batch.Format > CommandCodec.Format)
            {
                throw newError(
                    $"{Id}: entry {entry.Id} has a newer format than this release reads. Recover with the release "
                        + "that the silos ran. Nothing was changed."
                );
            }

            var offset = 0;
            foreach (var command in batch.Commands)
            {
                state.Apply(new CommandPosition(entry.Term, entry.Index, offset++), command.Payload);
            }
        }
    }
}

using Orleans.Raft.Cluster;
using Orleans.Raft.Core;
using Orleans.Raft.Replication;
using Orleans.Raft.Wire;
using Schema = Orleans.Raft.Wire.TableSchema;

namespace Orleans.Raft.Storage.Clustering;

/// <summary>
/// Converts a voter's directory of the 0.1.0 preview, in which the log and the snapshots of the membership table were two
/// separate groups. They become the log and the state of a control group. Each entry keeps its position, so that all
/// voters get the same result without asking each other. The conversion takes effect with one write: a crash leaves
/// either the old or the new format.
/// </summary>
internal static class PreviewTable
{
    /// <summary>The group of the table's log.</summary>
    public static readonly RaftGroupId LogGroup = new("clustering", 0);

    /// <summary>The group whose last entry was the saved state.</summary>
    public static readonly RaftGroupId StateGroup = new("clustering-state", 0);

    /// <summary>Converts the directory if it has that release's format.</summary>
    /// <param name="store">The voter's log.</param>
    /// <param name="states">Its saved states.</param>
    /// <param name="cluster">The cluster's id.</param>
    /// <param name="cancellationToken">Ends the opening.</param>
    public static async Task ConvertAsync(
        ILogStore store,
        IStateStore states,
        string cluster,
        CancellationToken cancellationToken
    )
    {
        if (!store.Groups.Contains(LogGroup))
        {
            return;
        }

        var former = await store.OpenAsync(LogGroup, cancellationToken).ConfigureAwait(false);
        var saved = await store.OpenAsync(StateGroup, cancellationToken).ConfigureAwait(false);
        var batch = new WriteBatch();
        var voterMetadata = Schema.VoterMetadata.Parser.ParseFrom(former.Metadata.Span);
        var control = await store.OpenAsync(CatalogGroups.MetaId, cancellationToken).ConfigureAwait(false);

        // A voter that was added and has no saved state yet joins anew, with the place that it was given. Even such a
        // voter may have voted, so every voter keeps its term and vote.
        if (ReadState(saved.Reader) is { } state)
        {
            var catalog = CatalogOf(state.Table, former.Reader.InitialState.ConfState);
            await SaveAsync(states, control, former.Reader, state, catalog, cluster, cancellationToken)
                .ConfigureAwait(false);
            CopyLog(batch, former.Reader, control);
            batch.SetMetadata(control, MetaCodec.Encode(RecordOf(catalog, voterMetadata)));
        }

        if (former.Reader.InitialState.HardState != default)
        {
            batch.SetHardState(control, former.Reader.InitialState.HardState);
        }

        batch.RemoveGroup(former);
        batch.RemoveGroup(saved);
        await store.WriteAsync(batch).ConfigureAwait(false);
    }

    private static (long Term, Schema.State Table)? ReadState(ILogReader saved)
    {
        if (saved.LastIndex == 0)
        {
            return null;
        }

        var last = Read(StateGroup, saved, saved.LastIndex)[0];
        return (last.Term, Schema.State.Parser.ParseFrom(last.Data.Span));
    }

    private static Catalog CatalogOf(Schema.State state, ConfState members) =>
        PreviewVoters.Of(
            state.Incarnation.ToIdentity(),
            state.Applied.ToNumber(),
            state.Voters.Select(VoterBinding.Of).Select(PreviewVoters.Place),
            members,
            state.Removed.Select(static replica => new ReplicaId(replica.ToNumber()))
        );

    private static MetaRecord RecordOf(Catalog catalog, Schema.VoterMetadata voterMetadata) =>
        new(
            new Genesis(catalog.Cluster, catalog.Silos),
            [],
            new ReplicaId(voterMetadata.Replica.ToNumber()),
            catalog.PlacementOf(CatalogGroups.MetaId)!.Replicas
        )
        {
            // Directories of that release don't record their registrations.
            Registered = null,
        };

    private static async Task SaveAsync(
        IStateStore states,
        GroupLog control,
        ILogReader log,
        (long Term, Schema.State Table) saved,
        Catalog catalog,
        string cluster,
        CancellationToken cancellationToken
    )
    {
        var catalogMachine = new MetaMachine(new Genesis(catalog.Cluster, catalog.Silos));
        var machine = new TableMachine(catalogMachine, cluster);
        machine.Restore(MetaCodec.Encode(catalog), saved.Table);
        await new MemoryReplicaState(machine, states, control.Generation)
            .SaveAsync(new EntryId(saved.Term, saved.Table.Applied.ToNumber()), log.InitialState.ConfState)
            .ConfigureAwait(false);
        await states.FlushAsync(cancellationToken).ConfigureAwait(false);
    }

    // Clears the nonce: the present release recognizes repeated changes by it, and that release did not. Voters that
    // replay the log would otherwise disagree with voters that have saved the result.
    private static Entry Convert(Entry entry)
    {
        if (entry is not { Type: EntryType.EntryNormal, Data.IsEmpty: false })
        {
            return entry;
        }

        var command = TableMachine.Wrap((TableCommand.Decode(entry.Data) with { Nonce = Guid.Empty }).Encode());
        return new Entry(entry.Term, entry.Index, entry.Type, CommandCodec.Encode([new Command(0, 0, 0, command)]));
    }

    // Terms and positions stay, so that logs of converted voters agree wherever they did before.
    private static void CopyLog(WriteBatch batch, ILogReader former, GroupLog control)
    {
        var initial = former.InitialState;
        var compacted = former.FirstIndex - 1;
        if (compacted > 0 && former.TryGetTerm(compacted, out var term))
        {
            batch.ResetTo(control, new EntryId(term, compacted), initial.ConfState);
        }

        batch.Append(control, Read(LogGroup, former, former.FirstIndex).ConvertAll(Convert));
    }

    // Reads all entries or throws: leaving one out would make this voter forget a decision that it has acknowledged.
    private static List<Entry> Read(RaftGroupId group, ILogReader log, long first)
    {
        var entries = new List<Entry>();
        if (log.LastIndex >= first)
        {
            log.TryRead(first, log.LastIndex + 1, long.MaxValue, entries);
        }

        return entries.Count == log.LastIndex + 1 - first
            ? entries
            : throw new InvalidOperationException(
                $"The voter's group {group} has entries {first} to {log.LastIndex}, and {entries.Count} can be read. The "
                    + "directory was not converted and is as it was."
            );
    }
}

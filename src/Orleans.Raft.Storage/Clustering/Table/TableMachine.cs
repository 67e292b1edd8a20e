using System.Buffers;
using System.Collections.Immutable;
using Google.Protobuf;
using Orleans.Raft.Cluster;
using Orleans.Raft.Core;
using Orleans.Raft.Replication;
using Orleans.Raft.Wire;
using Schema = Orleans.Raft.Wire.TableSchema;

namespace Orleans.Raft.Storage.Clustering;

/// <summary>
/// State of the control group that holds the membership table: the catalog, which says whose store votes, and the
/// table. Commands and queries of the table are marked by their first byte; the others are the catalog's.
/// </summary>
internal sealed class TableMachine : ISnapshotStateMachine, IConfiguredStateMachine
{
    // Tag of a field that no message of the catalog has, with bytes as its value.
    private const byte Mark = (15 << 3) | 2;

    private readonly MetaMachine _catalog;
    private readonly string _cluster;
    private TableState _table = new();

    // What each voter's last start said of it, by the silo's name.
    private ImmutableSortedDictionary<string, VoterBinding> _starts = ImmutableSortedDictionary.Create<
        string,
        VoterBinding
    >(StringComparer.Ordinal);

    /// <summary>Creates an empty table.</summary>
    /// <param name="catalog">The catalog.</param>
    /// <param name="cluster">The cluster's id, which must not change with the data directory kept.</param>
    public TableMachine(MetaMachine catalog, string cluster)
    {
        (_catalog, _cluster) = (catalog, cluster);
        View = TableView.Empty;
        Publish();
    }

    /// <summary>Runs on the replica's scheduler after a change of the table, with the silo whose row it was.</summary>
    public event Action<string>? Changed;

    /// <summary>The query for the table.</summary>
    public static ReadOnlyMemory<byte> TableQuery { get; } = new byte[] { Mark };

    /// <summary>The table as applied here; read from any thread.</summary>
    public TableView View { get; private set; }

    /// <summary>A command of the table as the group takes it.</summary>
    public static byte[] Wrap(ReadOnlySpan<byte> command) => [Mark, .. command];

    /// <inheritdoc/>
    public ReadOnlyMemory<byte> Apply(CommandPosition position, ReadOnlyMemory<byte> command)
    {
        if (command.IsEmpty || command.Span[0] != Mark)
        {
            var answer = _catalog.Apply(position, command);
            Publish();
            return answer;
        }

        TableCommand value;
        try
        {
            value = TableCommand.Decode(command[1..]);
        }
        catch (WireFormatException)
        {
            // Nothing can pass over a command of this group, and all replicas find the same bytes.
            return new TableOutcome(TableResult.Conflict).Encode();
        }

        var outcome =
            value.Group != Guid.Empty && value.Group != _catalog.Catalog.Cluster
                ? new TableOutcome(TableResult.OtherGroup)
            : value.Kind is TableCommandKind.VoterStarted ? Start(position, value)
            : _table.Apply(position.Index, value);
        Publish();
        Changed?.Invoke(value.Row?.Silo ?? "");
        return outcome.Encode();
    }

    /// <inheritdoc/>
    public ReadOnlyMemory<byte> Query(ReadOnlyMemory<byte> query) =>
        query.Span is [Mark, ..] ? View.Encode() : _catalog.Query(query);

    /// <inheritdoc/>
    public void Snapshot(IBufferWriter<byte> output)
    {
        var table = _table.ToSchema();
        table.Cluster = _cluster;
        table.Voters.Add(_starts.Values.Select(static start => start.ToSchema()));
        new Schema.Control
        {
            Catalog = UnsafeByteOperations.UnsafeWrap(MetaCodec.Encode(_catalog.Catalog)),
            Table = table,
        }.WriteTo(output);
    }

    /// <inheritdoc/>
    public void Restore(ReadOnlySequence<byte> snapshot)
    {
        var read = Schema.Control.Parser.ParseFrom(snapshot);
        Restore(read.Catalog.Memory, read.Table);
    }

    /// <summary>Takes over the two parts of a saved state.</summary>
    public void Restore(ReadOnlyMemory<byte> catalog, Schema.State table)
    {
        RequireCluster(table.Cluster);
        _catalog.Restore(new ReadOnlySequence<byte>(catalog));
        _table = TableState.Of(table);
        KeepStarts(table.Voters.Select(VoterBinding.Of));
        Publish();
    }

    /// <summary>
    /// Changes of voters that release 0397ad7 has put into the log: they brought the new voter's binding with them, and
    /// nothing else says that a voter has gone. Today the catalog says both before.
    /// </summary>
    public void OnConfigured(CommandPosition position, ConfChangeV2 change)
    {
        if (EarlierVoters.FollowsConfiguration(_catalog.Catalog))
        {
            _catalog.Set(EarlierVoters.Change(_catalog.Catalog, position.Index, change));
            KeepStarts(
                change.Context.IsEmpty ? _starts.Values : [.. _starts.Values, VoterBinding.Decode(change.Context)]
            );
            Publish();
        }
    }

    // Release 0397ad7 has two voters of one name while one replaces the other: the later one counts.
    private void KeepStarts(IEnumerable<VoterBinding> voters) =>
        _starts = _starts
            .Clear()
            .SetItems(
                voters
                    .Where(voter => _catalog.Catalog.BindingOf(voter.Key) is not null)
                    .Select(static voter => KeyValuePair.Create(voter.Key, voter))
            );

    private void RequireCluster(string stored)
    {
        if (stored != _cluster)
        {
            throw new InvalidOperationException(
                $"the directory holds the membership table of the cluster '{stored}', this is '{_cluster}'. "
                    + "ClusterId must not change with the data directory kept."
            );
        }
    }

    private TableOutcome Start(CommandPosition position, TableCommand command)
    {
        if (command.Cluster.Length > 0)
        {
            // Until a state is saved, only the starts say whose table this is.
            RequireCluster(command.Cluster);
        }

        var (silo, start) = (command.Voter!.Key, command.Voter);
        var former = _starts.GetValueOrDefault(silo);
        if (
            _catalog.Catalog.BindingOf(silo) is not { } binding
            || binding.Store != start.Store
            || (former is not null && former.Store == start.Store && former.IsAheadOf(start.OpenCounter, start.Process))
        )
        {
            return new TableOutcome(TableResult.Conflict);
        }

        if (
            command.OwnSilo.Length > 0
            && (former is null || former.Store != start.Store || former.OpenCounter < start.OpenCounter)
        )
        {
            // Release 0397ad7, whose commands have no nonce here, ended the silo of the last start by a command of its
            // own.
            var lastSilo = command.Nonce == Guid.Empty ? "" : former?.OwnSilo ?? "";
            _table.EndEarlierSilos(position.Index, start.Name, command.OwnSilo, lastSilo);
        }

        _starts = _starts.SetItem(silo, start with { OwnSilo = command.OwnSilo });
        return new TableOutcome(TableResult.Done);
    }

    private void Publish()
    {
        var known = _catalog.Catalog;
        var voters = known
            .PlacementOf(CatalogGroups.MetaId)!
            .Replicas.Select(placed => KeyValuePair.Create(placed.Replica.Value, VoterOf(placed)));
        View = _table.View with { Group = known.Cluster, Voters = TableView.Empty.Voters.SetItems(voters) };
    }

    // Of a start with another store only name and address apply.
    private VoterBinding VoterOf(PlacedReplica placed)
    {
        var start = _starts.GetValueOrDefault(placed.Silo) ?? new VoterBinding { Name = placed.Silo };
        var voter = start.Store == placed.Store ? start : new() { Name = start.Name, Address = start.Address };
        return voter with { Replica = placed.Replica, Store = placed.Store };
    }
}

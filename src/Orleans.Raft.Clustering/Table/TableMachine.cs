using System.Buffers;
using Google.Protobuf;
using Orleans.Raft.Cluster;
using Orleans.Raft.Core;
using Orleans.Raft.Replication;
using Orleans.Raft.Wire;
using Schema = Orleans.Raft.Wire.TableSchema;

namespace Orleans.Raft.Storage.Clustering;

/// <summary>
/// State of the control group that holds the membership table: the catalog, which says which stores vote, and the
/// table. The first byte marks commands and queries of the table; all others go to the catalog.
/// </summary>
internal sealed class TableMachine : ISnapshotStateMachine, IConfiguredStateMachine, IFeatureLevelStateMachine
{
    // The protobuf tag of a bytes field whose number is reserved in the catalog's commands.
    private const byte Tag = (15 << 3) | 2;

    private readonly MetaMachine _catalog;
    private readonly string? _cluster;
    private TableState _table = new();

    // What the last start on each store announced. During a replacement one name has two stores.
    private readonly SortedDictionary<Guid, VoterBinding> _starts = [];

    /// <summary>Creates an empty table.</summary>
    /// <param name="catalog">The catalog.</param>
    /// <param name="cluster">The cluster's id, which must not change with the data directory kept; null to read any table.</param>
    public TableMachine(MetaMachine catalog, string? cluster)
    {
        _catalog = catalog;
        _cluster = cluster;
        View = TableView.Empty;
        Publish();
    }

    /// <summary>
    /// Raised on the replica's scheduler after a command of the table, with the silo of its row, if any.
    /// </summary>
    public event Action<string>? Changed;

    /// <summary>The query for the table.</summary>
    public static ReadOnlyMemory<byte> TableQuery { get; } = new byte[] { Tag };

    /// <summary>The table as applied here; read from any thread.</summary>
    public TableView View { get; private set; }

    /// <summary>Set when the stored table has turned out to be another cluster's; read from any thread.</summary>
    public string? OtherCluster { get; private set; }

    /// <inheritdoc/>
    public int FeatureLevel => _catalog.FeatureLevel;

    /// <summary>Marks a command of the table, so that it can be proposed to the group.</summary>
    public static byte[] Wrap(ReadOnlySpan<byte> command) => [Tag, .. command];

    /// <inheritdoc/>
    public ReadOnlyMemory<byte> Apply(CommandPosition position, ReadOnlyMemory<byte> command)
    {
        if (command.IsEmpty || command.Span[0] != Tag)
        {
            var answer = _catalog.Apply(position, command);
            Publish();
            return answer;
        }

        var value = Decode(position, command[1..]);
        TableOutcome outcome;
        if (value.Group != Guid.Empty && value.Group != _catalog.Catalog.Cluster)
        {
            outcome = new(TableResult.OtherGroup);
        }
        else if (value.Kind is TableCommandKind.VoterStarted)
        {
            outcome = Start(position, value);
        }
        else
        {
            outcome = _table.Apply(position.Index, value);
        }

        Publish();
        Changed?.Invoke(value.Row?.Silo ?? "");
        return outcome.Encode();
    }

    /// <inheritdoc/>
    public ReadOnlyMemory<byte> Query(ReadOnlyMemory<byte> query) =>
        query.Span is [Tag, ..] ? View.Encode() : _catalog.Query(query);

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
    /// Applies changes of voters that the 0.1.0 preview has put into the log. Such a change carries the new voter's
    /// binding, and is the only record that a voter has left. The present release writes both to the catalog first.
    /// </summary>
    public void OnConfigured(CommandPosition position, ConfChangeV2 change, ConfState members)
    {
        if (PreviewVoters.FollowsConfiguration(_catalog.Catalog))
        {
            _catalog.Change(PreviewVoters.Change(_catalog.Catalog, position.Index, change, members));
            KeepStarts(PreviewVoterStarts.Change(_starts.Values, change, members));
            Publish();
        }
    }

    // Commands are decoded before they are proposed, so an unreadable command comes from a later release. Skipping it
    // would leave this voter with a different table than the voters that understand it (docs/safety/commands.md#feature-levels).
    private static TableCommand Decode(CommandPosition position, ReadOnlyMemory<byte> command)
    {
        try
        {
            return TableCommand.Decode(command);
        }
        catch (WireFormatException exception)
        {
            throw new NotSupportedException(
                $"The membership table's command at {position} can't be read: {exception.Message} Upgrade this silo.",
                exception
            );
        }
    }

    private void KeepStarts(IEnumerable<VoterBinding> voters)
    {
        var kept = voters.ToList();
        _starts.Clear();
        kept.ForEach(voter => _starts[voter.Store] = voter);
    }

    private void RequireCluster(string stored)
    {
        if (stored != (_cluster ?? stored))
        {
            OtherCluster =
                $"the directory holds the membership table of the cluster '{stored}', this is '{_cluster}'. "
                + "ClusterId must not change with the data directory kept: change it back, or empty the folder "
                + "clustering of every silo.";
            throw new InvalidOperationException(OtherCluster);
        }
    }

    private TableOutcome Start(CommandPosition position, TableCommand command)
    {
        if (command.Cluster.Length > 0)
        {
            // Until a state is saved, only the start commands record which cluster the table belongs to.
            RequireCluster(command.Cluster);
        }

        if (PreviewVoterStarts.Owns(command))
        {
            return PreviewVoterStarts.Apply(position.Index, command, _starts, _table);
        }

        var start = command.Voter! with { OwnSilo = command.OwnSilo };
        var former = _starts.GetValueOrDefault(start.Store);
        if (
            _catalog.Catalog.BindingOf(start.Key)?.Store != start.Store
            || former?.IsAheadOf(start.OpenCounter, start.Process) is true
        )
        {
            return new TableOutcome(TableResult.Conflict);
        }

        if (command.OwnSilo.Length > 0 && start.OpenCounter > (former?.OpenCounter ?? 0))
        {
            var lastSilo = (former ?? StartOf(start.Key))?.OwnSilo ?? "";
            _table.EndEarlierSilos(position.Index, start.Name, command.OwnSilo, lastSilo);
        }

        KeepStarts(_starts.Values.Where(other => other.Key != start.Key).Append(start));
        return new TableOutcome(TableResult.Done);
    }

    private VoterBinding? StartOf(string silo) => _starts.Values.FirstOrDefault(start => start.Key == silo);

    private void Publish()
    {
        var known = _catalog.Catalog;
        var voters = known
            .PlacementOf(CatalogGroups.MetaId)!
            .Replicas.Select(placed => KeyValuePair.Create(placed.Replica.Value, VoterOf(placed)));
        View = _table.View with { Group = known.Cluster, Voters = TableView.Empty.Voters.SetItems(voters) };
    }

    // If the known start is of another store, only its name and address are used.
    private VoterBinding VoterOf(PlacedReplica placed)
    {
        var start = _starts.GetValueOrDefault(placed.Store) ?? StartOf(placed.Silo) ?? new() { Name = placed.Silo };
        var voter = start.Store == placed.Store ? start : new() { Name = start.Name, Address = start.Address };
        return voter with { Replica = placed.Replica, Store = placed.Store };
    }
}

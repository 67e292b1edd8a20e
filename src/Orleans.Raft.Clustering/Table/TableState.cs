using Orleans.Raft.Wire;
using Schema = Orleans.Raft.Wire.TableSchema;

namespace Orleans.Raft.Storage.Clustering;

/// <summary>
/// The membership table as replicated state. Every replica applies the same entries and gets the same bytes; nothing
/// depends on a clock or on randomness. Used by one thread; any thread may read what <see cref="View"/> returns.
/// </summary>
internal sealed class TableState
{
    private PreviewSessions _sessions = new();

    // Nonce of the last command that emptied the table.
    private Guid _deletion;

    /// <summary>The table now, without its voters.</summary>
    public TableView View { get; private set; } = TableView.Empty;

    /// <summary>Rows and sessions; equal states give equal bytes.</summary>
    public Schema.State ToSchema()
    {
        var written = View.ToSchema();
        written.Deletion = _deletion.ToBytes();
        _sessions.WriteTo(written);
        return written;
    }

    /// <summary>Reads a state.</summary>
    /// <exception cref="FormatException">The message is not a valid state.</exception>
    public static TableState Of(Schema.State read) =>
        new()
        {
            View = TableView.Of(read) with { Voters = TableView.Empty.Voters },
            _deletion = read.Deletion.ToIdentity(),
            _sessions = new PreviewSessions(read),
        };

    /// <summary>Applies a command.</summary>
    /// <param name="index">Index of its entry.</param>
    /// <param name="command">The command.</param>
    public TableOutcome Apply(long index, TableCommand command) =>
        PreviewSessions.Owns(command) ? _sessions.Apply(index, command, Decide) : Decide(index, command);

    /// <summary>
    /// Ends the rows that earlier processes of a restarted voter have left in the table (<see cref="SiloRow.Ended"/>).
    /// </summary>
    /// <param name="index">Index of the entry that records the start.</param>
    /// <param name="name">Name of the voter, and usually of its silos. Orleans gives a random name to a silo that has
    /// none.</param>
    /// <param name="ownSilo">Address of the voter's present silo.</param>
    /// <param name="lastSilo">Address of the voter's previous silo; empty if unknown.</param>
    public void EndEarlierSilos(long index, string name, string ownSilo, string lastSilo)
    {
        var over = View
            .Rows.Values.Where(row =>
                (row.SiloName == name || row.Silo == lastSilo) && row.Silo != ownSilo && row.Status != SiloRow.Dead
            )
            .ToList();
        if (over.Count > 0)
        {
            var rows = View.Rows.SetItems(over.Select(row => KeyValuePair.Create(row.Silo, row.Ended(index))));
            View = View with { Version = unchecked(View.Version + 1), VersionETag = index, Rows = rows };
        }
    }

    private TableOutcome Decide(long index, TableCommand command) =>
        command.Kind switch
        {
            TableCommandKind.Insert or TableCommandKind.Update => Write(index, command),
            TableCommandKind.Alive => RaiseAlive(command),
            TableCommandKind.Cleanup => Cleanup(command),
            TableCommandKind.DeleteAll => DeleteAll(index, command.Nonce),
            TableCommandKind.OpenSession or TableCommandKind.VoterStarted => throw new InvalidOperationException(
                $"{command.Kind} is no command of the rows."
            ),
        };

    private TableOutcome Write(long index, TableCommand command)
    {
        var row = command.Row!;
        var present = View.Rows.GetValueOrDefault(row.Silo);
        var isExpected = command.Kind is TableCommandKind.Insert ? present is null : present?.ETag == command.RowETag;
        if (!isExpected || command.VersionETag != View.VersionETag)
        {
            // A silo that got no answer sends its change again, perhaps through another voter. The repeat counts as
            // done if this same change was the last to write the row.
            var isRepeat = command.Nonce != Guid.Empty && present?.Change == command.Nonce;
            return new TableOutcome(isRepeat ? TableResult.Done : TableResult.Conflict);
        }

        // A silo that votes against another writes back the alive time that it has read; a later time may have been
        // logged meanwhile (docs/safety/voters.md#alive-times).
        var aliveTime = Math.Max(row.AliveTime, present?.AliveTime ?? 0);
        var rows = View.Rows.SetItem(
            row.Silo,
            row with
            {
                AliveTime = aliveTime,
                ETag = index,
                Change = command.Nonce,
            }
        );
        View = View with { Version = command.Version, VersionETag = index, Rows = rows };
        return new TableOutcome(TableResult.Done);
    }

    private TableOutcome RaiseAlive(TableCommand command)
    {
        var rows = View.Rows.ToBuilder();
        foreach (var report in command.Alive)
        {
            if (rows.TryGetValue(report.Silo, out var row) && report.Time > row.AliveTime)
            {
                rows[report.Silo] = row with { AliveTime = report.Time };
            }
        }

        View = View with { Rows = rows.ToImmutable() };
        return new TableOutcome(TableResult.Done);
    }

    private TableOutcome Cleanup(TableCommand command)
    {
        var defunct = View
            .Rows.Values.Where(row => row.Status == SiloRow.Dead && row.LastKnown < command.Before)
            .Select(static row => row.Silo);
        View = View with { Rows = View.Rows.RemoveRange(defunct) };
        return new TableOutcome(TableResult.Done);
    }

    private TableOutcome DeleteAll(long index, Guid nonce)
    {
        if (nonce != Guid.Empty && nonce == _deletion)
        {
            return new TableOutcome(TableResult.Done);
        }

        _deletion = nonce;

        // The version keeps rising: a running silo must not mistake the empty table for an older one.
        View = View with { Version = unchecked(View.Version + 1), VersionETag = index, Rows = TableView.Empty.Rows };
        return new TableOutcome(TableResult.Done);
    }
}

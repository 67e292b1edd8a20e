using Orleans.Raft.Wire;
using Schema = Orleans.Raft.Wire.TableSchema;

namespace Orleans.Raft.Storage.Clustering;

/// <summary>
/// The membership table as replicated state: the rows, and the remaining sessions of release 0397ad7. Every replica
/// applies the same entries and gets the same bytes; nothing depends on a clock or on randomness. Used by one thread;
/// any thread may read what <see cref="View"/> returns.
/// </summary>
internal sealed class TableState
{
    // Sessions of commands that release 0397ad7 has put into the log. They decide the outcome of such a command when
    // the log is replayed. Later commands use the group's own sessions.
    private readonly SortedDictionary<long, TableSession> _sessions = [];
    private const int MaxSessions = 1000;

    // Nonce of the last command that emptied the table.
    private Guid _deletion;

    /// <summary>The table now, without its voters.</summary>
    public TableView View { get; private set; } = TableView.Empty;

    /// <summary>Rows and sessions; equal states give equal bytes.</summary>
    public Schema.State ToSchema()
    {
        var written = View.ToSchema();
        written.Deletion = _deletion.ToBytes();
        written.Sessions.Add(_sessions.Values.Select(static session => session.ToSchema()));
        return written;
    }

    /// <summary>Reads a state.</summary>
    /// <exception cref="FormatException">The message is not a valid state.</exception>
    public static TableState Of(Schema.State read)
    {
        var state = new TableState
        {
            View = TableView.Of(read) with { Voters = TableView.Empty.Voters },
            _deletion = read.Deletion.ToIdentity(),
        };
        foreach (var session in read.Sessions.Select(TableSession.Of))
        {
            state._sessions[session.Id] = session;
        }

        return state;
    }

    /// <summary>Applies a command.</summary>
    /// <param name="index">Index of its entry.</param>
    /// <param name="command">The command.</param>
    public TableOutcome Apply(long index, TableCommand command)
    {
        if (command.Session == 0 || command.Kind is TableCommandKind.OpenSession)
        {
            return Decide(index, command);
        }

        if (!_sessions.TryGetValue(command.Session, out var session))
        {
            return new TableOutcome(TableResult.Expired);
        }

        if (session.TryAnswer(command.Sequence, out var remembered))
        {
            return remembered;
        }

        var outcome = Decide(index, command);
        session.Remember(command, outcome, index);
        return outcome;
    }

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
            TableCommandKind.OpenSession => OpenSession(index),
            TableCommandKind.VoterStarted => throw new InvalidOperationException("Starts of voters are no rows."),
        };

    private TableOutcome OpenSession(long index)
    {
        if (_sessions.Count >= MaxSessions)
        {
            _sessions.Remove(_sessions.Values.MinBy(static session => session.LastUsed)!.Id);
        }

        _sessions.Add(index, new TableSession(index));
        return new TableOutcome(TableResult.Done, index);
    }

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
        // logged meanwhile (docs/safety.md#alive-times).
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

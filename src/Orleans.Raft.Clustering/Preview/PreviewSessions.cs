using Schema = Orleans.Raft.Wire.TableSchema;

namespace Orleans.Raft.Storage.Clustering;

/// <summary>
/// The sessions of commands that the 0.1.0 preview has put into the log. They decide the outcome of such a command when
/// the log is replayed. Later commands use the group's own sessions.
/// </summary>
internal sealed class PreviewSessions
{
    private const int MaxSessions = 1000;

    private readonly SortedDictionary<long, TableSession> _sessions = [];

    /// <summary>Reads the sessions of a saved state.</summary>
    public PreviewSessions(Schema.State? saved = null)
    {
        foreach (var session in saved?.Sessions.Select(TableSession.Of) ?? [])
        {
            _sessions[session.Id] = session;
        }
    }

    /// <summary>Whether a command opens such a session, or belongs to one.</summary>
    public static bool Owns(TableCommand command) =>
        command.Session != 0 || command.Kind is TableCommandKind.OpenSession;

    /// <summary>Adds the sessions to a state that is being saved.</summary>
    public void WriteTo(Schema.State state) =>
        state.Sessions.Add(_sessions.Values.Select(static session => session.ToSchema()));

    /// <summary>Applies a command for which <see cref="Owns"/> is true.</summary>
    /// <param name="index">Index of its entry.</param>
    /// <param name="command">The command.</param>
    /// <param name="decide">Applies a command that is no repetition to the table.</param>
    public TableOutcome Apply(long index, TableCommand command, Func<long, TableCommand, TableOutcome> decide)
    {
        if (command.Kind is TableCommandKind.OpenSession)
        {
            return Open(index);
        }

        if (!_sessions.TryGetValue(command.Session, out var session))
        {
            return new TableOutcome(TableResult.Expired);
        }

        if (session.TryAnswer(command.Sequence, out var remembered))
        {
            return remembered;
        }

        var outcome = decide(index, command);
        session.Remember(command, outcome, index);
        return outcome;
    }

    private TableOutcome Open(long index)
    {
        if (_sessions.Count >= MaxSessions)
        {
            _sessions.Remove(_sessions.Values.MinBy(static session => session.LastUsed)!.Id);
        }

        _sessions.Add(index, new TableSession(index));
        return new TableOutcome(TableResult.Done, index);
    }
}

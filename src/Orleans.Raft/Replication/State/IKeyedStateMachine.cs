namespace Orleans.Raft.Replication;

/// <summary>
/// A state machine that can tell beforehand what its commands and queries will read, for
/// <see cref="ColdRowPrefetcher"/>. Its queries may run on any thread, beside each other and beside commands. These
/// members never throw.
/// </summary>
internal interface IKeyedStateMachine : IStoredStateMachine
{
    /// <summary>The key of the row that a command will read; null if it reads none.</summary>
    byte[]? RowOf(ReadOnlyMemory<byte> command);

    /// <summary>The key of the row that a command is for, whether or not it reads it; null if there is no single one.</summary>
    byte[]? TargetOf(ReadOnlyMemory<byte> command) => RowOf(command);

    /// <summary>Whether its commands can use hints (<see cref="LeaderWriteChecks"/>).</summary>
    bool TakesHints => false;

    /// <summary>
    /// True if a command changes none of the rows that <see cref="RowOf"/> can name, except the one that it names for this
    /// command.
    /// </summary>
    bool KeepsToItsRow(ReadOnlyMemory<byte> command) => false;

    /// <summary>
    /// True if a command's condition holds for its row, and the command needs nothing else from the row than
    /// <see cref="ExcerptOf"/>. It depends on the arguments alone, and runs on any thread.
    /// </summary>
    bool Accepts(ReadOnlyMemory<byte> command, byte[]? row) => false;

    /// <summary>
    /// A copy of what a command needs of a row that it accepts. At most <see cref="WriteHints.MaxExcerptBytes"/> are sent.
    /// </summary>
    byte[] ExcerptOf(byte[] row) => [];

    /// <summary>
    /// The length of a row's head: its beginning, if <see cref="Accepts"/> and <see cref="ExcerptOf"/> give the same
    /// for that as for the whole row. 0 if it has none.
    /// </summary>
    int HeadBytesOf(ReadOnlySpan<byte> key, ReadOnlyMemory<byte> row) => 0;

    /// <summary>The slot of a row; negative if a split does not move the row to another group.</summary>
    int SlotOf(ReadOnlySpan<byte> key) => -1;

    /// <summary>How much a query reads.</summary>
    QueryScope ReachOf(ReadOnlyMemory<byte> query);

    /// <summary>The key of the row that a query of <see cref="QueryScope.Row"/> reads.</summary>
    byte[] RowOfQuery(ReadOnlyMemory<byte> query) => [];

    /// <summary>Whether such a query must read further rows if it finds this one.</summary>
    bool HasPieces(StateRow row) => false;
}

/// <summary>How much a query reads.</summary>
internal enum QueryScope
{
    /// <summary>No row.</summary>
    Nothing,

    /// <summary>One row that commands change.</summary>
    Row,

    /// <summary>Several rows or short ranges, which must be of one moment.</summary>
    Ranges,

    /// <summary>Many rows, in a single scan or from a view that the query holds itself.</summary>
    Page,
}

using Orleans.Raft.Wire;

namespace Orleans.Raft.Replication;

/// <summary>
/// Decides whether a replica uses the hint of a command (<see cref="LeaderWriteChecks"/>). A wrong hint would change all
/// replicas alike, so that no audit could find it. Replicas therefore read the rows of a sample of the commands all the
/// same. The sample depends only on the command's position, so all replicas with the same row agree on it. A replica
/// that has met one neither uses nor gives hints until it restarts.
/// </summary>
/// <param name="machine">The replica's state machine.</param>
internal sealed class WriteHints(IKeyedStateMachine machine)
{
    /// <summary>A longer excerpt costs more than the reads that it saves, and an entry must stay near its size.</summary>
    public static int MaxExcerptBytes => Platform.Current.Limit(256);

    /// <summary>The replica's state machine.</summary>
    public IKeyedStateMachine Machine => machine;

    /// <summary>False once a hint has proved wrong.</summary>
    public bool AreTrusted { get; private set; } = true;

    /// <summary>The hint of the command that is being applied.</summary>
    public RowHint Current { get; private set; }

    /// <summary>The hint that a command deserves if this is its row.</summary>
    public RowHint For(ReadOnlyMemory<byte> command, byte[]? row)
    {
        if (!machine.Accepts(command, row))
        {
            return default;
        }

        var excerpt = row is null ? [] : machine.ExcerptOf(row);
        return excerpt.Length <= MaxExcerptBytes ? RowHint.Of(row, excerpt) : default;
    }

    /// <summary>Whether a command with this hint will do without its row.</summary>
    public bool SavesRead(RowHint hint, long index, int offset) =>
        !hint.IsNone && AreTrusted && (index + offset) % Platform.Current.HintsPerSample != 0;

    /// <summary>Sets <see cref="Current"/> before a command is applied.</summary>
    public void Begin(IStateRows rows, CommandPosition position, ReadOnlyMemory<byte> command, RowHint hint)
    {
        if (!hint.IsNone && AreTrusted && !SavesRead(hint, position.Index, position.Offset))
        {
            AreTrusted = machine.RowOf(command) is { } key && For(command, rows.Get(key)).Is(hint);
        }

        Current = AreTrusted ? hint : default;
    }
}

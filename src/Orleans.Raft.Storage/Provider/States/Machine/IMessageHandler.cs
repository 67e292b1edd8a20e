using Orleans.Raft.Replication;

namespace Orleans.Raft.Storage.States;

/// <summary>
/// Applies the commands and answers the queries of one tag, in one replica's <see cref="GrainStateMachine"/>. The same
/// commands must give the same rows and answers on every replica, and in every later release.
/// </summary>
internal interface IMessageHandler
{
    /// <inheritdoc cref="Rows.ISlotMachine.AffectsBackups"/>
    bool AffectsBackups => true;

    /// <summary>True if no command changes another state's record than that of its <see cref="WriteIn"/>.</summary>
    bool KeepsToItsRow => false;

    /// <summary>Applies a command, and returns its answer. Null if this release does not know it, which stops the replica.</summary>
    byte[]? Apply(IScannedRows rows, CommandPosition position, ReadOnlyMemory<byte> command) => null;

    /// <summary>Answers a query, on any thread. Null if it is malformed.</summary>
    byte[]? Query(GenerationRows rows, ReadOnlyMemory<byte> query) => null;

    /// <summary>The <see cref="GrainCommand"/> in a command, whose record is loaded beforehand; empty if there is none.</summary>
    ReadOnlyMemory<byte> WriteIn(ReadOnlyMemory<byte> command) => default;

    /// <inheritdoc cref="IKeyedStateMachine.ReachOf"/>
    QueryScope ReachOf(ReadOnlyMemory<byte> query) => QueryScope.Page;

    /// <inheritdoc cref="IKeyedStateMachine.RowOfQuery"/>
    byte[] RowOfQuery(ReadOnlyMemory<byte> query) => [];
}

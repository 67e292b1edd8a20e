namespace Orleans.Raft.Replication;

/// <summary>
/// A state machine whose state store keeps what results need, while an external store keeps the bulk. A batch is
/// written to the external store first, and only then changes the rows and the applied index. So a start applies again
/// exactly the entries that the external store may lack (docs/safety/commands.md#verdicts, docs/safety/states.md#backing-rows).
/// </summary>
internal interface IProjectedStateMachine : IStoredStateMachine
{
    /// <summary>
    /// The rows are those of this place from now on: at the replica's start, and when a snapshot has replaced them.
    /// </summary>
    void Attach(ReplicaRowsLocation place);

    /// <summary>What of a row stays in the state store, once its batch is projected.</summary>
    byte[] Reduce(byte[] key, byte[] value);

    /// <summary>The part of a row that is the same in the state stores of all replicas, for checksums.</summary>
    byte[] FactsOf(byte[] key, byte[] value) => value;

    /// <summary>
    /// Completes when the other store has acknowledged everything that a batch has decided; waits as long as it takes.
    /// </summary>
    /// <param name="place">The replica and generation of the rows.</param>
    /// <param name="rows">The rows as decided, each key once; null is a deletion.</param>
    Task ProjectAsync(ReplicaRowsLocation place, IReadOnlyList<DecidedRow> rows);

    /// <summary>What the external store refuses, and its error; null while it takes all writes.</summary>
    string? Refusal => null;

    /// <summary>
    /// True while a part of the state may be nowhere but on other replicas: a snapshot brings what the state store
    /// keeps, and the rest is still being fetched.
    /// </summary>
    bool IsFetching => false;

    /// <summary>Answers a query.</summary>
    /// <exception cref="StateElsewhereException">This replica can't; another one may.</exception>
    ValueTask<ReadOnlyMemory<byte>> QueryAsync(ReplicaRowsLocation place, ReadOnlyMemory<byte> query);

    /// <summary>
    /// Deletes what the other store holds of a place that is given up, by the list of its rows, also when the replica
    /// has stopped. Waits as long as it takes.
    /// </summary>
    Task ForgetAsync(ReplicaRowsLocation place, CancellationToken cancellationToken);

    /// <summary>Ends all waits, because the replica has stopped.</summary>
    void Stop();
}

/// <summary>A row as a batch has decided it.</summary>
/// <param name="Key">Its key.</param>
/// <param name="Value">Its value; null is a deletion.</param>
internal readonly record struct DecidedRow(byte[] Key, byte[]? Value);

/// <summary>
/// Where a replica's rows are: no other replica's have the same names, in this incarnation of the cluster or another.
/// </summary>
/// <param name="Home">The store and the replica.</param>
/// <param name="Generation">Generation of the rows.</param>
/// <param name="Rows">The rows.</param>
internal sealed record ReplicaRowsLocation(ReplicaStoreId Home, long Generation, GenerationRows Rows);

/// <summary>Which replica in which store.</summary>
/// <param name="Store">The silo's store.</param>
/// <param name="Replica">The replica's number in its group.</param>
internal readonly record struct ReplicaStoreId(Guid Store, long Replica);

/// <summary>This replica lacks the requested rows; others may have them.</summary>
internal sealed class StateElsewhereException(string message, Exception? innerException = null)
    : Exception(message, innerException);

namespace Orleans.Raft.Storage.States;

/// <summary>Brings the record of a transactional state up to date. A service of each silo.</summary>
internal interface ITransactionSettler
{
    /// <summary>
    /// Returns when the record's committed value has all transactions that had committed before the call. It activates
    /// the grain.
    /// </summary>
    /// <exception cref="RaftUnavailableException">The outcome of a transaction could not be learned or
    /// stored.</exception>
    Task SettleAsync(RaftStateId id, CancellationToken cancellationToken);
}

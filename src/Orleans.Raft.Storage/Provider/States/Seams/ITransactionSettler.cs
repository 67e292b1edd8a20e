namespace Orleans.Raft.Storage.States;

/// <summary>Brings the record of a transactional state up to date. A service of each silo.</summary>
internal interface ITransactionSettler
{
    /// <summary>False if the application leaves a provider's transactional states to Orleans' own participant.</summary>
    bool Serves(string provider);

    /// <summary>
    /// Returns when the record has the outcomes of all changes that were prepared in it before the call. So its
    /// committed value has all transactions that had committed by then. It activates the grain.
    /// </summary>
    /// <exception cref="RaftUnavailableException">The outcome of a transaction could not be learned or
    /// stored.</exception>
    Task SettleAsync(RaftStateId id, CancellationToken cancellationToken);
}

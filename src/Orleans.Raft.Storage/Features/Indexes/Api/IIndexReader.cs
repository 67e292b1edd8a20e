namespace Orleans.Raft.Storage.Indexes;

/// <summary>
/// A silo's reader of indexes. A keyed service under the provider's name. The queries of programs and of operators both
/// end here.
/// </summary>
internal interface IIndexReader : IIndexQueries
{
    /// <summary>Counts the states on which a builder has found the selectors to fail.</summary>
    ValueTask<long> CountFailedAsync(LocalIndex index, CancellationToken cancellationToken);
}

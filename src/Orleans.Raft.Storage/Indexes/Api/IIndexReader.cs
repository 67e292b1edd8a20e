namespace Orleans.Raft.Storage.Provider;

/// <summary>
/// Reads a range of an index from all groups. A keyed service under the provider's name. Typed queries and those of
/// operators both end here. Its errors are those that <see cref="RaftQuery{TState}.ToPageAsync"/> documents.
/// </summary>
internal interface IIndexReader
{
    /// <summary>Reads the next entries, sorted by term and then by grain key.</summary>
    /// <param name="query">What to read.</param>
    /// <param name="size">1 to <see cref="IndexLimits.MaxPageSize"/>.</param>
    /// <param name="token">The token of the previous page; null for the first.</param>
    /// <param name="cancellationToken">Ends the wait.</param>
    ValueTask<IndexHits> ReadAsync(IndexQuery query, int size, string? token, CancellationToken cancellationToken);

    /// <summary>Counts the entries.</summary>
    ValueTask<long> CountAsync(IndexQuery query, CancellationToken cancellationToken);
}

/// <summary>A range of one version of an index.</summary>
/// <param name="Index">The index's name.</param>
/// <param name="Version">Its version.</param>
/// <param name="Terms">The range. It may be empty.</param>
/// <param name="SkipsFailed">Whether states whose terms cannot be computed are left out, instead of failing the
/// query.</param>
internal readonly record struct IndexQuery(string Index, int Version, TermRange Terms, bool SkipsFailed);

/// <summary>An entry, with the version of the state that it belongs to.</summary>
internal readonly record struct IndexHit(ReadOnlyMemory<byte> Term, RaftStateRecord Record);

/// <summary>A page of entries. The token is null on the last page.</summary>
internal sealed record IndexHits(IReadOnlyList<IndexHit> Hits, string? NextToken);

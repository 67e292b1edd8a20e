namespace Orleans.Raft.Storage.Indexes;

/// <summary>A page of a query as a program asks for it. Nothing has checked its values.</summary>
/// <param name="Size">The largest number of results.</param>
/// <param name="Token">The token of the previous page; null or empty for the first page.</param>
/// <param name="Skipped">The number of results before the first page.</param>
[GenerateSerializer, Immutable, Alias("Orleans.Raft.PageRequest")]
internal readonly record struct PageRequest(
    [property: Id(0)] int Size,
    [property: Id(1)] string? Token,
    [property: Id(2)] long Skipped
)
{
    /// <summary>Skips results if this is the first page, and then reads the page.</summary>
    /// <exception cref="ArgumentOutOfRangeException">The size is out of range.</exception>
    public ValueTask<IndexHits> ReadAsync(IIndexQueries reader, IndexQuery query, CancellationToken cancellationToken)
    {
        ArgumentOutOfRangeException.ThrowIfLessThan(Size, 1, "size");
        ArgumentOutOfRangeException.ThrowIfGreaterThan(Size, IndexLimits.MaxPageSize, "size");
        if (!string.IsNullOrEmpty(Token))
        {
            return reader.ReadAsync(query, Size, Token, cancellationToken);
        }

        return Skipped > 0
            ? SkipAndReadAsync(reader, query, cancellationToken)
            : reader.ReadAsync(query, Size, token: null, cancellationToken);
    }

    private async ValueTask<IndexHits> SkipAndReadAsync(
        IIndexQueries reader,
        IndexQuery query,
        CancellationToken cancellationToken
    )
    {
        string? token = null;
        for (var left = Skipped; left > 0; )
        {
            var most = (int)Math.Min(left, IndexLimits.MaxPageSize);
            var ids = await reader.ReadAsync(query with { Result = IndexResult.Id }, most, token, cancellationToken);
            if (ids.NextToken is null)
            {
                return new IndexHits([], NextToken: null);
            }

            left -= ids.Hits.Count;
            token = ids.NextToken;
        }

        return await reader.ReadAsync(query, Size, token, cancellationToken);
    }
}

namespace Orleans.Raft;

/// <summary>A page of a query's results.</summary>
/// <typeparam name="TState">The type of the state.</typeparam>
/// <param name="Items">The results, in the order of the query.</param>
/// <param name="NextToken">Continues the same query after this page, on any silo and at any later time. Null on the
/// last page.</param>
[GenerateSerializer]
[Alias("Orleans.Raft.RaftQueryPage`1")]
public sealed record RaftQueryPage<TState>(
    [property: Id(0)] IReadOnlyList<RaftQueryResult<TState>> Items,
    [property: Id(1)] string? NextToken
);

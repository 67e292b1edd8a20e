namespace Orleans.Raft;

/// <summary>A page of the grains whose states match a query.</summary>
/// <param name="Ids">The grains, in the order of the query.</param>
/// <param name="NextToken">Continues the same query after this page, on any silo and at any later time. Null on the
/// last page.</param>
[GenerateSerializer]
[Alias("Orleans.Raft.RaftQueryIdPage")]
public sealed record RaftQueryIdPage([property: Id(0)] IReadOnlyList<GrainId> Ids, [property: Id(1)] string? NextToken);

namespace Orleans.Raft;

/// <summary>A state that matched a query.</summary>
/// <typeparam name="TState">The type of the state.</typeparam>
/// <param name="GrainId">The grain that owns the state.</param>
/// <param name="ETag">The ETag of the version that matched.</param>
/// <param name="State">That version. It is a copy: changing it changes nothing that is stored.</param>
[GenerateSerializer]
[Alias("Orleans.Raft.RaftQueryResult`1")]
public sealed record RaftQueryResult<TState>(
    [property: Id(0)] GrainId GrainId,
    [property: Id(1)] string ETag,
    [property: Id(2)] TState State
);

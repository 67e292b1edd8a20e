namespace Orleans.Raft.Storage.Indexes;

/// <summary>
/// Reads states for a client, which knows neither the groups nor their leaders. The client sends a query's conditions
/// as the program gave them, and a silo builds and runs the query as if it were its own. These are ordinary grain
/// calls, so the application's call filters see them.
/// </summary>
/// <remarks>
/// The key's text names the provider, and its number only spreads the calls. The manual promises call filters that the
/// first argument is the name of the index, or that of the state for a feed.
/// </remarks>
[Alias("Orleans.Raft.IQueryGatewayGrain")]
internal interface IQueryGatewayGrain : IGrainWithIntegerCompoundKey
{
    [Alias("ReadPage")]
    Task<GatewayPage> ReadPageAsync(
        string index,
        GatewayQuery query,
        PageRequest page,
        CancellationToken cancellationToken
    );

    [Alias("Count")]
    Task<long> CountAsync(string index, GatewayQuery query, CancellationToken cancellationToken);

    /// <summary>Returns <see cref="IndexTotals.Encode"/> for the values of a <see cref="TotalsPlan"/>.</summary>
    [Alias("Total")]
    Task<byte[]> TotalAsync(
        string index,
        GatewayQuery query,
        int? groupedBy,
        int? value,
        CancellationToken cancellationToken
    );

    /// <summary>Reads a page of the feed whose <see cref="IndexedState.Signature"/> is given.</summary>
    [Alias("ReadChanges")]
    Task<GatewayChanges> ReadChangesAsync(
        string stateName,
        string signature,
        string? cursor,
        CancellationToken cancellationToken
    );
}

/// <summary>What a client says of an <see cref="IndexQuery"/>.</summary>
[GenerateSerializer, Immutable, Alias("Orleans.Raft.GatewayQuery")]
internal sealed record GatewayQuery
{
    [Id(0)]
    public int Version { get; init; }

    /// <summary>The <see cref="RaftIndex.Signature"/> of the client's declaration.</summary>
    [Id(1)]
    public string? Signature { get; init; }

    [Id(2)]
    public IndexCondition[]? Conditions { get; init; }

    [Id(3)]
    public bool IsReversed { get; init; }

    [Id(4)]
    public bool SkipsFailed { get; init; }

    [Id(5)]
    public bool WantsStates { get; init; }

    /// <summary>The <see cref="MemberDigests.BuildOf"/> the client's state class.</summary>
    [Id(6)]
    public ulong Build { get; init; }
}

/// <summary>A result of a query, or a change of a feed.</summary>
/// <param name="GrainId">The grain.</param>
/// <param name="ETag">Null if there is no state, or if none was asked for.</param>
/// <param name="State">The state, in Orleans' binary format.</param>
/// <param name="IndexKey">That of a result's entry.</param>
/// <param name="Digests">The state's <see cref="MemberDigests"/>, unless the client has the silo's own classes.</param>
[GenerateSerializer, Immutable, Alias("Orleans.Raft.GatewayState")]
internal readonly record struct GatewayState(
    [property: Id(0)] GrainId GrainId,
    [property: Id(1)] string? ETag = null,
    [property: Id(2)] ReadOnlyMemory<byte> State = default,
    [property: Id(3)] ReadOnlyMemory<byte> IndexKey = default,
    [property: Id(4)] ReadOnlyMemory<byte> Digests = default
);

[GenerateSerializer, Immutable, Alias("Orleans.Raft.GatewayPage")]
internal sealed record GatewayPage([property: Id(0)] GatewayState[] Results, [property: Id(1)] string? NextToken);

[GenerateSerializer, Immutable, Alias("Orleans.Raft.GatewayChanges")]
internal sealed record GatewayChanges(
    [property: Id(0)] GatewayState[] Changes,
    [property: Id(1)] string Cursor,
    [property: Id(2)] bool IsReset,
    [property: Id(3)] bool HasMore
);

namespace Orleans.Raft;

/// <summary>
/// Reads the states of a Raft grain storage without activating their grains. A silo and a client both get it from
/// <see cref="RaftClusterClientExtensions.GetRaftStateReader"/>. A silo's <c>IRaftStorageCatalog</c> is one too.
/// </summary>
/// <remarks>
/// A client reads only what the silos have opened with <c>RaftGrainStorageOptions.OpenToClients</c> and
/// <c>OpenFeedToClients</c>, and gets a <see cref="RaftException"/> for anything else. Its requests are grain calls, so
/// they can also fail as those do, for example with a <see cref="TimeoutException"/>.
/// </remarks>
public interface IRaftStateReader
{
    /// <summary>Begins a query that finds states by their content.</summary>
    /// <typeparam name="TState">Type of the state, as the grain declares it.</typeparam>
    /// <param name="index">One of the silos' <c>RaftGrainStorageOptions.Indexes</c>.</param>
    /// <exception cref="ArgumentException">The silo does not declare this index for the provider. A client gets the
    /// error when it runs the query.</exception>
    RaftQuery<TState> Query<TState>(RaftIndex<TState> index);

    /// <summary>
    /// Follows one state of a grain type. The pages begin with all such states, and then have the newest version of
    /// each that has changed. If you apply them in order, your copy ends with exactly those states. The sequence does
    /// not end: once it has caught up, it gives a page every second, which may be empty.
    /// </summary>
    /// <typeparam name="TState">Type of the state, as the grain declares it.</typeparam>
    /// <param name="states">The grain and its state, from <see cref="RaftIndex.For{TGrain, TState}"/>. They need no
    /// index.</param>
    /// <param name="cursor">That of the last page that you have applied; null to begin.</param>
    /// <param name="cancellationToken">Ends the sequence.</param>
    /// <exception cref="ArgumentException">The grain has no such state in this provider, or the text is no cursor of
    /// this feed.</exception>
    /// <exception cref="RaftException">A state cannot be deserialized, an upgrade or a move of states is not finished,
    /// or a group has not answered for a minute. The cursor stays valid.</exception>
    IAsyncEnumerable<RaftChangePage<TState>> FollowAsync<TState>(
        RaftIndexBuilder<TState> states,
        string? cursor,
        CancellationToken cancellationToken = default
    );
}

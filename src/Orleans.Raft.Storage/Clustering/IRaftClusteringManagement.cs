namespace Orleans.Raft;

/// <summary>A voter of the clustering group.</summary>
/// <param name="Name">Its silo's name.</param>
/// <param name="Address">The address that the voter announced.</param>
/// <param name="Replica">Its number in the group; never used twice.</param>
/// <param name="Store">Identity of its data directory.</param>
public sealed record RaftClusteringVoter(string Name, string Address, long Replica, Guid Store);

/// <summary>Lists and replaces the voters of <c>UseRaftClustering</c>; a singleton in every silo's services.</summary>
public interface IRaftClusteringManagement
{
    /// <summary>The voters now.</summary>
    /// <param name="cancellationToken">Ends the wait.</param>
    Task<IReadOnlyList<RaftClusteringVoter>> GetVotersAsync(CancellationToken cancellationToken);

    /// <summary>
    /// Replaces a voter. A voter that lost its data directory is replaced under the same name; a voter that is to leave
    /// is replaced by another silo. The newcomer must run and be named in its own <c>Voters</c>, and a majority of the
    /// present voters must answer. The call waits for both, and logs the reason every ten seconds. Returns when the
    /// newcomer votes and the old replica no longer does; safe to repeat.
    /// </summary>
    /// <param name="name">The voter to replace.</param>
    /// <param name="newName">Name of the silo that takes its place; may be the same.</param>
    /// <param name="newAddress">The newcomer's <c>host:port</c>, if the other voters' configuration does not have
    /// it.</param>
    /// <param name="cancellationToken">Ends the wait; the next call continues a replacement that was begun.</param>
    /// <exception cref="ArgumentException"><paramref name="name"/> is not a voter: the name is misspelled, or another
    /// silo has already replaced that voter. The message names the voters.</exception>
    /// <exception cref="Runtime.OrleansException">The newcomer can't take the place, for instance because it runs
    /// without listening as a voter; or the wait was cancelled. The message names the cause.</exception>
    Task ReplaceVoterAsync(string name, string newName, string? newAddress, CancellationToken cancellationToken);
}

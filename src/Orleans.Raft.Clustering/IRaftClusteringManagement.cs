namespace Orleans.Raft;

/// <summary>A voter of the clustering group.</summary>
/// <param name="Name">Its silo's name.</param>
/// <param name="Address">The address that the voter announced.</param>
/// <param name="Replica">Its number in the group; never used twice.</param>
/// <param name="Store">Identity of its data directory.</param>
public sealed record RaftClusteringVoter(string Name, string Address, long Replica, Guid Store);

/// <summary>A silo that is named in <c>Voters</c> and has no vote.</summary>
public sealed class RaftClusteringSpare
{
    /// <summary>The silo's name.</summary>
    public required string Name { get; init; }

    /// <summary>Its <c>host:port</c> for clustering.</summary>
    public required string Address { get; init; }

    /// <summary>Whether it answers the voters, and could take a vote now.</summary>
    public required bool IsRunning { get; init; }
}

/// <summary>Lists and replaces the voters of <c>UseRaftClustering</c>; a singleton in every silo's services.</summary>
/// <example>
/// <code>
/// using Microsoft.Extensions.DependencyInjection;
/// using Orleans.Raft;
///
/// var clustering = services.GetRequiredService&lt;IRaftClusteringManagement&gt;();
/// foreach (var voter in await clustering.GetVotersAsync(cancellationToken))
/// {
///     Console.WriteLine($"{voter.Name} at {voter.Address}");
/// }
/// </code>
/// </example>
public interface IRaftClusteringManagement
{
    /// <summary>The voters now.</summary>
    /// <param name="cancellationToken">Ends the wait.</param>
    Task<IReadOnlyList<RaftClusteringVoter>> GetVotersAsync(CancellationToken cancellationToken);

    /// <summary>
    /// The spares, as the leading voter saw them within the last seconds. Those that run come first, beginning with the
    /// best successor of a voter. The call waits for a majority of the voters.
    /// </summary>
    /// <param name="cancellationToken">Ends the wait.</param>
    /// <exception cref="Runtime.OrleansException">The wait was cancelled.</exception>
    Task<IReadOnlyList<RaftClusteringSpare>> GetSparesAsync(CancellationToken cancellationToken);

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

    /// <summary>The same as <see cref="IRaftManagementGrain.ClosePortsAsync"/>, also for silos that use Raft only for clustering.</summary>
    /// <param name="cancellationToken">Ends the wait for the other silos.</param>
    /// <exception cref="RaftException">The ports are not yet closed to other silos. The message says why.</exception>
    /// <exception cref="OutcomeUnknownException">A running silo has not confirmed it.</exception>
    Task ClosePortsAsync(CancellationToken cancellationToken);
}

namespace Orleans.Raft;

/// <summary>
/// Carries out the move that a provider's options declare. It is a keyed service of each silo, under the provider's name.
/// A switch that has begun is completed or undone by the cluster, also if its call is canceled or its silo stops. Each
/// method may be called again after any error.
/// </summary>
public interface IRaftMoveManagement
{
    /// <summary>Reads the phase, the progress and the problems.</summary>
    /// <exception cref="RaftUnavailableException">A group did not answer.</exception>
    Task<RaftMoveStatus> GetStatusAsync(CancellationToken cancellationToken = default);

    /// <summary>
    /// Reads every listed state, and checks that Raft would store all of it. On the way out, it checks that every state
    /// has a known class, and that the other storage has no further ones. No state is changed.
    /// </summary>
    /// <param name="progress">Gets the counts after each state.</param>
    /// <param name="cancellationToken">Ends the rehearsal.</param>
    Task<RaftMoveReport> RehearseAsync(
        IProgress<RaftMoveReport>? progress,
        CancellationToken cancellationToken = default
    );

    /// <summary>
    /// Starts the move, and returns when Raft serves. On the way in, calls of the provider wait for about three seconds.
    /// The states are then copied in the background.
    /// </summary>
    /// <exception cref="RaftException">A silo does not declare the move, the provider has states of its own, or the
    /// switch was given up.</exception>
    Task StartAsync(CancellationToken cancellationToken = default);

    /// <summary>Compares every state in both storages, while the move is under way. No state is changed.</summary>
    /// <param name="progress">Gets the counts after each state.</param>
    /// <param name="cancellationToken">Ends the comparison.</param>
    /// <exception cref="RaftException">No move is under way.</exception>
    Task<RaftMoveReport> CompareAsync(
        IProgress<RaftMoveReport>? progress,
        CancellationToken cancellationToken = default
    );

    /// <summary>
    /// Undoes the move. On the way in, the old storage catches up, and then calls wait until it has every acknowledged
    /// write. It serves again, and Raft's copies are deleted. On the way out, the other storage is no longer kept up
    /// to date.
    /// </summary>
    /// <exception cref="RaftException">The move is finished, or the old storage did not get all changes in time. Raft
    /// still serves.</exception>
    Task BackAsync(CancellationToken cancellationToken = default);

    /// <summary>
    /// Finishes the move. On the way in, the old storage is no longer read or written, so states that were neither listed
    /// nor used stay behind. On the way out, the other storage takes over, and the states in Raft are deleted.
    /// </summary>
    /// <param name="allowUnlisted">Whether to finish although grains have read states that the listing lacks.</param>
    /// <param name="cancellationToken">Ends the wait.</param>
    /// <exception cref="RaftException">A listed state is not copied, the listing is incomplete, or the other storage did
    /// not get all changes in time.</exception>
    Task FinishAsync(bool allowUnlisted = false, CancellationToken cancellationToken = default);
}

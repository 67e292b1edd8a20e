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
    /// has a known class and a row of its own, and that the other storage has no further ones. No state is changed,
    /// but a few rows are written to the other storage and cleared again.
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
    /// <exception cref="RaftException">A silo does not declare the move, the provider has states of its own or
    /// copies from an earlier move, the listing names one row under two ids, or the switch was given up.</exception>
    Task StartAsync(CancellationToken cancellationToken = default);

    /// <summary>
    /// Compares every state in both storages. After a move in, it finds the listed states that have stayed behind. No state
    /// is changed.
    /// </summary>
    /// <param name="progress">Gets the counts after each state.</param>
    /// <param name="cancellationToken">Ends the comparison.</param>
    /// <exception cref="RaftException">No move is under way.</exception>
    Task<RaftMoveReport> CompareAsync(
        IProgress<RaftMoveReport>? progress,
        CancellationToken cancellationToken = default
    );

    /// <summary>Lets the other storage get Raft's version of each state that differs, in the background.</summary>
    /// <param name="progress">Gets the counts after each state.</param>
    /// <param name="force">Whether to overwrite after <see cref="ResumeAsync"/>, when Raft may be outdated.
    /// Otherwise, on the way back to a storage with <c>MoveTo</c>, whether to clear the states that only that storage
    /// has, which is also possible before the start.</param>
    /// <param name="cancellationToken">Ends the wait.</param>
    /// <returns>A report that counts only those states.</returns>
    /// <exception cref="RaftException">No move is under way.</exception>
    Task<RaftMoveReport> RepairAsync(
        IProgress<RaftMoveReport>? progress,
        bool force = false,
        CancellationToken cancellationToken = default
    );

    /// <summary>Brings states from the other storage into Raft, during a move or after a move in.</summary>
    /// <param name="state">A state whose version in Raft is replaced, even if it was cleared. With null, only the listed
    /// states of which Raft has no record are fetched.</param>
    /// <param name="progress">Gets the counts after each state.</param>
    /// <param name="force">During a move, clears the named state if the other storage lacks it. Without a name, it is
    /// required except during a move in, because states that have expired in Raft come back.</param>
    /// <param name="cancellationToken">Ends the wait.</param>
    /// <returns>A report that counts the fetched states.</returns>
    /// <exception cref="RaftException">Raft does not serve, or the other storage lacks the state. Or none is named, and
    /// the provider has <c>DeleteStateOnClear</c>.</exception>
    Task<RaftMoveReport> FetchAsync(
        RaftStateId? state,
        IProgress<RaftMoveReport>? progress,
        bool force = false,
        CancellationToken cancellationToken = default
    );

    /// <summary>
    /// Undoes the move. On the way in, all copied states are compared, and then calls wait until the old storage has every
    /// acknowledged write. It serves again, and Raft keeps its copies. On the way out, the other storage is no longer kept
    /// up to date.
    /// </summary>
    /// <exception cref="RaftException">The move is finished, a state differs, or the old storage did not get all
    /// changes in time. Raft still serves.</exception>
    Task BackAsync(CancellationToken cancellationToken = default);

    /// <summary>
    /// Lists and compares all states again, and finishes the move. On the way in, the old storage is no longer read or
    /// written, so states that were neither listed nor used stay behind. On the way out, the other storage takes over, and
    /// Raft keeps its copies.
    /// </summary>
    /// <param name="allowUnlisted">See <see cref="RaftMoveEnd.AllowUnlisted"/>.</param>
    /// <param name="cancellationToken">Ends the wait.</param>
    /// <exception cref="RaftException">A state differs or is not copied, the listing is not known to be complete, or the other
    /// storage did not get all changes in time.</exception>
    Task FinishAsync(bool allowUnlisted = false, CancellationToken cancellationToken = default);

    /// <summary>Does what <see cref="FinishAsync"/> or <see cref="BackAsync"/> does, and can accept losses.</summary>
    /// <param name="ending">Which of them, and what may be lost.</param>
    /// <param name="progress">Gets the counts after each state.</param>
    /// <param name="cancellationToken">Ends the wait.</param>
    /// <returns>The comparison, whose problems are the accepted losses, and remarks on the listing.</returns>
    /// <exception cref="RaftException">As for those methods.</exception>
    Task<RaftMoveReport> EndAsync(
        RaftMoveEnd ending,
        IProgress<RaftMoveReport>? progress,
        CancellationToken cancellationToken = default
    );

    /// <summary>
    /// Lets Raft serve the copies that it has kept, so that the move is under way again. States that have changed in the
    /// other storage since are outdated in Raft. They are reported as differences, and are not overwritten there.
    /// </summary>
    /// <exception cref="RaftException">Raft keeps no copies, or the switch was given up.</exception>
    Task ResumeAsync(CancellationToken cancellationToken = default);

    /// <summary>Deletes the copies that Raft has kept since the other storage took over.</summary>
    /// <exception cref="RaftException">The other storage has not taken over.</exception>
    Task DiscardAsync(CancellationToken cancellationToken = default);
}

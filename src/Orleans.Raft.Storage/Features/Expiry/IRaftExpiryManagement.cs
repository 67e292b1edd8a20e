namespace Orleans.Raft;

/// <summary>
/// Counts the states that are about to expire, and pauses and resumes expiry for all providers of the cluster. A service
/// of each silo that has Raft grain storage: <c>services.GetRequiredService&lt;IRaftExpiryManagement&gt;()</c>.
/// </summary>
public interface IRaftExpiryManagement
{
    /// <summary>
    /// Tells whether expiry is paused, and counts the states of each expiry that this silo declares. It deletes nothing.
    /// </summary>
    /// <param name="within">How far <see cref="RaftExpiryCount.Upcoming"/> looks ahead, zero to 100 years.</param>
    /// <param name="cancellationToken">Ends the wait.</param>
    /// <exception cref="ArgumentOutOfRangeException"><paramref name="within"/> is outside its range.</exception>
    /// <exception cref="RaftException">Too few silos answer.</exception>
    Task<RaftExpiryStatus> GetStatusAsync(TimeSpan within = default, CancellationToken cancellationToken = default);

    /// <summary>
    /// Stops all expiry until it is resumed, also across restarts. Grains then find their overdue states. Returns when
    /// all running silos know; deletions that were already under way may still complete.
    /// </summary>
    /// <param name="cancellationToken">Ends the wait.</param>
    /// <exception cref="RaftException">Nothing has changed, because the catalog is unavailable, or because some silos
    /// run a release without expiry.</exception>
    /// <exception cref="OutcomeUnknownException">Some silos may not have paused. Call it again.</exception>
    Task PauseAsync(CancellationToken cancellationToken = default);

    /// <summary>Ends a pause, including the one after a restore. All overdue states are then deleted.</summary>
    /// <param name="cancellationToken">Ends the wait.</param>
    /// <exception cref="RaftException">Nothing has changed, because the catalog is unavailable, or because a restore is
    /// incomplete.</exception>
    /// <exception cref="OutcomeUnknownException">Some silos may not have resumed. Call it again.</exception>
    Task ResumeAsync(CancellationToken cancellationToken = default);
}

namespace Orleans.Raft;

/// <summary>
/// Lists, verifies, rebuilds and drops the indexes of a Raft grain storage provider. A keyed service under the
/// provider's name: <c>services.GetRequiredKeyedService&lt;IRaftIndexManagement&gt;("Default")</c>.
/// </summary>
public interface IRaftIndexManagement
{
    /// <summary>Lists the indexes that are stored or that this silo declares, sorted by name and version.</summary>
    /// <param name="cancellationToken">Ends the wait.</param>
    /// <exception cref="RaftException">A group could not answer.</exception>
    Task<IReadOnlyList<RaftIndexStatus>> ListAsync(CancellationToken cancellationToken = default);

    /// <summary>Waits until all indexes and expiries that this silo declares are ready.</summary>
    /// <param name="cancellationToken">Ends the wait, which otherwise lasts as long as the builds.</param>
    /// <exception cref="RaftIndexNotReadyException">A selector fails on a stored state, so waiting would not help. The
    /// message names the index, the grain and the cause.</exception>
    /// <exception cref="RaftException">A group could not answer.</exception>
    async Task WaitUntilReadyAsync(CancellationToken cancellationToken = default)
    {
        var pauses = new Backoff(TimeSpan.FromMilliseconds(50), TimeSpan.FromSeconds(1));
        for (var attempt = 0; ; attempt++)
        {
            var open = (await ListAsync(cancellationToken))
                .Where(static one => one is { IsDeclared: true, IsReady: false })
                .ToList();
            if (open.Count == 0)
            {
                return;
            }

            if (open.Find(static one => one.Failures.Count > 0) is { } failing)
            {
                throw new RaftIndexNotReadyException(
                    $"{failing.Failures[0].Reason.TrimEnd('.')}. So index '{failing.Name}' "
                        + "does not become ready. Write or clear the state, or correct the selector. "
                        + "'orleans-raft index list' names more such states."
                );
            }

            await Task.Delay(pauses.After(attempt), Platform.Current.Time, cancellationToken);
        }
    }

    /// <summary>
    /// Tries a declaration on the stored states, and reports those that it could not index. No silo needs to have the
    /// declaration. It changes nothing.
    /// </summary>
    /// <param name="index">An index or an expiry.</param>
    /// <param name="cancellationToken">Ends the trial.</param>
    /// <exception cref="ArgumentException">The declaration does not fit the grain's class.</exception>
    /// <exception cref="RaftException">A group could not answer.</exception>
    Task<RaftIndexVerification> PreviewAsync(RaftIndex index, CancellationToken cancellationToken = default);

    /// <summary>
    /// Runs this silo's selectors on every state, and compares the results with the index. It changes nothing.
    /// </summary>
    /// <param name="name">The index's name.</param>
    /// <param name="version">Its version.</param>
    /// <param name="cancellationToken">Ends the verification.</param>
    /// <exception cref="ArgumentException">This silo does not declare the index.</exception>
    /// <exception cref="RaftException">A group could not answer, or the index is not ready.</exception>
    Task<RaftIndexVerification> VerifyAsync(string name, int version, CancellationToken cancellationToken = default);

    /// <summary>
    /// Begins to build an index again, and returns when every group has recorded that. Queries fail with
    /// <see cref="RaftIndexNotReadyException"/> until the build has finished.
    /// </summary>
    /// <param name="name">The index's name.</param>
    /// <param name="version">Its version.</param>
    /// <param name="cancellationToken">Ends the wait.</param>
    /// <exception cref="ArgumentException">There is no such index.</exception>
    /// <exception cref="RaftException">A group could not answer. Call it again.</exception>
    Task RebuildAsync(string name, int version, CancellationToken cancellationToken = default);

    /// <summary>Removes an index and its entries. Remove its declaration from all silos first: a silo that
    /// declares an index builds it whenever it is missing.</summary>
    /// <param name="name">The index's name.</param>
    /// <param name="version">Its version.</param>
    /// <param name="cancellationToken">Ends the wait.</param>
    /// <exception cref="ArgumentException">There is no such index.</exception>
    /// <exception cref="InvalidOperationException">A running silo still declares the index.</exception>
    /// <exception cref="RaftException">A group could not answer. Call it again.</exception>
    Task DropAsync(string name, int version, CancellationToken cancellationToken = default);
}

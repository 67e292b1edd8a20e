namespace Orleans.Raft;

/// <summary>
/// Lists, verifies, rebuilds and drops the indexes of a Raft grain storage provider. A keyed service under the
/// provider's name: <c>services.GetRequiredKeyedService&lt;IRaftIndexManagement&gt;("raft")</c>.
/// </summary>
public interface IRaftIndexManagement
{
    /// <summary>Lists the indexes that are stored or that this silo declares, sorted by name and version.</summary>
    /// <param name="cancellationToken">Ends the wait.</param>
    /// <exception cref="RaftException">A group could not answer.</exception>
    Task<IReadOnlyList<RaftIndexStatus>> ListAsync(CancellationToken cancellationToken = default);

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

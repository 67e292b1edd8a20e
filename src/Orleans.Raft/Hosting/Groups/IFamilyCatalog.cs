using Orleans.Raft.Replication;
using Orleans.Raft.Wire;

namespace Orleans.Raft.Hosting;

/// <summary>A silo's groups with what the catalog says of their families, for code that spreads keys over groups.</summary>
internal interface IFamilyCatalog : IRaftGroupFactory
{
    /// <summary>False for the fake groups of tests, which belong to no cluster.</summary>
    bool IsOfCluster => false;

    /// <summary>False while the silo admits all requests, which is much cheaper to find out than <see cref="Reject"/>.</summary>
    bool IsCrowded => false;

    /// <summary>
    /// What may be written now (<see cref="FeatureLevels"/>). It only rises, and may be more already.
    /// </summary>
    int FeatureLevel { get; }

    /// <summary>The catalog of the silo's own factory.</summary>
    /// <exception cref="OrleansConfigurationException">The application has replaced that service.</exception>
    static IFamilyCatalog Of(IRaftGroupFactory factory) =>
        factory as IFamilyCatalog
        ?? throw new OrleansConfigurationException(
            $"The application registers {factory.GetType()} as IRaftGroupFactory, and Raft's providers work only with "
                + "the silo's own. Remove that registration. For tests, use the package Orleans.Raft.Testing."
        );

    /// <summary>
    /// The family. Waits, within the request budget, until the catalog has it.
    /// </summary>
    /// <exception cref="RaftException">It was not there in time.</exception>
    ValueTask<CatalogFamily> FindFamilyAsync(string name, CancellationToken cancellationToken);

    /// <summary>The family with the splits that this silo knows by now; null while it does not know the family.</summary>
    CatalogFamily? Find(string name) => null;

    /// <summary>How long a request to the family's groups may take, and the time by which that is measured.</summary>
    (TimeSpan Timeout, TimeProvider Time) BudgetOf(string name) => (TimeSpan.Zero, Platform.Current.Time);

    /// <summary>
    /// The error with which a request to the group would be rejected for overload now; null if it would not. Preparing a
    /// request and throwing through several async methods cost half as much as doing it, so rejections would take the
    /// processors from admitted requests.
    /// </summary>
    Exception? Reject(IRaftGroup group, RequestKind kind) => null;

    /// <inheritdoc cref="Cluster.SiloFindings.OnFailed"/>
    void OnFailed(string name, TimeSpan waited, string error) { }

    /// <inheritdoc cref="Cluster.SiloFindings.OnUnreadable"/>
    void OnUnreadable(string name, string state, string key) { }
}

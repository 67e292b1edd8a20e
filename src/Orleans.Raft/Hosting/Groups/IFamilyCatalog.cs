using Orleans.Raft.Wire;

namespace Orleans.Raft.Hosting;

/// <summary>The catalog's families of groups, for code that spreads keys over their groups.</summary>
internal interface IFamilyCatalog
{
    /// <summary>
    /// What may be written now (<see cref="FeatureLevels"/>). It only rises, and may be more already.
    /// </summary>
    int FeatureLevel { get; }

    /// <summary>
    /// The family. Waits, within the request budget, until the catalog has it.
    /// </summary>
    /// <exception cref="RaftException">It was not there in time.</exception>
    ValueTask<CatalogFamily> FindFamilyAsync(string name, CancellationToken cancellationToken);

    /// <summary>The family with the splits that this silo knows by now; null while it does not know the family.</summary>
    CatalogFamily? Find(string name) => null;

    /// <summary>How long a request to the family's groups may take, and the time by which that is measured.</summary>
    (TimeSpan Timeout, TimeProvider Time) BudgetOf(string name) => (TimeSpan.Zero, TimeProvider.System);
}

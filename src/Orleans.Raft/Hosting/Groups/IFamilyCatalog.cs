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
    /// The family as it was created. Waits, within the request budget, until the catalog has it.
    /// </summary>
    /// <exception cref="RaftException">It was not there in time.</exception>
    ValueTask<CatalogFamily> FindFamilyAsync(string name, CancellationToken cancellationToken);
}

using Orleans.Raft.Wire;

namespace Orleans.Raft.Hosting;

/// <summary>
/// Adapts a group factory that the application has registered, for example in a test. Its families never split, and get
/// only the formats of the first release.
/// </summary>
internal sealed class CustomGroupFactoryAdapter(IRaftGroupFactory factory) : IFamilyCatalog
{
    /// <inheritdoc/>
    public int FeatureLevel => 0;

    /// <summary>The catalog of a factory's groups. The silo's own factory needs no adapter.</summary>
    public static IFamilyCatalog Adapt(IRaftGroupFactory factory) =>
        factory as IFamilyCatalog ?? new CustomGroupFactoryAdapter(factory);

    /// <inheritdoc/>
    public IRaftGroup GetGroup(string name, int index) => factory.GetGroup(name, index);

    /// <inheritdoc/>
    public ValueTask<int> CountGroupsAsync(string name, CancellationToken cancellationToken) =>
        factory.CountGroupsAsync(name, cancellationToken);

    /// <inheritdoc/>
    public async ValueTask<CatalogFamily> FindFamilyAsync(string name, CancellationToken cancellationToken) =>
        new(name, await CountGroupsAsync(name, cancellationToken), 1, 0, []) { SlotRule = SlotRule.State };
}

using Xunit;
using Xunit.Abstractions;

[assembly: TestCollectionOrderer("Orleans.Raft.Cluster.Tests.Costs.CostsFirst", "Orleans.Raft.Cluster.Tests")]

namespace Orleans.Raft.Cluster.Tests.Costs;

/// <summary>
/// Tests that count work items run before all others: the count is that of the process, in which other tests may leave
/// timers and loops behind.
/// </summary>
public sealed class CostsFirst : ITestCollectionOrderer
{
    /// <inheritdoc/>
    public IEnumerable<ITestCollection> OrderTestCollections(IEnumerable<ITestCollection> testCollections) =>
        testCollections.OrderBy(static tests => !tests.DisplayName.Contains(".Costs.", StringComparison.Ordinal));
}

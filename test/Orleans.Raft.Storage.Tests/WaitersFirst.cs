using Orleans.Raft.Storage.Tests.Clustering;
using Xunit;
using Xunit.Abstractions;

// One more than two processors would be given: nearly always one of them only waits for voters.
[assembly: CollectionBehavior(MaxParallelThreads = 3)]
[assembly: TestCollectionOrderer("Orleans.Raft.Storage.Tests.WaitersFirst", "Orleans.Raft.Storage.Tests")]

namespace Orleans.Raft.Storage.Tests;

/// <summary>The classes that wait for elections for a minute begin first, so that the others run meanwhile.</summary>
public sealed class WaitersFirst : ITestCollectionOrderer
{
    private static readonly string[] Waiters = [nameof(ReplaceVoterTests), nameof(VoterGroupTests)];

    /// <inheritdoc/>
    public IEnumerable<ITestCollection> OrderTestCollections(IEnumerable<ITestCollection> testCollections) =>
        testCollections.OrderBy(static tests => !Waiters.Contains(tests.DisplayName.Split('.')[^1]));
}

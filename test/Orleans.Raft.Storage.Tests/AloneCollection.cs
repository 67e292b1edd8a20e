using Xunit;

namespace Orleans.Raft.Storage.Tests;

/// <summary>Tests that measure the process's memory, or meet a short limit of the product, run alone.</summary>
[CollectionDefinition(nameof(AloneCollection), DisableParallelization = true)]
public sealed class AloneCollection;

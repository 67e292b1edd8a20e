namespace Orleans.Raft.Storage.SingleActivation;

/// <summary>
/// Marks the services of a test cluster. Its silos share one grain directory, and none is ever cut off or frozen, so a
/// grain has a single activation without any lease.
/// </summary>
internal sealed class SharedGrainDirectory;

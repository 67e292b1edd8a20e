using Orleans.Concurrency;

namespace Orleans.Raft.Cluster.Tests.SingleActivation;

/// <summary>A grain that has several activations on purpose.</summary>
public interface IWorkerGrain : IGrainWithIntegerKey
{
    Task<int> Double(int number);
}

[StatelessWorker]
public sealed class WorkerGrain : Grain, IWorkerGrain
{
    public Task<int> Double(int number) => Task.FromResult(2 * number);
}

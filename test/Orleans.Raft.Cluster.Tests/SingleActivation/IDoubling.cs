namespace Orleans.Raft.Cluster.Tests.SingleActivation;

/// <summary>An observer, which has no activation.</summary>
public interface IDoubling : IGrainObserver
{
    Task<int> Double(int number);
}

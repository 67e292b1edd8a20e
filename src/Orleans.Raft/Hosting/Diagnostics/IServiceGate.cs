using Orleans.Raft.Cluster;

namespace Orleans.Raft.Hosting;

/// <summary>A part of an upper layer that can reject the requests of all grains although Raft is well.</summary>
internal interface IServiceGate
{
    /// <summary>Why it rejects them, and what to do; null while it does not.</summary>
    (string Reason, Remedy Remedy)? Closure { get; }
}

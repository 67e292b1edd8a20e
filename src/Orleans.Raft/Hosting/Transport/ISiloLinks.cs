using Orleans.Raft.Cluster;
using Orleans.Raft.Replication;

namespace Orleans.Raft.Hosting;

/// <summary>Carries requests and batches to the <see cref="LocalRaft"/> of other silos.</summary>
internal interface ISiloLinks : IPeers, IChannelTransport;

using Orleans.Raft.Wire;

namespace Orleans.Raft.Cluster;

/// <summary>Carries requests to other silos: through the endpoints, a TCP connection, or a test's fake.</summary>
internal interface IPeers
{
    /// <summary>
    /// Sends a request to a silo. A failure is an answer, too, with its reason in <see cref="PeerAnswer.Failure"/>.
    /// Null where the silo runs without Raft. May take arbitrarily long.
    /// </summary>
    /// <param name="address">Where the silo is, as <see cref="IClusterMembers"/> writes it.</param>
    /// <param name="request">The request.</param>
    Task<PeerAnswer?> AskAsync(string address, PeerRequest request);
}

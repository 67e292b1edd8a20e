namespace Orleans.Raft.Replication;

/// <summary>
/// Carries batches to other silos, where <see cref="ChannelHub.Receive"/> takes them. Nothing comes back: a batch may
/// be lost, late, repeated, or overtaken by later ones, and the channel finds that out by itself.
/// </summary>
internal interface IChannelTransport
{
    /// <summary>
    /// Sends a batch and returns at once. An exception means that it was not sent, and breaks the channel; a batch that
    /// is lost on its way counts as lost after the channel's deadline.
    /// </summary>
    /// <param name="peer">Stable name of the silo.</param>
    /// <param name="batch">Immutable from now on.</param>
    void Send(string peer, byte[] batch);

    /// <summary>The same, for a transport that can write a batch without having it in an array.</summary>
    void Send(string peer, BatchBytes batch) => Send(peer, batch.ToArray());

    /// <summary>
    /// Fails at once where the peer's process is known to be gone. Completes when it answers, or when nothing is known.
    /// </summary>
    /// <param name="peer">Stable name of the silo.</param>
    Task ProbeAsync(string peer) => Task.CompletedTask;
}

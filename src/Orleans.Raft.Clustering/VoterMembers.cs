using Google.Protobuf;
using Orleans.Raft.Cluster;
using Orleans.Raft.Replication;
using Orleans.Raft.Wire;

namespace Orleans.Raft.Storage.Clustering;

/// <summary>
/// Adapts the links between voters for the control group: the voters are the cluster's members, and the links carry its
/// channels. The group has all names in lower case.
/// </summary>
internal sealed class VoterMembers(ClusteringNode node) : IClusterMembers, IChannelTransport, IPeers
{
    /// <inheritdoc/>
    public string? WhyDuplicateUnknown =>
        node.HasTable
            ? null
            : "the membership table has not answered, which may have another silo of its name. A majority of the voters that "
                + "have their directories must run";

    /// <inheritdoc/>
    public IReadOnlyCollection<string> Others =>
        [
            .. node
                .Links.All.Where(static link => link.Peer is not null)
                .Select(static link => link.Name.ToLowerInvariant()),
        ];

    /// <inheritdoc/>
    public string? Duplicate => node.FindDuplicate();

    /// <inheritdoc/>
    public string? EarlierDuplicate => null;

    /// <inheritdoc/>
    public string? Find(string silo) =>
        node.Links.LinkTo(silo) is { } link && (link.Peer is not null || link.IsNeeded()) ? silo : null;

    /// <inheritdoc/>
    public bool IsActive(string silo) => node.Links.LinkTo(silo) is { Peer: not null };

    /// <inheritdoc/>
    public bool IsGone(string silo) => !IsActive(silo);

    // The cluster layer calls this only for silos without Raft, and every voter has Raft.
    /// <inheritdoc/>
    public Task<bool> IsInServiceAsync(string address) => Task.FromResult(false);

    /// <inheritdoc/>
    public void Heard(string silo, string? address)
    {
        // Nothing to do: the handshake has already supplied the address.
    }

    /// <inheritdoc/>
    public void Send(string peer, byte[] batch)
    {
        if (node.Links.LinkTo(peer)?.TrySend(batch) is not true)
        {
            throw new TransportException($"No connection to the voter {peer} takes a message now.");
        }
    }

    /// <inheritdoc/>
    public async Task<PeerAnswer?> AskAsync(string address, PeerRequest request)
    {
        if (node.Links.LinkTo(address) is not { } link)
        {
            return new PeerAnswer { Failure = $"no address of the voter {address} is known" };
        }

        try
        {
            using var deadline = new CancellationTokenSource(TransportLimits.HandshakeTime, node.Time);
            var answer = await link.AskAsync(FrameKind.Peer, request.ToByteArray(), deadline.Token)
                .ConfigureAwait(false);
            return answer.Status is AnswerStatus.Ok
                ? SchemaBytes.Read<PeerAnswer>(answer.Body)
                : new PeerAnswer { Failure = answer.ToString() };
        }
        catch (Exception failure)
            when (failure is TransportException or OperationCanceledException or WireFormatException)
        {
            return new PeerAnswer { Failure = failure.Message };
        }
    }
}

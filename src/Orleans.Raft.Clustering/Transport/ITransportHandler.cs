namespace Orleans.Raft.Storage.Clustering;

/// <summary>What a voter does with what arrives.</summary>
internal interface ITransportHandler
{
    /// <summary>The body of the answer to a heartbeat.</summary>
    ReadOnlyMemory<byte> Addresses => default;

    /// <summary>
    /// Judges a peer that knows the secret. Returns null to accept it, else the reason for refusing it.
    /// </summary>
    string? Admit(PeerIdentity peer);

    /// <summary>Receives a message of the group. Never waits: drops the message if it can't be queued.</summary>
    void OnBatch(PeerIdentity peer, ReadOnlyMemory<byte> body);

    /// <summary>A request; answers in bounded time.</summary>
    Task<Answer> AnswerAsync(
        PeerIdentity peer,
        FrameKind kind,
        ReadOnlyMemory<byte> body,
        CancellationToken cancellationToken
    );
}

namespace Orleans.Raft.Storage.Clustering;

/// <summary>A voter as its callers see it: in this process, or behind a link.</summary>
internal interface ITableServer
{
    /// <summary>Name of its silo.</summary>
    string Name { get; }

    /// <summary>Whether it runs in this process and knows a leader.</summary>
    bool IsReadyHere => false;

    /// <summary>Sends a request, once.</summary>
    /// <exception cref="TransportException">The request could not be sent, or the connection broke before the
    /// answer.</exception>
    Task<Answer> AskAsync(FrameKind kind, ReadOnlyMemory<byte> body, CancellationToken cancellationToken);
}

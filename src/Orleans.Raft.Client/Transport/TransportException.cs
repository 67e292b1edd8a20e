namespace Orleans.Raft.Storage.Clustering;

/// <summary>
/// A connection of the clustering transport failed, or its other end broke the protocol. The connection is closed; the
/// link dials again.
/// </summary>
internal sealed class TransportException(string message, Exception? inner = null) : IOException(message, inner)
{
    /// <summary>True where the other end has refused this one, and the message has its reason.</summary>
    public bool IsRefusal { get; init; }

    /// <summary>True where the other end is a voter with another version of the protocol.</summary>
    public bool IsOtherProtocol { get; init; }

    /// <summary>A failed TLS handshake with its cause, which .NET often has in an inner exception only.</summary>
    public static TransportException OfTls(Exception failure, string hint)
    {
        var cause = failure.GetBaseException();
        var text = cause == failure ? failure.Message : $"{failure.Message} ({cause.Message})";
        return new TransportException($"TLS failed: {text.TrimEnd('.')}. {hint}", failure);
    }
}

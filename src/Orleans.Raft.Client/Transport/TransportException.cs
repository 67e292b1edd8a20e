using System.Security.Authentication;

namespace Orleans.Raft.Storage.Clustering;

/// <summary>Failures of a handshake that callers tell apart.</summary>
internal enum TransportFailure
{
    /// <summary>None of the others.</summary>
    Other,

    /// <summary>The other end has refused this one, and the message has its reason.</summary>
    Refusal,

    /// <summary>The other end runs, and one end does not accept the other's secret or certificate.</summary>
    Distrust,

    /// <summary>The other end is a voter with another version of the protocol.</summary>
    OtherProtocol,

    /// <summary>Before the bootstrap, the two ends are configured with different voters.</summary>
    OtherVoters,
}

/// <summary>
/// A connection of the clustering transport failed, or its other end broke the protocol. The connection is closed; the
/// link dials again.
/// </summary>
internal sealed class TransportException(string message, TransportFailure kind = default, Exception? inner = null)
    : IOException(message, inner)
{
    public TransportFailure Kind { get; } = kind;

    /// <summary>
    /// Describes a failed TLS handshake with its cause, which .NET often puts in an inner exception only.
    /// </summary>
    public static TransportException OfTls(Exception failure, string hint)
    {
        var cause = failure.GetBaseException();
        var text = cause == failure ? failure.Message : $"{failure.Message} ({cause.Message})";
        var kind = failure is AuthenticationException ? TransportFailure.Distrust : TransportFailure.Other;
        var advice = cause is CertificateException || hint is "" ? "" : $" {hint}";
        return new TransportException($"TLS failed: {text.TrimEnd('.')}.{advice}", kind, failure);
    }
}

using Orleans.Raft.Replication;

namespace Orleans.Raft.Hosting;

/// <summary>The library's public errors.</summary>
internal sealed class RaftErrors : IGroupErrors
{
    /// <summary>One for all: it has no state.</summary>
    public static readonly RaftErrors Instance = new();

    /// <inheritdoc/>
    public Exception Refused(string message) => new RaftException(message);

    /// <inheritdoc/>
    public Exception Unavailable(string message) => new RaftUnavailableException(message);

    /// <inheritdoc/>
    public Exception Busy(string message) => new RaftBusyException(message);

    /// <inheritdoc/>
    public Exception Unknown(string message) => new OutcomeUnknownException(message);
}

using Orleans.Raft.Replication;

namespace Orleans.Raft.Storage.Clustering;

/// <summary>Errors of the control group. To callers they all mean that the table is unavailable for now.</summary>
internal sealed class TableErrors : IGroupErrors
{
    /// <inheritdoc/>
    public Exception Refused(string message) => new TableUnavailableException(message);

    /// <inheritdoc/>
    public Exception Unavailable(string message) => new TableUnavailableException(message);

    /// <inheritdoc/>
    public Exception Busy(string message) => new TableUnavailableException(message);

    /// <inheritdoc/>
    public Exception Unknown(string message) => new TableUnavailableException(message);
}

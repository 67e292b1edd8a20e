namespace Orleans.Raft.Storage.Clustering;

/// <summary>
/// No voter has answered in time, or the outcome of a change is unknown. The message names the voter
/// and its last answer; the operation may be repeated.
/// </summary>
internal sealed class TableUnavailableException(string message) : OrleansException(message);

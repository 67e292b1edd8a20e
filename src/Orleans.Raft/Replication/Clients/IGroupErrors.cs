namespace Orleans.Raft.Replication;

/// <summary>
/// Makes the errors that callers of a group get. The host chooses their types: with Orleans they must be exceptions
/// that Orleans can send between silos.
/// </summary>
internal interface IGroupErrors
{
    /// <summary>It was not done and will not be, however often it is repeated.</summary>
    Exception Refused(string message);

    /// <summary>No replica could do it in time: it was not done.</summary>
    Exception Unavailable(string message);

    /// <summary>Too much waits already: it was not done.</summary>
    Exception Busy(string message);

    /// <summary>It may have been done, or may yet be.</summary>
    Exception Unknown(string message);
}

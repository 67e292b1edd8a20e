namespace Orleans.Raft.Admin;

/// <summary>What a caller's request does in a transfer. The names are sent between silos and must not change.</summary>
internal enum TransferOperation
{
    /// <summary>Confirms the current step, and asks for the next one.</summary>
    Next,

    /// <summary>Begins the file of the current step.</summary>
    Open,

    /// <summary>Takes a chunk of a file that the job writes.</summary>
    Pull,

    /// <summary>Brings a chunk of a file that the job reads.</summary>
    Push,

    /// <summary>Ends the file.</summary>
    Close,
}

/// <summary>A message from the silo that has a caller's request to the silo that runs the job.</summary>
/// <param name="Job">The job's id.</param>
/// <param name="Operation">What to do.</param>
/// <param name="Step">The step whose file was opened, so that a late message cannot reach another file.</param>
/// <param name="Failure">Why the step or the file has failed.</param>
/// <param name="Data">A chunk.</param>
internal sealed record TransferMessage(
    string Job,
    TransferOperation Operation,
    int Step = 0,
    string? Failure = null,
    byte[]? Data = null
);

/// <summary>The answer to a <see cref="TransferMessage"/>.</summary>
/// <param name="Action">A step's action, or one of the constants.</param>
/// <param name="Step">The step's number.</param>
/// <param name="Backup">The step's backup.</param>
/// <param name="File">The step's file.</param>
/// <param name="Data">A chunk.</param>
internal sealed record TransferReply(
    string Action,
    int Step = 0,
    string? Backup = null,
    string? File = null,
    byte[]? Data = null
)
{
    /// <summary>A chunk was passed.</summary>
    public const string Chunk = "chunk";

    /// <summary>Nothing has happened. Send the message again.</summary>
    public const string Wait = "wait";

    /// <summary>There is no further step or chunk.</summary>
    public const string End = "end";

    /// <summary>The job does not expect this file, or has given it up.</summary>
    public const string Broken = "broken";
}

namespace Orleans.Raft.Tool;

/// <summary>Exit codes beside those of <see cref="Orleans.Raft.Storage.Engine.EngineCondition"/>.</summary>
internal static class ExitCode
{
    /// <summary>It was done.</summary>
    public const int Done = 0;

    /// <summary>The command failed; the error has the reason.</summary>
    public const int Failed = 1;

    /// <summary>Only of <c>status</c>, where 1 means degraded: some data cannot be read or written.</summary>
    public const int Unavailable = 2;

    /// <summary>No silo could be reached, or it denied access. Nothing was changed.</summary>
    public const int Unreachable = 3;

    /// <summary>The change may or may not have happened, or it continues unwatched.</summary>
    public const int Unknown = 4;

    /// <summary>Only of <c>erase</c>: the erasure has completed, and has found nothing to delete.</summary>
    public const int NothingFound = 5;

    /// <summary>The command line is wrong, and nothing was looked at: EX_USAGE of sysexits.h.</summary>
    public const int Misused = 64;

    /// <summary>Ctrl+C was pressed: the code that shells use for it.</summary>
    public const int Interrupted = 130;
}

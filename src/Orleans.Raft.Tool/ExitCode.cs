namespace Orleans.Raft.Tool;

/// <summary>Exit codes beside those of <see cref="Orleans.Raft.Storage.Engine.EngineCondition"/>.</summary>
internal static class ExitCode
{
    /// <summary>It was done.</summary>
    public const int Done = 0;

    /// <summary>The command failed; the error has the reason.</summary>
    public const int Failed = 1;

    /// <summary>The command line is wrong, and nothing was looked at: EX_USAGE of sysexits.h.</summary>
    public const int Misused = 64;
}

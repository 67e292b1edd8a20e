namespace Orleans.Raft.Testing;

/// <summary>
/// Nightly tests build other releases or run for many minutes. An IDE's "Run all" knows no filter of ours, so they
/// run only where a variable asks for them. The scripts in <c>test</c> set it.
/// </summary>
internal static class Nightly
{
    public const string WhySkipped = "This is a nightly test. Set ORLEANS_RAFT_NIGHTLY=1, or use test/run.";

    public static bool AreWanted { get; } = Environment.GetEnvironmentVariable("ORLEANS_RAFT_NIGHTLY") == "1";
}

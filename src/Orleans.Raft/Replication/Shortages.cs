using Orleans.Raft.Wire;

namespace Orleans.Raft.Replication;

/// <summary>
/// The remedies for the two causes of <see cref="LogStoreStatus.Shortage"/>, a full volume and the limit of open files.
/// The silo waits out both in the same way.
/// </summary>
internal static class Shortages
{
    /// <summary>What ends a shortage, as a sentence without its period.</summary>
    public static string RemedyFor(bool lacksFiles) =>
        lacksFiles
            ? "Find what keeps files or connections open in that process"
            : "Free space on that volume or enlarge it";

    /// <summary>The sentence for a leader's refusal, which has only the description of the shortage.</summary>
    public static string RemedyForRefusal(string description) =>
        description.Contains(WireTexts.FilesGone, StringComparison.Ordinal)
            ? "Restart no silo, and follow 'orleans-raft status'."
            : $"{RemedyFor(description.Contains(WireTexts.NoFiles, StringComparison.Ordinal))}; writes then resume without a restart.";
}

namespace Orleans.Raft;

/// <summary>
/// Tells apart the two causes of <see cref="LogStoreStatus.Shortage"/>, a full volume and the limit of open files. The
/// silo waits out both in the same way, but their remedies differ. Only the text travels to other silos.
/// </summary>
internal static class Shortages
{
    /// <summary>How the description of a lack of file descriptors begins.</summary>
    public const string OfFiles = "the process can open no more files";

    /// <summary>Whether a description, or a text that quotes one, is about file descriptors.</summary>
    public static bool IsOfFiles(string shortage) => shortage.Contains(OfFiles, StringComparison.Ordinal);

    /// <summary>What ends the shortage, as a sentence without its period.</summary>
    public static string RemedyFor(string shortage) =>
        IsOfFiles(shortage)
            ? "Find what keeps files or connections open in that process"
            : "Free space on that volume or enlarge it";
}

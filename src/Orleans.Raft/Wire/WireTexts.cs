namespace Orleans.Raft.Wire;

/// <summary>
/// Texts that are part of the protocol between silos. As a rule a message is only for people, and code decides by a type
/// or a field. These few have no field beside them: the releases named here send only the text, and compare what they
/// receive with it. So they must not be reworded while a cluster may have a silo of such a release.
/// </summary>
internal static class WireTexts
{
    /// <summary>Ends the failure of a request that a silo does not know. Sent by 0.2.0 and later.</summary>
    public const string Unsupported = "does not support requests of this kind";

    /// <summary>
    /// The refusal of a change that was planned from an earlier catalog, which the proposer then plans again. Sent by
    /// 0.2.0 and later.
    /// </summary>
    public const string CatalogOutdated = "the catalog has changed meanwhile";

    /// <summary>The failure in a silo's report after an error of its disk. Sent by 0.2.0 and later.</summary>
    public const string StoreFailed = "its store has failed";

    /// <summary>Why a replica is not ready during an election. Sent by 0.2.0 and later.</summary>
    public const string KnowsNoLeader = "knows no leader";

    /// <summary>The fault of a replica that has not stopped, and does not respond. Sent by 0.2.0 and later.</summary>
    public const string Hangs = "hangs";

    /// <summary>
    /// In the refusal of a command, shows that a silo lacks file descriptors and not space. Sent by 0.4.0 and later.
    /// </summary>
    public const string NoFiles = "the process can open no more files";

    /// <summary>In the refusal of a command, shows that a silo's files were deleted. Sent by 0.7.0 and later.</summary>
    public const string FilesGone = "files are gone";
}

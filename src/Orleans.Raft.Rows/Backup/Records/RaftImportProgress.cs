using System.Globalization;

namespace Orleans.Raft;

/// <summary>
/// The progress of an import. Read is the sum of Written, Absent, Kept, Cleared, Untraced, Erased and Refused.
/// </summary>
/// <param name="Read">Sources looked at.</param>
/// <param name="Written">States written.</param>
/// <param name="Absent">Sources that had no state.</param>
/// <param name="Kept">States that exist here already; they were left as they are.</param>
public readonly record struct RaftImportProgress(long Read, long Written, long Absent, long Kept)
{
    /// <summary>Of the states written, those that had been cleared here.</summary>
    public long Restored { get; init; }

    /// <summary>
    /// Of the states written, those that are new or had been cleared and purged, which can't be told apart.
    /// </summary>
    public long WrittenUntraced { get; init; }

    /// <summary>States that had been cleared here and were left so.</summary>
    public long Cleared { get; init; }

    /// <summary>States that were not written, because they may have been cleared and purged here.</summary>
    public long Untraced { get; init; }

    /// <summary>States that were not written, because their grains were erased.</summary>
    public long Erased { get; init; }

    /// <summary>Rows that were not written, because they are too large, unreadable, or unfit for an index.</summary>
    public long Refused { get; init; }

    /// <inheritdoc/>
    public override string ToString() =>
        string.Create(
            CultureInfo.InvariantCulture,
            $"{Read} read, {Written} written ({Restored} of them had been cleared), {Absent} absent, {Kept} "
                + $"kept, {Cleared} left cleared"
        )
        + (Erased == 0 ? "" : $", {Erased} left erased")
        + (Refused == 0 ? "" : $", {Refused} refused")
        + (Untraced == 0 ? "" : $", {Untraced} not written because they may have been cleared and purged")
        + (WrittenUntraced == 0 ? "" : $", {WrittenUntraced} written after a purge of their kind");
}

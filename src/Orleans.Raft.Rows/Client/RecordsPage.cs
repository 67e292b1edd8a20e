namespace Orleans.Raft.Storage.Rows;

/// <summary>A page of a group's view: its records, the view's log index, and whether more follow.</summary>
internal sealed record BarrierViewPage(IReadOnlyList<RaftStateRecord> Records, long Index, bool IsLast)
{
    /// <summary>What a backup stores about the family besides its records; empty if the page has none.</summary>
    public ReadOnlyMemory<byte> Metadata { get; init; }
}

/// <summary>A part of an export.</summary>
/// <param name="Records">Its states.</param>
/// <param name="IsGroupEnd">Whether this is the last page of its group.</param>
/// <param name="Progress">The export's progress, including this page.</param>
internal sealed record RecordsPage(IReadOnlyList<RaftStateRecord> Records, bool IsGroupEnd, RaftExportProgress Progress)
{
    /// <summary>The slot after those of its group; null if the export can't be resumed by slots.</summary>
    public int? NextSlot { get; init; }

    /// <inheritdoc cref="BarrierViewPage.Metadata"/>
    public ReadOnlyMemory<byte> Metadata { get; init; }
}

/// <summary>Where an export continues.</summary>
/// <param name="Progress">What it has done.</param>
/// <param name="NextSlot">The first slot that it has not exported.</param>
internal readonly record struct ExportPosition(RaftExportProgress Progress, int NextSlot);

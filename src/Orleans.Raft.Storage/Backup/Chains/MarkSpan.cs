namespace Orleans.Raft.Storage.Backup;

/// <summary>A time in which one cluster's marks follow each other without a gap. It consists of one or more chains.</summary>
/// <param name="From">The first mark.</param>
/// <param name="Until">The last mark.</param>
/// <param name="Marks">How many full backups and increments it has.</param>
/// <param name="ServiceId">The cluster's service.</param>
/// <param name="Cluster">The cluster.</param>
internal sealed record MarkSpan(DateTimeOffset From, DateTimeOffset Until, int Marks, string ServiceId, Guid Cluster)
{
    // A longer pause between two chains is a gap, as it makes increments overdue.
    private const int MaxIntervals = 3;

    /// <summary>The spans of some full backups, the newest first. A backup without increments makes none of its own.</summary>
    /// <param name="backups">A listing, which may have copies.</param>
    /// <param name="notes">Tell what has failed a verification. A chain counts only up to there.</param>
    public static List<MarkSpan> Of(IEnumerable<RaftBackup> backups, BackupNotes notes)
    {
        var spans = new List<MarkSpan>();
        var chains = backups
            .Where(one => one.Problem is null && !notes.IsDamaged(one.Name))
            .OrderByDescending(static one => one.Chain?.Increments)
            .DistinctBy(static one => one.Id)
            .Select(one => Of(one, FirstDamaged(one.Name, notes)))
            .OrderBy(static chain => chain.From);
        foreach (var chain in chains)
        {
            if (spans.FindLastIndex(span => span.IsContinuedBy(chain)) is >= 0 and var last)
            {
                var until = chain.Until > spans[last].Until ? chain.Until : spans[last].Until;
                spans[last] = spans[last] with { Until = until, Marks = spans[last].Marks + chain.Marks };
            }
            else if (chain.Marks > 1)
            {
                spans.Add(chain);
            }
        }

        spans.Reverse();
        return spans;
    }

    /// <summary>The earliest increment of a full backup that has failed a verification; null if none has.</summary>
    public static IncrementName? FirstDamaged(string full, BackupNotes notes) =>
        IncrementName.ByBase(notes.Damaged.Split(' '))[full].LastOrDefault();

    private static MarkSpan Of(RaftBackup full, IncrementName? damaged)
    {
        var (until, marks) =
            full.Chain is not { } chain ? (full.Time, 1)
            : damaged?.Number <= chain.Increments ? (damaged!.Number > 1 ? damaged.Begun : full.Time, damaged.Number)
            : (chain.Until, chain.Increments + 1);
        return new(full.Time, until, marks, full.ServiceId, full.Cluster);
    }

    private bool IsContinuedBy(MarkSpan next) =>
        next.Cluster == Cluster && next.From - Until <= (Until - From) / (Marks - 1) * MaxIntervals;
}

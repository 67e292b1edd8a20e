namespace Orleans.Raft.Storage.Backup;

/// <summary>A time in which one cluster's restore points follow each other without a gap. It consists of one or more chains.</summary>
/// <param name="From">The first restore point.</param>
/// <param name="Until">The last restore point.</param>
/// <param name="Marks">How many full backups and increments it has.</param>
/// <param name="ServiceId">The cluster's service.</param>
/// <param name="Cluster">The cluster.</param>
internal sealed record RestorePointSpan(
    DateTimeOffset From,
    DateTimeOffset Until,
    int Marks,
    string ServiceId,
    Guid Cluster
)
{
    // A longer pause between two chains is a gap, as it makes increments overdue.
    private const int MaxIntervals = 3;

    /// <summary>The spans of some full backups, the newest first. A backup without increments makes none of its own.</summary>
    /// <param name="backups">A listing, which may have copies.</param>
    /// <param name="metadata">Tell what is damaged. A chain counts only up to there.</param>
    public static List<RestorePointSpan> Of(IEnumerable<RaftBackup> backups, BackupMetadata metadata)
    {
        var spans = new List<RestorePointSpan>();
        var chains = backups
            .Select(one => Restorable(one, metadata))
            .Where(one => one.Problem is null && !metadata.IsUnusable(one.Name))
            .OrderByDescending(static one => one.Chain?.Increments)
            .DistinctBy(static one => one.Id)
            .Select(static one => new RestorePointSpan(
                one.Time,
                one.Chain?.Until ?? one.Time,
                (one.Chain?.Increments ?? 0) + 1,
                one.ServiceId,
                one.Cluster
            ))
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

    /// <summary>
    /// A listed backup with only the increments before the first damaged one, or with the problem that the latest check
    /// could not read it.
    /// </summary>
    public static RaftBackup Restorable(RaftBackup full, BackupMetadata metadata)
    {
        var kept = metadata.Check?.Find(full.Name);
        if (full.Problem is null && kept?.Refusal is { } refusal)
        {
            full = full with { Problem = RestorePointTexts.Unread(full.Name, refusal) };
        }

        if (
            full.Chain is not { } chain
            || metadata.FaultOf(full.Name) is not { } fault
            || fault.Number > chain.Increments
        )
        {
            return full;
        }

        if (fault.Number <= 1)
        {
            return full with { Chain = null };
        }

        if (kept?.Fault == fault || kept?.Intact?.Increments == fault.Number - 1)
        {
            return full with { Chain = kept!.Intact };
        }

        // A verification records only the name of the damaged increment, whose time is after the restore point before
        // it. The next check records that restore point.
        return full with
        {
            Chain = new()
            {
                Increments = fault.Number - 1,
                Until = IncrementName.Parse(fault.Name)!.Begun,
                Bytes = chain.Bytes,
            },
        };
    }

    private bool IsContinuedBy(RestorePointSpan next) =>
        next.Cluster == Cluster && next.From - Until <= (Until - From) / (Marks - 1) * MaxIntervals;
}

namespace Orleans.Raft.Storage.Backup;

/// <summary>
/// The restore point for a time (docs/safety/backups.md#choosing-a-restore-point). Several clusters may have written
/// to one place, so the clock alone does not tell it. The choice has two steps, and fails in either of them instead of guessing.
/// <list type="number">
/// <item>The cluster. One that was restored replaces the one whose restore point it got, unless that one went on writing.
/// Exactly one cluster must be left.</item>
/// <item>Its newest restore point up to the time, which must be one that can be restored. Until a restored cluster has
/// a restore point of its own, it has the one that it was restored from.</item>
/// </list>
/// </summary>
/// <param name="RestorePoint">The restore point; null if there is none up to the time.</param>
internal sealed record RestorePointChoice(RaftBackup? RestorePoint)
{
    // Each step leads to an earlier cluster, unless records were forged.
    private const int MaxAncestors = 16;

    /// <summary>The newer restore point that cannot be restored, if the caller has accepted an older one.</summary>
    public LostRestorePoint? Skipped { get; init; }

    /// <summary>
    /// The cluster that was chosen, if it has no restore point of its own, so that the one of its origin applies.
    /// </summary>
    public Lineage? Descendant { get; init; }

    /// <summary>Whether only a cluster that never had data was found, and the query does not name it.</summary>
    private bool IsBlank { get; init; }

    /// <summary>The choice for a restore, which must not succeed with nothing.</summary>
    /// <exception cref="RaftException">The restore point is of a cluster that never had data, and was not asked for.</exception>
    public RestorePointChoice RequireData() =>
        IsBlank && RestorePoint is { } restorePoint
            ? throw new RaftException(
                $"The only backups up to that time are empty: those of the cluster {Lineage.Show(restorePoint.Cluster)}, which never "
                    + "had data. Check that this is the place of the lost cluster's backups, and that it is mounted. To "
                    + "restore an empty backup all the same, name its cluster with --cluster."
            )
            : this;

    /// <summary>Chooses, and looks again wherever the choice leads to an earlier cluster.</summary>
    /// <param name="query">What is asked for.</param>
    /// <param name="own">The asking cluster, if it wants its own data. A cluster that is to be restored does
    /// not.</param>
    /// <param name="read">Reads the traces for a time.</param>
    /// <inheritdoc cref="Of" path="/exception"/>
    public static async Task<RestorePointChoice> FindAsync(
        RaftBackupQuery query,
        Guid? own,
        Func<DateTimeOffset, Task<List<RestorePointSearchResult>>> read
    )
    {
        var choice = Of(await read(query.Time), query, own);
        var first = choice.Descendant;
        for (
            var step = 0;
            choice is { RestorePoint: null, Descendant.Origin: { } origin } && step < MaxAncestors;
            step++
        )
        {
            query = query with
            {
                Time = origin.Time < query.Time ? origin.Time : query.Time,
                Cluster = $"{origin.Cluster}",
            };
            var traces = await read(query.Time);
            if (
                origin.Mark is not null
                && query.Time == origin.Time
                && !traces.Exists(one => one.RestorePoint?.Time == origin.Time)
            )
            {
                var problem =
                    $"The cluster {Lineage.Show(choice.Descendant.Cluster)} has no backup up to that time. It was "
                    + $"restored from '{origin.Mark}', as of {RestorePointTime.Show(origin.Time)}, which is missing or damaged here.";
                traces.Add(new(origin.Cluster, origin.Time) { Lost = new(origin.Time, problem) });
            }

            var earlier = traces.Exists(one => one.Cluster == origin.Cluster)
                ? Of(traces, query, own: null)
                : new(RestorePoint: null);
            choice = earlier with { Skipped = choice.Skipped ?? earlier.Skipped };
        }

        return choice with
        {
            Descendant = first,
        };
    }

    /// <summary>Makes the choice from what the places have.</summary>
    /// <exception cref="RaftException">Several clusters may be meant, or the newest restore point cannot be
    /// restored.</exception>
    public static RestorePointChoice Of(
        IReadOnlyList<RestorePointSearchResult> traces,
        RaftBackupQuery query,
        Guid? own
    )
    {
        var all = Lineage.AllOf(traces, query.Time);
        var chosen = query.Cluster is { } named
            ? FindNamed(all, named)
            : FindExact(all, query.Time) ?? FindOwn(all, own) ?? FindOnly(all, traces, query);
        var choice = new RestorePointChoice(chosen?.RestorePoint)
        {
            Descendant = chosen is { RestorePoint: null, Origin: not null } ? chosen : null,
            IsBlank = chosen is { IsEmpty: true } && query.Cluster is null && !IsExact(chosen.RestorePoint, query.Time),
        };

        // A backup whose manifest cannot be read may be of any cluster.
        var lost = traces
            .Where(static one => one.Cluster is null)
            .Select(static one => one.Lost)
            .Append(chosen?.Lost)
            .MaxBy(static one => one?.Time);

        // The empty backups of a replacement must not hide that those of the lost cluster can't be read.
        var reached = (choice.IsBlank ? null : chosen?.RestorePoint?.Time ?? chosen?.Begun?.Since)
            ?? DateTimeOffset.MinValue;
        if (!(lost?.Time > reached) || IsExact(chosen?.RestorePoint, query.Time))
        {
            return choice;
        }

        if (query.AcceptOlder && (choice.RestorePoint is not null || choice.Descendant is not null))
        {
            return choice with { Skipped = lost };
        }

        throw new RaftException(RestorePointTexts.Refusal(lost, choice));
    }

    private static Lineage FindNamed(Lineage[] all, string named) =>
        Array.FindAll(all, one => Lineage.IsNamed(one.Cluster, named)) is [var only]
            ? only
            : throw new RaftException(
                $"'{named}' does not name exactly one cluster that has backups here. Give at least eight characters of "
                    + $"its id.{RestorePointTexts.Candidates(all)}"
            );

    // A time that a listing has printed means that restore point, whichever cluster it is of.
    private static Lineage? FindExact(Lineage[] all, DateTimeOffset time) =>
        Array.FindAll(all, one => IsExact(one.RestorePoint, time)) is [var only] ? only : null;

    private static bool IsExact(RaftBackup? restorePoint, DateTimeOffset time) =>
        restorePoint is not null && RestorePointTime.RoundUp(restorePoint.Time) == time;

    // Before it was restored, a cluster's past is that of its origin.
    private static Lineage? FindOwn(Lineage[] all, Guid? own)
    {
        var found = Array.Find(all, one => one.Cluster == own);
        for (var step = 0; found is { IsEmpty: true } && step < MaxAncestors; step++)
        {
            var parent = found.Origin?.Cluster;
            found = Array.Find(all, one => one.Cluster == parent);
        }

        return found is { IsEmpty: false } ? found : null;
    }

    private static Lineage? FindOnly(
        Lineage[] all,
        IReadOnlyList<RestorePointSearchResult> traces,
        RaftBackupQuery query
    )
    {
        // A cluster that replaces a lost one has the same schedule, and takes empty backups until it is restored.
        var withData = Prefer(Array.FindAll(all, static one => one.Exists), static one => !one.IsEmpty);
        var ofService = Array.Exists(withData, one => one.ServiceId is not null && one.ServiceId == query.ServiceId)
            ? Array.FindAll(withData, one => one.ServiceId is null || one.ServiceId == query.ServiceId)
            : withData;
        var left = Prefer(ofService, one =>
            !IsOutlived(one) && !Array.Exists(ofService, other => Replaces(other, one))
        );
        return left.Length <= 1 || Array.TrueForAll(left, static one => one.IsEmpty)
            ? left.MaxBy(static one => one.RestorePoint?.Time)
            : throw new RaftException(RestorePointTexts.Ambiguity(left));

        // A record that cannot be read tells neither its service nor its origin.
        static bool Replaces(Lineage later, Lineage earlier) =>
            earlier.IsReplacedBy(later) && (earlier.ServiceId is null || later.ServiceId == earlier.ServiceId);

        // Only its record is left, and the backup that it was restored from is gone too.
        bool IsOutlived(Lineage one) =>
            one is { HasBackups: false } and ({ Begun.Mark: not null } or { ServiceId: null })
            && !traces.Any(trace => MayHaveBegunWith(one, trace))
            && Array.Exists(ofService, other => other.LastWrite > one.LastWrite);

        static bool MayHaveBegunWith(Lineage one, RestorePointSearchResult chain) =>
            one.Begun?.Mark is { } restorePoint
                ? chain.Name == IncrementName.BaseOf(restorePoint)
                : chain.RestorePoint is { } last && (IncrementName.TimeOf(chain.Name!) ?? last.Time) <= one.LastWrite;
    }

    private static Lineage[] Prefer(Lineage[] some, Predicate<Lineage> isBetter) =>
        Array.FindAll(some, isBetter) is [_, ..] better ? better : some;
}

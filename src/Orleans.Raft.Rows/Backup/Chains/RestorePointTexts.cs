using System.Globalization;

namespace Orleans.Raft.Storage.Backup;

/// <summary>What the HTTP API and the tool both say about restore points and chains.</summary>
internal static class RestorePointTexts
{
    /// <summary>Begins a sentence about a full backup or an increment.</summary>
    public static string Subject(string name) =>
        $"The {(IncrementName.Parse(name) is null ? "backup" : "increment")} {name}";

    /// <summary>Stands for an increment whose name is not known.</summary>
    public static string Link(string full, int number) =>
        string.Create(CultureInfo.InvariantCulture, $"increment {number} of '{full}'");

    /// <summary>Says that a sink does not give a file of a chain.</summary>
    public static string Unread(string full, string refusal) =>
        $"A file of the backup '{full}' or of its increments cannot be read: {refusal}";

    /// <summary>Shows the restore point that was chosen for a time.</summary>
    public static string Chosen(RestorePointChoice choice, DateTimeOffset at)
    {
        var restorePoint = choice.RestorePoint!;
        return (
                choice.Skipped is { } lost
                    ? $"A newer restore point cannot be restored, and is skipped. {lost.Problem} "
                    : ""
            )
            + (
                choice.Descendant is { } later
                    ? $"The cluster {Lineage.Show(later.Cluster)} {Descent(later.Origin!)}, and has no restore point of its own up to that time. "
                    : ""
            )
            + $"The newest restore point up to {RestorePointTime.Show(at)} is {restorePoint.Name}, as of {RestorePointTime.Show(restorePoint.Time)}, which is "
            + $"{RestorePointTime.Show(at - restorePoint.Time)} earlier. It is of the service '{restorePoint.ServiceId}' and the cluster "
            + $"{Lineage.Show(restorePoint.Cluster)}, and has {Records(restorePoint)}.";
    }

    /// <summary>Says that the newest restore point is lost, and what is left.</summary>
    public static string Refusal(LostRestorePoint lost, RestorePointChoice rest) =>
        $"The newest restore point up to that time cannot be restored. {lost.Problem} "
        + rest switch
        {
            { RestorePoint: { } restorePoint } =>
                $"The newest one that is left is {restorePoint.Name}, as of {RestorePointTime.Show(restorePoint.Time)}. To use "
                    + "it, and lose what was written after it, add --accept-older.",
            { Descendant.Origin: { } origin } =>
                $"Its cluster {Descent(origin)}. To go back to that, add --accept-older.",
            _ => "There is no older one of that cluster.",
        };

    /// <summary>Says that the operator must choose a cluster.</summary>
    public static string Ambiguity(Lineage[] candidates) =>
        (
            candidates
                .Select(static one => one.ServiceId)
                .OfType<string>()
                .Distinct()
                .Order(StringComparer.Ordinal)
                .ToArray()
                is [_, _, ..] services
                ? $"The backups are of several services: {string.Join(", ", services)}."
                : "The backups are of several clusters, and do not show that one has replaced the others."
        ) + $" Choose a cluster with --cluster ID.{Candidates(candidates)}";

    /// <summary>Describes some clusters, in sentences that each begin with a space.</summary>
    public static string Candidates(IEnumerable<Lineage> clusters) =>
        string.Concat(
            clusters.Select(static one =>
                $" The cluster {Lineage.Show(one.Cluster)} of the service '{one.ServiceId}' "
                + (one.Origin is { } origin ? $"{Descent(origin)}. It " : "")
                + (
                    one.RestorePoint is { } restorePoint
                        ? $"has its last restore point up to that time as of {RestorePointTime.Show(restorePoint.Time)}, with {Records(restorePoint)}, in {Count((restorePoint.Increment?.BytesBefore ?? 0) + restorePoint.Bytes, "byte")}."
                        : "has no restore point of its own up to that time."
                )
                + (
                    one.Lost?.Time > (one.RestorePoint?.Time ?? DateTimeOffset.MinValue)
                        ? " Its newest restore point cannot be restored."
                        : ""
                )
                + $" It last wrote here at {RestorePointTime.Show(one.LastWrite)}."
            )
        );

    /// <summary>Continues a sentence about a cluster.</summary>
    public static string Descent(RaftBackupOrigin origin) =>
        origin.Mark is null
            ? $"was recovered from the cluster {Lineage.Show(origin.Cluster)}"
            : $"was restored at {RestorePointTime.Show(origin.Since)} from the cluster {Lineage.Show(origin.Cluster)} as of "
                + RestorePointTime.Show(origin.Time);

    /// <summary>Says which restore points there are, if none is early enough.</summary>
    public static string NoneUpTo(DateTimeOffset at, IEnumerable<RaftBackup> backups, string place) =>
        $"There is no restore point up to {RestorePointTime.Show(at)}. "
        + (
            backups.Where(static one => one.Problem is null).ToArray() is [_, ..] usable
                ? $"The restore points {place} reach from {RestorePointTime.Show(usable.Min(static one => one.Time))} to "
                    + $"{RestorePointTime.Show(usable.Max(static one => one.Chain?.Until ?? one.Time))}."
                : $"There is no complete backup {place}."
        );

    /// <summary>What a backup holds, with the increments that it builds on or that follow it.</summary>
    /// <param name="backup">A full backup or an increment.</param>
    /// <param name="contents">Describes the parts of a full backup. Those of an increment count only its own changes.</param>
    public static string Holdings(RaftBackup backup, string contents)
    {
        if (backup.Increment is not null)
        {
            return $"{Records(backup)}, as of {RestorePointTime.Show(backup.Time)}";
        }

        return backup.Chain is { } chain ? $"{contents}, and {Increments(chain)}" : contents;
    }

    /// <summary>The increments that follow a full backup.</summary>
    public static string Increments(RaftBackupChain chain) =>
        $"{Count(chain.Increments, "increment")} until {RestorePointTime.Show(chain.Until)}";

    /// <summary>What a backup lacks because of a move, as an object of a sentence; null if nothing.</summary>
    public static string? Elsewhere(IEnumerable<RaftBackupPart> parts) =>
        parts.Where(static part => part.IsElsewhere).ToArray() is [_, ..] lacking
            ? string.Join(" and ", lacking.Select(static part => $"the {part.Kind} of '{part.Name}'"))
                + ", which another storage had"
            : null;

    private static string Records(RaftBackup restorePoint)
    {
        var own = restorePoint.Parts.Sum(static part => part.Records);
        var (states, reminders) = restorePoint.Increment is { } counted
            ? (counted.States, counted.Reminders)
            : (Sum("states"), Sum("reminders"));
        return (
                restorePoint.Increment is { } place
                    ? $"{Count(place.RecordsBefore + own, "record")} in a full backup and {Count(place.Number, "increment")}, "
                        + "counting changes and deletions"
                    : Count(own, "record")
            ) + (states is null ? "" : $" ({Count(states.Value, "state")} and {Count(reminders ?? 0, "reminder")})");

        long Sum(string kind) => restorePoint.Parts.Where(part => part.Kind == kind).Sum(static part => part.Records);
    }

    private static string Count(long count, string noun) =>
        string.Create(CultureInfo.InvariantCulture, $"{count:N0} {noun}{(count == 1 ? "" : "s")}");
}

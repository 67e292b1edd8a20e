using System.Globalization;

namespace Orleans.Raft.Storage.Backup;

/// <summary>What the HTTP API and the tool both say about marks and chains.</summary>
internal static class MarkTexts
{
    /// <summary>Begins a sentence about a full backup or an increment.</summary>
    public static string Subject(string name) =>
        $"The {(IncrementName.Parse(name) is null ? "backup" : "increment")} {name}";

    /// <summary>Shows the mark that was chosen for a time.</summary>
    public static string Chosen(RaftBackup mark, DateTimeOffset at) =>
        $"The newest mark up to {MarkTime.Show(at)} is {mark.Name}, as of {MarkTime.Show(mark.Time)}, which is "
        + $"{MarkTime.Show(at - mark.Time)} earlier. It is of the service '{mark.ServiceId}' and the cluster "
        + $"{mark.Cluster.ToString()[..8]}, and has {Records(mark)}.";

    /// <summary>Says which marks there are, if none is early enough.</summary>
    public static string NoneUpTo(DateTimeOffset at, IEnumerable<RaftBackup> backups, string place) =>
        $"There is no mark up to {MarkTime.Show(at)}. "
        + (
            backups.Where(static one => one.Problem is null).ToArray() is [_, ..] usable
                ? $"The marks {place} reach from {MarkTime.Show(usable.Min(static one => one.Time))} to "
                    + $"{MarkTime.Show(usable.Max(static one => one.Chain?.Until ?? one.Time))}."
                : $"There is no complete backup {place}."
        );

    /// <summary>What a backup holds, with the increments that it builds on or that follow it.</summary>
    /// <param name="backup">A full backup or an increment.</param>
    /// <param name="contents">Describes the parts of a full backup. Those of an increment count only its own changes.</param>
    public static string Holdings(RaftBackup backup, string contents) =>
        backup.Increment is not null ? $"{Records(backup)}, as of {MarkTime.Show(backup.Time)}"
        : backup.Chain is { } chain ? $"{contents}, and {Increments(chain)}"
        : contents;

    /// <summary>The increments that follow a full backup.</summary>
    public static string Increments(RaftBackupChain chain) =>
        $"{Count(chain.Increments, "increment")} until {MarkTime.Show(chain.Until)}";

    private static string Records(RaftBackup mark)
    {
        var own = mark.Parts.Sum(static part => part.Records);
        return mark.Increment is { } place
            ? $"{Count(place.RecordsBefore + own, "record")} in a full backup and {Count(place.Number, "increment")}, "
                + "counting changes and deletions"
            : Count(own, "record");
    }

    private static string Count(long count, string noun) =>
        string.Create(CultureInfo.InvariantCulture, $"{count:N0} {noun}{(count == 1 ? "" : "s")}");
}

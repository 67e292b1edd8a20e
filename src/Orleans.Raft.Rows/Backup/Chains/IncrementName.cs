using System.Globalization;
using System.Text.RegularExpressions;

namespace Orleans.Raft.Storage.Backup;

/// <summary>
/// The name of an increment: that of its full backup, its number, and a name made from the time at which it was begun, such
/// as <c>20270105-020000-3fa9.00150.20270105-143000-8c1d</c>. A sink may have thousands of increments, and their names
/// tell enough to leave most manifests unread.
/// </summary>
/// <param name="Text">The whole name.</param>
/// <param name="Base">The full backup.</param>
/// <param name="Number">Counts from 1. An attempt that is repeated has the same number.</param>
/// <param name="Begun">At most the time of its restore point.</param>
internal sealed partial record IncrementName(string Text, string Base, int Number, DateTimeOffset Begun)
{
    public static string New(string full, int number, DateTimeOffset now) =>
        string.Create(CultureInfo.InvariantCulture, $"{full}.{number:D5}.{BackupNames.New(now)}");

    /// <summary>Takes a name apart; null if it is not an increment's.</summary>
    public static IncrementName? Parse(string name) =>
        Whole().Match(name) is { Success: true, Groups: var parts } && TimeOf(parts[3].Value) is { } begun
            ? new(name, parts[1].Value, int.Parse(parts[2].Value, CultureInfo.InvariantCulture), begun)
            : null;

    /// <summary>The time in a name that the schedule has made; null for any other name.</summary>
    public static DateTimeOffset? TimeOf(string name) =>
        MayBeBase(name)
        && DateTimeOffset.TryParseExact(
            name[..^5],
            "yyyyMMdd-HHmmss",
            CultureInfo.InvariantCulture,
            DateTimeStyles.AssumeUniversal,
            out var time
        )
            ? time
            : null;

    /// <summary>The full backup of an increment; any other name as it is.</summary>
    public static string BaseOf(string name) => Parse(name)?.Base ?? name;

    /// <summary>Whether a name is of the kind that the schedule gives. Only such backups have increments.</summary>
    public static bool MayBeBase(string name) => Scheduled().IsMatch(name);

    /// <summary>The increments among some names, by their full backups, the newest first.</summary>
    public static ILookup<string, IncrementName> ByBase(IEnumerable<string> names) =>
        names
            .Distinct()
            .Select(Parse)
            .OfType<IncrementName>()
            .OrderByDescending(static one => one.Number)
            .ThenByDescending(static one => one.Text, StringComparer.Ordinal)
            .ToLookup(static one => one.Base);

    [GeneratedRegex(@"\A([0-9]{8}-[0-9]{6}-[0-9a-f]{4})\.([0-9]{5,9})\.([0-9]{8}-[0-9]{6}-[0-9a-f]{4})\z")]
    private static partial Regex Whole();

    [GeneratedRegex(@"\A[0-9]{8}-[0-9]{6}-[0-9a-f]{4}\z")]
    private static partial Regex Scheduled();
}

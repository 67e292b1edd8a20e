using System.Globalization;
using System.Text.RegularExpressions;

namespace Orleans.Raft.Storage.Backup;

/// <summary>
/// The names in the list of erasures, which every place for backups has (docs/safety/data.md#repeated-erasures). Stores
/// do not overwrite files, so each erasure has a folder with one file. The folder's name has the erasure's time, so
/// that a restore opens only those after its backup.
/// </summary>
internal static partial class ErasureFolder
{
    public const string File = "erasure.json";

    /// <summary>What a job asks its caller for in place of a listing: the names of these folders, as a JSON array.</summary>
    public static (string Backup, string File) Names { get; } = ("erasures", "names.json");

    public static string NameOf(Guid id, DateTimeOffset time) =>
        string.Create(CultureInfo.InvariantCulture, $"erasure-{time.UtcDateTime:yyyyMMdd-HHmmss}-{id:N}");

    public static bool IsName(string name) => Whole().IsMatch(name);

    /// <summary>Whether such a folder is of an erasure in the same second as a time, or of a later one.</summary>
    public static bool IsSince(string name, DateTimeOffset time) =>
        string.CompareOrdinal(name, NameOf(Guid.Empty, time)) >= 0;

    [GeneratedRegex(@"\Aerasure-[0-9]{8}-[0-9]{6}-[0-9a-f]{32}\z")]
    private static partial Regex Whole();
}

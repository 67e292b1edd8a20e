using System.Globalization;

namespace Orleans.Raft.Storage.Backup;

/// <summary>Names of backups and of their files. They come from requests and manifests, and become paths.</summary>
internal static class BackupNames
{
    private const int MaxLength = 100;

    public static bool IsValid(string? name) =>
        name is { Length: > 0 and <= MaxLength }
        && char.IsAsciiLetterOrDigit(name[0])
        && char.IsAsciiLetterOrDigit(name[^1])
        && name.All(IsAllowed);

    /// <exception cref="ArgumentException">The name is invalid.</exception>
    public static string Require(string? name) =>
        IsValid(name)
            ? name!
            : throw new ArgumentException(
                $"'{name}' is not a valid name of a backup. A name has up to {MaxLength} ASCII letters, digits, dots, "
                    + "hyphens and underscores, and begins and ends with a letter or digit."
            );

    /// <summary>A name that sorts by time, and differs from those that other silos make in the same second.</summary>
    public static string New(DateTimeOffset now) =>
        string.Create(
            CultureInfo.InvariantCulture,
            $"{now.UtcDateTime:yyyyMMdd-HHmmss}-{Platform.Current.NewNumber() % 0x10000:x4}"
        );

    /// <summary>The file of a family. The number keeps names apart that differ only in case or other characters.</summary>
    public static string FileOf(int number, string family) =>
        $"{number}-{string.Concat(family.Take(MaxLength / 2).Select(letter => IsAllowed(letter) ? letter : '_'))}.bak";

    /// <summary>Whether a name is of the kind that <see cref="FileOf"/> makes.</summary>
    public static bool IsPart(string file) => IsValid(file) && file.EndsWith(".bak", StringComparison.Ordinal);

    private static bool IsAllowed(char letter) => char.IsAsciiLetterOrDigit(letter) || letter is '.' or '-' or '_';
}

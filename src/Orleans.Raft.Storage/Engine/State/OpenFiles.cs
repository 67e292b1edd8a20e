using System.Globalization;

namespace Orleans.Raft.Storage.Engine;

/// <summary>
/// Chooses how many table files a state store keeps open. Beyond that number, a read may have to open a file first. The
/// process's limit also covers connections and the other stores, so one store takes only a part of it.
/// </summary>
internal static class OpenFiles
{
    private const int Least = 512;
    private const int Most = 16_384;
    private const int Part = 8;
    private const string Limits = "/proc/self/limits";
    private const string Line = "Max open files";

    /// <summary>The number for this process. The limit is known only on Linux.</summary>
    public static int PerStore { get; } = For(File.Exists(Limits) ? File.ReadAllLines(Limits) : []);

    /// <summary>The number for a process with these lines in <c>/proc/self/limits</c>.</summary>
    public static int For(string[] limits) =>
        limits
            .FirstOrDefault(static line => line.StartsWith(Line, StringComparison.Ordinal))
            ?[Line.Length..].Split(' ', StringSplitOptions.RemoveEmptyEntries)
            is [var soft, ..]
        && long.TryParse(soft, CultureInfo.InvariantCulture, out var limit)
            ? (int)Math.Clamp(limit / Part, Least, Most)
            : Least;
}

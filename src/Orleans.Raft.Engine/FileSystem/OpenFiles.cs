using System.Globalization;
using Orleans.Raft.Wire;

namespace Orleans.Raft.Storage.Engine;

/// <summary>
/// The process's limit of open files. It also covers connections and the other stores, so one state store keeps only a
/// part of it open. Beyond that number, a read may have to open a file first. When the application has used up the
/// limit, the stores wait as they do on a full disk.
/// </summary>
internal static class OpenFiles
{
    private const int Least = 512;
    private const int Most = 16_384;
    private const int Part = 8;
    private const long TableBytes = 64 << 20;
    private const string Limits = "/proc/self/limits";
    private const string Line = "Max open files";

    // Longer than the pause between a state store's attempts.
    private const long RefusalMilliseconds = 3000;

    private static long _exhaustedUntil;

    // Read when a store opens, since reading it takes a descriptor. The limit is known only on Linux.
    private static string[] _limits = [];

    /// <summary>How many table files a state store keeps open.</summary>
    public static int PerStore => For(_limits);

    /// <summary>The limit when a store last opened; null if it is not known.</summary>
    public static long? Limit => LimitIn(_limits);

    /// <summary>Describes a lack of descriptors, and names the limit.</summary>
    public static string Exhausted =>
        $"{WireTexts.NoFiles} (it has reached the system's limit or its own, 'ulimit -n'"
        + (Limit is { } limit ? $", which was {limit} when the store opened)" : ")");

    /// <summary>Whether a state store of this process has lacked a descriptor in the last seconds.</summary>
    public static bool AreExhausted => Environment.TickCount64 < Volatile.Read(ref _exhaustedUntil);

    /// <summary>Reads the limit. A store calls it when it opens.</summary>
    public static void ReadLimit() => _limits = File.Exists(Limits) ? File.ReadAllLines(Limits) : [];

    /// <summary>Whether an error has the system's words for EMFILE or ENFILE. If so, it records the shortage.</summary>
    public static bool RecordIfNamedBy(string error)
    {
        var isNamed =
            error.Contains("Too many open files", StringComparison.Ordinal)
            || error.Contains("No file descriptors available", StringComparison.Ordinal);
        if (isNamed)
        {
            Volatile.Write(ref _exhaustedUntil, Environment.TickCount64 + RefusalMilliseconds);
        }

        return isNamed;
    }

    /// <summary>Whether no descriptor is to be had right now. If so, it records the shortage.</summary>
    public static bool IsRefused(string directory)
    {
        try
        {
            using var entries = Directory.EnumerateFileSystemEntries(directory).GetEnumerator();
            return false;
        }
        catch (Exception failure) when (failure is IOException or UnauthorizedAccessException)
        {
            // Any other cause is reported by the write that meets it.
            return RecordIfNamedBy(failure.Message);
        }
    }

    /// <summary>The table files for a process with these lines in <c>/proc/self/limits</c>.</summary>
    public static int For(string[] limits) => (int)Math.Clamp(LimitIn(limits) / Part ?? Least, Least, Most);

    /// <summary>The limit at which a state store of this size keeps as many table files open as it can use.</summary>
    public static long AdvisedLimit(long bytes) => Math.Clamp(bytes / TableBytes, Least, Most) * Part;

    private static long? LimitIn(string[] limits) =>
        limits
            .FirstOrDefault(static line => line.StartsWith(Line, StringComparison.Ordinal))
            ?[Line.Length..].Split(' ', StringSplitOptions.RemoveEmptyEntries)
            is [var soft, ..]
        && long.TryParse(soft, CultureInfo.InvariantCulture, out var limit)
            ? limit
            : null;
}

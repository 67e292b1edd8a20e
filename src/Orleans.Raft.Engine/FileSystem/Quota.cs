using System.Collections.Concurrent;
using System.Diagnostics;

namespace Orleans.Raft.Storage.Engine;

/// <summary>
/// Knows the data directories whose disk quota is used up. Everything that reacts to a full disk goes by the free space
/// that the volume reports, and that figure ignores the quotas of users and groups. So a directory is marked when a
/// write to it is refused although the volume reports room. A marked directory counts as having next to no free space,
/// until a test file fits into it again.
/// </summary>
internal static class Quota
{
    public const string TestName = "quota-test";

    private const long TestBytes = 16 << 20;

    // Enough for the membership table, which may use the reserve so that the silo can start.
    private const long LittleBytes = 3 << 19;

    // With less reported space, the test file itself could fill the volume.
    private const long FreeToTest = 4 * TestBytes;

    private static readonly TimeSpan TestInterval = TimeSpan.FromSeconds(1);

    // Longer than the pause between RocksDB's attempts. A compaction may need more room than the test file.
    private static readonly TimeSpan RefusalLifetime = TimeSpan.FromSeconds(5);

    private static readonly ConcurrentDictionary<string, QuotaState> Marked = new(StringComparer.Ordinal);

    /// <summary>Whether an error has the system's words for EDQUOT, which differ a little between systems.</summary>
    public static bool IsNamedBy(string error) => error.Contains("quota exceeded", StringComparison.OrdinalIgnoreCase);

    /// <summary>A write within a data directory has failed because of the quota.</summary>
    public static void OnRefused(string directory) =>
        Marked[RootOf(directory)] = new(0, Stopwatch.GetTimestamp(), RefusalLifetime);

    /// <summary>Marks a data directory if its volume reports room and refuses a file all the same.</summary>
    public static void Test(string directory, long reportedFree)
    {
        if (reportedFree >= FreeToTest && Measure(directory) is { } state)
        {
            Marked.TryAdd(RootOf(directory), state);
        }
    }

    /// <summary>
    /// The bytes that the quota leaves, if a directory is a marked one or lies within one; else null.
    /// </summary>
    public static long? RoomOf(string directory) =>
        Marked.IsEmpty
            ? null
            : Marked
                .Where(one => RootOf(directory).StartsWith(one.Key, StringComparison.Ordinal))
                .Min(one => Renew(one.Key, one.Value)?.Room);

    /// <summary>Whether a data directory has no room for a test file of this size.</summary>
    public static bool IsRefused(string directory, long bytes)
    {
        var path = Path.Combine(directory, TestName);
        try
        {
            using var file = File.OpenHandle(
                path,
                FileMode.Create,
                FileAccess.Write,
                FileShare.ReadWrite | FileShare.Delete
            );

            // Without a name, its space returns even if the process is killed.
            File.Delete(path);
            NativeFile.Extend(file, path, bytes);
            return false;
        }
        catch (Exception failure) when (failure is IOException or UnauthorizedAccessException)
        {
            // Any other cause, such as a read-only volume, is reported by the write that meets it.
            return DiskError.KindOf(failure) is DiskErrorKind.NoRoom;
        }
    }

    private static QuotaState? Renew(string directory, QuotaState state)
    {
        var testing = state with { At = Stopwatch.GetTimestamp(), Lifetime = TestInterval };
        if (Stopwatch.GetElapsedTime(state.At) < state.Lifetime || !Marked.TryUpdate(directory, testing, state))
        {
            return state;
        }

        // A refusal that has arrived meanwhile stays.
        var measured = Measure(directory);
        if (measured is null)
        {
            Marked.TryRemove(new(directory, testing));
        }
        else
        {
            Marked.TryUpdate(directory, measured, testing);
        }

        return measured;
    }

    private static QuotaState? Measure(string directory) =>
        IsRefused(directory, TestBytes)
            ? new(IsRefused(directory, LittleBytes) ? 0 : LittleBytes, Stopwatch.GetTimestamp(), TestInterval)
            : null;

    private static string RootOf(string directory) =>
        Path.TrimEndingDirectorySeparator(Path.GetFullPath(directory)) + Path.DirectorySeparatorChar;

    private sealed record QuotaState(long Room, long At, TimeSpan Lifetime);
}

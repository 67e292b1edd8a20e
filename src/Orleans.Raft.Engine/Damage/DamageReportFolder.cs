using System.Globalization;
using System.Text.RegularExpressions;

namespace Orleans.Raft.Storage.Engine;

/// <summary>
/// The folder <c>damaged</c> of a data directory: reports on damaged replicas, and the files of stores that were given
/// up. Names begin with the time, and the oldest are deleted, so the folder stays bounded.
/// </summary>
/// <param name="paths">The data directory.</param>
/// <param name="time">Names the entries.</param>
internal sealed partial class DamageReportFolder(WalPaths paths, TimeProvider time)
{
    public const int MaxReports = 256;
    public const int MaxStores = 3;
    private const long MaxStoreBytes = 256 << 20;
    private const string Description = "damage.txt";

    // The new replicas need the room.
    private const int PartOfFreeSpace = 8;

    private readonly string _path = Path.GetFullPath(Path.Combine(paths.Directory, "damaged"));
    private readonly Lock _gate = new();

    /// <summary>Saves a report, and returns its path.</summary>
    public string Save(string subject, string report)
    {
        lock (_gate)
        {
            LocalFiles.CreatePrivateDirectory(_path);
            Array.ForEach(Oldest(Directory.GetFiles(_path, "*.txt"), MaxReports), File.Delete);
            var name = string.Concat(
                subject.Take(100).Select(static one => char.IsAsciiLetterOrDigit(one) ? one : '-')
            );
            var file = NewPath($"{name.Trim('-')}.txt");
            File.WriteAllText(file, report);
            return file;
        }
    }

    /// <summary>
    /// Takes all files of the closed stores away, and returns the folder with those that are kept: first the files that
    /// the damage names, then the smallest.
    /// </summary>
    /// <remarks>
    /// The log's manifest goes first and the identity last. A crash in between therefore leaves a directory that is
    /// rejected as damaged, and never a store that has its identity and lacks votes or entries. The state goes before
    /// the log: if the identity is what was lost, a directory without a log opens as a new store, which rejects the old
    /// state as another silo's.
    /// </remarks>
    public string TakeStores(string damage)
    {
        var folder = NewPath("store");
        string[][] stages =
        [
            [paths.Manifest],
            EngineOwnedFiles.OfState(paths.StateDirectory),
            EngineOwnedFiles.OfLog(paths.LogDirectory),
            [paths.Identity],
        ];
        var kept = Choose(stages.SelectMany(static stage => stage), damage);
        foreach (var stage in stages)
        {
            foreach (var file in stage.Where(File.Exists))
            {
                Take(
                    file,
                    kept.Contains(file) ? Path.Combine(folder, Path.GetRelativePath(paths.Directory, file)) : null
                );
            }

            foreach (var parent in stage.Select(Path.GetDirectoryName).Distinct().Where(Directory.Exists))
            {
                PhysicalFileSystem.Instance.SyncDirectory(parent!);
            }
        }

        // Only now, because a full volume has room for it, and an attempt that fails deletes no earlier evidence.
        LocalFiles.CreatePrivateDirectory(_path);
        Directory.CreateDirectory(folder);
        File.WriteAllText(Path.Combine(folder, Description), damage + Environment.NewLine);
        foreach (var old in Oldest(Directory.GetDirectories(_path, "*-store").Except([folder]), MaxStores))
        {
            EngineOwnedFiles.DeleteStores(new WalPaths(old));
            File.Delete(Path.Combine(old, Description));
            EngineOwnedFiles.DeleteIfEmpty(old);
        }

        return folder;
    }

    /// <summary>
    /// Deletes the files of the stores that were taken at least some time ago, and leaves their descriptions.
    /// </summary>
    public void DeleteStores(TimeSpan age)
    {
        var stores = Directory.Exists(_path) ? Oldest(Directory.GetDirectories(_path, "*-store"), most: 1) : [];
        foreach (var store in stores)
        {
            if (
                (time.GetUtcNow().UtcDateTime - File.GetLastWriteTimeUtc(Path.Combine(store, Description))).Duration()
                >= age
            )
            {
                EngineOwnedFiles.DeleteStores(new WalPaths(store));
            }
        }
    }

    // Those that must go so that one more fits.
    private static string[] Oldest(IEnumerable<string> entries, int most) =>
        [
            .. entries
                .Where(static entry => EntryName().IsMatch(Path.GetFileName(entry)))
                .OrderDescending(StringComparer.Ordinal)
                .Skip(most - 1),
        ];

    private static void Take(string file, string? target)
    {
        if (target is null)
        {
            File.Delete(file);
            return;
        }

        Directory.CreateDirectory(Path.GetDirectoryName(target)!);
        File.Move(file, target);
    }

    private HashSet<string> Choose(IEnumerable<string> candidates, string damage)
    {
        var room = Math.Min(MaxStoreBytes, PhysicalFileSystem.Instance.GetRoom(paths.Directory).Free / PartOfFreeSpace);
        var kept = new HashSet<string>(StringComparer.Ordinal);
        var ranked = candidates
            .Distinct()
            .Where(File.Exists)
            .Select(static file => (Path: file, new FileInfo(file).Length))
            .OrderBy(file => (!damage.Contains(Path.GetFileName(file.Path), StringComparison.Ordinal), file.Length));
        foreach (var (file, length) in ranked.Where(file => file.Length <= room))
        {
            kept.Add(file);
            room -= length;
        }

        return kept;
    }

    private string NewPath(string name) =>
        Path.Combine(
            _path,
            time.GetUtcNow().ToString("yyyyMMdd'T'HHmmss.fff'Z-'", CultureInfo.InvariantCulture) + name
        );

    [GeneratedRegex(@"\A[0-9]{8}T[0-9]{6}\.[0-9]{3}Z-(store|[A-Za-z0-9-]*\.txt)\z")]
    private static partial Regex EntryName();
}

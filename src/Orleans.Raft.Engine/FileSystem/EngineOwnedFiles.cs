using System.Text.RegularExpressions;

namespace Orleans.Raft.Storage.Engine;

/// <summary>
/// Tells the engine's files from those of others (docs/safety/damage.md#own-files). A data directory may be the
/// application's only volume, and <c>log</c> and <c>state</c> are common names. So code that deletes or moves files
/// never takes all that a folder has, but only the names that the engine and RocksDB give. Where another program's file
/// has a name that they would take, the directory is refused.
/// </summary>
internal static partial class EngineOwnedFiles
{
    /// <summary>Whether the log gives its files such a name.</summary>
    public static bool IsOfLog(string name) => LogName().IsMatch(name);

    /// <summary>Whether a name is that of a segment.</summary>
    public static bool IsSegment(string name) => IsOfLog(name) && name.EndsWith(".wal", StringComparison.Ordinal);

    /// <summary>The paths of the log's files in its folder.</summary>
    public static string[] OfLog(string folder) =>
        Array.FindAll(List(folder), static file => IsOfLog(Path.GetFileName(file)));

    /// <summary>The paths of the state store's files in its folder.</summary>
    public static string[] OfState(string folder, string pattern = "*") =>
        Array.FindAll(List(folder, pattern), IsOfState);

    /// <summary>
    /// Durably deletes the closed stores of a directory. The directory stays, since it may be a mount point.
    /// </summary>
    public static void DeleteStores(WalPaths paths)
    {
        Delete(paths.LogDirectory, OfLog(paths.LogDirectory));
        Delete(paths.StateDirectory, OfState(paths.StateDirectory));
        DeleteIfEmpty(paths.LogDirectory);
        DeleteIfEmpty(paths.StateDirectory);
        Delete(paths.Directory, [.. AtTop(paths), paths.Lock]);

        static void Delete(string folder, string[] files)
        {
            if (Directory.Exists(folder))
            {
                Array.ForEach(files, File.Delete);
                PhysicalFileSystem.Instance.SyncDirectory(folder);
            }
        }
    }

    /// <summary>Deletes a folder that has nothing in it, unless it is a link.</summary>
    public static void DeleteIfEmpty(string folder)
    {
        if (
            new DirectoryInfo(folder) is { Exists: true, LinkTarget: null } found
            && !found.EnumerateFileSystemInfos().Any()
        )
        {
            found.Delete();
        }
    }

    /// <summary>Throws if the engine has never used a directory, and would overwrite a file there.</summary>
    public static void RefuseTakenNames(WalPaths paths)
    {
        // The empty lock is the first file that an opening creates.
        if (new FileInfo(paths.Lock) is { Exists: true, Length: 0 })
        {
            return;
        }

        string[] needed =
        [
            .. AtTop(paths),
            paths.Manifest,
            paths.InLog(SegmentFiles.NextName),
            Path.Combine(paths.StateDirectory, "CURRENT"),
            Path.Combine(paths.StateDirectory, "IDENTITY"),
            Path.Combine(paths.StateDirectory, "LOG"),
        ];

        // A silo whose directory is emptied while it runs may create its ballast again.
        var taken = Array.Find(needed, static file =>
            new FileInfo(file) is { Exists: true, Length: > 0 } and not { Name: Ballast.Name, Length: Ballast.Bytes }
        );
        if (taken is not null && !List(paths.LogDirectory).Any(static file => IsSegment(Path.GetFileName(file))))
        {
            throw InTheWay(taken);
        }
    }

    /// <summary>Throws if RocksDB would take another program's file for an obsolete one of its own.</summary>
    public static void RefuseLookalikes(string stateFolder)
    {
        if (
            Array.Find(List(stateFolder), static file =>
                DeletedByRocks().IsMatch(Path.GetFileName(file)) && !IsOfState(file)
            ) is
            { } lookalike
        )
        {
            throw InTheWay(lookalike);
        }
    }

    // RocksDB's write-ahead log is off, so its files are empty, unlike an application's 20270101.log.
    private static bool IsOfState(string file) =>
        StateName().IsMatch(Path.GetFileName(file))
        && new FileInfo(file) is not { Extension: ".log", Exists: true, Length: > 0 };

    private static string[] AtTop(WalPaths paths) =>
        [
            paths.Identity,
            paths.Identity + ".new",
            paths.Renewing,
            paths.Rewritten,
            Path.Combine(paths.Directory, Ballast.Name),
            Path.Combine(paths.Directory, Quota.TestName),
        ];

    private static string[] List(string folder, string pattern = "*") =>
        Directory.Exists(folder) ? Directory.GetFiles(folder, pattern) : [];

    private static IOException InTheWay(string file) =>
        new(
            $"{file} is not a file of this silo, and has a name that the silo would overwrite or delete. Move the file "
                + "away. A silo without data can also get a directory of its own."
        );

    [GeneratedRegex(@"\A([0-9]{16}\.(wal|index)|spare-[0-9]{16}|manifest(\.new)?|next\.tmp)\z")]
    private static partial Regex LogName();

    [GeneratedRegex(
        @"\A([0-9]{6,}\.(sst|blob|log|dbtmp)(\.trash)?|(MANIFEST|OPTIONS)-[0-9]{6,}(\.dbtmp)?|CURRENT|IDENTITY|LOCK"
            + @"|LOG(\.old\.[0-9]+)?|incoming-[0-9]+\.tmp)\z"
    )]
    private static partial Regex StateName();

    [GeneratedRegex(@"\A([0-9]+\.(sst|ldb|blob|log|dbtmp)|(MANIFEST|OPTIONS)-[0-9]+|LOG\.old|.*\.trash)\z")]
    private static partial Regex DeletedByRocks();
}

using Orleans.Configuration;
using Orleans.Raft;
using Orleans.Raft.Hosting;
using Orleans.Raft.Storage.Engine;

namespace Orleans.Hosting;

/// <summary>
/// Decides whether a silo may start with an empty data directory (docs/safety/history.md#empty-directories).
/// <para>
/// A silo that looks in the wrong place finds nothing, which is just what a new silo finds. Alone, or together with others
/// that share the mistake, it would found a new cluster and serve empty states. So a silo without data first looks where
/// its data would be after a change of its directory or name, and does not put new data where its next start is unlikely
/// to find it. None of this applies to a silo that has its data, so that one can always restart.
/// </para>
/// </summary>
/// <param name="Silo">The silo's name.</param>
/// <param name="ServiceId">Its service.</param>
/// <param name="Configured">Its data directory; null for the default one.</param>
internal sealed record DataDirectoryRules(string Silo, string ServiceId, string? Configured)
{
    /// <summary>The folder of a voter's table within a data directory.</summary>
    public const string TableFolder = "clustering";

    private const string Setting = "Orleans:Raft:DataDirectory";
    private const int MaxFolders = 1000;

    /// <summary>Relative paths begin here.</summary>
    public string WorkingDirectory { get; init; } = Environment.CurrentDirectory;

    /// <summary>The folder of the store within a data directory. A voter without Raft storage has only its table.</summary>
    public string StoreFolder { get; init; } = "";

    /// <summary>False for a worker, which neither holds replicas nor votes.</summary>
    public bool KeepsData { get; init; } = true;

    /// <summary>The voters and the initial silos, which may share a machine.</summary>
    public IReadOnlyCollection<string> Listed { get; init; } = [];

    /// <summary>Whether the silo runs in the environment <c>Development</c>, where the default directory will do.</summary>
    public bool IsDevelopment { get; init; }

    /// <summary>Whether the directory has a store, even a damaged one or one that is being renewed.</summary>
    public bool HasData
    {
        get
        {
            var store = StoreIn(Own);
            return File.Exists(store.Identity) || File.Exists(store.Manifest) || File.Exists(store.Renewing);
        }
    }

    // A voter creates the directory for its table even with InMemory, which shows no volume.
    private bool IsPrepared =>
        Directory.Exists(Own) && !(StoreFolder is "" && Directory.Exists(Path.Combine(Own, TableFolder)));

    private string Own => Configured is null ? Default : FullPath(Configured);

    private string Default => FullPath(Path.Combine(RaftSettings.DataRoot, Silo));

    /// <summary>Why the silo must not start; null if it may.</summary>
    public string? FindRefusal() =>
        HasData ? null : FindLeftData() ?? FindFormerName(Own) ?? FindFormerName(Default) ?? FindUnsafeDefault();

    /// <summary>Why the silo must not run in memory, as a key of its configuration says; null if it may.</summary>
    public string? FindUnusedData(string key) =>
        StoreFolder is "" && HasData
            ? $"{key} is true, and the silo {Silo} has data in {Own}, without which it would start empty. Remove the "
                + "key, or delete that folder if its data is no longer needed."
            : null;

    private string? FindLeftData() =>
        Configured is not null && Mistyped().Prepend(Default).FirstOrDefault(IsOwn) is { } left
            ? $"{Setting} names {Own}, which has no data, and the data of the silo {Silo} is in {left}. Move it while "
                + $"the silo is stopped, and before its container is deleted:{Environment.NewLine}"
                + $"  {MoveCommand(left, Own)}{Environment.NewLine}"
                + (
                    OwnerOf(left)?.ServiceId is { } service && service != ServiceId
                        ? $"It belongs to the service {service}, so keep that ServiceId instead of {ServiceId}. "
                        : ""
                )
                + "If that data is no longer needed, delete its folder instead."
            : null;

    // Only a folder that is named after its silo changes with that name. An empty one has been prepared on purpose.
    private string? FindFormerName(string place)
    {
        if (!KeepsData || Path.GetFileName(place) != Silo || Directory.Exists(Own))
        {
            return null;
        }

        var siblings = (
            from folder in FoldersIn(Path.GetDirectoryName(place)!)
            let owner = OwnerOf(folder)
            where owner?.SiloName == Path.GetFileName(folder) && (Configured is null || owner.ServiceId == ServiceId)
            select (Folder: folder, IsListed: Listed.Contains(owner.SiloName, StringComparer.OrdinalIgnoreCase))
        ).ToArray();

        // Where the cluster's other silos have their data too, a new silo may replace one that was lost.
        return
            (Configured is null || !siblings.Any(static one => one.IsListed))
            && siblings.FirstOrDefault(one => !one.IsListed && !IsInUse(one.Folder)).Folder is { } former
            ? $"The silo {Silo} has no data directory, and no silo uses the data in {former}. Data belongs to the name "
                + $"under which it was written. If that was this silo, name it {Path.GetFileName(former)} again "
                + "(Orleans:Name, or SiloOptions.SiloName), also in the list of voters. If this is a new silo that is "
                + $"to start empty, create the folder {Own} first."
            : null;
    }

    private string? FindUnsafeDefault() =>
        Configured is null && KeepsData && !IsDevelopment && !IsPrepared
            ? $"The silo {Silo} has no data directory. On a developer's machine, set the environment to Development "
                + $"(DOTNET_ENVIRONMENT). Elsewhere it does not create {Own}, because its next container or release "
                + $"would not find the data there. Set {Setting} (environment variable Orleans__Raft__DataDirectory) "
                + "to an absolute path on a persistent volume. If nothing is to outlive the process, set "
                + "Orleans:Raft:InMemory to true instead."
            : null;

    // The folders that the setting may have meant before it was corrected, such as '"/data"' or '/data/${NAME}'.
    private IEnumerable<string> Mistyped()
    {
        List<string> roots = [WorkingDirectory];
        for (var above = Path.GetDirectoryName(Own); above is not null; above = Path.GetDirectoryName(above))
        {
            roots.Add(above);
        }

        var open = new Queue<string>(
            roots
                .SelectMany(FoldersIn)
                .Where(static folder => AmbiguousSettingValues.FindInDirectory(Path.GetFileName(folder)) is not null)
        );
        for (var seen = 0; seen < MaxFolders && open.TryDequeue(out var folder); seen++)
        {
            yield return folder;
            Array.ForEach(FoldersIn(folder), open.Enqueue);
        }
    }

    // The service may change together with the directory, as UseRaft asks for both. Only others' folders are told by it.
    private bool IsOwn(string directory) =>
        OwnerOf(directory) is { } owner
        && owner.SiloName == Silo
        && (owner.ServiceId == ServiceId || directory == Default);

    private IdentityFile? OwnerOf(string directory)
    {
        var file = StoreIn(directory).Identity;
        try
        {
            return File.Exists(file) ? IdentityFile.Read(PhysicalFileSystem.Instance, file) : null;
        }
        catch (CorruptionException)
        {
            // The folder's name is all that is left to go by.
            return new IdentityFile(default, 0, ServiceId, Path.GetFileName(directory));
        }
        catch (Exception failure) when (failure is IOException or UnauthorizedAccessException)
        {
            // What this silo can't read has not been its own.
            return null;
        }
    }

    private bool IsInUse(string directory)
    {
        try
        {
            PhysicalFileSystem.Instance.Lock(StoreIn(directory).Lock, isOptional: true).Dispose();
            return false;
        }
        catch (IOException)
        {
            return true;
        }
    }

    private WalPaths StoreIn(string directory) => new(Path.Combine(directory, StoreFolder));

    private string FullPath(string path) => Path.TrimEndingDirectorySeparator(Path.GetFullPath(path, WorkingDirectory));

    private static string[] FoldersIn(string parent)
    {
        try
        {
            return Directory.Exists(parent) ? [.. Directory.EnumerateDirectories(parent).Take(MaxFolders)] : [];
        }
        catch (Exception failure) when (failure is IOException or UnauthorizedAccessException)
        {
            // A folder that is closed to this silo has none of its data.
            return [];
        }
    }

    private static string MoveCommand(string from, string to) =>
        OperatingSystem.IsWindows()
            ? $"robocopy \"{from}\" \"{to}\" /E /MOVE"
            : $"mkdir -p -m 700 {Quote(to)} && mv {Quote(from)}/* {Quote(to)} && rmdir {Quote(from)}";

    private static string Quote(string path) => $"'{path.Replace("'", @"'\''")}'";
}

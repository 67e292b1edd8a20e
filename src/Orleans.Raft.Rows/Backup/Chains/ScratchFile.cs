namespace Orleans.Raft.Storage.Backup;

/// <summary>A temporary file of a restore or a count.</summary>
internal static class ScratchFile
{
    /// <summary>The directory that gets the file: the given one if it exists, or else the system's temporary one.</summary>
    public static string FolderOf(string? directory) => Directory.Exists(directory) ? directory : Path.GetTempPath();

    public static FileStream Create(string? directory)
    {
        var path = Path.Combine(FolderOf(directory), $"restore-{Platform.Current.NewGuid():N}.tmp");
        var file = new FileStream(path, FileMode.CreateNew, FileAccess.ReadWrite, FileShare.Delete, bufferSize: 0);

        // The open file stays usable, and is gone even if the process is killed.
        File.Delete(path);
        return file;
    }
}

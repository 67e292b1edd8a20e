namespace Orleans.Raft.Storage.Engine;

/// <summary>
/// The file operations that the log needs. The physical implementation calls the operating system; the simulated one
/// injects lost and torn writes, full disks, hangs and false results. Every failure is an <see cref="IOException"/>.
/// Creating or opening a file, and syncing a directory, may throw <see cref="NoHandlesException"/> and be repeated.
/// </summary>
internal interface IFileSystem
{
    /// <summary>Creates a directory and those above it, durably.</summary>
    void CreateDirectory(string path);

    bool FileExists(string path);

    /// <summary>
    /// Names (without directory) of the files in a directory, in ordinal order; empty where there is no directory.
    /// </summary>
    IReadOnlyList<string> ListFiles(string directory);

    /// <summary>Creates an empty file, truncating an existing one.</summary>
    /// <exception cref="NoRoomException">There is no room for another file.</exception>
    IFile Create(string path);

    /// <summary>Opens a file that exists.</summary>
    IFile Open(string path, bool readOnly = false);

    /// <summary>
    /// Renames a file, atomically replacing what had the name. Durable after <see cref="SyncDirectory"/>.
    /// </summary>
    void Rename(string from, string to);

    void Delete(string path);

    /// <summary>Makes creations, renames and deletions in a directory durable.</summary>
    void SyncDirectory(string path);

    /// <summary>Bytes that may still be written to the volume of a directory, and its size.</summary>
    (long Free, long Total) GetRoom(string directory);

    /// <summary>Finds out whether a data directory's quota is used up. <see cref="GetRoom"/> then reports what is left.</summary>
    void LookForQuota(string directory) { }

    /// <summary>
    /// Takes a lock that lasts until the result is disposed or the process ends; throws if the lock is already held.
    /// </summary>
    /// <param name="path">The lock file.</param>
    /// <param name="isOptional">True to go on without a lock where the file system has none.</param>
    IDisposable Lock(string path, bool isOptional);
}

/// <summary>An open file.</summary>
internal interface IFile : IDisposable
{
    string Path { get; }

    long Length { get; }

    /// <summary>Writes all bytes at an offset; after a failure any part of them may be written.</summary>
    void Write(long offset, ReadOnlySpan<byte> bytes);

    /// <summary>Reads at an offset; less than requested only at the end of the file.</summary>
    int Read(long offset, Span<byte> into);

    /// <summary>
    /// Extends the file with zeros and allocates the space; durable after the next <see cref="SyncData"/>.
    /// </summary>
    /// <exception cref="NoRoomException">There is no room for it; nothing was written.</exception>
    void Extend(long length);

    /// <summary>
    /// fdatasync: contents, and what of the metadata is needed to read them, are durable when it returns. Never call it
    /// again after a failure.
    /// </summary>
    void SyncData();
}

internal static class FileExtensions
{
    /// <summary>Reads a whole small file.</summary>
    public static byte[] ReadAll(this IFileSystem files, string path)
    {
        using var file = files.Open(path, readOnly: true);
        var bytes = new byte[file.Length];
        var read = file.Read(0, bytes);
        return read == bytes.Length ? bytes : throw new IOException($"{path}: read {read} of {bytes.Length} bytes.");
    }

    /// <summary>
    /// Replaces a small file so that after a crash either the old or the new content is there, whole.
    /// </summary>
    public static void ReplaceAtomically(this IFileSystem files, string path, ReadOnlySpan<byte> content)
    {
        var temporary = path + ".new";
        using (var file = files.Create(temporary))
        {
            file.Extend(content.Length);
            file.Write(0, content);
            file.SyncData();
        }

        files.Rename(temporary, path);
        files.SyncDirectory(Path.GetDirectoryName(path)!);
    }
}

using Microsoft.Win32.SafeHandles;

namespace Orleans.Raft.Storage.Engine;

/// <summary>The operating system's files.</summary>
internal sealed class PhysicalFileSystem : IFileSystem
{
    public static readonly PhysicalFileSystem Instance = new();

    // Segments are read while they are written; exclusion is the lock file's job.
    private const FileShare Shared = FileShare.ReadWrite | FileShare.Delete;

    public void CreateDirectory(string path)
    {
        if (Directory.Exists(path))
        {
            return;
        }

        // Parents first: each directory's name is durable before anything is created in it.
        var parent = Path.GetDirectoryName(Path.GetFullPath(path));
        if (parent is not null)
        {
            CreateDirectory(parent);
        }

        try
        {
            // RocksDB creates its files with the umask, so it is the directories that keep other users out.
            LocalFiles.CreatePrivateDirectory(path);
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException)
        {
            throw Refusal(path, e);
        }

        if (parent is not null)
        {
            SyncDirectory(parent);
        }
    }

    public bool FileExists(string path) => File.Exists(path);

    public IReadOnlyList<string> ListFiles(string directory) =>
        Directory.Exists(directory)
            ? [.. Directory.GetFiles(directory).Select(path => Path.GetFileName(path)).Order(StringComparer.Ordinal)]
            : [];

    public IFile Create(string path) => OpenFile(path, FileMode.Create, FileAccess.ReadWrite);

    public IFile Open(string path, bool readOnly) =>
        OpenFile(path, FileMode.Open, readOnly ? FileAccess.Read : FileAccess.ReadWrite);

    public void Rename(string from, string to) => File.Move(from, to, overwrite: true);

    public void Delete(string path) => File.Delete(path);

    public void SyncDirectory(string path) => NativeFile.SyncDirectory(path);

    public (long Free, long Total) GetRoom(string directory)
    {
        try
        {
            var path = Path.GetFullPath(directory);
            var volume = new DriveInfo(OperatingSystem.IsWindows() ? Path.GetPathRoot(path)! : path);

            // Some file systems, such as ramfs, report no size at all.
            return volume.TotalSize == 0
                ? (long.MaxValue, long.MaxValue)
                : (Quota.RoomOf(path) ?? volume.AvailableFreeSpace, volume.TotalSize);
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException or ArgumentException)
        {
            // Some volumes don't report free space, such as Windows network shares. A full disk then fails a write.
            return (long.MaxValue, long.MaxValue);
        }
    }

    public void LookForQuota(string directory) => Quota.Test(directory, GetRoom(directory).Free);

    public IDisposable Lock(string path, bool isOptional)
    {
        SafeFileHandle handle;
        try
        {
            handle = File.OpenHandle(path, FileMode.OpenOrCreate, FileAccess.ReadWrite, FileShare.None);
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException)
        {
            throw Refusal(path, e);
        }

        try
        {
            // .NET takes the same lock, but a runtime switch can disable that, and .NET does not report a file system
            // that refuses locks.
            CheckLock(path, NativeFile.TryLock(handle), isOptional);
            return handle;
        }
        catch
        {
            handle.Dispose();
            throw;
        }
    }

    /// <summary>Throws if the data directory's lock could not be taken.</summary>
    /// <param name="path">The lock file.</param>
    /// <param name="error">Error of the system call; 0 where the lock was given.</param>
    /// <param name="isOptional">True to go on where the file system has no locks.</param>
    internal static void CheckLock(string path, int error, bool isOptional)
    {
        // The handle and the arguments are valid, so any error but "locked" means that the file system has no locks.
        var kind = DiskError.KindOf(error) is DiskErrorKind.Locked ? DiskErrorKind.Locked : DiskErrorKind.NoLocks;
        if (error != 0 && !(isOptional && kind == DiskErrorKind.NoLocks))
        {
            throw new IOException(DiskError.Describe(path, kind, DiskError.TextOf(error)));
        }
    }

    private static PhysicalFile OpenFile(string path, FileMode mode, FileAccess access)
    {
        try
        {
            return new PhysicalFile(path, File.OpenHandle(path, mode, access, Shared));
        }
        catch (UnauthorizedAccessException e)
        {
            throw Refusal(path, e);
        }
        catch (IOException e) when (DiskError.KindOf(e) is DiskErrorKind.NoRoom)
        {
            throw new NoRoomException($"{path}: {e.Message}", e);
        }
        catch (IOException e) when (DiskError.KindOf(e) is DiskErrorKind.NoHandles)
        {
            throw new NoHandlesException(path, e);
        }
    }

    private static IOException Refusal(string path, Exception cause) =>
        new(DiskError.Describe(path, DiskError.KindOf(cause), cause.Message), cause);

    private sealed class PhysicalFile(string path, SafeFileHandle handle) : IFile
    {
        public string Path { get; } = path;

        public long Length => RandomAccess.GetLength(handle);

        public void Write(long offset, ReadOnlySpan<byte> bytes) => RandomAccess.Write(handle, bytes, offset);

        public int Read(long offset, Span<byte> into)
        {
            var total = 0;
            while (total < into.Length)
            {
                var read = RandomAccess.Read(handle, into[total..], offset + total);
                if (read == 0)
                {
                    break;
                }

                total += read;
            }

            return total;
        }

        public void Extend(long length) => NativeFile.Extend(handle, Path, length);

        public void SyncData() => NativeFile.SyncData(handle, Path);

        public void Dispose() => handle.Dispose();
    }
}

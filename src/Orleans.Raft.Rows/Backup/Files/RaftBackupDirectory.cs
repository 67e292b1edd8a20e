using System.Buffers;
using Orleans.Raft.Storage.Backup;
using Orleans.Raft.Storage.Engine;

namespace Orleans.Raft;

/// <summary>
/// Keeps each backup in a folder of a directory. It never overwrites a file, and rejects names that could lead out of the
/// directory with an <see cref="ArgumentException"/>. On Unix, only the owner can read the files and folders that it creates.
/// </summary>
public sealed class RaftBackupDirectory : IRaftBackupSink
{
    private const int CopyBytes = 256 * 1024;
    private const int SyncBytes = 8 << 20;

    private readonly string _path;

    /// <summary>Uses a directory, which is created with the first backup.</summary>
    /// <exception cref="ArgumentException">The path is empty, or is a URL such as <c>s3://bucket</c>.</exception>
    public RaftBackupDirectory(string path)
    {
        ArgumentException.ThrowIfNullOrWhiteSpace(path);
        if (LocalFiles.IsUrl(path))
        {
            throw new ArgumentException(
                $"{LocalFiles.DescribeUrl(path)} For an object store, use the package Orleans.Raft.Backup.S3 or "
                    + $"Orleans.Raft.Backup.Azure, or implement {nameof(IRaftBackupSink)}.",
                nameof(path)
            );
        }

        _path = Path.TrimEndingDirectorySeparator(Path.GetFullPath(path));
    }

    /// <inheritdoc/>
    public async Task WriteAsync(string backup, string file, Stream content, CancellationToken cancellationToken)
    {
        ArgumentNullException.ThrowIfNull(content);
        var (folder, path) = PathsOf(backup, file);
        LocalFiles.CreatePrivateDirectory(_path);
        LocalFiles.CreatePrivateDirectory(folder);
        var stream = LocalFiles.CreatePrivate(path);
        try
        {
            await using (stream)
            {
                await CopyAsync(content, stream, cancellationToken);
                stream.Flush(flushToDisk: true);
            }
        }
        catch (Exception)
        {
            await DeleteAsync(backup, file, CancellationToken.None);
            throw;
        }

        NativeFile.SyncDirectory(folder);
        NativeFile.SyncDirectory(_path);
    }

    /// <inheritdoc/>
    public Task<Stream?> OpenReadAsync(string backup, string file, CancellationToken cancellationToken)
    {
        try
        {
            var path = PathsOf(backup, file).File;
            var sharing = FileShare.ReadWrite | FileShare.Delete;
            return Task.FromResult<Stream?>(new FileStream(path, FileMode.Open, FileAccess.Read, sharing));
        }
        catch (IOException exception) when (exception is FileNotFoundException or DirectoryNotFoundException)
        {
            return Task.FromResult<Stream?>(null);
        }
    }

    /// <inheritdoc/>
    public Task<IReadOnlyList<string>> ListAsync(CancellationToken cancellationToken) =>
        Task.FromResult<IReadOnlyList<string>>(
            Directory.Exists(_path) ? [.. new DirectoryInfo(_path).EnumerateDirectories().Select(one => one.Name)] : []
        );

    /// <inheritdoc/>
    public Task<IReadOnlyList<RaftBackupFile>?> ListFilesAsync(string prefix, CancellationToken cancellationToken)
    {
        ArgumentNullException.ThrowIfNull(prefix);
        var folders = Directory.Exists(_path) ? new DirectoryInfo(_path).EnumerateDirectories() : [];
        return Task.FromResult<IReadOnlyList<RaftBackupFile>?>([
            .. folders.Where(folder => folder.Name.StartsWith(prefix, StringComparison.Ordinal)).SelectMany(FilesOf),
        ]);
    }

    /// <summary>Deletes a file, and the backup's folder if nothing else is in it.</summary>
    public Task DeleteAsync(string backup, string file, CancellationToken cancellationToken)
    {
        var (folder, path) = PathsOf(backup, file);
        if (File.Exists(path))
        {
            File.Delete(path);
            if (!Directory.EnumerateFileSystemEntries(folder).Any())
            {
                Directory.Delete(folder);
            }
        }

        return Task.CompletedTask;
    }

    /// <summary>The directory's full path.</summary>
    public override string ToString() => _path;

    // The disk writes meanwhile. Otherwise it would get the whole file at the end, and the log's fsyncs would wait.
    private static async Task CopyAsync(Stream content, FileStream file, CancellationToken cancellationToken)
    {
        var buffer = ArrayPool<byte>.Shared.Rent(CopyBytes);
        var handle = file.SafeFileHandle;
        var syncing = Task.CompletedTask;
        var synced = 0L;
        try
        {
            while (await content.ReadAsync(buffer, cancellationToken) is > 0 and var read)
            {
                await file.WriteAsync(buffer.AsMemory(0, read), cancellationToken);
                if (file.Position - synced >= SyncBytes && syncing.IsCompletedSuccessfully)
                {
                    syncing = Platform.Current.RunOnOwnThread(Sync);
                    synced = file.Position;
                }
            }
        }
        finally
        {
            ArrayPool<byte>.Shared.Return(buffer);
            await syncing;
        }

        bool Sync()
        {
            NativeFile.SyncData(handle, file.Name);
            return true;
        }
    }

    // Another silo may delete the folder or a file meanwhile.
    private static RaftBackupFile[] FilesOf(DirectoryInfo folder)
    {
        try
        {
            return
            [
                .. folder
                    .EnumerateFiles()
                    .Where(static file => file.Exists)
                    .Select(file => new RaftBackupFile
                    {
                        Backup = folder.Name,
                        Name = file.Name,
                        Bytes = file.Length,
                        Written = file.LastWriteTimeUtc,
                    }),
            ];
        }
        catch (DirectoryNotFoundException)
        {
            return [];
        }
    }

    private (string Folder, string File) PathsOf(string backup, string file)
    {
        var folder = Path.Combine(_path, BackupNames.Require(backup));
        return (folder, Path.Combine(folder, BackupNames.Require(file)));
    }
}

namespace Orleans.Raft.Storage.Engine;

/// <summary>
/// A file without content that holds a few megabytes of the volume. Freeing space takes space: a log that drops
/// segments first writes a new manifest, and so does a store that opens. When other programs have filled the volume to
/// the last block, deleting the ballast makes both possible. It is created again once there is room.
/// </summary>
/// <param name="files">The disk.</param>
/// <param name="directory">The data directory.</param>
internal sealed class Ballast(IFileSystem files, string directory)
{
    public const string Name = "ballast";
    public const long Bytes = 4 << 20;

    // Well above its own size, so that creating the file is no reason to delete it.
    private const long FreeToCreate = 8 * Bytes;

    private readonly string _path = Path.Combine(directory, Name);
    private bool? _exists;

    /// <summary>Deletes the file if the volume is almost full. Needs no lock on the directory.</summary>
    public void ReleaseIfNeeded()
    {
        if (files.FileExists(_path))
        {
            files.LookForQuota(directory);
        }

        Adjust(mayCreate: false);
    }

    /// <summary>Deletes or creates the file, according to the volume's free space.</summary>
    public void Adjust() => Adjust(mayCreate: true);

    private void Adjust(bool mayCreate)
    {
        var free = files.GetRoom(directory).Free;
        _exists ??= files.FileExists(_path);
        try
        {
            if (_exists is true && free < Bytes)
            {
                files.Delete(_path);
                _exists = false;
            }
            else if (_exists is false && mayCreate && free >= FreeToCreate)
            {
                using var file = files.Create(_path);
                _exists = true;
                file.Extend(Bytes);
            }
        }
        catch (Exception failure) when (failure is IOException or UnauthorizedAccessException)
        {
            // The log works without the file. A volume that is broken or read-only fails the log's own next write.
        }
    }
}

using System.Globalization;

namespace Orleans.Raft.Storage.Engine;

/// <summary>
/// Watches the free space on a data directory's volume. Writes are refused before the volume is full, because votes,
/// RocksDB's compactions and the next start need the reserve. A lack of file descriptors counts as a shortage too.
/// </summary>
/// <param name="files">The disk.</param>
/// <param name="directory">A directory on the volume.</param>
/// <param name="reserve">Bytes that are to stay free.</param>
internal sealed class FreeSpaceMonitor(IFileSystem files, string directory, long reserve)
{
    // The reserve is at most the volume's size divided by this.
    private const int LeastPart = 10;

    private volatile Shortage? _shortage;
    private volatile Shortage? _refusal;
    private long _room;

    /// <summary>Free bytes above the reserve; null if the volume does not report its free space.</summary>
    public long? Room
    {
        get
        {
            var room = Volatile.Read(ref _room);
            return room < long.MaxValue ? room : null;
        }
    }

    /// <summary>True while space is short and only essential writes are allowed. Cheap.</summary>
    public bool IsShort => _shortage is not null;

    /// <summary>Describes the shortage; null while there is room.</summary>
    public Shortage? Shortage => _shortage;

    /// <summary>The system had no room for a file.</summary>
    public void OnRefused(NoRoomException refusal)
    {
        if (refusal is NoHandlesException)
        {
            _refusal = new(refusal.Message, IsOfFiles: true);
        }
        else
        {
            _refusal = new($"the volume of {directory} has no room for a file that the log needs ({refusal.Message})");
            files.LookForQuota(directory);
        }

        Look();
    }

    /// <summary>The files that were needed could be made.</summary>
    public void OnMade() => _refusal = null;

    /// <summary>Reads the free space from the system.</summary>
    public void Look()
    {
        var (free, total) = files.GetRoom(directory);
        var kept = Math.Min(reserve, total / LeastPart);
        Volatile.Write(ref _room, free == long.MaxValue ? free : Math.Max(0, free - kept));

        // Hysteresis: a shortage ends only a little above the reserve, or it would flip with every file.
        var least = IsShort ? kept + (kept / 8) : kept;
        if (_refusal is { } refusal)
        {
            _shortage = refusal;
        }
        else if (free < least && Quota.RoomOf(directory) is not null)
        {
            _shortage = new($"the disk quota for {directory} is used up");
        }
        else if (free < least)
        {
            _shortage = new(
                string.Create(
                    CultureInfo.InvariantCulture,
                    $"the volume of {directory} has {free >> 20} MiB left, and {kept >> 20} MiB are kept free "
                        + $"(RaftEngineOptions.ReserveBytes)"
                )
            );
        }
        else if (OpenFiles.AreExhausted)
        {
            _shortage = new(OpenFiles.Exhausted, IsOfFiles: true);
        }
        else
        {
            _shortage = null;
        }
    }
}

/// <summary>What a store lacks.</summary>
/// <param name="Description">For people to read.</param>
/// <param name="IsOfFiles">True for file descriptors, and false for space.</param>
internal sealed record Shortage(string Description, bool IsOfFiles = false);

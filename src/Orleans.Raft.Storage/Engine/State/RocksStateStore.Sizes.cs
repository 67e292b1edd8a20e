using IOException = System.IO.IOException;

namespace Orleans.Raft.Storage.Engine;

/// <content>How much disk space the store takes.</content>
internal sealed partial class RocksStateStore : ISizedStates
{
    public long MeasureRows(long generation)
    {
        using var use = _gate.Enter();
        return _reclaimer.Measure(StateKeys.FirstRow(generation), StateKeys.FirstRow(generation + 1));
    }

    public (long Free, long Size)? MeasureVolume()
    {
        try
        {
            var path = Path.GetFullPath(_path);
            var volume = new DriveInfo(OperatingSystem.IsWindows() ? Path.GetPathRoot(path)! : path);
            var free = volume.AvailableFreeSpace;
            var used = volume.TotalSize - volume.TotalFreeSpace;
            free = Quota.RoomOf(path) ?? free;
            return free + used > 0 ? (free, free + used) : null;
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException or ArgumentException)
        {
            return null;
        }
    }
}

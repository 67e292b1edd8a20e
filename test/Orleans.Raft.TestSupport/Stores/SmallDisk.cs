using System.Diagnostics;
using System.Globalization;
using Xunit;

namespace Orleans.Raft.Testing;

/// <summary>A real file system of a few megabytes, in memory; needs root.</summary>
internal sealed class SmallDisk : IDisposable
{
    private readonly TemporaryDirectory _mountPoint = new();

    /// <param name="kilobytes">Its size.</param>
    /// <param name="files">How many files and directories it can have, its root among them; 0 for any number.</param>
    public SmallDisk(int kilobytes, int files = 0)
    {
        Requires.Root();
        Requires.Command("mount", "mount");
        Assert.Equal(
            "",
            Run("mount", "-t", "tmpfs", "-o", $"{Size(kilobytes)},nr_inodes={files}", "tmpfs", _mountPoint.Path)
        );
    }

    /// <summary>A data directory on it.</summary>
    public string Directory => Path.Combine(_mountPoint.Path, "data");

    /// <summary>Makes it larger or smaller while it is in use.</summary>
    public void Resize(int kilobytes) =>
        Assert.Equal("", Run("mount", "-o", $"remount,{Size(kilobytes)}", _mountPoint.Path));

    /// <summary>Shrinks it until so many kilobytes are free. False if its files grew by more meanwhile.</summary>
    public bool TryLeave(int kilobytes)
    {
        var volume = new DriveInfo(_mountPoint.Path);
        var used = (int)((volume.TotalSize - volume.AvailableFreeSpace) >> 10);
        return Run("mount", "-o", $"remount,{Size(used + kilobytes)}", _mountPoint.Path) == "";
    }

    /// <summary>The volume turns read-only, as after an error of the disk.</summary>
    public void MakeReadOnly() => Assert.Equal("", Run("mount", "-o", "remount,ro", _mountPoint.Path));

    /// <summary>Takes all space that is left.</summary>
    public void Fill()
    {
        using var file = File.OpenHandle(Path.Combine(_mountPoint.Path, "filler"), FileMode.Create, FileAccess.Write);
        var block = new byte[4096];
        try
        {
            for (var offset = 0L; ; offset += block.Length)
            {
                RandomAccess.Write(file, block, offset);
            }
        }
        catch (IOException)
        {
            // That was the last block.
        }
    }

    /// <summary>Takes space until no more than so many bytes are left.</summary>
    public void FillUpTo(long left)
    {
        using var file = File.OpenHandle(
            Path.Combine(_mountPoint.Path, "filler"),
            FileMode.OpenOrCreate,
            FileAccess.Write
        );
        var free = new DriveInfo(_mountPoint.Path).AvailableFreeSpace;
        try
        {
            RandomAccess.Write(file, new byte[Math.Max(0, free - left)], RandomAccess.GetLength(file));
        }
        catch (IOException)
        {
            // Whoever writes beside it took some of the room meanwhile.
        }
    }

    public void Empty() => File.Delete(Path.Combine(_mountPoint.Path, "filler"));

    public void Dispose()
    {
        Run("umount", "--lazy", _mountPoint.Path);
        _mountPoint.Dispose();
    }

    private static string Size(int kilobytes) => string.Create(CultureInfo.InvariantCulture, $"size={kilobytes}k");

    private static string Run(string command, params string[] arguments)
    {
        using var process = Process.Start(new ProcessStartInfo(command, arguments) { RedirectStandardError = true })!;
        var errors = process.StandardError.ReadToEnd();
        process.WaitForExit();
        return process.ExitCode == 0 ? "" : $"{command} {string.Join(' ', arguments)}: {errors}";
    }
}

using System.Runtime.InteropServices;
using Microsoft.Win32.SafeHandles;

namespace Orleans.Raft.Storage.Engine;

/// <summary>What .NET lacks: fdatasync, fsync of a directory, and room for a file without writing it.</summary>
internal static partial class NativeFile
{
    private const int InterruptedSystemCall = 4;
    private const int OpenReadOnly = 0;
    private const int LockExclusive = 2;
    private const int LockWithoutWaiting = 4;

    public static void SyncData(SafeFileHandle handle, string path)
    {
        if (!OperatingSystem.IsLinux())
        {
            // FlushFileBuffers on Windows, F_FULLFSYNC on macOS, where fdatasync promises nothing.
            RandomAccess.FlushToDisk(handle);
            return;
        }

        var error = Call(fdatasync, handle);
        if (error != 0)
        {
            throw Failure("fdatasync", path, error);
        }
    }

    /// <summary>
    /// Makes a file longer, with zeros; on Linux the room is taken now, so that a full disk shows here.
    /// </summary>
    public static void Extend(SafeFileHandle handle, string path, long length)
    {
        var error = OperatingSystem.IsLinux() ? posix_fallocate(handle, 0, length) : 0;
        if (DiskError.KindOf(error) == DiskErrorKind.NoRoom)
        {
            throw new NoRoomException(Text($"posix_fallocate of {length} bytes", path, error));
        }

        // Also runs if the file system can't preallocate or the call was interrupted: only the length is essential.
        try
        {
            RandomAccess.SetLength(handle, length);
        }
        catch (IOException e) when (DiskError.KindOf(e) is DiskErrorKind.NoRoom)
        {
            throw new NoRoomException($"{path}: {e.Message}", e);
        }
    }

    /// <summary>
    /// Takes the exclusive lock of an open file, which ends with its handle. Returns 0, or the error.
    /// </summary>
    public static int TryLock(SafeFileHandle handle)
    {
        if (OperatingSystem.IsWindows())
        {
            // A file that is opened without sharing is locked by its opening.
            return 0;
        }

        return Call(static file => flock(file, LockExclusive | LockWithoutWaiting), handle);
    }

    public static void SyncDirectory(string path)
    {
        if (OperatingSystem.IsWindows())
        {
            // NTFS journals directory changes itself and has no call for it.
            return;
        }

        var descriptor = open(path, OpenReadOnly);
        if (descriptor < 0)
        {
            var code = Marshal.GetLastPInvokeError();
            throw DiskError.KindOf(code) is DiskErrorKind.NoHandles
                ? new NoHandlesException(path)
                : Failure("open of directory", path, code);
        }

        using var handle = new SafeFileHandle(descriptor, ownsHandle: true);
        var error = Call(fsync, handle);
        if (error != 0)
        {
            throw Failure("fsync of directory", path, error);
        }

        if (OperatingSystem.IsMacOS())
        {
            // There fsync leaves what it wrote in the drive's cache; this is F_FULLFSYNC, where the volume has it.
            RandomAccess.FlushToDisk(handle);
        }
    }

    // Returns 0, or the error. A call that was interrupted before it did anything is repeated; any other error is
    // final, because after a failed sync the kernel may have dropped the dirty pages.
    private static int Call(Func<SafeFileHandle, int> call, SafeFileHandle handle)
    {
        while (call(handle) != 0)
        {
            var error = Marshal.GetLastPInvokeError();
            if (error != InterruptedSystemCall)
            {
                return error;
            }
        }

        return 0;
    }

    private static IOException Failure(string call, string path, int error) => new(Text(call, path, error));

    private static string Text(string call, string path, int error) =>
        $"{path}: {call} failed: {Marshal.GetPInvokeErrorMessage(error)} (errno {error}).";

    [LibraryImport("libc", SetLastError = true)]
    private static partial int fdatasync(SafeFileHandle file);

    [LibraryImport("libc", SetLastError = true)]
    private static partial int fsync(SafeFileHandle file);

    [LibraryImport("libc", SetLastError = true)]
    private static partial int flock(SafeFileHandle file, int operation);

    [LibraryImport("libc")]
    private static partial int posix_fallocate(SafeFileHandle file, long offset, long length);

    [LibraryImport("libc", SetLastError = true, StringMarshalling = StringMarshalling.Utf8)]
    private static partial int open(string path, int flags);
}

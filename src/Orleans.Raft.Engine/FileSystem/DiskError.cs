using System.Runtime.InteropServices;

namespace Orleans.Raft.Storage.Engine;

/// <summary>Why a system call on a file failed, for the causes that have a remedy.</summary>
internal enum DiskErrorKind
{
    /// <summary>Anything else: an error of the device, a wrong path.</summary>
    Other,

    /// <summary>Another process, or another handle in this process, holds the lock.</summary>
    Locked,

    /// <summary>The file system has no locks.</summary>
    NoLocks,

    /// <summary>The volume, its directory or the user's quota is full.</summary>
    NoRoom,

    /// <summary>The process or the system has reached its limit of open files.</summary>
    NoHandles,

    /// <summary>The volume is mounted read-only.</summary>
    ReadOnly,

    /// <summary>The process lacks permission.</summary>
    Denied,
}

/// <summary>Classifies the operating systems' error codes, and describes the remedy.</summary>
internal static class DiskError
{
    /// <summary>Where the data directory is set, for messages.</summary>
    public const string DirectoryOption =
        "RaftOptions.DataDirectory (of a clustering voter: RaftClusteringOptions.DataDirectory, if it is set)";

    // Windows' codes come as HRESULTs: 0x8007 and the code.
    private const int WindowsErrors = unchecked((int)0x80070000);

    /// <summary>The kind of an exception that .NET threw for a file.</summary>
    public static DiskErrorKind KindOf(Exception failure) =>
        failure switch
        {
            UnauthorizedAccessException => DiskErrorKind.Denied,
            NoHandlesException => DiskErrorKind.NoHandles,
            NoRoomException => DiskErrorKind.NoRoom,
            IOException => KindOf(failure.HResult),
            _ => DiskErrorKind.Other,
        };

    /// <summary>The kind of an error code: errno, or an HRESULT on Windows.</summary>
    public static DiskErrorKind KindOf(int code)
    {
        if (!OperatingSystem.IsWindows())
        {
            return KindOfErrno(code);
        }

        if ((code & ~0xffff) != WindowsErrors)
        {
            return DiskErrorKind.Other;
        }

        return (code & 0xffff) switch
        {
            32 or 33 => DiskErrorKind.Locked,
            39 or 112 or 1295 => DiskErrorKind.NoRoom,
            4 or 1450 => DiskErrorKind.NoHandles,
            19 => DiskErrorKind.ReadOnly,
            5 => DiskErrorKind.Denied,
            _ => DiskErrorKind.Other,
        };
    }

    private static DiskErrorKind KindOfErrno(int code) =>
        code switch
        {
            1 or 13 => DiskErrorKind.Denied,
            23 or 24 => DiskErrorKind.NoHandles,
            28 => DiskErrorKind.NoRoom,
            30 => DiskErrorKind.ReadOnly,
            11 when OperatingSystem.IsLinux() => DiskErrorKind.Locked,
            122 when OperatingSystem.IsLinux() => DiskErrorKind.NoRoom,
            35 when !OperatingSystem.IsLinux() => DiskErrorKind.Locked,
            69 when !OperatingSystem.IsLinux() => DiskErrorKind.NoRoom,
            _ => DiskErrorKind.Other,
        };

    /// <summary>
    /// Whether the device or the file system reports that stored data is bad: EIO, and the codes for a wrong checksum
    /// or a corrupt structure. The exception's message names the file.
    /// </summary>
    public static bool IsBadMedium(Exception failure) =>
        failure is IOException { HResult: var code }
        && (
            OperatingSystem.IsWindows()
                ? (code & ~0xffff) == WindowsErrors && (code & 0xffff) is 23 or 27 or 30 or 1117 or 1392
                : code == 5 || (OperatingSystem.IsLinux() && code is 74 or 117)
        );

    /// <summary>The message for a data directory that can't be used: path, cause, remedy.</summary>
    public static string Describe(string path, DiskErrorKind kind, string cause)
    {
        return kind switch
        {
            DiskErrorKind.Locked => $"{path}: the data directory is in use by another silo or process. Stop "
                + "that one first. To run both, give this silo a name of its own (SiloOptions.SiloName, Orleans:Name). The "
                + $"default directory follows the name; otherwise also change {DirectoryOption}.",
            DiskErrorKind.NoLocks =>
                $"{path}: the file system of the data directory has no locks ({cause}), so nothing "
                    + "would keep a second process from writing to the same log and damaging it. Name a directory on a "
                    + $"local disk in {DirectoryOption}. If it is certain that no other process ever opens this one, "
                    + "set RaftEngineOptions.AcceptMissingLocks.",
            DiskErrorKind.NoRoom => $"{path}: the volume of the data directory has no room for another file ({cause}). "
                + $"Free some space or inodes, or name a directory on another volume in {DirectoryOption}.",
            DiskErrorKind.NoHandles => $"{path}: {OpenFiles.Exhausted}. Raise the limit, or close other files.",
            DiskErrorKind.ReadOnly => $"{path}: the volume of the data directory is read-only ({cause}). It may have "
                + "been mounted so, or have become so after an error of the disk, which the system's log shows. Make "
                + $"it writable, or name a directory on another volume in {DirectoryOption}.",
            DiskErrorKind.Denied => $"{path}: the user '{Environment.UserName}' may not write to the data directory "
                + $"({cause}). Give that user the directory and all that is in it, or name another one in "
                + $"{DirectoryOption}.",
            DiskErrorKind.Other =>
                $"{path}: the data directory can't be used: {cause} Check the path in {DirectoryOption}, and "
                    + "the disk.",
        };
    }

    /// <summary>The system's own words for an error code.</summary>
    public static string TextOf(int code) => $"{Marshal.GetPInvokeErrorMessage(code)}, error {code}";
}

/// <summary>There was no room for a file, and nothing of it was written: to be tried again once there is.</summary>
/// <param name="message">Which file, and how much was requested.</param>
/// <param name="innerException">The cause, if it was an exception.</param>
internal class NoRoomException(string message, Exception? innerException = null) : IOException(message, innerException);

/// <summary>
/// A file or directory could not be opened for lack of a file descriptor. Unlike a failed write or sync, that leaves no
/// doubt about what is on the disk, so the work is repeated as after a lack of room.
/// </summary>
/// <param name="path">What was to be opened.</param>
/// <param name="innerException">The cause, if it was an exception.</param>
internal sealed class NoHandlesException(string path, Exception? innerException = null)
    : NoRoomException($"{OpenFiles.Exhausted}, and the store needs {path}", innerException);

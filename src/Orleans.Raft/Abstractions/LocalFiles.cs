namespace Orleans.Raft;

/// <summary>Checks the paths that users give, and creates the files that take their data out of the cluster.</summary>
internal static class LocalFiles
{
    private const UnixFileMode OwnerOnly = UnixFileMode.UserRead | UnixFileMode.UserWrite;

    /// <summary>
    /// Whether a path is the address of another place, such as <c>s3://bucket</c> or <c>host:/backups</c>. The file
    /// system would take it for a local folder whose name ends with a colon. A single letter is a drive of Windows.
    /// </summary>
    public static bool IsUrl(string? path) => path?.Trim().Split('/', '\\') is [{ Length: > 2 } and [.., ':'], _, ..];

    /// <summary>Why a URL is rejected. It repeats only the scheme, because the rest may hold a password.</summary>
    public static string DescribeUrl(string path) =>
        $"'{path.Trim().Split('/', '\\')[0]}//...' is a URL, and only a path of the file system works here.";

    /// <summary>Creates a file that only its owner can read.</summary>
    /// <exception cref="IOException">It exists already.</exception>
    public static FileStream CreatePrivate(string path)
    {
        var options = new FileStreamOptions { Mode = FileMode.CreateNew, Access = FileAccess.Write };
        if (!OperatingSystem.IsWindows())
        {
            options.UnixCreateMode = OwnerOnly;
        }

        return new FileStream(path, options);
    }

    /// <summary>Creates a directory that only its owner can enter. An existing one keeps its permissions.</summary>
    public static DirectoryInfo CreatePrivateDirectory(string path) =>
        OperatingSystem.IsWindows()
            ? Directory.CreateDirectory(path)
            : Directory.CreateDirectory(path, OwnerOnly | UnixFileMode.UserExecute);

    /// <summary>
    /// Whether every user of the machine can enter a directory and one of its folders. The group's permissions do not
    /// count: Kubernetes grants them to a pod's <c>fsGroup</c>.
    /// </summary>
    public static bool IsOpenToAll(string path)
    {
        try
        {
            var directory = new DirectoryInfo(path);
            return !OperatingSystem.IsWindows()
                && directory.Exists
                && IsOpen(directory)
                && directory.EnumerateDirectories().Any(IsOpen);
        }
        catch (Exception exception) when (exception is IOException or UnauthorizedAccessException)
        {
            // Opening the directory reports that.
            return false;
        }

        static bool IsOpen(DirectoryInfo one) => one.UnixFileMode.HasFlag(UnixFileMode.OtherExecute);
    }
}

using System.Security.Cryptography;
using Microsoft.Extensions.Logging;

namespace Orleans.Raft.Admin;

/// <summary>
/// The token of a console that has no configured token or policy (docs/safety/console.md#the-generated-token).
/// <para>
/// It is a random value in a file of the data directory that only the silo's user can read, and it outlasts restarts.
/// An operator needs the console most when that directory is full or gone, and a silo in memory has none. The file then
/// goes into a private temporary folder when the tool asks for it. The data directory itself is never created here,
/// because its existence tells the start that the silo has run before.
/// </para>
/// </summary>
/// <param name="dataDirectory">Null if there is none.</param>
/// <param name="logger">Never gets the token.</param>
/// <param name="stopped">Deletes the temporary folder.</param>
internal sealed partial class GeneratedToken(string? dataDirectory, ILogger logger, CancellationToken stopped)
{
    private const UnixFileMode OthersAccess = UnixFileMode.OtherRead | UnixFileMode.OtherWrite;

    private readonly Lock _lock = new();
    private string? _temporary;

    public string Value
    {
        get
        {
            lock (_lock)
            {
                return field ??= ReadPrivate(dataDirectory)
                    ?? RandomNumberGenerator.GetHexString(TokenDiscovery.Length, lowercase: true);
            }
        }
    }

    /// <summary>Makes sure that the data directory has the token; false if it can't.</summary>
    public bool TryKeep() => Directory.Exists(dataDirectory) && TryWrite(() => dataDirectory);

    /// <summary>The full path of a folder that has the token now; null if none can be written.</summary>
    public string? Publish()
    {
        if (TryKeep())
        {
            return Path.GetFullPath(dataDirectory!);
        }

        return TryWrite(TemporaryFolder_Locked) ? _temporary : null;
    }

    private bool TryWrite(Func<string> findFolder)
    {
        lock (_lock)
        {
            try
            {
                var folder = findFolder();
                if (ReadPrivate(folder) != Value)
                {
                    var path = Path.Combine(folder, TokenDiscovery.FileName);
                    File.Delete(path);
                    using var file = new StreamWriter(LocalFiles.CreatePrivate(path));
                    file.Write(Value);
                }

                return true;
            }
            catch (Exception exception) when (exception is IOException or UnauthorizedAccessException)
            {
                LogNotWritten(exception.Message);
                return false;
            }
        }
    }

    // A file that is torn, or that every user can reach, counts as missing. Kubernetes opens files to the pod's group.
    private string? ReadPrivate(string? folder)
    {
        try
        {
            return
                folder is not null
                && new FileInfo(Path.Combine(folder, TokenDiscovery.FileName)) is { Exists: true } file
                && (OperatingSystem.IsWindows() || (file.UnixFileMode & OthersAccess) == 0)
                ? TokenDiscovery.Read(folder)
                : null;
        }
        catch (Exception exception) when (exception is IOException or UnauthorizedAccessException)
        {
            LogNotWritten(exception.Message);
            return null;
        }
    }

    private string TemporaryFolder_Locked()
    {
        if (!Directory.Exists(_temporary))
        {
            var folder = _temporary = Directory.CreateTempSubdirectory("orleans-raft-").FullName;
            stopped.Register(() =>
            {
                if (Directory.Exists(folder))
                {
                    Directory.Delete(folder, recursive: true);
                }
            });
        }

        return _temporary;
    }

    [LoggerMessage(
        EventId = (int)AdminEvent.TokenNotKept,
        Level = LogLevel.Information,
        Message = "The file with the console's token can't be used, so the token may change at the next start: {Reason}"
    )]
    private partial void LogNotWritten(string reason);
}

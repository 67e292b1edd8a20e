using Orleans.Raft.Backup.Azure;
using Orleans.Raft.Backup.S3;

namespace Orleans.Raft.Tool;

/// <summary>
/// Turns the text of <c>--to</c> and <c>--from</c> into a sink: a directory on this machine, <c>s3://bucket/prefix</c>,
/// or the URL of a container of Azure Blob Storage. The text may hold a signature, so messages show the sink instead.
/// </summary>
internal static class BackupPlace
{
    /// <summary>Completes the help of an option.</summary>
    public const string Forms = "a directory on this machine, s3://BUCKET/PREFIX, or the URL of an Azure container";

    private const string S3 = "s3://";

    /// <exception cref="CommandException">The text, or a variable that its store needs, is invalid.</exception>
    public static IRaftBackupSink Open(string place)
    {
        RequireNoConnectionString(place);
        if (!IsStore(place))
        {
            return LocalFiles.IsUrl(place)
                ? throw new CommandException(
                    ExitCode.Misused,
                    $"'{place.Trim().Split('/', '\\')[0]}//...' is a URL of an unknown kind. Give {Forms}."
                )
                : new RaftBackupDirectory(OutputFile.RequireLocal(place));
        }

        try
        {
            return Begins(place, S3) && place[S3.Length..].Split('/', 2) is [var bucket, .. var prefix]
                ? new S3Settings { Bucket = bucket, Prefix = prefix.FirstOrDefault() }.Open(Variable)
                : new AzureSettings { ContainerUrl = place }.Open(Variable);
        }
        catch (ArgumentException exception)
        {
            throw new CommandException(ExitCode.Misused, exception.Message);
        }
    }

    /// <summary>Whether a text is the path or URL of a backup's folder, and not only its name.</summary>
    public static bool IsPath(string text) => text.Contains('/') || text.Contains(Path.DirectorySeparatorChar);

    /// <summary>A backup's name, and its place if the text is the path or URL of its folder.</summary>
    public static (string Name, IRaftBackupSink? Sink) Parse(string text)
    {
        RequireNoConnectionString(text);
        if (!IsPath(text))
        {
            return (text, null);
        }

        if (!LocalFiles.IsUrl(text))
        {
            var folder = Path.TrimEndingDirectorySeparator(Path.GetFullPath(text));
            return (Path.GetFileName(folder), Open(Path.GetDirectoryName(folder) ?? folder));
        }

        // A container's signature follows the backup's name.
        var end = !Begins(text, S3) && text.IndexOf('?') is >= 0 and var query ? query : text.Length;
        var names = text[..end].TrimEnd('/').Split('/');
        return names.Length > 3 || !IsStore(text)
            ? (names[^1], Open($"{string.Join('/', names[..^1])}/{text[end..]}"))
            : throw new CommandException(
                ExitCode.Misused,
                "the URL does not end with a backup's name, as s3://BUCKET/PREFIX/NAME does."
            );
    }

    /// <summary>The path or URL of a backup's folder, for a message.</summary>
    public static string FolderOf(IRaftBackupSink sink, string name) =>
        sink is RaftBackupDirectory ? Path.Combine($"{sink}", name) : $"{sink}/{name}";

    // It would otherwise become the name of a directory.
    private static void RequireNoConnectionString(string text)
    {
        if (
            Array.Exists(["AccountKey=", "SharedAccessSignature="], part =>
                text.Contains(part, StringComparison.OrdinalIgnoreCase)
            )
        )
        {
            throw new CommandException(
                ExitCode.Misused,
                "a connection string belongs in the variable AZURE_STORAGE_CONNECTION_STRING. Give the container's URL here."
            );
        }
    }

    private static bool IsStore(string text) => Begins(text, S3) || Begins(text, "https://") || Begins(text, "http://");

    private static bool Begins(string text, string scheme) =>
        text.StartsWith(scheme, StringComparison.OrdinalIgnoreCase);

    private static string? Variable(string name) => Environment.GetEnvironmentVariable(name);
}

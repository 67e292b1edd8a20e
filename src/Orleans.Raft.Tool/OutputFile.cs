namespace Orleans.Raft.Tool;

/// <summary>The paths that commands take, and the files that they write.</summary>
internal static class OutputFile
{
    /// <summary>A path of this machine.</summary>
    /// <exception cref="CommandException">It is empty, or a URL.</exception>
    public static string RequireLocal(string path)
    {
        if (string.IsNullOrWhiteSpace(path))
        {
            throw new CommandException(ExitCode.Misused, "the path is empty.");
        }

        if (FindUrl([path]) is { } mistake)
        {
            throw new CommandException(ExitCode.Misused, mistake);
        }

        return path;
    }

    /// <summary>The message for the first of some paths that is a URL; null if none is.</summary>
    public static string? FindUrl(IEnumerable<string> paths) =>
        paths.FirstOrDefault(LocalFiles.IsUrl) is { } url
            ? $"{LocalFiles.DescribeUrl(url)} Use a path on this machine, and copy the files with that storage's own tool."
            : null;

    /// <summary>Writes a new file that only its owner can read. It gets its name only when it is complete.</summary>
    /// <exception cref="CommandException">It exists already, or cannot be written.</exception>
    public static async Task WriteAsync(string path, Func<Stream, Task> write)
    {
        if (Path.Exists(RequireLocal(path)))
        {
            throw new CommandException(ExitCode.Failed, $"{path} exists already. Give the name of a new file.");
        }

        var partial = $"{path}.{Guid.NewGuid():N}.partial";
        try
        {
            await using (var file = LocalFiles.CreatePrivate(partial))
            {
                await write(file);
                file.Flush(flushToDisk: true);
            }

            File.Move(partial, path);
        }
        catch (Exception exception) when (exception is IOException or UnauthorizedAccessException)
        {
            var reason = exception.Message.Replace(partial[path.Length..], "", StringComparison.Ordinal);
            throw new CommandException(ExitCode.Failed, $"{path} cannot be written: {reason}");
        }
        finally
        {
            if (File.Exists(partial))
            {
                File.Delete(partial);
            }
        }
    }
}

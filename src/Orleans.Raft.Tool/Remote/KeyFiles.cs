using Orleans.Raft.Storage.Backup;

namespace Orleans.Raft.Tool;

/// <summary>
/// Reads the keys of encrypted backups from files and from a variable. Each key has a line of its own, or follows a comma,
/// and may have <c>NAME=</c> before it. No message repeats any of that text.
/// </summary>
internal static class KeyFiles
{
    public const string Variable = "ORLEANS_RAFT_BACKUP_KEYS";

    private const int MaxLength = 1 << 20;

    /// <summary>The keys by their names; empty if neither a file nor the variable is given.</summary>
    /// <exception cref="CommandException">A file cannot be read, or something in it or in the variable is not a key.</exception>
    public static Dictionary<string, string> Read(string[] files, string? variable)
    {
        var keys = new Dictionary<string, string>(StringComparer.OrdinalIgnoreCase);
        foreach (var file in files)
        {
            Add(keys, ReadText(file), file);
        }

        if (!string.IsNullOrWhiteSpace(variable))
        {
            Add(keys, variable, Variable);
        }

        return keys;
    }

    private static bool IsKey(string text) => BackupKeys.FindMistake("any", text) is null;

    private static string ReadText(string file)
    {
        if ((IsKey(file) || IsKey(file.Split('=', 2)[^1])) && !File.Exists(file))
        {
            throw new CommandException(
                ExitCode.Misused,
                "--key-file takes the path of a file, because other users of the machine can see a command line."
            );
        }

        try
        {
            using var reader = new StreamReader(OutputFile.RequireLocal(file));
            var text = new char[MaxLength];

            // The reader knows UTF-16 only by its byte order mark. Without one, every other byte of a key is zero.
            return new string(text, 0, reader.ReadBlock(text)).Replace("\0", "", StringComparison.Ordinal);
        }
        catch (Exception exception) when (exception is IOException or UnauthorizedAccessException)
        {
            throw new CommandException(ExitCode.Failed, $"The keys cannot be read: {exception.Message}");
        }
    }

    private static void Add(Dictionary<string, string> keys, string text, string source)
    {
        var before = keys.Count;
        foreach (var (index, line) in text.TrimStart('\uFEFF').ReplaceLineEndings("\n").Split('\n').Index())
        {
            const StringSplitOptions Trimmed = StringSplitOptions.TrimEntries | StringSplitOptions.RemoveEmptyEntries;
            foreach (var entry in line.Split('#')[0].Split(',', Trimmed))
            {
                var name = "";
                var key = Unquote(entry);
                if (!IsKey(key))
                {
                    if (entry.Split('=', 2) is not [var left, var right] || !IsKey(Unquote(right)) || IsKey($"{left}="))
                    {
                        throw new CommandException(
                            ExitCode.Failed,
                            $"Line {index + 1} of {source} is not a key. Write KEY or NAME=KEY, where KEY is "
                                + $"{BackupKeys.KeyBytes} bytes in Base64 or in hexadecimal."
                        );
                    }

                    name = left.Trim();
                    key = Unquote(right);
                }

                // A name only improves the message about a wrong key, so a key without a usable one gets any.
                for (var number = keys.Count; !BackupKeys.IsName(name) || !keys.TryAdd(name, key); number++)
                {
                    name = $"unnamed-{number}";
                }
            }
        }

        if (keys.Count == before)
        {
            throw new CommandException(ExitCode.Failed, $"{source} has no key.");
        }

        static string Unquote(string value) => value.Trim().Trim('"', '\'');
    }
}

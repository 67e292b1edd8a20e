using System.CommandLine;
using System.Globalization;
using System.IO.Compression;
using System.Text;
using System.Text.Json.Nodes;
using System.Text.RegularExpressions;
using static Orleans.Raft.Tool.RemoteCommands;

namespace Orleans.Raft.Tool;

/// <summary>
/// <c>orleans-raft debug zip</c>: collects what a bug report needs. It reads only routes that need the right to view, and
/// asks them to show no grain keys. Each route is asked on its own, so one that waits for a majority costs only
/// its own file.
/// </summary>
internal sealed partial class DebugCommand : IRemoteCommand
{
    private const string Hidden = "(hidden)";
    private const string Contents = """
        This archive was written by 'orleans-raft debug zip'.

          console-N/    what the Nth address has answered. A file ending in .failed.txt says why there is no answer.
                        diagnostics.json has each silo's machine, packages, options and gauges.
          directory-N/  what 'orleans-raft inspect' finds in the Nth data directory.

        It has no grain states, tokens or secrets. It does have the names and addresses of silos, the paths of their
        directories, and the names of those who started jobs. Add the silos' logs after you have read them: they can
        contain grain keys.
        """;

    private static readonly string[] Routes =
    [
        "status",
        "diagnostics",
        "groups",
        "voters",
        "plan",
        "events",
        "recovery-plans",
        "jobs",
        "backups",
        "history",
    ];

    private readonly Argument<string> _file = Word("file", "The new archive. Default: named by the time.", true);
    private readonly Option<string[]> _directories = new("--directory")
    {
        Description = "The data directory of a stopped silo, to be inspected too. May be repeated.",
    };

    public int Order => 95;

    public Command Create(RemoteCommands commands) =>
        new("debug", "Collects what a bug report needs.")
        {
            commands.Make(
                "zip",
                "Writes the cluster's status, options and history into an archive, without states or secrets.",
                [_file, _directories],
                ZipAsync,
                parsed => parsed.GetValue(_directories) is [_, ..] && string.IsNullOrEmpty(commands.UrlOf(parsed))
            ),
        };

    /// <summary>Hides the token, and the credentials that the address of a backup sink or an error may contain.</summary>
    public static string Scrub(string text, string? token) =>
        Credentials().Replace(token is null ? text : text.Replace(token, Hidden, StringComparison.Ordinal), Hidden);

    [GeneratedRegex(
        """
            (?<=://)[^/\s"@]+(?=@)
            | (?<=://[^\s"?]*\?)[^\s"\\]+
            | (?<=(key|secret|password|pwd|token|signature|sig)=)[^\s";&\\]+
            """,
        RegexOptions.IgnoreCase | RegexOptions.IgnorePatternWhitespace | RegexOptions.ExplicitCapture
    )]
    private static partial Regex Credentials();

    private static async Task<Entry> AskAsync(AdminClient client, string folder, string route)
    {
        try
        {
            return new($"{folder}/{route}.json", (await client.GetAsync(route, ("keys", "false"))).Print());
        }
        catch (CommandException exception)
        {
            return new($"{folder}/{route}.failed.txt", exception.Message, exception);
        }
    }

    private static async Task<Entry[]> AskAllAsync(Session session)
    {
        // One client for each request, because a client remembers which address has answered.
        var asking = Routes.SelectMany(route =>
            session
                .Client.Split()
                .Select(
                    async (client, at) =>
                    {
                        using (client)
                        {
                            return await AskAsync(client, $"console-{at + 1}", route);
                        }
                    }
                )
        );
        return await Task.WhenAll(asking);
    }

    private static Entry Inspect(string directory, int at)
    {
        using var report = new StringWriter();
        Inspection.DumpDirectory(directory, report);
        return new($"directory-{at + 1}/inspect.txt", report.ToString());
    }

    private static async Task WriteAsync(Stream file, IEnumerable<Entry> entries, string? token)
    {
        await using var zip = new ZipArchive(file, ZipArchiveMode.Create, leaveOpen: true);
        foreach (var (name, text, _) in entries)
        {
            await using var content = await zip.CreateEntry(name).OpenAsync();
            await content.WriteAsync(Encoding.UTF8.GetBytes($"{Scrub(text, token)}\n"));
        }
    }

    private async Task<int> ZipAsync(Session session)
    {
        var now = TimeProvider.System.GetUtcNow();
        var path = session.Get(_file)
            ?? string.Create(CultureInfo.InvariantCulture, $"orleans-raft-debug-{now:yyyyMMdd-HHmmss}.zip");
        var directories = Array.ConvertAll(session.Get(_directories) ?? [], OutputFile.RequireLocal);
        Entry[] entries = [];
        await OutputFile.WriteAsync(path, async file =>
        {
            entries = [.. session.HasCluster ? await AskAllAsync(session) : [], .. directories.Select(Inspect)];
            if (Array.TrueForAll(entries, entry => entry.Failure is not null))
            {
                throw new CommandException(
                    entries[0].Failure!.ExitCode,
                    $"{entries[0].Text} If no silo runs, add --directory DIR for each data directory."
                );
            }

            var about = new Entry("README.txt", $"{Contents}\n\nTool {CommandLine.Version}, at {now:u}.");
            await WriteAsync(file, entries.Prepend(about), session.HasCluster ? session.Client.Token : null);
        });
        string[] missing = [.. entries.Where(entry => entry.Failure is not null).Select(entry => entry.Name)];
        if (missing.Length > 0)
        {
            session.Note($"{missing.Length} of {entries.Length} parts are missing. The archive says why.");
        }

        session.Note(
            "The archive has no states or secrets, and no logs. It has the silos' names, addresses and paths."
        );
        return session.Show(
            new JsonObject
            {
                ["file"] = path,
                ["missing"] = new JsonArray([.. missing.Select(name => (JsonNode)name)]),
            },
            _ => session.Line(path)
        );
    }

    private sealed record Entry(string Name, string Text, CommandException? Failure = null);
}

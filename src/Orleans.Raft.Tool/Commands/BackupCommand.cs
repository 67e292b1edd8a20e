using System.CommandLine;
using System.Text.Json;
using System.Text.Json.Nodes;
using Spectre.Console;
using static Orleans.Raft.Tool.RemoteCommands;

namespace Orleans.Raft.Tool;

/// <summary><c>orleans-raft backup</c>: backups of the whole cluster, on the silos or in a <see cref="BackupPlace"/>.</summary>
internal sealed class BackupCommand : IRemoteCommand
{
    public const string Manifest = "manifest.json";
    public const string Incomplete = "incomplete.json";

    private readonly BackupChoice _backup = new();
    private readonly Argument<string> _stored = Word("name", "The backup's name, as 'backup list' shows it.");
    private readonly Option<string> _name = Text("--name", "The backup's name. Default: one made from the time.");
    private readonly Option<string> _to = Text(
        "--to",
        $"Where the backup's folder goes: {BackupPlace.Forms}. Default: the silo's own directory or sink."
    );
    private readonly Option<string> _target = Text(
        "--to",
        $"Where the backup's folder goes: {BackupPlace.Forms}.",
        isRequired: true
    );

    public int Order => 60;

    public Command Create(RemoteCommands commands) =>
        new("backup", "Takes, lists and verifies backups of the whole cluster.")
        {
            commands.Make(
                "create",
                "Takes a backup as of one moment, while grains keep writing.",
                [_name, _to, commands.NoWait],
                session => CreateAsync(session, commands)
            ),
            commands.Make("list", "Lists the backups, newest first.", [_backup.From], ListAsync, isLocal: parsed =>
                parsed.GetValue(_backup.From) is not null
            ),
            commands.Make(
                "verify",
                "Reads a backup and compares it with its checksums.",
                [_backup.Name, _backup.From, _backup.Id, commands.NoWait],
                VerifyAsync,
                _backup.IsLocal
            ),
            commands.Make(
                "download",
                "Copies a backup to this machine, or to an object store.",
                [_stored, _target, _backup.Id],
                DownloadAsync
            ),
            commands.Make(
                "delete",
                "Deletes a backup from the silos.",
                [_stored, _backup.Id, commands.Yes],
                DeleteAsync
            ),
        };

    /// <summary>Says what a backup contains.</summary>
    public static string Describe(JsonNode backup) =>
        $"{Figure.Of(Sum(backup, "records", "states"))} states and {Figure.Of(Sum(backup, "records", "reminders"))} "
        + "reminders"
        + (
            Sum(backup, "records", "rows") is > 0 and var rows
                ? $", and {Figure.Of(rows)} rows of journals and streams,"
                : ""
        )
        + $" as of {backup.Time("time")}";

    /// <summary>The backups of a place, or only the one with a name, as the HTTP API would list them.</summary>
    public static Task<JsonNode> ListAsync(IRaftBackupSink sink, string? name, Session session) =>
        LocallyAsync(async () =>
            new
            {
                Backups = sink is RaftBackupDirectory && !Directory.Exists($"{sink}")
                    ? throw new IOException($"There is no directory {sink}.")
                : name is null ? await sink.ListBackupsAsync(session.Interrupted)
                : await sink.DescribeAsync(name, session.Interrupted) is { } backup ? [backup]
                : [],
            }
        );

    /// <summary>Whether a place has a complete backup with a name.</summary>
    public static async Task<bool> HasAsync(IRaftBackupSink sink, string name, Session session) =>
        (bool)await LocallyAsync(async () => await sink.HasAsync(name, Manifest, session.Interrupted));

    /// <exception cref="CommandException">The command would return while its job needs it.</exception>
    public static void RequireWait(Session session, RemoteCommands commands)
    {
        if (session.Get(commands.NoWait))
        {
            throw new CommandException(
                ExitCode.Misused,
                "--no-wait does not work with a directory on this machine or a URL, because the files pass "
                    + "through this command."
            );
        }
    }

    private async Task<int> CreateAsync(Session session, RemoteCommands commands)
    {
        if (session.Get(_to) is not { } path)
        {
            return await session.RunJobAsync(session.Client.PostAsync("backups", ("name", session.Get(_name))));
        }

        RequireWait(session, commands);
        var transfer = new FileTransfer(session, BackupPlace.Open(path), upload: null);
        return await transfer.RunAsync(
            await session.Client.PostAsync("backups", ("name", session.Get(_name)), ("transfer", "true"))
        );
    }

    private async Task<int> ListAsync(Session session)
    {
        var from = session.Get(_backup.From);
        var sink = from is null ? null : BackupPlace.Open(from);
        var all = await (sink is null ? session.Client.GetAsync("backups") : ListAsync(sink, name: null, session));
        return session.Show(all, _ =>
        {
            session.Rows(
                all.Items("backups"),
                sink is null
                    ? "No running silo stores a backup."
                    : $"{(sink is RaftBackupDirectory ? from : sink)} has no backup.",
                ("name", backup => backup.Text("name")),
                ("as of", backup => backup.Items("parts").Length > 0 ? backup.Time("time") : "-"),
                ("kind", backup => backup["problem"] is not null ? "unusable"
                    : backup.Is("isDamaged") ? "damaged"
                    : backup.Is("isScheduled") ? "scheduled"
                    : "manual"),
                ("states", backup => Figure.Of(Sum(backup, "records", "states"))),
                ("reminders", backup => Figure.Of(Sum(backup, "records", "reminders"))),
                ("size", backup => Figure.Bytes(Sum(backup, "bytes"))),
                ("service", backup => backup.Text("serviceId")),
                ("cluster", backup =>
                    backup.Text("cluster") == all.Text("cluster") ? "this" : backup.Text("cluster")[..8]
                ),
                ("on", backup =>
                    string.Join(',', backup.Items("storedOn").Select(silo => $"{silo}").DefaultIfEmpty("-"))
                )
            );
            foreach (var remark in RemarksOn(all).Where(static remark => remark.Length > 0))
            {
                session.Note(remark);
            }
        });
    }

    private static IEnumerable<string> RemarksOn(JsonNode all) =>
        [
            .. all.Items("backups").Select(backup => backup.Text("problem")),
            .. all.Items("places")
                .GroupBy(place =>
                    place["failure"] is { } failure ? $"are not listed: {failure}" : $"are in {place["place"]}"
                )
                .Select(same => $"The backups of {string.Join(", ", same.Select(place => place["silo"]))} {same.Key}"),
            all["places"] is JsonArray { Count: 0 }
                ? "No silo has the setting Orleans:Raft:Backup:Directory, :S3 or :Azure. For a directory on this machine "
                    + "or an object store, add --from."
                : "",
            all.Items("leftOut") is [_, ..] leftOut
                ? $"The application's own groups are not backed up: {string.Join(", ", leftOut.Select(name => $"{name}"))}."
                : "",
            all.Text("description"),
            all["lastGood"] is { } good && all.Items("backups").All(backup => backup.Text("id") != good.Text("id"))
                ? $"'{good["name"]}' is not listed here. It was brought to another machine with --to, or its silo does not "
                    + "run, or its files were moved. To list a directory of this machine, add --from DIRECTORY."
                : "",
            all.Text("whyClosed"),
        ];

    private async Task<int> VerifyAsync(Session session)
    {
        if (_backup.Read(session) is not (var name, { } sink))
        {
            return await session.RunJobAsync(
                session.Client.PostAsync($"backups/{session.Segment(_backup.Name)}/verify", IdOf(session))
            );
        }

        var backup = await LocallyAsync(async () =>
            await (
                session.Screen is { } screen
                    ? screen
                        .Progress()
                        .AutoClear(true)
                        .StartAsync(context => ReadAsync(new Bar(context.AddTask("Verifying"))))
                    : ReadAsync(null)
            )
        );

        // In the form of the job that verifies a backup on a silo.
        var message = $"The backup {name} is intact. It has {Describe(backup)}.";
        return session.Show(
            new JsonObject
            {
                ["state"] = "succeeded",
                ["message"] = message,
                ["result"] = backup,
            },
            _ => session.Line(message)
        );

        Task<RaftBackup> ReadAsync(Bar? bar) => sink.VerifyAsync(name, bar, session.Interrupted);
    }

    private async Task<int> DownloadAsync(Session session)
    {
        var transfer = new FileTransfer(session, BackupPlace.Open(session.Get(_target)!), upload: null);
        return await transfer.RunAsync(
            await session.Client.PostAsync($"backups/{session.Segment(_stored)}/download", IdOf(session))
        );
    }

    private async Task<int> DeleteAsync(Session session)
    {
        var route = $"backups/{session.Segment(_stored)}/delete";
        await session.ConfirmAsync(
            $"The backup {session.Get(_stored)} is deleted on all silos. This cannot be undone."
        );
        return session.Show(await session.Client.PostAsync(route, IdOf(session)), answer =>
            session.Line(answer.Text("message"))
        );
    }

    private (string, string?) IdOf(Session session) => ("id", session.Get(_backup.Id));

    private static long Sum(JsonNode backup, string field, string? kind = null) =>
        backup
            .Items("parts")
            .Where(part => kind is null || part.Text("kind") == kind)
            .Sum(part => part.Number(field) ?? 0);

    private static async Task<JsonNode> LocallyAsync(Func<Task<object>> read)
    {
        try
        {
            return JsonNode.Parse(JsonSerializer.Serialize(await read(), JsonSerializerOptions.Web))!;
        }
        catch (Exception exception)
            when (exception
                    is InvalidDataException
                        or RaftException
                        or IOException
                        or UnauthorizedAccessException
                        or ArgumentException
            )
        {
            throw new CommandException(ExitCode.Failed, exception.Message);
        }
    }

    private sealed class Bar(ProgressTask task) : IProgress<RaftBackupProgress>
    {
        public void Report(RaftBackupProgress value) =>
            (task.MaxValue, task.Value) = (Math.Max(1, value.Total), value.Done);
    }
}

/// <summary>How a command line names a backup that is on the silos or in a <see cref="BackupPlace"/>.</summary>
internal sealed class BackupChoice
{
    public Argument<string> Name { get; } =
        Word(
            "name",
            "The backup's name, or the path or URL of its folder, such as ./backups/NAME or s3://BUCKET/NAME."
        );

    public Option<string> From { get; } =
        Text("--from", $"Where the backups' folders are: {BackupPlace.Forms}. Default: look on the silos.");

    public Option<string> Id { get; } = Text("--id", "The backup's id, if several on the silos have the same name.");

    public bool IsLocal(ParseResult parsed) =>
        parsed.GetValue(From) is not null || BackupPlace.IsPath(parsed.GetValue(Name)!);

    /// <summary>The backup's name, and its place unless it is on the silos.</summary>
    public (string Name, IRaftBackupSink? Sink) Read(Session session) =>
        (session.Get(Name)!, session.Get(From)) switch
        {
            (var name, null) => BackupPlace.Parse(name),
            (var name, _) when LocalFiles.IsUrl(name) => throw new CommandException(
                ExitCode.Misused,
                "give either the backup's URL, or its name and --from."
            ),
            var (name, from) => (name, BackupPlace.Open(from)),
        };
}

using System.CommandLine;
using System.Text.Json.Nodes;

namespace Orleans.Raft.Tool;

/// <summary><c>orleans-raft restore</c>: fills an empty cluster from a backup.</summary>
internal sealed class RestoreCommand : IRemoteCommand
{
    private readonly BackupChoice _backup = new();
    private readonly Option<string[]> _skip = new("--skip")
    {
        Description = "A family that is not to be restored, such as a provider or orleans-reminders. May be repeated.",
    };

    public int Order => 61;

    public Command Create(RemoteCommands commands) =>
        commands.Make(
            "restore",
            "Restores a backup into an empty cluster.",
            [_backup.Name, _backup.From, _backup.Id, _skip, commands.Yes, commands.NoWait],
            session => RestoreAsync(session, commands)
        );

    private async Task<int> RestoreAsync(Session session, RemoteCommands commands)
    {
        var (name, sink) = _backup.Read(session);
        if (sink is not null)
        {
            BackupCommand.RequireWait(session, commands);
        }

        var cluster = await session.Client.GetAsync("backups");
        var backup = Find(
            name,
            session.Get(_backup.Id),
            sink is null ? cluster : await BackupCommand.ListAsync(sink, name, session),
            sink
        );
        var skip = session.Get(_skip) ?? [];
        await session.ConfirmAsync([.. EffectsOf(backup, cluster.Text("serviceId"), skip)]);
        var starting = session.Client.PostAsync(
            $"backups/{Uri.EscapeDataString(name)}/restore",
            ("id", backup.Text("id")),
            ("skip", string.Join(',', skip)),
            ("transfer", sink is null ? null : "true")
        );
        return sink is null
            ? await session.RunJobAsync(starting)
            : await new FileTransfer(session, sink, upload: name).RunAsync(await starting);
    }

    private static JsonNode Find(string name, string? id, JsonNode all, IRaftBackupSink? sink) =>
        all.Items("backups")
            .Where(one => one.Text("name") == name && (id is null || one.Text("id") == id))
            .OrderBy(one => one["problem"] is not null)
            .ToArray() switch
        {
            [] => throw new CommandException(
                ExitCode.Failed,
                sink is null
                    ? $"No running silo has a backup '{name}'. See 'orleans-raft backup list'. If the backup is on this "
                        + "machine, add --from DIRECTORY."
                    : $"{sink} has no folder '{name}' with a {BackupCommand.Manifest}."
            ),
            [var backup, ..] when backup["problem"] is { } problem => throw new CommandException(
                ExitCode.Failed,
                $"{problem} Nothing was restored."
            ),
            [_, var second, ..] same when second["problem"] is null => throw new CommandException(
                ExitCode.Failed,
                $"Several backups have the name '{name}': "
                    + string.Join("; ", same.Select(one => $"{one.Text("id")} as of {one.Time("time")}"))
                    + ". Choose one with --id."
            ),
            [var backup, ..] => backup,
        };

    private static IEnumerable<string> EffectsOf(JsonNode backup, string serviceId, string[] skip)
    {
        yield return $"The backup {backup.Text("name")} has {BackupCommand.Describe(backup)}. They are written into "
            + $"the cluster '{serviceId}', which must be empty.";
        if (backup.Text("serviceId") != serviceId)
        {
            yield return $"The backup was taken from another service, '{backup.Text("serviceId")}'.";
        }

        string[] missing = [.. skip, .. backup.Items("leftOut").Select(static name => $"{name}")];
        if (missing.Length > 0)
        {
            yield return $"Not restored: {string.Join(", ", missing)}.";
        }

        yield return "Idle grains are deactivated. Until the restore is complete, grains cannot read or write, and no "
            + "reminder fires.";
    }
}

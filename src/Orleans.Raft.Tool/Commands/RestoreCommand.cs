using System.CommandLine;
using System.Text.Json.Nodes;
using Orleans.Raft.Storage.Backup;

namespace Orleans.Raft.Tool;

/// <summary><c>orleans-raft restore</c>: fills an empty cluster from a backup or increment.</summary>
internal sealed class RestoreCommand : IRemoteCommand
{
    private readonly BackupChoice _backup = new() { Time = new() { IsForRestore = true } };
    private readonly Option<string[]> _skip = new("--skip")
    {
        Description = "A family that is not to be restored, such as a provider or orleans-reminders. May be repeated.",
    };

    private readonly Option<bool> _includeErased = RemoteCommands.Flag(
        "--include-erased",
        "Also restore what was erased after the backup."
    );

    public int Order => 61;

    public Command Create(RemoteCommands commands) =>
        commands.Make(
            "restore",
            "Restores a backup, or a point in time, into an empty cluster, or into the groups that have lost their data.",
            [
                _backup.Name,
                .. _backup.Time.All,
                _backup.From,
                _backup.Id,
                _skip,
                _includeErased,
                commands.Yes,
                commands.NoWait,
            ],
            session => RestoreAsync(session, commands)
        );

    private async Task<int> RestoreAsync(Session session, RemoteCommands commands)
    {
        var chosen = await _backup.ReadAsync(session);
        var (name, id, sink) = chosen;
        if (sink is not null)
        {
            BackupCommand.RequireWait(session, commands);
        }

        var cluster = await session.Client.GetAsync("backups");
        var full = IncrementName.BaseOf(name);
        var backup = Find(
            full,
            full == name ? id : null,
            sink is null ? cluster : await BackupCommand.ListAsync(sink, full, session),
            sink
        );
        RaftBackup? increment = null;
        if (full != name)
        {
            increment = sink is null
                ? await RestorePointResolver.AskAsync(session, ("name", name))
                : await LocalBackupWork.RunAsync(() => sink.GetCompleteAsync(name, session.Interrupted));
        }

        var skip = session.Get(_skip) ?? [];
        var includeErased = session.Get(_includeErased);
        var erasures = includeErased
            ? "Grains that were erased after the backup are restored too."
            : "Erasures that came after the backup are repeated.";
        await session.ConfirmAsync([.. EffectsOf(backup, increment, cluster, skip), erasures]);
        var starting = session.Client.PostAsync(
            $"{chosen.Route}/restore",
            ("id", increment?.Id.ToString() ?? backup.Text("id")),
            ("skip", string.Join(',', skip)),
            ("includeErased", includeErased ? "true" : null),
            ("transfer", sink is null ? null : "true"),
            ("listsErasures", "true")
        );
        return sink is null
            ? await session.RunJobAsync(starting)
            : await FileTransfer.Upload(session, sink, name).RunAsync(await starting);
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
                        + $"machine, add --from DIRECTORY.{BackupCommand.FailuresIn(all)}"
                    : $"{sink} has no folder '{name}' with a {BackupManifest.Complete}."
            ),

            // The restore point may be before an increment that cannot be read. Otherwise the restore fails before it writes.
            [var backup, ..]
                when backup["problem"] is { } problem && !ChainListing.IsRefused(RestorePointResolver.Of(backup)) =>
                throw new CommandException(ExitCode.Failed, $"{problem} Nothing was restored."),
            [_, var second, ..] same when second["problem"] is null => throw new CommandException(
                ExitCode.Failed,
                $"Several backups have the name '{name}': "
                    + string.Join(
                        "; ",
                        same.Select(one =>
                            $"{one.Text("id")} as of {RestorePointTime.Show(RestorePointResolver.Of(one).Time)}"
                        )
                    )
                    + ". Choose one with --id."
            ),
            [var backup, ..] => backup,
        };

    private static IEnumerable<string> EffectsOf(
        JsonNode backup,
        RaftBackup? increment,
        JsonNode cluster,
        string[] skip
    )
    {
        var serviceId = cluster.Text("serviceId");
        var emptied = string.Join(", ", cluster.Items("emptied"));
        var full = RestorePointResolver.Of(backup);
        var changes = increment is null
            ? ""
            : $", and increment {increment.Increment?.Number} brings them to {RestorePointTime.Show(increment.Time)}";
        yield return $"The backup {full.Name} has {BackupCommand.Describe(backup)}{changes}. "
            + (
                emptied.Length == 0
                    ? $"They are written into the cluster '{serviceId}', which must be empty."
                    : $"Only the groups of '{serviceId}' that have lost their data are restored: {emptied}."
            );
        if (full.Chain is { } chain && chain.Until > (increment ?? full).Time)
        {
            yield return $"Its chain has later restore points, until {RestorePointTime.Show(chain.Until)}. Their changes are not restored. "
                + "For the newest restore point, use --at now.";
        }

        if ((increment ?? full).Encryption is { } encryption)
        {
            yield return $"It is encrypted with the key '{encryption.Key}', which the silos must have.";
        }

        if (backup.Text("serviceId") != serviceId)
        {
            yield return $"The backup was taken from another service, '{backup.Text("serviceId")}'.";
        }

        if (RestorePointTexts.Elsewhere((increment ?? full).Parts) is { } lacking)
        {
            yield return $"It lacks {lacking}.";
        }

        string[] missing = [.. skip, .. backup.Items("leftOut").Select(static name => $"{name}")];
        if (missing.Length > 0)
        {
            yield return $"Not restored: {string.Join(", ", missing)}.";
        }

        yield return emptied.Length == 0
            ? "Idle grains are deactivated. Until the restore is complete, grains cannot read or write, and no reminder fires."
            : "Those groups serve again when the restore is complete. All others stay in use, and keep their data.";
    }
}

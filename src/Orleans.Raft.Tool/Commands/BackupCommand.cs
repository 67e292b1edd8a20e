using System.CommandLine;
using System.Text.Json;
using System.Text.Json.Nodes;
using Orleans.Raft.Storage.Backup;
using static Orleans.Raft.Tool.RemoteCommands;

namespace Orleans.Raft.Tool;

/// <summary><c>orleans-raft backup</c>: backups of the whole cluster, on the silos or in a <see cref="BackupPlace"/>.</summary>
internal sealed class BackupCommand : IRemoteCommand
{
    private readonly BackupChoice _backup = new();
    private readonly Argument<string> _stored = Word("name", "The backup's name, as 'backup list' shows it.");
    private readonly Argument<string> _copied = Word("name", "The name of a backup or increment.", isOptional: true);
    private readonly Option<string[]> _keyFiles = new("--key-file")
    {
        Description =
            "With --from: a file with the keys of an encrypted backup, one on each line. May be repeated. Keys are also "
            + $"read from {KeyFiles.Variable}.",
    };
    private readonly Option<string> _owner = Text(
        "--cluster",
        "The cluster that took the backup, as 'backup list' shows it. Needed for another cluster's newest scheduled backup."
    );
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
                "Reads all records of a backup and its increments, and compares them with their checksums.",
                [_backup.Name, .. _backup.Time.All, _backup.From, _backup.Id, _keyFiles, commands.NoWait],
                VerifyAsync,
                _backup.IsLocal
            ),
            commands.Make(
                "download",
                "Copies a backup and its increments to this machine, or to an object store.",
                [_copied, .. _backup.Time.All, _target, _backup.Id],
                DownloadAsync
            ),
            commands.Make(
                "delete",
                "Deletes a backup and its increments from the silos.",
                [_stored, _backup.Id, _owner, commands.Yes],
                DeleteAsync
            ),
        };

    /// <summary>Says what a backup contains.</summary>
    public static string Describe(JsonNode backup) =>
        $"{NumericText.Of(Sum(backup, "records", "states"))} states and {NumericText.Of(Sum(backup, "records", "reminders"))} "
        + "reminders"
        + (
            Sum(backup, "records", "rows") is > 0 and var rows
                ? $", and {NumericText.Of(rows)} rows of journals and streams,"
                : ""
        )
        + $" as of {ExactTime(backup, "time")}";

    /// <summary>The backups of a place, or only the one with a name, as the HTTP API would list them.</summary>
    public static async Task<JsonNode> ListAsync(IRaftBackupSink sink, string? name, Session session)
    {
        var backups = await LocalBackupWork.RunAsync<IReadOnlyList<RaftBackup>>(async () =>
        {
            if (sink is RaftBackupDirectory && !Directory.Exists($"{sink}"))
            {
                throw new IOException($"There is no directory {sink}.");
            }

            if (name is null || IncrementName.MayBeBase(name))
            {
                return await sink.ListBackupsAsync(session.Interrupted);
            }

            return await sink.DescribeAsync(name, session.Interrupted) is { } backup ? [backup] : [];
        });
        var notes = name is null
            ? await LocalBackupWork.RunAsync(session, progress =>
                InspectAsync(sink, backups, progress, session.Interrupted)
            )
            : BackupMetadata.None;
        var listing = new
        {
            Backups = backups
                .Where(backup => name is null || backup.Name == name)
                .Select(backup => ListedBackups.Describe(backup, notes, JsonSerializerOptions.Web)),
            Spans = RestorePointSpan.Of(backups, notes),
        };
        return JsonNode.Parse(JsonSerializer.Serialize(listing, JsonSerializerOptions.Web))!;
    }

    /// <summary>Whether a place has a complete backup with a name.</summary>
    public static Task<bool> HasAsync(IRaftBackupSink sink, string name, Session session) =>
        LocalBackupWork.RunAsync(() => sink.HasAsync(name, BackupManifest.Complete, session.Interrupted));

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

    /// <summary>Why silos could not look for backups, as sentences that each begin with a space.</summary>
    public static string FailuresIn(JsonNode all) =>
        string.Concat(
            all.Items("places")
                .Where(static place => place["failure"] is not null)
                .GroupBy(static place => place.Text("failure"), static place => place.Text("silo"))
                .Select(static same => $" {string.Join(", ", same)} could not look: {same.Key.TrimEnd('.')}.")
        );

    // Does for a place what the silos' checks do for theirs, except that it has no keys.
    private static async Task<BackupMetadata> InspectAsync(
        IRaftBackupSink sink,
        IReadOnlyList<RaftBackup> backups,
        IProgress<RaftBackupProgress> progress,
        CancellationToken stopping
    )
    {
        var listing = await ChainListing.ReadAsync(sink, stopping);
        var found = new List<RetainedBackup>();
        foreach (var backup in backups.Where(static one => one.Problem is null))
        {
            progress.Report(new(found.Count, backups.Count, $"Checking the files of {backup.Name}."));
            try
            {
                var kept = await new ChainInspector(sink, keys: null).InspectAsync(
                    backup.Name,
                    listing.Increments[backup.Name],
                    RetainedBackup.Of(backup),
                    failed: null,
                    stopping
                );
                if (kept is not null)
                {
                    found.Add(kept);
                }
            }
            catch (Exception exception) when (ChainFiles.IsRefusal(exception))
            {
                found.Add(RetainedBackup.Of(backup) with { Refusal = exception.Message });
            }
        }

        return new() { Check = new() { Kept = found } };
    }

    // A URL may have a signature, which must reach neither a silo nor the screen.
    private static string? RequireName(string? name) =>
        name is not null && LocalFiles.IsUrl(name)
            ? throw new CommandException(ExitCode.Misused, "the name is a URL. Give the name of a backup on the silos.")
            : name;

    private async Task<int> CreateAsync(Session session, RemoteCommands commands)
    {
        if (session.Get(_to) is not { } path)
        {
            return await session.RunJobAsync(session.Client.PostAsync("backups", ("name", session.Get(_name))));
        }

        RequireWait(session, commands);
        var transfer = FileTransfer.Receive(session, BackupPlace.Open(path));
        return await transfer.RunAsync(
            await session.Client.PostAsync("backups", ("name", session.Get(_name)), ("transfer", "true"))
        );
    }

    private async Task<int> ListAsync(Session session)
    {
        var from = session.Get(_backup.From);
        var sink = from is null ? null : BackupPlace.Open(from);
        var all = await (sink is null ? session.Client.GetAsync("backups") : ListAsync(sink, name: null, session));
        if (all.Items("places") is [_, ..] places && places.All(static place => place["failure"] is not null))
        {
            throw new CommandException(ExitCode.Failed, $"The backups cannot be listed.{FailuresIn(all)}");
        }

        return session.Show(all, _ =>
        {
            var none = sink switch
            {
                _ when FailuresIn(all).Length > 0 => "The silos that could look store no backup.",
                null => "No running silo stores a backup.",
                RaftBackupDirectory => $"{from} has no backup.",
                _ => $"{sink} has no backup.",
            };
            session.Rows(all.Items("backups"), none, [.. ColumnsOf(all)]);
            foreach (var remark in RemarksOn(all).Where(static remark => remark.Length > 0))
            {
                session.Note(remark);
            }
        });
    }

    private static IEnumerable<(string, Func<JsonNode, object>)> ColumnsOf(JsonNode all)
    {
        yield return ("name", backup => backup.Text("name"));
        yield return ("as of", backup => backup.Items("parts").Length > 0 ? ExactTime(backup, "time") : "-");
        yield return ("kind", DescribeKind);
        yield return ("states", backup => CountAtLastRestorePoint(backup, "states"));
        yield return ("reminders", backup => CountAtLastRestorePoint(backup, "reminders"));
        yield return ("size", backup =>
            NumericText.Bytes(Sum(backup, "bytes") + (backup["chain"].Number("bytes") ?? 0))
        );
        yield return ("service", backup => backup.Text("serviceId"));
        yield return ("cluster", backup => ClusterOf(backup, all));
        yield return ("on", backup =>
            string.Join(',', backup.Items("storedOn").Select(silo => $"{silo}").DefaultIfEmpty("-"))
        );
        yield return ("verified", backup => backup["verified"] is null ? "-" : ExactTime(backup, "verified"));
        if (all.Items("backups").Any(backup => backup["chain"] is not null))
        {
            yield return ("increments", backup => NumericText.Of(backup["chain"].Number("increments")));
            yield return ("until", backup => backup["chain"] is { } chain ? ExactTime(chain, "until") : "-");
        }

        if (all.Items("backups").Any(backup => backup["encryption"] is not null))
        {
            yield return ("key", backup =>
                backup.Items("keys") is [_, ..] keys
                    ? string.Join(',', keys.Select(key => $"{key}"))
                    : backup["encryption"]?.Text("key") ?? "-"
            );
        }
    }

    private static string DescribeKind(JsonNode backup)
    {
        if (backup.Is("isBeingWritten"))
        {
            return "being written";
        }

        if (backup["problem"] is not null)
        {
            return "unusable";
        }

        if (backup.Is("isDamaged"))
        {
            return "damaged";
        }

        return backup.Is("isScheduled") ? "scheduled" : "manual";
    }

    // Increments of earlier releases have no counts, nor have those that were written while the keys were being read.
    private static object CountAtLastRestorePoint(JsonNode backup, string kind)
    {
        if (backup["chain"].Number(kind) is { } count)
        {
            return NumericText.Of(count);
        }

        if (backup["chain"] is null)
        {
            return NumericText.Of(Sum(backup, "records", kind));
        }

        return $"{NumericText.Of(Sum(backup, "records", kind))} at first";
    }

    private static string ClusterOf(JsonNode one, JsonNode all) =>
        one.Text("cluster") == all.Text("cluster") ? "this" : one.Text("cluster")[..8];

    private static string ExactTime(JsonNode node, string name) => RestorePointTime.Show((DateTimeOffset)node[name]!);

    private static string DamageOf(JsonNode backup) =>
        backup.Text("damage")
        + (backup["damagedIncrement"] is null ? "" : " It and the later ones of its chain cannot be restored.");

    private static IEnumerable<string> RemarksOn(JsonNode all) =>
        [
            .. all.Items("spans")
                .Select(span =>
                    $"Restorable with --at: {NumericText.Of(span.Number("marks"))} restore points from {ExactTime(span, "from")} to "
                    + $"{ExactTime(span, "until")} (cluster: {ClusterOf(span, all)})."
                    + (
                        all["cluster"] is null || ClusterOf(span, all) == "this"
                            ? ""
                            : " The silos check only their own backups. To check these, list them with --from."
                    )
                ),
            .. all.Items("backups").Select(DamageOf),
            .. from backup in all.Items("backups").Select(RestorePointResolver.Of)
            group backup.Name by RestorePointTexts.Elsewhere(backup.Parts) into same
            where same.Key is not null
            select $"Not in {string.Join(", ", same)}: {same.Key}.",
            .. all.Items("damage")
                .Select(static problem => $"{problem}")
                .Except(all.Items("backups").Select(backup => backup.Text("damage"))),
            all.Text("rivals"),
            all["checked"] is null
                ? ""
                : $"The silos last checked the files and keys of their backups at {all.Time("checked")}.",
            .. all.Items("backups")
                .Where(backup => backup["origin"] is not null)
                .Select(RestorePointResolver.Of)
                .Select(backup =>
                    $"The cluster {Lineage.Show(backup.Cluster)} {RestorePointTexts.Descent(backup.Origin!)}."
                )
                .Distinct(),
            .. all.Items("backups")
                .Where(backup => !backup.Is("isBeingWritten"))
                .Select(backup => backup.Text("problem")),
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
        var keyFiles = session.Get(_keyFiles) ?? [];
        if (keyFiles.Length > 0 && session.HasCluster)
        {
            throw new CommandException(
                ExitCode.Misused,
                "--key-file needs --from, because the silos use their own keys."
            );
        }

        var backup = await _backup.ReadAsync(session);
        return await (
            backup.Sink is { } sink
                ? LocalVerification.RunAsync(session, backup.Name, sink, keyFiles)
                : session.RunJobAsync(session.Client.PostAsync($"{backup.Route}/verify", ("id", backup.Id)))
        );
    }

    private async Task<int> DownloadAsync(Session session)
    {
        var name = RequireName(session.Get(_copied));
        var target = BackupPlace.Open(session.Get(_target)!);
        var backup = _backup.HasTime(session, name)
            ? await ChosenBackup.AtAsync(session, _backup.Time, place: null)
            : new(name!, session.Get(_backup.Id), Sink: null);
        var route = backup.Route;
        var transfer = await FileTransfer.DownloadAsync(session, target, backup.Name);
        return await transfer.RunAsync(
            await session.Client.PostAsync($"{route}/download", ("id", backup.Id), ("resume", "true"))
        );
    }

    private async Task<int> DeleteAsync(Session session)
    {
        var name = RequireName(session.Get(_stored))!;
        var route = $"backups/{session.Segment(_stored)}/delete";
        var id = session.Get(_backup.Id);
        var all = await LocalBackupWork.RunAsync(() =>
        {
            RaftBackupSinkExtensions.RequireNoIncrement(name);
            return session.Client.GetAsync("backups");
        });
        var found = all.Items("backups")
            .FirstOrDefault(one => one.Text("name") == name && (id is null || one.Text("id") == id));
        var backup = found is null ? null : RestorePointResolver.Of(found);
        await session.ConfirmAsync(
            $"The backup {name} is deleted on all silos"
                + (backup?.Chain is { } chain ? $", with its {RestorePointTexts.Increments(chain)}. " : ". ")
                + (
                    backup is { Parts.Count: > 0 } && found!.Text("cluster") != all.Text("cluster")
                        ? $"It is of another cluster, {Lineage.Show(backup.Cluster)} of the service '{backup.ServiceId}'. "
                        : ""
                )
                + "This cannot be undone."
        );
        return session.Show(
            await session.Client.PostAsync(route, ("id", id), ("cluster", session.Get(_owner))),
            answer => session.Line(answer.Text("message"))
        );
    }

    private static long Sum(JsonNode backup, string field, string? kind = null) =>
        backup
            .Items("parts")
            .Where(part => kind is null || part.Text("kind") == kind)
            .Sum(part => part.Number(field) ?? 0);
}

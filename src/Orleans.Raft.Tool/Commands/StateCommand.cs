using System.CommandLine;
using System.Text;
using System.Text.Json.Nodes;
using Orleans.Raft.Storage.Backup;
using static Orleans.Raft.Tool.RemoteCommands;

namespace Orleans.Raft.Tool;

/// <summary><c>orleans-raft state</c>: grain states, without activating their grains.</summary>
internal sealed class StateCommand : IRemoteCommand
{
    public const string KeyHelp = "The grain's key. To change a grain with an integer key, use --program-key.";

    private const string SerializerId = "serializerId";

    private readonly Argument<string> _type = Word(
        "type",
        "The grain type, as 'state types' lists it.",
        isOptional: true
    );
    private readonly Argument<string> _rewritten = Word("type", "The grain type, as 'state types' lists it.");
    private readonly Argument<string> _change = Word("change", "As the error names it, such as Shop.Line.Note@5f03a1.");
    private readonly Argument<string> _key = Word("key", KeyHelp, isOptional: true);
    private readonly Option<string> _id = Text("--id", "Instead of type and key: the id from 'state list --json'.");
    private readonly Option<string> _provider = Text("--provider", "The storage provider. Default: all.");
    private readonly Option<string> _name = Text("--name", "The state's name, as in [PersistentState]. Default: any.");
    private readonly Option<string> _prefix = PrefixOption();
    private readonly Option<ushort> _limit = LimitOption();
    private readonly Option<string> _programKey = ProgramKeyOption();
    private readonly Option<string> _storedKey = StoredKeyOption();
    private readonly Option<string> _from = Text(
        "--from",
        "A backup or increment: its name on the silos, or the path or URL of its folder, such as ./backups/NAME or "
            + "s3://BUCKET/NAME. With --at: where the backups' folders are, unless they are on the silos."
    );
    private readonly RestorePointOptions _time = new();
    private readonly Option<string> _since = Text(
        "--since",
        $"Skip the backups whose last restore point is before {RestorePointTime.Forms}."
    );
    private readonly Option<string> _backupId = Text("--backup-id", "The backup's id, if several have the same name.");
    private readonly Option<bool> _includeErased = Flag(
        "--include-erased",
        "Also take the versions that an erasure has deleted since their backup."
    );
    private readonly Option<string> _file = Text("--file", "The file with the JSON. Default: standard input.");
    private readonly Option<string> _to = Text("--to", "A new file that only you can read. Default: standard output.");
    private readonly Option<string> _etag = Text(
        "--etag",
        "The ETag that 'state get' has shown, or 'none' if the state must not exist.",
        isRequired: true
    );

    public int Order => 40;

    public static Option<string> PrefixOption() =>
        Text("--prefix", "Only grains whose key, in its stored form, starts with this text.");

    public static Option<string> ProgramKeyOption() =>
        Text("--program-key", "The grain's key as the program writes it: 42, a GUID, or 42+text for a compound key.");

    public static Option<string> StoredKeyOption() =>
        Text("--stored-key", "The grain's key as Orleans stores it: 2A for 42, or a GUID without hyphens.");

    public static Option<ushort> LimitOption() =>
        new("--limit") { Description = "The most rows to print; 0 for all.", DefaultValueFactory = _ => 100 };

    /// <summary>A state as one flat object, which tools for tables can take.</summary>
    public static JsonObject LineOf(JsonNode found) =>
        new(
            found["state"]!
                .AsObject()
                .Concat(found.AsObject().Where(field => field.Key != "state"))
                .Where(field =>
                    field.Key is not ("grain" or "group") && (field.Value is not null || field.Key == "value")
                )
                .Select(field => KeyValuePair.Create(field.Key, field.Value?.DeepClone()))
        );

    public Command Create(RemoteCommands commands)
    {
        Symbol[] one = [_type, _key, _programKey, _storedKey, _name, _provider, _id];
        Symbol[] many = [_type, _prefix, _programKey, _name, _provider];
        return new("state", "Lists, shows, exports, imports, writes, restores and clears grain states.")
        {
            commands.Make("types", "Lists the grain types that have states.", [_provider], TypesAsync),
            commands.Make("list", "Lists states.", [.. many, _limit], ListAsync),
            commands.Make(
                "get",
                "Prints a state as JSON.",
                [.. one, _from, .. _time.All, _backupId, _includeErased],
                GetAsync
            ),
            commands.Make(
                "history",
                "Lists the versions of a state in the silos' backups.",
                [.. one, _since, _includeErased],
                HistoryAsync
            ),
            commands.Make("export", "Prints states with their values, as JSON Lines.", [.. many, _to], ExportAsync),
            new StateChangesCommand().Create(commands),
            new StateImportCommand().Create(commands),
            commands.Make("put", "Writes a state from JSON.", [.. one, _etag, _file, commands.Yes], session =>
                PutAsync(session, commands)
            ),
            commands.Make(
                "restore",
                "Puts one state back as a backup has it, or as it was at a time.",
                [.. one, _from, .. _time.All, _backupId, _includeErased, commands.Yes],
                RestoreAsync
            ),
            commands.Make(
                "rewrite",
                "Writes the states of a grain type again, with the present serializer and version of their class.",
                [_rewritten, _name, _provider, commands.NoWait],
                RewriteAsync
            ),
            commands.Make(
                "accept-loss",
                "Lets the running release drop or misread the values of another, which an error has named.",
                [_change, _provider, commands.Yes],
                AcceptLossAsync
            ),
            commands.Make("clear", "Deletes a state.", [.. one, commands.Yes], ClearAsync),
            OrphanDrop.Make(
                commands,
                "drop",
                "states",
                "Deletes the states of a grain type that no silo has, or with --name those that its class no "
                    + "longer declares.",
                _name,
                _provider,
                Text("--give-up", "TYPE or TYPE/NAME, to delete states that the application may open at run time.")
            ),
        };
    }

    private static string NameOf(JsonNode state) => $"'{state["name"]}' of {state["grain"]}";

    private static string Describe(JsonNode state) =>
        state["group"] is null
            ? $"{NameOf(state)} ({state["bytes"]} bytes in the backup)"
            : $"{NameOf(state)} ({state["bytes"]} bytes in {state["group"]}, ETag {state["etag"]})";

    private static object SizeOf(JsonNode version)
    {
        var bytes = version.Number("bytes");
        if (version.Is("isErased"))
        {
            return bytes is null ? "erased" : $"{bytes}, erased";
        }

        return bytes is null ? "deleted" : NumericText.Of(bytes);
    }

    private static JsonNode Warn(Session session, JsonNode found)
    {
        foreach (var warning in new[] { found["ambiguity"], found["erasureWarning"] }.OfType<JsonNode>())
        {
            session.Note($"{warning}");
        }

        return found;
    }

    private static void Print(Session session, JsonNode found)
    {
        session.Note($"State {Describe(found["state"]!)}");
        if (found["note"] is { } note)
        {
            session.Note($"{note} These are its bytes in Base64:");
            session.Line(found.Text("payload"));
        }
        else
        {
            session.Terminal.Output.WriteLine(found["value"]?.Print() ?? "null");
        }
    }

    // Lets the silo check the write, asks, and writes if the state is still the one that was described.
    private static async Task<int> WriteAsync(
        Session session,
        string route,
        byte[] body,
        string source,
        (string Name, string? Value)[] arguments
    )
    {
        var plan = await session.Client.PostAsync(route, body, [.. arguments, ("dryRun", "true")]);
        var state = plan["state"]!;
        await session.ConfirmAsync(
            plan.Is("exists")
                ? $"The state {NameOf(state)} ({state["bytes"]} bytes, ETag {state["etag"]}) will be "
                    + $"overwritten with {source}."
                : $"The state {NameOf(state)} does not exist, and will be created from {source}.",
            "If the grain is active, it is deactivated, so that it reads the new state."
        );
        var done = await session.Client.PostAsync(
            route,
            body,
            [
                .. arguments.Where(one => one.Name == SerializerId),
                ("id", state.Text("id")),
                ("etag", state.Text("etag")),
            ]
        );
        return session.Show(done, _ => session.Line(done.Text("message")));
    }

    private async Task<int> TypesAsync(Session session) =>
        session.Show(await session.Client.GetAsync("state-types", ("provider", session.Get(_provider))), all =>
            session.Rows(
                all.Items("types"),
                "No grain has a state.",
                ("type", kind => kind.Text("type")),
                ("state", kind => kind.Text("name")),
                ("provider", kind => kind.Text("provider"))
            )
        );

    private Task<int> ListAsync(Session session) =>
        session.ListAsync(
            "states",
            session.Get(_limit),
            states =>
                session.Rows(
                    states,
                    "No state matches. 'orleans-raft state types' lists the grain types.",
                    ("type", state => state.Text("type")),
                    ("key", state => state.ProgramKey()),
                    ("state", state => state.Text("name")),
                    ("group", state => state.Text("group")),
                    ("bytes", state => NumericText.Of(state.Number("bytes"))),
                    ("stored key", state => state.StoredKey())
                ),
            [.. Filters(session), ("prefix", session.Get(_prefix))]
        );

    private Task<int> RewriteAsync(Session session) =>
        session.RunJobAsync(
            session.Client.PostAsync(
                "state/rewrite",
                ("type", session.Get(_rewritten)),
                ("name", session.Get(_name)),
                ("provider", session.Get(_provider))
            )
        );

    private (string, string?)[] Filters(Session session, string name = "name") =>
        [
            ("type", session.Get(_type)),
            (name, session.Get(_name)),
            ("provider", session.Get(_provider)),
            ("programKey", session.Get(_programKey)),
        ];

    private (string, string?)[] Choice(Session session, string id = "id", string name = "name")
    {
        string?[] keys = [session.Get(_key), session.Get(_programKey), session.Get(_storedKey), session.Get(_id)];
        if (keys.Count(one => one is not null) != 1 || (session.Get(_type) ?? session.Get(_id)) is null)
        {
            throw new CommandException(
                ExitCode.Misused,
                "give a grain type and a key, or a grain type and --program-key or --stored-key, or else --id."
            );
        }

        return
        [
            .. Filters(session, name),
            ("key", session.Get(_key)),
            ("storedKey", session.Get(_storedKey)),
            (id, session.Get(_id)),
        ];
    }

    private (string, string?) IncludeErased(Session session) =>
        ("includeErased", session.Get(_includeErased) ? "true" : null);

    // Before a change, the silo refuses a key that has two readings.
    private async Task<JsonNode> FindAsync(Session session, string? before = null) =>
        Warn(session, await session.Client.GetAsync("state", [.. Choice(session), ("before", before)]));

    private async Task<ChosenBackup> ChooseBackupAsync(Session session)
    {
        var from = session.Get(_from);
        var id = session.Get(_backupId);
        if (_time.HasTime(session))
        {
            return id is null
                ? await ChosenBackup.AtAsync(session, _time, from)
                : throw new CommandException(
                    ExitCode.Misused,
                    "give either --at, or --backup-id with a backup's name."
                );
        }

        var (name, sink) = BackupPlace.Parse(
            from ?? throw new CommandException(ExitCode.Misused, "give --from with a backup, or --at with a time.")
        );
        return sink is null || await BackupCommand.HasAsync(sink, name, session)
            ? new(name, id, sink)
            : throw new CommandException(
                ExitCode.Failed,
                $"{(sink is RaftBackupDirectory ? from : BackupPlace.FolderOf(sink, name))} has no "
                    + $"{BackupManifest.Complete}. Give the folder of one backup, such as ./backups/NAME, or add --at."
            );
    }

    private async Task<JsonNode> FindInBackupAsync(Session session, string? before = null)
    {
        var state = Choice(session, "stateId", "stateName");
        var backup = await ChooseBackupAsync(session);
        var job = await session.Client.PostAsync(
            $"{backup.Route}/state",
            [
                .. state,
                ("before", before),
                ("id", backup.Id),
                ("transfer", backup.Sink is null ? null : "true"),
                ("listsErasures", "true"),
                IncludeErased(session),
            ]
        );
        if (backup.Sink is { } sink)
        {
            await FileTransfer.Upload(session, sink, backup.Name, isStep: true).RunAsync(job);
        }
        else
        {
            await new JobMonitor(session, job) { IsStep = true }.RunAsync(showResult: null);
        }

        return Warn(session, await session.Client.PostAsync($"jobs/{job.Text("id")}/state"));
    }

    private async Task<int> GetAsync(Session session)
    {
        var isInBackup = _time.HasTime(session) || session.Get(_from) is not null;
        var state = isInBackup ? await FindInBackupAsync(session) : await FindAsync(session);
        return session.Show(state, found => Print(session, found));
    }

    private async Task<int> HistoryAsync(Session session)
    {
        var job = await session.Client.PostAsync(
            "state/history",
            [.. Choice(session), ("since", session.Get(_since)), IncludeErased(session)]
        );
        await new JobMonitor(session, job) { IsStep = true }.RunAsync(showResult: null);
        return session.Show(await session.Client.PostAsync($"jobs/{job.Text("id")}/state"), found =>
        {
            Warn(session, found);
            session.Note($"State {NameOf(found["state"]!)}, with the first restore point that has each version:");
            session.Rows(
                found.Items("versions"),
                "No backup has it.",
                ("as of", version => RestorePointTime.Show((DateTimeOffset)version["time"]!)),
                ("bytes", SizeOf),
                ("checksum", version => version.Text("checksum", "-")),
                ("cluster", version => Lineage.Show((Guid)version["cluster"]!)),
                ("restore point", version => version.Text("mark"))
            );
            Array.ForEach(found.Items("unread"), problem => session.Note($"Versions may be missing. {problem}"));
            session.Note(
                (found.Is("hasMore") ? "Older versions are not listed. " : "")
                    + "'state get' shows a version, and 'state restore' puts it back. Give them --from NAME."
            );
        });
    }

    private async Task<int> RestoreAsync(Session session)
    {
        var found = await FindInBackupAsync(session, before: "restore");
        var backup = found["backup"]!;
        return await WriteAsync(
            session,
            "state/restore",
            Convert.FromBase64String(found.Text("payload")),
            $"the {found["state"]!["bytes"]} bytes that the backup {backup["name"]} has as of "
                + $"{RestorePointTime.Show((DateTimeOffset)backup["time"]!)}",
            [("id", found["state"]!.Text("id")), (SerializerId, found.Text(SerializerId))]
        );
    }

    private async Task<int> PutAsync(Session session, RemoteCommands commands)
    {
        (string, string?)[] arguments = [.. Choice(session), ("etag", session.Get(_etag))];
        var path = session.Get(_file) is null or "-" ? null : OutputFile.RequireLocal(session.Get(_file)!);
        if (path is null && !session.Get(commands.Yes))
        {
            throw new CommandException(
                ExitCode.Misused,
                "give --file, or add --yes to read the JSON from standard input."
            );
        }

        try
        {
            var json = path is null
                ? await session.Terminal.ReadBytesAsync(session.Interrupted)
                : await File.ReadAllBytesAsync(path, session.Interrupted);
            return await WriteAsync(session, "state/put", json, $"the JSON of {path ?? "standard input"}", arguments);
        }
        catch (Exception exception) when (exception is IOException or UnauthorizedAccessException)
        {
            throw new CommandException(ExitCode.Failed, $"The JSON cannot be read: {exception.Message}");
        }
    }

    private async Task<int> ExportAsync(Session session)
    {
        var copy = new ExportCopy(session, session.Get(_prefix), [.. Filters(session)]);
        var path = session.Get(_to);
        if (path is null)
        {
            await copy.WriteAsync(session.Terminal.Output);
        }
        else
        {
            await OutputFile.WriteAsync(path, async file =>
            {
                await using var writer = new StreamWriter(file, new UTF8Encoding(), leaveOpen: true);
                await copy.WriteAsync(writer);
            });
        }

        var message = $"States exported: {NumericText.Of(copy.States)}.";
        if (copy.WithoutJson > 0)
        {
            message += $" Of these, {NumericText.Of(copy.WithoutJson)} have only a 'payload', and a 'note' on why.";
        }

        session.Note(message);
        return path is null
            ? ExitCode.Done
            : session.Show(new JsonObject { ["file"] = path, ["states"] = copy.States }, _ => session.Line(path));
    }

    private async Task<int> AcceptLossAsync(Session session)
    {
        var change = session.Get(_change);
        await session.ConfirmAsync(
            $"Each state loses its values of {change} with its next write. Only a backup can bring them back."
        );
        return session.Show(
            await session.Client.PostAsync(
                "state/accept-loss",
                ("change", change),
                ("provider", session.Get(_provider))
            ),
            done => session.Line(done.Text("message"))
        );
    }

    private async Task<int> ClearAsync(Session session)
    {
        var state = (await FindAsync(session, before: "clear"))["state"]!;
        await session.ConfirmAsync(
            $"The state {Describe(state)} will be deleted on all replicas. Only a backup can bring it back, with "
                + "'orleans-raft state restore'.",
            "If the grain is active, it is deactivated, so that it starts without the state."
        );
        return session.Show(
            await session.Client.PostAsync("state/clear", ("id", state.Text("id")), ("etag", state.Text("etag"))),
            done => session.Line(done.Text("message"))
        );
    }
}

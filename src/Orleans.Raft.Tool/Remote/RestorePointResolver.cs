using System.Text.Json;
using System.Text.Json.Nodes;
using Orleans.Raft.Storage.Backup;

namespace Orleans.Raft.Tool;

/// <summary>Turns <c>--at</c> into a full backup or increment. The command then works on that one by its name.</summary>
internal static class RestorePointResolver
{
    /// <summary>A manifest as the HTTP API has it.</summary>
    public static RaftBackup Of(JsonNode manifest) => manifest.Deserialize<RaftBackup>(JsonSerializerOptions.Web)!;

    /// <summary>Finds the newest restore point up to a time, and shows it.</summary>
    /// <param name="session">The command's session.</param>
    /// <param name="options">Have the time.</param>
    /// <param name="sink">Where to look; null for the silos, whose clock then says what time it is.</param>
    /// <exception cref="CommandException">The time is invalid, there is no such restore point, or the choice is not
    /// clear.</exception>
    public static async Task<RaftBackup> ChooseAsync(
        Session session,
        RestorePointOptions options,
        IRaftBackupSink? sink
    )
    {
        var at = session.Get(options.At)!;
        var cluster = session.Get(options.Cluster);
        var acceptsOlder = session.Get(options.AcceptOlder);
        var time = Parse(at);
        if (sink is null)
        {
            var older = acceptsOlder ? "true" : null;
            var restore = options.IsForRestore ? "true" : null;
            return await AskAsync(
                session,
                ("at", at),
                ("cluster", cluster),
                ("acceptOlder", older),
                ("forRestore", restore)
            );
        }

        var own = session.HasCluster ? await session.Client.GetAsync("backups") : null;
        var query = new RaftBackupQuery
        {
            Time = time,
            ServiceId = options.IsForRestore ? null : own?.Text("serviceId"),
            Cluster = cluster,
            AcceptOlder = acceptsOlder,
        };
        var choice = await LocalBackupWork.RunAsync(async () =>
        {
            var found = await RestorePointChoice.FindAsync(
                query,
                options.IsForRestore ? null : (Guid?)own?["cluster"],
                until => RestorePointSearchResult.ReadAllAsync(sink, until, acceptsOlder, session.Interrupted)
            );
            return options.IsForRestore ? found.RequireData() : found;
        });
        if (choice.RestorePoint is not { } restorePoint)
        {
            var all = (await BackupCommand.ListAsync(sink, name: null, session)).Items("backups");
            throw new CommandException(
                ExitCode.Failed,
                RestorePointTexts.NoneUpTo(time, all.Select(Of), $"in {sink}")
                    + (
                        all.Length == 0
                            ? " With --at, --from names the place of all backups, not the folder of one."
                            : ""
                    )
            );
        }

        session.Note(RestorePointTexts.Chosen(choice, time));
        return restorePoint;
    }

    /// <summary>Asks the silos for a restore point, and shows what they say about it.</summary>
    public static async Task<RaftBackup> AskAsync(Session session, params (string Name, string? Value)[] arguments)
    {
        var answer = await session.Client.GetAsync("backups/mark", arguments);
        if (answer["message"] is { } message)
        {
            session.Note($"{message}");
        }

        if (answer["damaged"] is { } damaged)
        {
            session.Note(
                $"It needs {damaged}, in which the silos have found damage. If that repeats, choose an earlier time."
            );
        }

        return Of(answer["mark"]!);
    }

    private static DateTimeOffset Parse(string at)
    {
        try
        {
            return RestorePointTime.Parse(at, TimeProvider.System.GetUtcNow());
        }
        catch (ArgumentException exception)
        {
            throw new CommandException(ExitCode.Misused, $"--at {exception.Message}");
        }
    }
}

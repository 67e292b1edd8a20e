using System.CommandLine;
using System.Text.Json;
using System.Text.Json.Nodes;
using Orleans.Raft.Storage.Backup;

namespace Orleans.Raft.Tool;

/// <summary>Turns <c>--at</c> into a full backup or increment. The command then works on that one by its name.</summary>
internal static class Mark
{
    public static Option<string> AtOption() =>
        RemoteCommands.Text("--at", $"Use the newest backup or increment up to this time: {MarkTime.Forms}.");

    /// <summary>A manifest as the HTTP API has it.</summary>
    public static RaftBackup Of(JsonNode manifest) => manifest.Deserialize<RaftBackup>(JsonSerializerOptions.Web)!;

    /// <summary>Finds the newest mark up to a time, and shows it.</summary>
    /// <param name="session">The command's session.</param>
    /// <param name="at">The text of <c>--at</c>.</param>
    /// <param name="sink">Where to look; null for the silos, whose clock then says what time it is.</param>
    /// <exception cref="CommandException">The time is invalid, or there is no such mark.</exception>
    public static async Task<RaftBackup> ChooseAsync(Session session, string at, IRaftBackupSink? sink)
    {
        var time = Parse(at);
        if (sink is null)
        {
            return await AskAsync(session, ("at", at));
        }

        var own = session.HasCluster ? await session.Client.GetAsync("backups") : null;
        var mark = await LocalWork.RunAsync(async () =>
        {
            var listing = await ChainListing.ReadAsync(sink, session.Interrupted);
            var marks = await listing.FindMarksAsync(time, session.Interrupted);
            return ChainListing.Choose(marks, own?.Text("serviceId"), (Guid?)own?["cluster"]);
        });
        if (mark is null)
        {
            var all = (await BackupCommand.ListAsync(sink, name: null, session)).Items("backups");
            throw new CommandException(
                ExitCode.Failed,
                MarkTexts.NoneUpTo(time, all.Select(Of), $"in {sink}")
                    + (
                        all.Length == 0
                            ? " With --at, --from names the place of all backups, not the folder of one."
                            : ""
                    )
            );
        }

        session.Note(MarkTexts.Chosen(mark, time));
        return mark;
    }

    /// <summary>Asks the silos for a mark, and shows what they say about it.</summary>
    public static async Task<RaftBackup> AskAsync(Session session, (string Name, string? Value) argument)
    {
        var answer = await session.Client.GetAsync("backups/mark", argument);
        if (answer["message"] is { } message)
        {
            session.Note($"{message}");
        }

        if (answer["damaged"] is { } damaged)
        {
            session.Note(
                $"It needs {damaged}, which has failed a verification. If that repeats, choose an earlier time."
            );
        }

        return Of(answer["mark"]!);
    }

    private static DateTimeOffset Parse(string at)
    {
        try
        {
            return MarkTime.Parse(at, TimeProvider.System.GetUtcNow());
        }
        catch (ArgumentException exception)
        {
            throw new CommandException(ExitCode.Misused, $"--at {exception.Message}");
        }
    }
}

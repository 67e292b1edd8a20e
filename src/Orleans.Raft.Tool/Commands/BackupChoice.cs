using System.CommandLine;
using static Orleans.Raft.Tool.RemoteCommands;

namespace Orleans.Raft.Tool;

/// <summary>How a command line chooses a backup or increment that is on the silos or in a <see cref="BackupPlace"/>.</summary>
internal sealed class BackupChoice
{
    public Argument<string> Name { get; } =
        Word(
            "name",
            "The name of a backup or increment, or the path or URL of its folder, such as ./backups/NAME or "
                + "s3://BUCKET/NAME.",
            isOptional: true
        );

    public RestorePointOptions Time { get; init; } = new();

    public Option<string> From { get; } =
        Text("--from", $"Where the backups' folders are: {BackupPlace.Forms}. Default: look on the silos.");

    public Option<string> Id { get; } = Text("--id", "The backup's id, if several on the silos have the same name.");

    public bool IsLocal(ParseResult parsed) =>
        parsed.GetValue(From) is not null || BackupPlace.IsPath(parsed.GetValue(Name) ?? "");

    /// <summary>The backup that the command line names, or the restore point for its time, which is then shown.</summary>
    public async Task<ChosenBackup> ReadAsync(Session session)
    {
        var name = session.Get(Name);
        var from = session.Get(From);
        var id = session.Get(Id);
        if (HasTime(session, name))
        {
            return await ChosenBackup.AtAsync(session, Time, from);
        }

        if (from is not null && LocalFiles.IsUrl(name!))
        {
            throw new CommandException(ExitCode.Misused, "give either the backup's URL, or its name and --from.");
        }

        var (own, sink) = from is null ? BackupPlace.Parse(name!) : (name!, BackupPlace.Open(from));
        return new(own, id, sink);
    }

    /// <summary>Whether the command line has <c>--at</c> instead of a name.</summary>
    /// <exception cref="CommandException">It has both, or neither.</exception>
    public bool HasTime(Session session, string? name) =>
        (name, Time.HasTime(session), session.Get(Id)) switch
        {
            (not null, false, _) => false,
            (null, true, null) => true,
            _ => throw new CommandException(ExitCode.Misused, "give either the backup's name, or --at with a time."),
        };
}

/// <summary>A backup or increment that a command works on.</summary>
/// <param name="Name">Its name.</param>
/// <param name="Id">Its id, if that is known.</param>
/// <param name="Sink">Its place; null if it is on the silos.</param>
internal sealed record ChosenBackup(string Name, string? Id, IRaftBackupSink? Sink)
{
    /// <summary>Its route in the HTTP API.</summary>
    /// <exception cref="CommandException">The name would change the route.</exception>
    public string Route =>
        Name is "" or "." or ".."
            ? throw new CommandException(ExitCode.Misused, $"'{Name}' is not a valid name of a backup.")
            : $"backups/{Uri.EscapeDataString(Name)}";

    /// <summary>The newest restore point up to a time, in a place or on the silos.</summary>
    public static async Task<ChosenBackup> AtAsync(Session session, RestorePointOptions time, string? place)
    {
        var sink = place is null ? null : BackupPlace.Open(place);
        var restorePoint = await RestorePointResolver.ChooseAsync(session, time, sink);
        return new(restorePoint.Name, $"{restorePoint.Id}", sink);
    }
}

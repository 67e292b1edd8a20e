using System.CommandLine;
using Orleans.Raft.Storage.Backup;

namespace Orleans.Raft.Tool;

/// <summary>The options with which a command line chooses a <see cref="RestorePointResolver"/>.</summary>
internal sealed class RestorePointOptions
{
    public Option<string> At { get; } =
        RemoteCommands.Text("--at", $"Use the newest backup or increment up to this time: {RestorePointTime.Forms}.");

    public Option<string> Cluster { get; } =
        RemoteCommands.Text("--cluster", "With --at: the cluster whose data is wanted, as 'backup list' shows it.");

    public Option<bool> AcceptOlder { get; } =
        new("--accept-older")
        {
            Description = "With --at: use an older restore point if the newest one cannot be restored.",
        };

    /// <summary>Whether the restore point is to fill the cluster, whose own restore points then have no precedence.</summary>
    public bool IsForRestore { get; init; }

    public Symbol[] All => [At, Cluster, AcceptOlder];

    /// <summary>Whether the command line has a time.</summary>
    /// <exception cref="CommandException">It has none, but an option that needs one.</exception>
    public bool HasTime(Session session) =>
        session.Get(At) is not null
        || (
            session.Get(Cluster) is null && !session.Get(AcceptOlder)
                ? false
                : throw new CommandException(ExitCode.Misused, "--cluster and --accept-older need --at.")
        );
}

using System.CommandLine;

namespace Orleans.Raft.Tool;

/// <summary><c>orleans-raft upgrade</c>: ends an upgrade that was held.</summary>
internal sealed class UpgradeCommand : IRemoteCommand
{
    public int Order => 37;

    public Command Create(RemoteCommands commands) =>
        new("upgrade", "Finishes an upgrade of Orleans.Raft that the option HoldUpgrade has held.")
        {
            commands.Make(
                "finish",
                "Lets the cluster write the new release's formats. This can't be undone.",
                [commands.Yes],
                FinishAsync
            ),
        };

    private static async Task<int> FinishAsync(Session session)
    {
        await session.ConfirmAsync("Afterwards, no silo can go back to an earlier release of Orleans.Raft.");
        return session.Show(await session.Client.PostAsync("upgrade/finish"), done =>
            session.Line(done.Text("message"))
        );
    }
}

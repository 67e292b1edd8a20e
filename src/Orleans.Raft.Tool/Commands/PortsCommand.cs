using System.CommandLine;

namespace Orleans.Raft.Tool;

/// <summary><c>orleans-raft ports</c>: ends the time in which clients may connect without protection.</summary>
internal sealed class PortsCommand : IRemoteCommand
{
    public int Order => 38;

    public Command Create(RemoteCommands commands) =>
        new("ports", "Closes the gateway of a cluster that has got a secret or certificates.")
        {
            commands.Make(
                "close",
                "Lists the clients without the secret or a certificate, and locks such clients out for good.",
                [commands.Yes],
                CloseAsync
            ),
        };

    private static async Task<int> CloseAsync(Session session)
    {
        // Otherwise the silo refuses, or only confirms that the ports are closed.
        if ((await session.Client.GetAsync("status"))["ports"] is { } ports && (bool)ports["canClose"]!)
        {
            var clients = ports.Items("weakClients");
            await session.ConfirmAsync([
                clients is []
                    ? "No client without protection has connected since the silos that answer were started."
                    : "These clients have connected without protection since the silos that answer were started:",
                .. clients.Select(client => $"  {client.Text("address")}, last at {client.Time("lastSeen")}"),
                "Afterwards, such clients are disconnected and can't connect again.",
            ]);
        }

        return session.Show(await session.Client.PostAsync("ports/close"), done => session.Line(done.Text("message")));
    }
}

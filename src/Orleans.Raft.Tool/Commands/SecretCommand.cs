using System.CommandLine;
using System.Text.Json.Nodes;

namespace Orleans.Raft.Tool;

/// <summary><c>orleans-raft secret</c>: makes the secrets of a cluster and of its clients. It needs no cluster.</summary>
internal sealed class SecretCommand : IRemoteCommand
{
    private static readonly string[] Variables = ["Orleans__Clustering__Secret", "Orleans__Raft__Tls__Secret"];

    public int Order => 39;

    public Command Create(RemoteCommands commands) =>
        new("secret", "Makes a secret for a cluster, or for its clients. It needs no running silo.")
        {
            commands.Make(
                "new",
                "Prints a new secret for a cluster.",
                [],
                session => Task.FromResult(Print(session, ClusterSecret.New())),
                isLocal: _ => true
            ),
            commands.Make(
                "client",
                "Prints the secret for clients, which opens only the gateway and the reading of the membership table. "
                    + $"The cluster's secret is taken from {Variables[0]}, or else from the standard input.",
                [],
                DeriveAsync,
                isLocal: _ => true
            ),
        };

    private static async Task<int> DeriveAsync(Session session)
    {
        var text = Variables
            .Select(Environment.GetEnvironmentVariable)
            .FirstOrDefault(one => !string.IsNullOrEmpty(one));
        if (text is null)
        {
            session.Note("Enter the cluster's secret:");

            // On another thread, because reading the console blocks and ignores Ctrl+C.
            text = await Task.Run(session.Terminal.Input.ReadLine, session.Interrupted).WaitAsync(session.Interrupted);
        }

        // PowerShell puts a byte order mark before what it sends through a pipe.
        text = text?.TrimStart('\uFEFF');
        if (string.IsNullOrWhiteSpace(text) || ClusterSecret.IsForClients(text))
        {
            throw new CommandException(ExitCode.Misused, "This needs the cluster's secret, as its silos have it.");
        }

        var secret = new ClusterSecret(text);
        return secret.IsWeak
            ? throw new CommandException(
                ExitCode.Failed,
                "A client could guess this secret from its own. First change it to one from 'orleans-raft secret new'."
            )
            : Print(session, secret.ForClients);
    }

    private static int Print(Session session, string secret) =>
        session.Show(new JsonObject { ["secret"] = secret }, _ => session.Line(secret));
}

using System.CommandLine;
using System.Text.Json.Nodes;

namespace Orleans.Raft.Tool;

/// <summary><c>orleans-raft console</c>: prints the link that signs a browser in.</summary>
internal sealed class ConsoleCommand : IRemoteCommand
{
    public int Order => 3;

    public Command Create(RemoteCommands commands) =>
        commands.Make("console", "Prints a link that opens the console and signs in. It has the token.", [], RunAsync);

    // A browser does not send the fragment, so the token reaches no log of a server or a proxy.
    private static async Task<int> RunAsync(Session session)
    {
        await session.Client.GetAsync("access");
        var fragment = session.Client.Token is { } token ? $"#token={Uri.EscapeDataString(token)}" : "";
        var link = session.Client.Address.AbsoluteUri + fragment;
        return session.Show(new JsonObject { ["link"] = link }, _ => session.Line(link));
    }
}

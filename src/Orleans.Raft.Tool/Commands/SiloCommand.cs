using System.CommandLine;
using System.Globalization;
using System.Text.Json.Nodes;
using static Orleans.Raft.Tool.RemoteCommands;

namespace Orleans.Raft.Tool;

/// <summary><c>orleans-raft silo</c>: grows and shrinks the cluster.</summary>
internal sealed class SiloCommand : IRemoteCommand
{
    private readonly Argument<string> _silo = Word("silo", "The silo's name.");
    private readonly Option<string> _successor = Text(
        "--successor",
        "If the silo is a voter: the silo that takes its vote. By default, a spare."
    );
    private readonly Option<string> _address = Text(
        "--address",
        "If the silo is a voter: its vote goes only to the spare that has this HOST:PORT for clustering."
    );
    private readonly Option<string> _acceptLoss = Text(
        "--accept-loss",
        "How many groups may be left with fewer copies than configured, because no silo can take them. Default: 0."
    );

    public int Order => 10;

    public static void PrintTable(Session session, JsonNode[] silos) =>
        Table.Write(
            session.Terminal.Output,
            silos,
            ("silo", silo => silo.Text("name")),
            ("state", silo => ColouredText.State(silo.Text("state"))),
            ("role", silo => RoleOf(silo) + (silo.Is("isVoter") ? ",voter" : "")),
            ("zone", silo => silo.Text("zone", "-")),
            ("address", silo => silo.Text("address", "-")),
            ("replicas", silo => NumericText.Of(silo.Number("replicas"))),
            ("leads", silo => NumericText.Of(silo.Number("leads"))),
            ("data", silo => NumericText.Bytes(silo["disk"].Number("dataBytes"))),
            ("free", silo => NumericText.Bytes(silo["disk"].Number("freeBytes"))),
            ("version", silo => silo.Text("version", "-"))
        );

    private static string RoleOf(JsonNode silo)
    {
        if (silo.Is("isDraining"))
        {
            return "draining";
        }

        if (silo.Is("isDrained"))
        {
            return "drained";
        }

        return silo.Is("isHolder") ? "holder" : "worker";
    }

    public Command Create(RemoteCommands commands) =>
        new("silo", "Lists, adds, drains and removes silos.")
        {
            commands.Make("list", "Lists the silos.", [], async session =>
                session.Show(await session.Client.GetAsync("silos"), all => PrintTable(session, all.Items("silos")))
            ),
            commands.Make(
                "add",
                "Makes a running silo a holder, and gives it its share of the replicas. It also takes a drain back.",
                [_silo, commands.NoWait],
                AddAsync
            ),
            commands.Make(
                "drain",
                "Moves all replicas away from a silo, which may be running or dead. A restart needs no drain.",
                [_silo, _acceptLoss, commands.Yes, commands.NoWait],
                DrainAsync
            ),
            commands.Make(
                "remove",
                "Drains a silo and passes its vote on, so that it can be shut down for good.",
                [_silo, _successor, _address, commands.Yes, commands.NoWait],
                RemoveAsync
            ),
            commands.Make(
                "can-stop",
                "Exits with 0 if the cluster stays available while a silo is stopped, and otherwise with 1.",
                [_silo],
                session => CheckAsync(session, "canStop")
            ),
            commands.Make(
                "can-remove",
                "Exits with 0 if a silo has no replica and no vote and is not a holder, and otherwise with 1.",
                [_silo],
                session => CheckAsync(session, "canRemove")
            ),
        };

    private string Route(Session session) => $"silos/{session.Segment(_silo)}";

    private async Task<int> AddAsync(Session session)
    {
        session.Note((await session.Client.GetAsync($"{Route(session)}/addition")).Text("effect"));
        return await session.RunJobAsync(session.Client.PostAsync($"{Route(session)}/add"));
    }

    private async Task<int> DrainAsync(Session session)
    {
        var silo = await session.Client.GetAsync(Route(session));
        if (silo.Is("isDrainRefused"))
        {
            throw new CommandException(ExitCode.Failed, silo.Text("drainEffect"));
        }

        // The silo refuses this too, but only after the operator has confirmed. It also judges what is no number.
        var accepted = session.Get(_acceptLoss) ?? "0";
        var loss = silo.Number("drainLoss");
        if (long.TryParse(accepted, CultureInfo.InvariantCulture, out var most) && most < loss)
        {
            throw new CommandException(
                ExitCode.Failed,
                $"{silo.Text("drainEffect")} Nothing was changed. A restart or short maintenance needs no drain. "
                    + $"Otherwise start another holder first, or give those copies up with --accept-loss {loss}."
            );
        }

        await session.ConfirmAsync(silo.Text("drainEffect"));
        return await session.RunJobAsync(session.Client.PostAsync($"{Route(session)}/drain", ("acceptLoss", accepted)));
    }

    private async Task<int> RemoveAsync(Session session)
    {
        var address = ("address", session.Get(_address));
        var (effect, successor) = await PreviewRemovalAsync(session, address);
        await session.ConfirmAsync(effect);
        return await session.RunJobAsync(
            session.Client.PostAsync($"{Route(session)}/remove", ("successor", successor), address)
        );
    }

    // The silo checks the removal before the operator is asked.
    private async Task<(string Effect, string? Successor)> PreviewRemovalAsync(
        Session session,
        (string, string?) address
    )
    {
        var successor = session.Get(_successor);
        var plan = await session.Client.GetAsync($"{Route(session)}/removal", ("successor", successor), address);
        return (plan.Text("effect"), plan["successor"]?.ToString());
    }

    private async Task<int> CheckAsync(Session session, string name)
    {
        var check = (await session.Client.GetAsync($"{Route(session)}/checks"))[name]!;
        session.Show(check, _ => session.Line(check.Text("description")));
        return check.Is("isSafe") ? ExitCode.Done : ExitCode.Failed;
    }
}

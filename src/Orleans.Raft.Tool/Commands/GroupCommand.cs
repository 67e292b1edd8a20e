using System.CommandLine;
using System.Text.Json.Nodes;
using static Orleans.Raft.Tool.RemoteCommands;

namespace Orleans.Raft.Tool;

/// <summary><c>orleans-raft group</c>: Raft groups, their leaders and their replicas.</summary>
internal sealed class GroupCommand : IRemoteCommand
{
    private readonly Argument<string> _group = GroupArgument(Word("group", "A group, such as orders/3."));
    private readonly Argument<string> _groups = Word(
        "groups",
        "A group such as orders/3, or a whole family such as orders."
    );
    private readonly Argument<string> _anyGroups = Word(
        "groups",
        "A group or a family. Default: all groups.",
        isOptional: true
    );
    private readonly Argument<string> _lost = GroupArgument(
        Word("group", "The group to recover. Without it and --all, only the plans are listed.", isOptional: true)
    );
    private readonly Argument<string> _dropped = Word("family", "The name of the groups, such as orders.");
    private readonly Argument<string> _silo = Word("silo", "The silo's name.");
    private readonly Option<string> _family = Text("--family", "Only the groups of this provider or state machine.");
    private readonly Option<string> _on = Text("--silo", "Only the groups that have a replica on this silo.");
    private readonly Option<bool> _problems = Flag(
        "--problems",
        "Only the groups that lack a copy, a leader or a majority, or whose replicas differ."
    );
    private readonly Option<string> _from = Text("--from", "The silo that gives the replica away.", isRequired: true);
    private readonly Option<string> _to = Text(
        "--to",
        "The silo that receives the replica or the leadership.",
        isRequired: true
    );
    private readonly Option<string> _source = Text("--from", "The silo whose replica is copied. Default: the leader.");
    private readonly Option<bool> _all = Flag("--all", "Recover every group that has lost its majority.");
    private readonly Option<bool> _giveUp = Flag(
        "--give-up",
        "Let a group that has lost all its data serve without a restore."
    );
    private readonly Option<string> _entry = Text(
        "--entry",
        "The entry's index: the number after the slash in the fault.",
        isRequired: true
    );
    private readonly Option<string> _command = Text(
        "--command",
        "The command's number, as in the fault.",
        isRequired: true
    );

    public int Order => 30;

    public Command Create(RemoteCommands commands) =>
        new("group", "Shows, moves, splits, verifies, recovers and drops Raft groups.")
        {
            commands.Make("list", "Lists the groups.", [_family, _on, _problems], ListAsync),
            commands.Make("show", "Shows a group and its replicas.", [_group], async session =>
                session.Show(await session.Client.GetAsync(Route(session.Get(_group)!)), group => Print(session, group))
            ),
            commands.Make("move", "Moves a replica to another silo.", [_group, _from, _to, commands.NoWait], session =>
                session.RunJobAsync(
                    session.Client.PostAsync(
                        $"{Route(session.Get(_group)!)}/move",
                        ("from", session.Get(_from)),
                        ("to", session.Get(_to))
                    )
                )
            ),
            commands.Make(
                "split",
                "Moves half of a group's data to a new group while it serves. This can't be undone.",
                [_group, commands.NoWait],
                session => session.RunJobAsync(session.Client.PostAsync($"{Route(session.Get(_group)!)}/split"))
            ),
            commands.Make("transfer", "Makes the replica on a silo the leader.", [_group, _to], TransferAsync),
            commands.Make("add-replica", "Adds a copy on a silo.", [_groups, _silo, commands.NoWait], session =>
                PlaceAsync(session, "add-replica")
            ),
            commands.Make(
                "remove-replica",
                "Deletes the copy on a silo.",
                [_groups, _silo, commands.Yes, commands.NoWait],
                RemoveAsync
            ),
            commands.Make(
                "unpin",
                "Lets the autopilot place groups again whose replicas were placed by hand.",
                [_groups],
                async session =>
                    session.Show(await session.Client.PostAsync($"{Route(session.Get(_groups)!)}/unpin"), done =>
                        session.Line(done.Text("message"))
                    )
            ),
            commands.Make(
                "verify",
                "Compares the checksums of all replicas. Exits with 1 unless they are equal.",
                [_anyGroups, commands.NoWait],
                VerifyAsync
            ),
            commands.Make(
                "rebuild",
                "Replaces a replica with a fresh copy.",
                [_group, _silo, _source, commands.Yes, commands.NoWait],
                RebuildAsync
            ),
            commands.Make(
                "recover",
                "Restarts a group whose majority is lost for good. This can lose writes.",
                [_lost, _all, _giveUp, commands.Yes],
                RecoverAsync
            ),
            commands.Make(
                "skip",
                "Skips a command on which a group's state machine throws.",
                [_group, _entry, _command, commands.Yes],
                SkipAsync
            ),
            CreateDrop(commands),
        };

    private Command CreateDrop(RemoteCommands commands) =>
        commands.Make(
            "drop",
            "Deletes all groups of a provider or state machine that no silo registers any more. This can't be undone.",
            [_dropped, commands.Yes, commands.NoWait],
            DropAsync
        );

    private async Task<int> DropAsync(Session session)
    {
        var route = $"families/{session.Segment(_dropped)}/drop";
        var plan = await session.Client.GetAsync(route);
        await session.ConfirmAsync(
            plan.Text("description"),
            $"Its copies take {NumericText.Bytes(plan.Number("bytes"))} together."
        );
        return await session.RunJobAsync(session.Client.PostAsync(route, ("confirmation", plan.Text("confirmation"))));
    }

    private static Argument<string> GroupArgument(Argument<string> argument)
    {
        argument.Validators.Add(result =>
        {
            if (result.Tokens is [{ Value: var text }] && !RaftGroupId.TryParse(text, out _))
            {
                result.AddError($"'{text}' is not a group; a group is a name and a number, for instance orders/3.");
            }
        });
        return argument;
    }

    private static string Route(string groups) =>
        RaftGroupId.TryParse(groups, out var id)
            ? $"groups/{Uri.EscapeDataString(id.Name)}/{id.Index}"
            : $"families/{Uri.EscapeDataString(groups)}";

    private static void Print(Session session, JsonNode group)
    {
        session.Line(
            ColouredText.State(group.Text("health")),
            $"  {group["id"]}, leader {group.Text("leader", "none")}, term {group["term"]}, committed {group["committed"]}, "
                + $"size {NumericText.Bytes(group.Number("bytes"))}{(group.Is("isPinned") ? ", pinned" : "")}"
        );
        Table.Write(
            session.Terminal.Output,
            group.Items("replicas"),
            ("silo", replica => replica.Text("silo")),
            ("replica", replica => NumericText.Of(replica.Number("replica"))),
            ("role", replica => ColouredText.State(replica.Text("role"))),
            ("applied", replica => NumericText.Of(replica.Number("applied"))),
            ("lag", replica => NumericText.Of(replica.Number("lag"))),
            ("state", replica => replica.Text("state"))
        );
        session.Line(group["audit"] is { } audit ? DescribeAudit(audit) : "Last audit: none yet");
    }

    private static long? RateOf(JsonNode? rate) => (long?)Math.Ceiling((double?)rate ?? 0);

    private static string DescribeAudit(JsonNode audit) =>
        $"Last audit: {audit.Time("time")}, {audit.Text("result")}"
        + (audit.Text("detail") is { Length: > 0 } detail ? $": {detail}" : "");

    private static string Describe(JsonNode replica)
    {
        var silo = replica.Text("silo");
        if (replica.Is("isLeaving"))
        {
            return $"{silo}(leaving)";
        }

        if (replica.Is("isWorking"))
        {
            return silo;
        }

        return replica.Text("role") switch
        {
            "unknown" => $"{silo}(down)",
            "follower" or "leader" => $"{silo}(behind)",
            "outside" => $"{silo}(joining)",
            var role => $"{silo}({role})",
        };
    }

    private async Task<int> ListAsync(Session session)
    {
        var problems = session.Get(_problems) ? "true" : null;
        var all = await session.Client.GetAsync(
            "groups",
            ("family", session.Get(_family)),
            ("silo", session.Get(_on)),
            ("problems", problems)
        );
        return session.Show(all, _ =>
            session.Rows(
                all.Items("groups"),
                "No group matches.",
                ("group", group => group.Text("id")),
                ("health", group => ColouredText.State(group.Text("health"))),
                ("leader", group => group.Text("leader", "-")),
                ("replicas", group => string.Join(',', group.Items("replicas").Select(Describe))),
                ("lag", group => NumericText.Of(group.Number("lag"))),
                ("size", group => NumericText.Bytes(group.Number("bytes"))),
                ("states", group => NumericText.Of(group.Number("states"))),
                ("writes/s", group => NumericText.Of(RateOf(group["writesPerSecond"]))),
                ("reads/s", group => NumericText.Of(RateOf(group["readsPerSecond"])))
            )
        );
    }

    private async Task<int> TransferAsync(Session session) =>
        session.Show(
            await session.Client.PostAsync($"{Route(session.Get(_group)!)}/transfer", ("silo", session.Get(_to))),
            group => session.Line($"{session.Get(_to)} now leads {group["id"]}.")
        );

    private Task<int> PlaceAsync(Session session, string verb) =>
        session.RunJobAsync(
            session.Client.PostAsync($"{Route(session.Get(_groups)!)}/{verb}", ("silo", session.Get(_silo)))
        );

    private async Task<int> RemoveAsync(Session session)
    {
        await session.ConfirmAsync(
            $"The copy of {session.Get(_groups)} on {session.Get(_silo)} will be deleted. A group with fewer than three "
                + "working replicas tolerates no failure."
        );
        return await PlaceAsync(session, "remove-replica");
    }

    private Task<int> VerifyAsync(Session session) =>
        session.RunJobAsync(
            session.Client.PostAsync(session.Get(_anyGroups) is { } groups ? $"{Route(groups)}/verify" : "verify"),
            result =>
                Table.Write(
                    session.Terminal.Output,
                    [
                        .. result
                            .Items("groups")
                            .SelectMany(group =>
                                group.Items("replicas").Select(replica => (Group: group, Replica: replica))
                            ),
                    ],
                    ("group", row => row.Group.Text("group")),
                    ("silo", row => row.Replica.Text("silo")),
                    ("applied", row => NumericText.Of(row.Replica.Number("applied"))),
                    ("sha256", row => row.Replica.Text("sha256", row.Replica.Text("error")))
                )
        );

    private static async Task<int> GiveUpAsync(Session session, string group)
    {
        await session.ConfirmAsync(
            $"{group} will serve without the data that it has lost. Its grains will start empty.",
            "Afterwards, the group can no longer be restored on its own."
        );
        return session.Show(
            await session.Client.PostAsync($"{Route(group)}/recover", ("confirmation", $"give up the data of {group}")),
            done => session.Line(done.Text("message"))
        );
    }

    private async Task<int> RecoverAsync(Session session)
    {
        if (session.Get(_giveUp))
        {
            return await GiveUpAsync(
                session,
                session.Get(_lost)
                    ?? throw new CommandException(ExitCode.Failed, "--give-up needs the name of one group.")
            );
        }

        var all = await session.Client.GetAsync("recovery-plans");
        var plans = all.Items("plans");
        if (session.Get(_all) && session.Get(_lost) is null && plans.Length > 0)
        {
            return await RecoverAllAsync(session, plans);
        }

        if (session.Get(_lost) is not { } group)
        {
            var lines = plans
                .Select(plan => plan.Text("description"))
                .DefaultIfEmpty("No group can be recovered: each has a leader or a majority.");
            return session.Show(all, _ => lines.ToList().ForEach(session.Line));
        }

        var plan = Array.Find(plans, one => one.Text("group") == group);
        if (plan?["confirmation"]?.ToString() is not { } confirmation)
        {
            // Fails with the names of the groups if there is no such group.
            var reason =
                (await session.Client.GetAsync(Route(group))).Text("health") == "unavailable"
                    ? $"{group} cannot be recovered yet, because its leader has not stepped down. Try again in a few seconds."
                    : $"{group} has a majority, and needs no recovery.";
            throw new CommandException(ExitCode.Failed, plan?.Text("description") ?? reason);
        }

        await session.ConfirmAsync(
            plan.Text("description"),
            "All other replicas of the group will be deleted, also on silos that return later."
        );
        return session.Show(
            await session.Client.PostAsync($"{Route(group)}/recover", ("confirmation", confirmation)),
            done => session.Line(done.Text("message"))
        );
    }

    // Recovers what can be recovered, because one group that can't must not keep the others unavailable.
    private static async Task<int> RecoverAllAsync(Session session, JsonNode[] plans)
    {
        var isPossible = plans.ToLookup(plan => plan["confirmation"] is not null);
        var failures = isPossible[false].Select(plan => plan.Text("description")).ToList();
        var recovered = new JsonArray();
        if (isPossible.Contains(true))
        {
            await session.ConfirmAsync([.. isPossible[true].Select(plan => plan.Text("description"))]);
        }

        foreach (var plan in isPossible[true])
        {
            try
            {
                var route = $"{Route(plan.Text("group"))}/recover";
                recovered.Add(await session.Client.PostAsync(route, ("confirmation", plan.Text("confirmation"))));
            }
            catch (CommandException exception) when (exception.Status is 409)
            {
                failures.Add(exception.Message);
            }
        }

        if (failures.Count > 0)
        {
            failures.ForEach(session.Note);
            throw new CommandException(
                ExitCode.Failed,
                $"{recovered.Count} of {plans.Length} groups were recovered. Remove the obstacles above, and repeat the command."
            );
        }

        return session.Show(new JsonObject { ["recovered"] = recovered }, all =>
            Array.ForEach(all.Items("recovered"), done => session.Line(done.Text("message")))
        );
    }

    private async Task<int> RebuildAsync(Session session)
    {
        var group = session.Get(_group)!;
        var silo = session.Get(_silo);
        var source = session.Get(_source);
        await session.ConfirmAsync(
            $"The replica of {group} on {silo} will be deleted, and copied again from {source ?? "the leader"}. The group "
                + "has one copy fewer meanwhile."
        );
        return await session.RunJobAsync(
            session.Client.PostAsync($"{Route(group)}/rebuild", ("silo", silo), ("from", source))
        );
    }

    private async Task<int> SkipAsync(Session session)
    {
        var group = session.Get(_group)!;
        var entry = session.Get(_entry);
        var command = session.Get(_command);
        await session.ConfirmAsync(
            $"Command {command} of entry {entry} in {group} will never take effect, on any replica."
        );
        return session.Show(
            await session.Client.PostAsync($"{Route(group)}/skip-command", ("entry", entry), ("command", command)),
            done => session.Line(done.Text("message"))
        );
    }
}

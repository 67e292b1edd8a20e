using System.CommandLine;
using System.Diagnostics;
using System.Text.Json.Nodes;
using static Orleans.Raft.Tool.RemoteCommands;

namespace Orleans.Raft.Tool;

/// <summary><c>orleans-raft status</c>: the health status, the problems and the silos.</summary>
internal sealed class StatusCommand : IRemoteCommand
{
    private static readonly TimeSpan Interval = TimeSpan.FromSeconds(2);

    private readonly Option<bool> _watch = Flag("--watch", "Show the status every two seconds, until Ctrl+C.");
    private readonly Option<uint?> _wait = new("--wait")
    {
        Description = "Wait up to this many seconds for the cluster to become healthy.",
        HelpName = "seconds",
    };

    public int Order => 0;

    public Command Create(RemoteCommands commands) =>
        commands.Make(
            "status",
            "Shows the cluster's health. Exits with 0 if healthy, 1 if degraded, 2 if unavailable, 3 if unreachable.",
            [_watch, _wait],
            RunAsync
        );

    private async Task<int> RunAsync(Session session)
    {
        using var timer = new PeriodicTimer(Interval);
        var isWatching = session.Get(_watch);
        var waited = Stopwatch.StartNew();
        var limit = session.Get(_wait) ?? (isWatching ? uint.MaxValue : 0);
        while (true)
        {
            try
            {
                var status = await session.Client.GetAsync("status");
                var code = status.Text("verdict") switch
                {
                    "healthy" => ExitCode.Done,
                    "degraded" => ExitCode.Failed,
                    _ => ExitCode.Unavailable,
                };
                var isLast =
                    waited.Elapsed.TotalSeconds >= limit || (code == ExitCode.Done && session.Get(_wait) is not null);
                if (isLast || isWatching)
                {
                    Print(session, status, isWatching);
                }

                if (isLast)
                {
                    return code;
                }
            }
            catch (CommandException exception)
                when (waited.Elapsed.TotalSeconds < limit && exception.Status is not (401 or 403))
            {
                if (isWatching)
                {
                    session.Screen?.Clear(home: true);
                    session.Note(exception.Message);
                }
            }

            await timer.WaitForNextTickAsync(session.Interrupted);
        }
    }

    private static void Print(Session session, JsonNode status, bool isWatching)
    {
        if (isWatching && session.IsJson)
        {
            // One line for each status, as tools for streams of JSON expect.
            session.Line(status.ToJsonString());
            return;
        }

        if (isWatching)
        {
            session.Screen?.Clear(home: true);
        }

        session.Show(status, _ => PrintText(session, status));
    }

    private static void PrintText(Session session, JsonNode status)
    {
        var silos = status.Items("silos");
        var groups = status["groups"]!;
        var disk = status["disk"];
        var headline = status["headline"];
        var verdict = status.Text("verdict").ToUpperInvariant();
        session.Line(ColouredText.State(verdict), $"  {headline?.Text("effect") ?? status.Text("summary")}");
        if (headline is not null)
        {
            session.Line($"{new string(' ', verdict.Length)}  {headline.Text("step")}");
        }

        // Open ports leave the cluster healthy, so that a rolling upgrade goes on, and must still not be overlooked.
        var ports = status["ports"];
        var arePortsOpen = (bool?)ports?["isOpen"] is true;
        if (arePortsOpen)
        {
            session.Line($"OPEN PORTS  {ports!.Text("message")}");
        }

        session.Line();
        session.Line(
            $"Service  {status.Text("serviceId")}, as seen by {status.Text("answeredBy")} at {status.Time("time")}"
        );
        var states = silos.CountBy(silo => silo.Text("state")).Select(state => $"{state.Value} {state.Key}");
        session.Line($"Silos    {string.Join(", ", states.DefaultIfEmpty("unknown"))}");
        session.Line(
            status.Is("isStarting")
                ? "Groups   unknown"
                : $"Groups   {groups["total"]} in all, {groups["underReplicated"]} under-replicated, "
                    + (
                        groups.Number("fewerThanConfigured") is > 0 and var few
                            ? $"{few} with fewer copies than configured, "
                            : ""
                    )
                    + (groups.Number("singleCopy") is > 0 and var single ? $"{single} with a single copy, " : "")
                    + $"{groups["unavailable"]} unavailable, {groups["moving"]} moving"
        );
        if (disk is not null)
        {
            session.Line(
                $"Disk     {NumericText.Bytes(disk.Number("dataBytes"))} of data, {NumericText.Bytes(disk.Number("freeBytes"))} free"
            );
        }

        if (ports is not null && !arePortsOpen)
        {
            session.Line($"Ports    {ports.Text("message")}");
        }

        var work = silos.SelectMany(silo => silo.Items("work")).GroupBy(one => one.Text("name")).ToList();
        if (work.Count > 0)
        {
            session.Line(
                $"Work     {string.Join(", ", work.OrderBy(kind => kind.Key, StringComparer.Ordinal).Select(Describe))}"
            );
        }

        var secured = silos.Where(silo => silo["certificateExpires"] is not null);
        if (secured.MinBy(silo => silo.Time("certificateExpires"), StringComparer.Ordinal) is { } first)
        {
            session.Line(
                $"TLS      the first certificate to expire is that of {first.Text("name")}, at {first.Time("certificateExpires")}"
            );
        }

        if (status["activations"] is not null)
        {
            session.Line($"Grains   {status.Text("activations")}");
        }

        if (status["upgrade"] is { } upgrade)
        {
            session.Line($"Upgrade  {upgrade.Text("message")}");
        }

        if (status["autopilotPausedUntil"] is not null)
        {
            session.Line(
                $"Paused   the autopilot repairs and moves nothing until {status.Time("autopilotPausedUntil")}"
            );
        }

        PrintDetails(session, status, silos);
    }

    // One kind of background work, on all silos.
    private static string Describe(IGrouping<string, JsonNode> kind)
    {
        if (
            kind.SelectMany(one => one.Items("failing")).Select(group => $"{group}").Distinct().ToList()
            is [var first, ..] failing
        )
        {
            return $"{kind.Key} (failing in {first}{(failing.Count > 1 ? $" and {failing.Count - 1} more" : "")})";
        }

        return kind.Any(one => one.Number("busy") > 0) ? $"{kind.Key} (busy)" : kind.Key;
    }

    private static void PrintDetails(Session session, JsonNode status, JsonNode[] silos)
    {
        SiloCommand.PrintTable(session, silos);
        foreach (var silo in silos.Where(silo => silo["downSince"] is not null))
        {
            session.Line(
                $"{silo.Text("name")} is down since {silo.Time("downSince")}. {silo.Text("replacement")}".TrimEnd()
            );
        }

        var problems = status.Items("problems");
        foreach (var (place, problem) in problems.Index())
        {
            session.Line(ColouredText.State(problem.Text("severity")), $": {problem.Text("message")}");
            if (problems.ElementAtOrDefault(place + 1)?.Text("remedy") != problem.Text("remedy"))
            {
                session.Line($"  {problem.Text("remedy")}");
            }
        }

        if (status.Text("verdict") != "healthy")
        {
            session.Line();
            session.Line("The page Troubleshooting of the manual has the procedures for these problems.");
        }
    }
}

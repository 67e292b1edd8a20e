using Orleans.Raft.Cluster;

namespace Orleans.Raft.Admin;

/// <summary>The autopilot's plan, its events and its pause.</summary>
internal sealed class AutopilotRoutes : IAdminRoutes
{
    private const int UsualPauseMinutes = 60;

    public IEnumerable<AdminRoute> Routes =>
        [
            AdminRoute.Get("plan", ReadPlanAsync),
            AdminRoute.Get("events", ReadEventsAsync),
            AdminRoute.Post("autopilot/pause", PauseAsync),
            AdminRoute.Post("autopilot/resume", ResumeAsync),
            AdminRoute.Post($"{GroupRoutes.Group}/unpin", UnpinAsync),
            AdminRoute.Post("families/{family}/unpin", UnpinAsync),
        ];

    private static async Task<object?> ReadPlanAsync(AdminCall call)
    {
        var plan = await call.Silo.Management.GetPlanAsync();
        return new
        {
            plan.Mode,
            call.Silo.Local.PausedUntil,
            plan.IsAtRest,
            UnderWay = plan.UnderWay.Select(Describe),
            Advised = plan.Advised.Select(Describe),
            Obstacles = plan.Obstacles.Select(obstacle => new
            {
                obstacle.Reason,
                obstacle.Groups,
                Description = $"{obstacle}",
            }),
        };
    }

    private static async Task<object?> PauseAsync(AdminCall call)
    {
        var minutes = call.Number("minutes", 1, (long)ClusterRequests.LongestPause.TotalMinutes, UsualPauseMinutes);
        var until = await SetPauseAsync(call, TimeSpan.FromMinutes(minutes));
        return new
        {
            PausedUntil = until,
            Message = $"The autopilot is paused until {until:u}. Moves that are under way continue.",
        };
    }

    private static async Task<object?> ResumeAsync(AdminCall call)
    {
        await SetPauseAsync(call, TimeSpan.Zero);
        return new { Message = "The autopilot is not paused any more." };
    }

    private static async Task<DateTimeOffset> SetPauseAsync(AdminCall call, TimeSpan duration)
    {
        await call.Silo.Status.RequireCatalogAsync(call.Aborted);
        return await call.Silo.Local.Opened.Requests.PauseAsync(duration, CancellationToken.None);
    }

    // The catalog's events keep their order, because the clocks of its leaders may differ.
    private static async Task<object?> ReadEventsAsync(AdminCall call)
    {
        var asking = call.Silo.ReadComingsAsync();
        var steps = await call.Silo.Management.GetEventsAsync();
        var events = new List<object>();
        var seen = await asking;
        var others = new Stack<(DateTimeOffset Time, object Event)>(
            seen.Events.Select(Describe).Concat(seen.Leads.Select(Describe)).OrderBy(static one => one.Time)
        );
        foreach (var step in Enumerable.Reverse(steps))
        {
            while (others.TryPeek(out var newest) && newest.Time > step.Time)
            {
                events.Add(others.Pop().Event);
            }

            events.Add(Describe(step));
        }

        return new { Events = events.Concat(others.Select(static one => one.Event)) };
    }

    private static (DateTimeOffset Time, object Event) Describe(SiloEvent coming)
    {
        var step = new RaftPlanStep
        {
            Reason = coming.Reason,
            Time = coming.Time,
            Silo = coming.Silo,
        };
        return (coming.Time, Describe(coming.IsReturn ? "rejoin" : "leave", step));
    }

    private static (DateTimeOffset Time, object Event) Describe(LeadEvent lead) =>
        (lead.Time, Describe("lead", new() { Reason = lead.Reason, Time = lead.Time }, lead.IsRoutine));

    private static object Describe(RaftPlanStep step) => Describe(step.Kind, step);

    private static object Describe(object kind, RaftPlanStep step, bool isRoutine = false) =>
        new
        {
            Kind = kind,
            step.Time,
            step.Group,
            step.From,
            step.To,
            step.Silo,
            step.Reason,
            Description = $"{step}",
            IsRoutine = isRoutine,
        };

    private static async Task<object?> UnpinAsync(AdminCall call)
    {
        var (ids, name) = GroupRoutes.GroupsOf(call);
        for (var done = 0; done < ids.Length; done++)
        {
            try
            {
                await call.Silo.Management.UnpinGroupAsync(ids[done].Name, ids[done].Index);
            }
            catch (Exception exception) when (done > 0)
            {
                throw new PartialChangeException(
                    $"The groups before {ids[done]} are unpinned. Repeat the request for the rest.",
                    exception
                );
            }
        }

        return new { Message = $"The autopilot places {name} again." };
    }
}

namespace Orleans.Raft.Admin;

/// <summary>The autopilot's plan and events.</summary>
internal sealed class AutopilotRoutes : IAdminRoutes
{
    public IEnumerable<AdminRoute> Routes =>
        [
            AdminRoute.Get("plan", ReadPlanAsync),
            AdminRoute.Get("events", ReadEventsAsync),
            AdminRoute.Post($"{GroupRoutes.Group}/unpin", UnpinAsync),
            AdminRoute.Post("families/{family}/unpin", UnpinAsync),
        ];

    private static async Task<object?> ReadPlanAsync(AdminCall call)
    {
        var plan = await call.Silo.Management.GetPlanAsync();
        return new
        {
            plan.Mode,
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

    // The catalog's events keep their order, because the clocks of its leaders may differ.
    private static async Task<object?> ReadEventsAsync(AdminCall call)
    {
        var asking = call.Silo.ReadComingsAsync();
        var steps = await call.Silo.Management.GetEventsAsync();
        var events = new List<object>();
        var comings = new Stack<SiloEvent>((await asking).Events);
        foreach (var step in Enumerable.Reverse(steps))
        {
            while (comings.TryPeek(out var newest) && newest.Time > step.Time)
            {
                events.Add(Describe(comings.Pop()));
            }

            events.Add(Describe(step));
        }

        return new { Events = events.Concat(comings.Select(Describe)) };
    }

    private static object Describe(SiloEvent coming) =>
        Describe(
            coming.IsReturn ? "rejoin" : "leave",
            new RaftPlanStep
            {
                Reason = coming.Reason,
                Time = coming.Time,
                Silo = coming.Silo,
            }
        );

    private static object Describe(RaftPlanStep step) => Describe(step.Kind, step);

    private static object Describe(object kind, RaftPlanStep step) =>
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

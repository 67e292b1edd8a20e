namespace Orleans.Raft.Admin;

/// <summary>The autopilot's plan and events.</summary>
internal sealed class AutopilotRoutes : IAdminRoutes
{
    public IEnumerable<AdminRoute> Routes =>
        [
            AdminRoute.Get("plan", ReadPlanAsync),
            AdminRoute.Get("events", async call => new
            {
                Events = Enumerable.Reverse(await call.Silo.Management.GetEventsAsync()).Select(Describe),
            }),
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

    private static object Describe(RaftPlanStep step) =>
        new
        {
            step.Kind,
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

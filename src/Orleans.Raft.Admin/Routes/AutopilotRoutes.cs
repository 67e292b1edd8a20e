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
        foreach (var id in ids)
        {
            await call.Silo.Management.UnpinGroupAsync(id.Name, id.Index);
        }

        return new { Message = $"The autopilot places {name} again." };
    }
}

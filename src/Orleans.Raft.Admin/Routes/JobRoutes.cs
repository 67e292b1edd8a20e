namespace Orleans.Raft.Admin;

/// <summary>Lists and cancels the jobs of all silos.</summary>
internal sealed class JobRoutes : IAdminRoutes
{
    public IEnumerable<AdminRoute> Routes =>
        [
            AdminRoute.Get("jobs", ListAsync),
            AdminRoute.Get("jobs/{id}", call => AskAsync(call, SiloTopic.Job, job => job.View)),
            AdminRoute.Post("jobs/{id}/cancel", call => AskAsync(call, SiloTopic.CancelJob, job => job.Cancel())),
        ];

    private static async Task<object?> ListAsync(AdminCall call)
    {
        var silos = await call.Silo.AskAllAsync<JobView[]>(SiloTopic.Jobs);
        return new { Jobs = silos.Values.SelectMany(jobs => jobs).OrderByDescending(job => job.Started) };
    }

    private static async Task<object?> AskAsync(AdminCall call, SiloTopic topic, Func<Job, JobView> locally)
    {
        var id = call.Required("id");
        return call.Silo.Jobs.Find(id) is { } job
            ? locally(job)
            : (await call.Silo.AskAllAsync<JobView>(topic, id)).Values.FirstOrDefault()
                ?? throw new AdminException(
                    404,
                    $"No silo that answers knows the job '{id}'. A silo forgets its jobs when it stops, but changes "
                        + "that they had requested continue."
                );
    }
}

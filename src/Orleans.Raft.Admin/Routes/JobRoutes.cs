namespace Orleans.Raft.Admin;

/// <summary>Lists and cancels the jobs of all silos.</summary>
internal sealed class JobRoutes : IAdminRoutes
{
    public IEnumerable<AdminRoute> Routes =>
        [
            AdminRoute.Get("jobs", ListAsync),
            AdminRoute.Get("jobs/{id}", async call => await FindAsync(call)),
            AdminRoute.Post("jobs/{id}/cancel", async call =>
                await AskAsync(call, SiloTopic.CancelJob, job => job.Cancel())
            ),
        ];

    /// <summary>The job that a request names, whichever silo runs it.</summary>
    public static Task<JobView> FindAsync(AdminCall call) => AskAsync(call, SiloTopic.Job, job => job.View);

    private static async Task<object?> ListAsync(AdminCall call)
    {
        var silos = await call.Silo.AskAllAsync<JobView[]>(SiloTopic.Jobs);
        return new { Jobs = silos.Values.SelectMany(jobs => jobs).OrderByDescending(job => job.Started) };
    }

    private static async Task<JobView> AskAsync(AdminCall call, SiloTopic topic, Func<Job, JobView> locally)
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

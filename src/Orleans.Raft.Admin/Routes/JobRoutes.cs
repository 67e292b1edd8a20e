namespace Orleans.Raft.Admin;

/// <summary>Lists and cancels the jobs of all silos.</summary>
internal sealed class JobRoutes : IAdminRoutes
{
    private const int MaxAttempts = 8;

    public IEnumerable<AdminRoute> Routes =>
        [
            AdminRoute.Get("jobs", ListAsync),
            AdminRoute.Get("jobs/{id}", async call => await AskAsync(call, AdminRequestKind.Job, job => job.View)),
            AdminRoute.Post("jobs/{id}/cancel", CancelAsync),
        ];

    /// <summary>The job that a request names. A transfer must not fail because its silo is slow to answer once.</summary>
    public static Task<JobView> FindAsync(AdminCall call) =>
        AskAsync(call, AdminRequestKind.Job, job => job.View, MaxAttempts);

    private static async Task<object?> ListAsync(AdminCall call)
    {
        var (silos, silent) = await call.Silo.SurveyAsync<JobView[]>(AdminRequestKind.Jobs);
        return new
        {
            Jobs = silos.Values.SelectMany(jobs => jobs).OrderByDescending(job => job.Started),
            Silent = silent,
        };
    }

    private static async Task<object?> CancelAsync(AdminCall call)
    {
        if (
            await AskAsync(call, AdminRequestKind.Job, job => job.View) is
            { Kind: ErasureRoutes.Kind, State: JobState.Running }
        )
        {
            throw new AdminException(
                409,
                "An erasure can't be canceled. 'orleans-raft erase list' shows what it waits for."
            );
        }

        return await AskAsync(call, AdminRequestKind.CancelJob, job => job.Cancel());
    }

    private static async Task<JobView> AskAsync(
        AdminCall call,
        AdminRequestKind topic,
        Func<Job, JobView> locally,
        int attempts = 1
    )
    {
        var id = call.Required("id");
        if (call.Silo.Jobs.Find(id) is { } job)
        {
            return locally(job);
        }

        var (answers, silent) = await call.Silo.PollAsync<JobView>(topic, id);
        if (answers.Count > 0)
        {
            return answers.Values.First();
        }

        if (silent.Length > 0 && attempts > 1)
        {
            return await AskAsync(call, topic, locally, attempts - 1);
        }

        throw new AdminException(
            404,
            $"No silo that answers knows the job '{id}'. A silo forgets its jobs when it stops, but changes that "
                + "they had requested continue."
        );
    }
}

using Orleans.Raft.Cluster;

namespace Orleans.Raft.Admin;

/// <summary>Lists, adds, drains and removes silos.</summary>
internal sealed class SiloRoutes : IAdminRoutes
{
    // This silo's copy of the catalog follows a change within about a second.
    private static readonly TimeSpan CatalogDelay = TimeSpan.FromSeconds(10);

    public IEnumerable<AdminRoute> Routes =>
        [
            AdminRoute.Get("silos", async call => new { (await call.Silo.Status.ReadStatusAsync(call.Aborted)).Silos }),
            AdminRoute.Get("links", async call => new { Links = await call.Silo.Status.ReadLinksAsync() }),
            AdminRoute.Get("silos/{silo}", async call => await ReadAsync(call)),
            AdminRoute.Get("silos/{silo}/checks", CheckAsync),
            AdminRoute.Get("silos/{silo}/addition", PreviewAdditionAsync),
            AdminRoute.Get("silos/{silo}/removal", PreviewRemovalAsync),
            AdminRoute.Post("silos/{silo}/add", AddAsync),
            AdminRoute.Post("silos/{silo}/drain", DrainAsync),
            AdminRoute.Post("silos/{silo}/remove", RemoveAsync),
        ];

    private static Task<SiloView> ReadAsync(AdminCall call) =>
        call.Silo.Status.ReadSiloAsync(call.Required("silo"), call.Aborted);

    private static async Task<object?> CheckAsync(AdminCall call)
    {
        var management = call.Silo.Management;
        var silo = call.Required("silo");
        var checks = await Task.WhenAll(management.CheckCanStopAsync(silo), management.CheckRemovableAsync(silo));
        return new { CanStop = checks[0], CanRemove = checks[1] };
    }

    private static async Task<object?> PreviewAdditionAsync(AdminCall call) =>
        new { Effect = await call.Silo.Status.ForecastAdditionAsync(call.Required("silo"), call.Aborted) };

    private static async Task<object?> AddAsync(AdminCall call)
    {
        var admin = call.Silo;
        var silo = await ReadAsync(call);
        await admin.Status.RequireCatalogAsync(call.Aborted);
        admin.Jobs.RequireRoom();
        var expected = (silo.Replicas ?? 0) + await admin.Management.AddSiloAsync(silo.Name);
        var began = admin.Time.GetTimestamp();
        return call.StartJob("silo-add", $"Add the silo {silo.Name}", async job =>
        {
            GroupView[] held = [];
            await job.WaitAsync(async () =>
            {
                held =
                [
                    .. (await admin.Status.ReadGroupsAsync(job.Token)).Where(group =>
                        group.On(silo.Name) is not null && group.Health is not GroupHealth.Unregistered
                    ),
                ];
                var unseen = admin.Time.GetElapsedTime(began) < CatalogDelay ? Math.Max(0, expected - held.Length) : 0;
                var left =
                    unseen
                    + held.Count(group =>
                        !group.On(silo.Name)!.IsWorking || group.Replicas.Any(replica => replica.IsLeaving)
                    );
                return (left, $"Copying {MessageText.Count(left, "replica")} to {silo.Name}.");
            });
            job.Conclude($"{silo.Name} is a holder, and has {MessageText.Count(held.Length, "replica")}.");
        });
    }

    private static async Task<object?> DrainAsync(AdminCall call)
    {
        var admin = call.Silo;
        var silo = await ReadAsync(call);
        await RequireMovableAsync(call, silo);
        admin.Jobs.RequireRoom();
        var acceptedLoss = (int)call.Number("acceptLoss", 0, int.MaxValue, fallback: 0);
        await admin.Local.Opened.Requests.DrainAsync(silo.Name, acceptedLoss, CancellationToken.None);
        return call.StartJob("silo-drain", $"Drain the silo {silo.Name}", async job =>
        {
            try
            {
                await WaitUntilEmptyAsync(admin, silo.Name, job);
            }
            catch (OperationCanceledException) when (job.IsCancelledByCaller)
            {
                job.Aftermath = await CancelDrainAsync(admin, silo.Name);
                throw;
            }

            job.Conclude($"{silo.Name} holds no replicas.{(silo.IsVoter ? " It is still a voter." : "")}");
        });
    }

    // Returns what has become of the drain.
    private static async Task<string> CancelDrainAsync(AdminSilo admin, string name)
    {
        try
        {
            return await admin.Local.Opened.Requests.TryCancelDrainAsync(name, CancellationToken.None)
                ? $"{name} is a holder again, and keeps the replicas that no other silo had taken over."
                : $"{name} is no drained holder, so nothing was taken back.";
        }
        catch (Exception exception) when (exception is RaftException or OutcomeUnknownException)
        {
            return $"The drain may continue until you add {name} again, because taking it back has failed: "
                + exception.Message;
        }
    }

    // Replicas move only while their groups have a majority.
    private static async Task RequireMovableAsync(AdminCall call, SiloView silo)
    {
        var raft = call.Silo.Local.Opened;
        await call.Silo.Status.RequireCatalogAsync(call.Aborted);
        var lost = (await call.Silo.Status.ReadGroupsAsync(call.Aborted))
            .Where(group => group.Health is GroupHealth.Unavailable && group.On(silo.Name) is not null)
            .Select(group => group.Id)
            .ToArray();
        if (lost.Length > 0)
        {
            throw new AdminException(
                409,
                $"The replicas of {silo.Name} cannot move while there is no majority in {MessageText.List(lost)}. Nothing was "
                    + $"changed. {call.Silo.Local.Judge(raft.Survey.Judge()).Findings.Select(one => one.Remedy).FirstOrDefault()}"
            );
        }
    }

    // Checks all that a removal needs, and changes nothing. The successor is null unless the silo is a voter.
    private static async Task<(SiloView Silo, string? Successor)> PlanRemovalAsync(AdminCall call)
    {
        var silo = await ReadAsync(call);
        await RequireMovableAsync(call, silo);

        // Read anew, because the silo's view falls back on older answers.
        var voters = await VoterRoutes.ReadAsync(call.Silo);
        var successor = voters.Any(voter => VoterRoutes.IsNamed(voter, silo.Name))
            ? await VoterRoutes.ChooseSuccessorAsync(call, silo.Name, voters)
            : null;
        await call.Silo.Local.Opened.Requests.CheckRetireAsync(silo.Name, call.Aborted);
        return (silo, successor);
    }

    private static async Task<object?> PreviewRemovalAsync(AdminCall call)
    {
        var (silo, successor) = await PlanRemovalAsync(call);
        string vote;
        if (successor is not null)
        {
            vote = $" Its vote will pass to {successor}.";
        }
        else if ((call.Optional("successor") ?? call.Optional("address")) is { } given)
        {
            vote = $" It has no vote, so none passes to {given}.";
        }
        else
        {
            vote = "";
        }

        return new { Effect = silo.DrainEffect + vote, Successor = successor };
    }

    private static async Task<object?> RemoveAsync(AdminCall call)
    {
        var admin = call.Silo;
        var (silo, successor) = await PlanRemovalAsync(call);
        var isVoter = successor is not null;
        admin.Jobs.RequireRoom();
        if (silo.IsHolder || silo.IsDrained || silo.Replicas is not 0)
        {
            await admin.Management.RemoveSiloAsync(silo.Name);
        }

        return call.StartJob("silo-remove", $"Remove the silo {silo.Name}", async job =>
        {
            await WaitUntilEmptyAsync(admin, silo.Name, job);

            // The autopilot may have moved the vote meanwhile.
            if (
                isVoter
                && (await admin.Voters!.GetVotersAsync(job.Token)).Any(one => VoterRoutes.IsNamed(one, silo.Name))
            )
            {
                await VoterRoutes.ReplaceAsync(admin, silo.Name, successor!, address: null, job);
            }

            // The job's message permits deleting the silo's data, so it rests on the cluster's own check.
            await job.WaitAsync(async () =>
            {
                var check = await admin.Management.CheckRemovableAsync(silo.Name);
                var isDone = check.IsSafe || (await admin.Management.GetSilosAsync()).All(one => one.Silo != silo.Name);
                return (isDone ? 0 : 1, check.Description);
            });
            job.Conclude(
                $"{silo.Name} has no replicas and no vote, and can be shut down for good."
                    + (
                        isVoter
                            ? $" At their next restart, take it out of the Voters of all silos and clients, and list {successor} there."
                            : ""
                    )
            );
        });
    }

    private static Task WaitUntilEmptyAsync(AdminSilo admin, string name, Job job) =>
        job.WaitAsync(async () =>
        {
            // A silo that is no longer listed has been forgotten, which happens only to empty ones.
            var silo = (await admin.Management.GetSilosAsync()).FirstOrDefault(one => one.Silo == name);
            var left = silo is null ? 0 : silo.Replicas ?? 1;

            // This silo's copy of the catalog may not have the drain yet.
            var raft = admin.Local.Opened;
            if (
                silo is { IsHolder: true }
                && (await raft.Control.ReadAsync(job.Token)).BindingOf(name) is { IsRetired: false }
            )
            {
                throw new AdminException(409, $"{name} was added again, so it keeps its replicas.");
            }

            var replicas = MessageText.Count(left, "replica");
            return raft.Requests.WhyNotLeaving(name) is { } obstacle
                ? (left, $"{name} still has {replicas}, and can't give all of them up while {obstacle}.")
                : (left, $"Moving {replicas} away from {name}.");
        });
}

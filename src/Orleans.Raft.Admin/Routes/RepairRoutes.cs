using Orleans.Raft.Cluster;

namespace Orleans.Raft.Admin;

/// <summary>Compares the replicas of groups, and revives groups that have stopped.</summary>
internal sealed class RepairRoutes : IAdminRoutes
{
    public IEnumerable<AdminRoute> Routes =>
        [
            AdminRoute.Post($"{GroupRoutes.Group}/verify", call => VerifyAsync(call, GroupRoutes.GroupsOf(call))),
            AdminRoute.Post("families/{family}/verify", call => VerifyAsync(call, GroupRoutes.GroupsOf(call))),
            AdminRoute.Post("verify", call => VerifyAsync(call, ([.. call.Silo.Status.Known], "all groups"))),
            AdminRoute.Get("recovery-plans", ListPlansAsync),
            AdminRoute.Post($"{GroupRoutes.Group}/recover", RecoverAsync),
            AdminRoute.Post($"{GroupRoutes.Group}/rebuild", ReplicaRebuild.StartAsync),
            AdminRoute.Post($"{GroupRoutes.Group}/skip-command", SkipAsync),
        ];

    // One group at a time, because each replica reads its whole state.
    private static Task<object?> VerifyAsync(AdminCall call, (RaftGroupId[] Groups, string Name) what)
    {
        var admin = call.Silo;
        var (ids, name) = what;
        admin.Jobs.RequireRoom();
        var started = call.StartJob("verify", $"Compare the replicas of {name}", async job =>
        {
            var results = new List<Comparison>();
            foreach (var id in ids.Order(RaftGroupId.Order))
            {
                job.Report(results.Count, ids.Length, $"Comparing the replicas of {id}.");
                results.Add(await CompareAsync(admin, id).WaitAsync(job.Token));
            }

            var bad = results.Where(result => result.Problem is not null).ToArray();
            job.SetResult(new { Groups = ids.Length == 1 ? [.. results] : bad });
            job.Report(ids.Length, ids.Length, $"The replicas of {name} are identical.");
            if (bad.Length > 0)
            {
                throw new AdminException(
                    409,
                    $"{MessageText.Count(bad.Length, "group")} did not pass. {bad[0].Group}: {bad[0].Problem}"
                );
            }
        });
        return Task.FromResult<object?>(started);
    }

    private static async Task<Comparison> CompareAsync(AdminSilo admin, RaftGroupId id)
    {
        try
        {
            return Comparison.Of(id, [.. await admin.Management.GetChecksumsAsync(id.Name, id.Index)]);
        }
        catch (RaftException exception)
        {
            return new Comparison(id.ToString(), exception.Message, []);
        }
    }

    private static async Task<object?> ListPlansAsync(AdminCall call)
    {
        await call.Silo.Status.RequireCatalogAsync(call.Aborted);
        return new
        {
            Plans = (await call.Silo.Management.GetRecoveryPlansAsync()).Select(plan => new
            {
                Group = new RaftGroupId(plan.Name, plan.Index).ToString(),
                plan.Survivor,
                plan.Description,
                plan.Confirmation,
            }),
        };
    }

    private static async Task<object?> RecoverAsync(AdminCall call)
    {
        var id = GroupRoutes.GroupOf(call);
        await call.Silo.Management.RecoverGroupAsync(id.Name, id.Index, call.Required("confirmation"));
        var message = (await call.Silo.Local.Opened.Control.ReadAsync(call.Aborted)).PlacementOf(id)
            is { IsEmptied: true }
            ? $"{id} is recovered without its data, and serves nothing yet. {Remedies.GroupEmptied($"{id}")}"
            : $"{id} is recovered, and serves requests within seconds.";
        return new { Group = id.ToString(), Message = message };
    }

    private static async Task<object?> SkipAsync(AdminCall call)
    {
        var id = GroupRoutes.GroupOf(call);
        var entry = call.Number("entry", 1, long.MaxValue);
        var command = (int)call.Number("command", 0, int.MaxValue);
        try
        {
            await call.Silo.Management.SkipCommandAsync(id.Name, id.Index, entry, command);
        }
        catch (Exception exception) when (exception is RaftUnavailableException or RaftBusyException)
        {
            // The skip is stored first, and then waits for the promises of the replicas.
            throw new PartialChangeException("The skip may be stored, and take effect later.", exception);
        }

        return new { Group = id.ToString(), Message = $"{id} skips command {command} of entry {entry}." };
    }
}

/// <summary>The checksums of a group's replicas.</summary>
/// <param name="Group">The group.</param>
/// <param name="Problem">Null only if every replica has answered, and all with the same checksum.</param>
/// <param name="Replicas">The checksums.</param>
internal sealed record Comparison(string Group, string? Problem, RaftChecksum[] Replicas)
{
    public static Comparison Of(RaftGroupId id, RaftChecksum[] checksums)
    {
        var parties = checksums
            .Where(one => one.Sha256 is not null)
            .GroupBy(one => one.Sha256, one => one.Silo)
            .ToArray();
        string? problem = null;
        if (parties.Length > 1)
        {
            problem =
                $"The replicas differ: {string.Join(" versus ", parties.Select(silos => string.Join(" and ", silos)))}.";
        }
        else if (Array.Find(checksums, one => one.Sha256 is null) is { } silent)
        {
            problem = $"The replica on {silent.Silo} gave no checksum: {silent.Error}";
        }

        return new Comparison(id.ToString(), problem, checksums);
    }
}

using Orleans.Raft.Cluster;

namespace Orleans.Raft.Admin;

/// <summary>Lists and splits groups, and moves their leaders and replicas.</summary>
internal sealed class GroupRoutes : IAdminRoutes
{
    /// <summary>The start of the routes that concern one group.</summary>
    public const string Group = "groups/{family}/{index}";

    public IEnumerable<AdminRoute> Routes =>
        [
            AdminRoute.Get("groups", ListAsync),
            AdminRoute.Get(Group, ShowAsync),
            AdminRoute.Post($"{Group}/transfer", TransferAsync),
            AdminRoute.Post($"{Group}/move", MoveAsync),
            AdminRoute.Post($"{Group}/split", SplitAsync),
            AdminRoute.Post($"{Group}/add-replica", call => PlaceAsync(call, isAdding: true)),
            AdminRoute.Post($"{Group}/remove-replica", call => PlaceAsync(call, isAdding: false)),
            AdminRoute.Post("families/{family}/add-replica", call => PlaceAsync(call, isAdding: true)),
            AdminRoute.Post("families/{family}/remove-replica", call => PlaceAsync(call, isAdding: false)),
        ];

    /// <summary>The group that a request names.</summary>
    public static RaftGroupId GroupOf(AdminCall call) =>
        call.Silo.Status.Require(new RaftGroupId(call.Required("family"), (int)call.Number("index", 0, int.MaxValue)));

    /// <summary>The group or the whole family that a request names, and how to call it.</summary>
    public static (RaftGroupId[] Groups, string Name) GroupsOf(AdminCall call) =>
        call.Optional("index") is null
            ? (call.Silo.Status.FindFamily(call.Required("family")), $"each group of {call.Required("family")}")
            : ([GroupOf(call)], GroupOf(call).ToString());

    private static async Task<object?> ListAsync(AdminCall call)
    {
        var family = call.Optional("family");
        var silo = call.Optional("silo");
        if (family is not null)
        {
            call.Silo.Status.FindFamily(family);
        }

        var asking = GroupStatistics.ReadAsync(call.Silo, call.Aborted);
        var groups = await call.Silo.Status.ReadGroupsAsync(call.Aborted);
        var figures = await asking;
        return new
        {
            Groups = groups
                .Select(group => GroupStatistics.Complete(group, figures))
                .Where(group =>
                    (family is null || group.Family == family)
                    && (silo is null || group.On(silo) is not null)
                    && (call.Optional("problems") is not "true" || group.HasProblem)
                ),
        };
    }

    private static async Task<object?> ShowAsync(AdminCall call)
    {
        var id = GroupOf(call);
        var asking = GroupStatistics.ReadAsync(call.Silo, call.Aborted);
        return GroupStatistics.Complete(await call.Silo.Status.ReadGroupAsync(id), await asking);
    }

    private static async Task<object?> TransferAsync(AdminCall call)
    {
        var id = GroupOf(call);
        await call.Silo.Management.TransferLeadershipAsync(id.Name, id.Index, call.Required("silo"));
        return await call.Silo.Status.ReadGroupAsync(id);
    }

    private static async Task<object?> MoveAsync(AdminCall call)
    {
        var admin = call.Silo;
        var id = GroupOf(call);
        var from = call.Required("from");
        var to = call.Required("to");
        await RequireSiloAsync(call, to, isTarget: true);
        admin.Jobs.RequireRoom();
        await admin.Management.ReplaceReplicaAsync(id.Name, id.Index, from, to);
        return call.StartJob("group-move", $"Move {id} from {from} to {to}", async job =>
        {
            await WaitAsync(admin, job, [id], group => group.On(to) is { IsWorking: true } && group.On(from) is null);
            job.Conclude($"{id} has moved from {from} to {to}.");
        });
    }

    private static async Task<object?> SplitAsync(AdminCall call)
    {
        var admin = call.Silo;
        var id = GroupOf(call);
        admin.Jobs.RequireRoom();
        var target = new RaftGroupId(id.Name, await admin.Management.SplitGroupAsync(id.Name, id.Index));
        return call.StartJob("group-split", $"Split {id} into {id} and {target}", async job =>
        {
            await job.WaitAsync(() => Task.FromResult((IsDone() ? 0 : 1, $"Moving half of the rows to {target}.")));
            job.Conclude($"{id} is split, and {target} serves half of its slots.");
        });

        bool IsDone() =>
            admin.Local.Groups.Find(id.Name) is { } family
            && target.Index < family.Count
            && family.OriginOf(target.Index)!.IsDone;
    }

    private static async Task<object?> PlaceAsync(AdminCall call, bool isAdding)
    {
        var admin = call.Silo;
        var (ids, name) = GroupsOf(call);
        var silo = call.Required("silo");
        await RequireSiloAsync(call, silo, isTarget: isAdding);
        admin.Jobs.RequireRoom();

        // Groups that are as requested already are skipped, so that the request can be repeated.
        var due = (await admin.Status.ReadGroupsAsync(call.Aborted))
            .Where(group => ids.Contains(new RaftGroupId(group.Family, group.Index)))
            .Where(group => group.On(silo) is { IsLeaving: false } != isAdding)
            .ToArray();
        Func<GroupView, Task> request = isAdding
            ? group => admin.Management.AddReplicaAsync(group.Family, group.Index, silo)
            : group => admin.Management.RemoveReplicaAsync(group.Family, group.Index, silo);

        // The first change is made now, so that an impossible request fails instead of its job.
        await Task.WhenAll(due.Take(1).Select(request));
        var title = isAdding ? $"Add a replica of {name} on {silo}" : $"Remove the replica of {name} from {silo}";
        return call.StartJob(isAdding ? "add-replica" : "remove-replica", title, async job =>
        {
            foreach (var group in due.Skip(1))
            {
                job.Token.ThrowIfCancellationRequested();
                job.Report(0, due.Length, $"Requesting the change of {group.Id}.");
                await request(group);
            }

            await WaitAsync(admin, job, ids, group =>
                isAdding ? group.On(silo) is { IsWorking: true } : group.On(silo) is null
            );
            job.Conclude(isAdding ? $"{silo} has a replica of {name}." : $"{silo} no longer has a replica of {name}.");
        });
    }

    // A silo that is no holder may have no persistent volume, and the autopilot may take its replicas away again.
    private static async Task RequireSiloAsync(AdminCall call, string name, bool isTarget)
    {
        if (!(await call.Silo.Status.ReadSiloAsync(name, call.Aborted)).IsHolder && isTarget)
        {
            throw new AdminException(
                409,
                $"{name} is not a holder, so it gets no replicas. First run 'orleans-raft silo add {name}'."
            );
        }
    }

    private static Task WaitAsync(AdminSilo admin, Job job, RaftGroupId[] ids, Func<GroupView, bool> isDone) =>
        job.WaitAsync(async () =>
        {
            var groups = ids is [var only]
                ? [await admin.Status.ReadGroupAsync(only)]
                : await admin.Status.ReadGroupsAsync(job.Token);
            var left = groups.Where(group => group.Family == ids[0].Name && !isDone(group)).ToArray();
            return (left.Length, $"Waiting for {MessageText.List(left.Select(group => group.Id))}.");
        });
}

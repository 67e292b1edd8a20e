using Microsoft.Extensions.DependencyInjection;
using Orleans.Raft.Cluster;
using Orleans.Raft.Storage.Backup;
using Orleans.Raft.Storage.Metadata;

namespace Orleans.Raft.Admin;

/// <summary>Deletes a family of groups that no silo registers any more.</summary>
internal sealed class DropRoutes : IAdminRoutes
{
    private const string Route = "families/{family}/drop";

    public IEnumerable<AdminRoute> Routes =>
        [AdminRoute.Get(Route, PlanAsync), new("POST", Route, AdminRights.Change | AdminRights.States, DropAsync)];

    private static async Task<object?> PlanAsync(AdminCall call)
    {
        var name = call.Required("family");
        call.Silo.Status.FindFamily(name);
        await call.Silo.Status.RequireCatalogAsync(call.Aborted);
        await RequireNoMoveAsync(call, name);
        var plan = await call.Silo.Local.Opened.Drops.PlanAsync(name, call.Aborted);
        var places = call.Silo.Services.GetService<BackupService>() is { } service
            ? await service.Peers.ListAsync()
            : [];
        var cluster = call.Silo.Local.Opened.Catalog.Current?.Cluster;
        var last = places
            .SelectMany(place => place.Backups)
            .Where(one => one.Problem is null && one.Cluster == cluster)
            .Where(one => one.Parts.Any(part => part.Name == name && !part.IsElsewhere))
            .MaxBy(one => one.Time);
        return new
        {
            Family = name,
            Groups = plan.Family.Count,
            plan.Bytes,
            plan.Silos,
            LastBackup = last is null ? null : new { last.Name, last.Time },
            plan.Confirmation,
            Description = $"This deletes all data of {name} for good: {MessageText.Count(plan.Family.Count, "group")} on "
                + $"{MessageText.List(plan.Silos)}. "
                + (
                    last is null
                        ? "None of the backups that the silos can list has it."
                        : $"The last backup that has it is {last.Name}. If the schedule has taken that, it no longer keeps it."
                ),
        };
    }

    // The other storage may still lack acknowledged writes.
    private static async Task RequireNoMoveAsync(AdminCall call, string name)
    {
        if (
            ClusterMetadataStore.Of(call.Silo.Services) is { } metadataStore
            && (await metadataStore.ReadAsync(call.Aborted)).MoveOf(name)
                is { Phase: RaftMovePhase.Moving or RaftMovePhase.Returning }
        )
        {
            throw new AdminException(409, $"{name} is moving. Declare the move again, and finish it or go back first.");
        }
    }

    private static async Task<object?> DropAsync(AdminCall call)
    {
        var name = call.Required("family");
        var drops = call.Silo.Local.Opened.Drops;
        call.Silo.Status.FindFamily(name);
        call.Silo.Jobs.RequireRoom();
        await RequireNoMoveAsync(call, name);
        var plan = await drops.DropAsync(name, call.Required("confirmation"), call.Aborted);
        return call.StartJob("group-drop", $"Drop {name}", async job =>
        {
            job.Aftermath = $"{name} is dropped all the same, and each silo deletes its data as soon as it runs.";
            await job.WaitAsync(async () =>
            {
                var left = await drops.FindUnerasedAsync(plan);
                return (left.Length, $"Waiting until the data is deleted on {MessageText.List(left)}.");
            });
            job.Conclude($"{name} is dropped, and its data is deleted on {MessageText.List(plan.Silos)}.");
        });
    }
}

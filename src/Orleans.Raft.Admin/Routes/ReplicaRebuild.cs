using Orleans.Raft.Cluster;

namespace Orleans.Raft.Admin;

/// <summary>
/// Replaces a replica with a fresh copy on the same silo. A store has one replica of a group at most, so the old one leaves
/// first. If the job ends in between, the group stays pinned without that copy, and the same request completes it.
/// </summary>
/// <param name="admin">The silo that runs the job.</param>
/// <param name="id">The group.</param>
/// <param name="silo">The silo of the replica.</param>
/// <param name="source">The silo whose replica is to be copied; null for that of any leader.</param>
internal sealed class ReplicaRebuild(AdminSilo admin, RaftGroupId id, string silo, string? source)
{
    public static async Task<object?> StartAsync(AdminCall call)
    {
        var admin = call.Silo;
        var id = GroupRoutes.GroupOf(call);
        var silo = await admin.Status.ReadSiloAsync(call.Required("silo"), call.Aborted);
        await admin.Status.RequireCatalogAsync(call.Aborted);
        var group = await admin.Status.ReadGroupAsync(id);
        var source = call.Optional("from");
        if (FindObstacle(group, silo, source) is { } obstacle)
        {
            throw new AdminException(409, $"{obstacle} Nothing was changed.");
        }

        admin.Jobs.RequireRoom();
        var rebuild = new ReplicaRebuild(admin, id, silo.Name, source);
        return call.StartJob("group-rebuild", $"Rebuild the replica of {id} on {silo.Name}", job =>
            rebuild.RunAsync(group, job)
        );
    }

    /// <summary>Why the replica on a silo must not be rebuilt now; null if it may.</summary>
    public static string? FindObstacle(GroupView group, SiloView silo, string? source)
    {
        var others = group.Replicas.Where(one => one.Silo != silo.Name).ToArray();
        var unfit = others
            .Where(one => !one.IsWorking || one.IsLeaving || group.Audit?.Damaged.Contains(one.Silo) is true)
            .ToArray();
        if (group.On(silo.Name) is null && !group.IsPinned)
        {
            return $"{group.Id} has no replica on {silo.Name}.";
        }

        if (silo is not { State: SiloState.Live, IsHolder: true })
        {
            return $"{silo.Name} is not a live holder, so it would get no new replica.";
        }

        if (others.Length == 0)
        {
            return $"{silo.Name} has the only replica of {group.Id}.";
        }

        if (others.Length - unfit.Length <= others.Length / 2)
        {
            return $"Without this replica, {group.Id} has no intact majority: it also lacks the one on {unfit[0].Silo}.";
        }

        if (source is null && group.Audit?.Result is RaftAuditResult.Disputed)
        {
            return $"The replicas of {group.Id} differ. Name the silo whose replica is right with --from.";
        }

        if (source is not null && !others.Except(unfit).Any(one => one.Silo == source))
        {
            return $"{source} has no other working replica of {group.Id}.";
        }

        return null;
    }

    private async Task RunAsync(GroupView before, Job job)
    {
        if (before.On(silo) is { IsLeaving: false })
        {
            await LeadFromSourceAsync();
            await admin.Management.RemoveReplicaAsync(id.Name, id.Index, silo);
        }

        await WaitAsync(job, replica => replica is null, $"Deleting the replica on {silo}.");
        await LeadFromSourceAsync();
        await admin.Management.AddReplicaAsync(id.Name, id.Index, silo);
        await WaitAsync(job, replica => replica is { IsWorking: true }, $"Copying {id} to {silo}.");
        if (!before.IsPinned || before.On(silo) is not { IsLeaving: false })
        {
            await admin.Local.Opened.Requests.UnpinAsync(id, job.Token);
        }

        // A new replica is a copy of the leader, which an election may have changed meanwhile.
        var checksums = source is null ? [] : await admin.Management.GetChecksumsAsync(id.Name, id.Index);
        if (
            Comparison.Of(id, [.. checksums.Where(one => one.Silo == silo || one.Silo == source)]).Problem is
            { } problem
        )
        {
            throw new AdminException(
                409,
                $"The new replica on {silo} may not be a copy of that on {source}. Rebuild it again. {problem}"
            );
        }

        job.Conclude($"{silo} has a new replica of {id}.");
    }

    private Task LeadFromSourceAsync() =>
        source is null ? Task.CompletedTask : admin.Management.TransferLeadershipAsync(id.Name, id.Index, source);

    private Task WaitAsync(Job job, Func<ReplicaView?, bool> isDone, string activity) =>
        job.WaitAsync(async () => (isDone((await admin.Status.ReadGroupAsync(id)).On(silo)) ? 0 : 1, activity));
}

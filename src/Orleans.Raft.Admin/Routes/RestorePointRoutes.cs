using Orleans.Raft.Cluster;
using Orleans.Raft.Storage.Backup;

namespace Orleans.Raft.Admin;

/// <summary>
/// Finds the full backup or increment for a time. The routes of backups take only names, so a caller works on exactly the
/// restore point that it was shown, however many are taken meanwhile.
/// </summary>
internal sealed class RestorePointRoutes : IAdminRoutes
{
    public IEnumerable<AdminRoute> Routes => [AdminRoute.Get("backups/mark", FindAsync)];

    private static async Task<object?> FindAsync(AdminCall call)
    {
        var service = BackupRoutes.ServiceOf(call);
        DateTimeOffset? at = (call.Optional("at"), call.Optional("name")) switch
        {
            ({ } text, null) => RestorePointTime.Parse(text, call.Silo.Time.GetUtcNow()),
            (null, not null) => null,
            _ => throw new AdminException(400, "Give either the argument 'at' or the argument 'name'."),
        };
        try
        {
            var choice = at is null ? new(await ReadAsync(service, call)) : await FindAtAsync(service, at.Value, call);
            var restorePoint = choice.RestorePoint!;
            return new
            {
                At = at,
                Mark = restorePoint,
                Cluster = choice.Descendant?.Cluster ?? restorePoint.Cluster,
                Skipped = choice.Skipped?.Problem,
                Damaged = FindDamage(restorePoint, service.Silo.MetadataStore.Known),
                Message = at is null ? null : RestorePointTexts.Chosen(choice, at.Value),
            };
        }
        catch (Exception exception)
            when (exception is IOException or InvalidDataException or UnauthorizedAccessException)
        {
            throw new AdminException(409, exception.Message);
        }
    }

    private static async Task<RaftBackup> ReadAsync(BackupService service, AdminCall call)
    {
        var name = call.Required("name");
        var sink = await service.Peers.FindAsync(name, BackupRoutes.IdOf(call), call.Aborted);
        return await sink.GetCompleteAsync(name, call.Aborted);
    }

    private static async Task<RestorePointChoice> FindAtAsync(BackupService service, DateTimeOffset at, AdminCall call)
    {
        var query = new RaftBackupQuery
        {
            Time = at,
            Cluster = call.Optional("cluster"),
            AcceptOlder = BackupRoutes.IsSet(call, "acceptOlder"),
        };
        if (
            await service.Peers.FindAtAsync(query, BackupRoutes.IsSet(call, "forRestore"), call.Aborted) is
            { RestorePoint: not null } choice
        )
        {
            return choice;
        }

        var places = await service.Peers.ListAsync();
        var failures = places.Where(place => place.Failure is not null).Select(place => place.Silo).ToArray();
        throw new AdminException(
            404,
            RestorePointTexts.NoneUpTo(at, places.SelectMany(place => place.Backups), "on the running silos")
                + (failures.Length > 0 ? $" The backups of {MessageText.List(failures)} could not be listed." : "")
                + (places.Length == 0 ? " They have no place for backups. Give them one, or give the tool --from." : "")
        );
    }

    // The first link of the restore point's chain that is known to be damaged.
    private static string? FindDamage(RaftBackup restorePoint, BackupMetadata metadata) =>
        metadata.FaultOf(restorePoint.Increment?.Base ?? restorePoint.Name) is { } fault
        && fault.Number <= (restorePoint.Increment?.Number ?? 0)
            ? fault.Name
            : null;
}

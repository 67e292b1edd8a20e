using Microsoft.Extensions.DependencyInjection;
using Orleans.Raft.Cluster;
using Orleans.Raft.Storage.Backup;

namespace Orleans.Raft.Admin;

/// <summary>The <see cref="Checklist"/>, and the silos that could not be asked for it.</summary>
internal sealed class ChecklistRoutes : IAdminRoutes
{
    public IEnumerable<AdminRoute> Routes => [AdminRoute.Get("checklist", ReadAsync)];

    private static async Task<object?> ReadAsync(AdminCall call)
    {
        var status = await call.Silo.Status.ReadStatusAsync(call.Aborted);
        if (status.IsStarting || status.Families is [])
        {
            throw new AdminException(503, $"Nothing was checked. {status.Summary}");
        }

        var (setups, silent) = await call.Silo.PollAsync<SiloSetup>(AdminRequestKind.Setup);
        var metadata = call.Silo.Services.GetService<BackupService>()?.Silo.MetadataStore.Known ?? BackupMetadata.None;
        var hasVerifiedBackup = metadata.CheckOrNone.Kept.Any(kept =>
            kept is { Verified: not null, Refusal: null, Retired: not ChainDeletion.All }
            && !metadata.IsUnusable(kept.Name)
        );
        return new
        {
            Items = new Checklist(status, setups, hasVerifiedBackup).Judge(),
            Unchecked = status
                .Silos.Where(silo => !setups.ContainsKey(silo.Name))
                .Select(silo => new { Silo = silo.Name, Reason = WhyUnchecked(silo.Name, silo.State, silo.Version) }),
        };

        string WhyUnchecked(string silo, SiloState state, string? version)
        {
            if (state is not SiloState.Live || silent.Contains(silo))
            {
                return "It does not answer.";
            }

            return version is null
                ? "It calls neither AddRaftAdmin nor MapRaftAdmin."
                : $"Its release, {version}, has no checklist.";
        }
    }
}

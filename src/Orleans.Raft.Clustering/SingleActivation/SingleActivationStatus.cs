using Microsoft.Extensions.DependencyInjection;
using Orleans.Raft.Storage.Clustering;

namespace Orleans.Raft.Storage.SingleActivation;

/// <summary>Tells an operator what keeps a cluster with Raft clustering from having one activation of each grain.</summary>
internal static class SingleActivationStatus
{
    private const string NotGuaranteed = "A grain can have two activations";

    /// <summary>Null if nothing does, and with another clustering provider.</summary>
    public static string? FindObstacle(IServiceProvider services)
    {
        if (!LeaseRegistration.UsesLeasedTable(services))
        {
            return null;
        }

        var rows = services.GetRequiredService<ClusteringNode>().LastRead?.Rows.Values ?? [];
        string[] unleased =
        [
            .. from row in rows
            where !row.HasEnded && !new LeaseRecord(row.FaultZone).HasLease
            orderby row.SiloName
            select row.SiloName,
        ];
        if (unleased is not [])
        {
            return $"{NotGuaranteed} until these silos have restarted with this release: {string.Join(", ", unleased)}.";
        }

        if (!DefaultDirectory.IsDistributed(services))
        {
            return $"{NotGuaranteed} unless the application's own grain directory prevents that.";
        }

        return OrleansInternals.FindDifferences(services).Any()
            ? $"{NotGuaranteed}, because this version of Orleans has other internals. Upgrade Orleans.Raft."
            : null;
    }
}

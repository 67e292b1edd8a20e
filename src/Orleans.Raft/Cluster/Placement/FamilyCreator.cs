using Microsoft.Extensions.Logging;
using Orleans.Raft.Core;
using Orleans.Raft.Replication;
using Orleans.Raft.Wire;

namespace Orleans.Raft.Cluster;

/// <summary>
/// Proposes the creation of families that this silo has registered and the cluster does not have yet.
/// </summary>
/// <param name="settings">The silo.</param>
/// <param name="control">Reads and changes the catalog.</param>
/// <param name="roster">Knows which silos are holders, which are gone, and what they have registered.</param>
/// <param name="progress">Receives what the silo waits for.</param>
internal sealed partial class FamilyCreator(
    RaftSiloSettings settings,
    ControlGroup control,
    SiloRoster roster,
    SiloJoinProgress progress
)
{
    private readonly Dictionary<string, StartLogPolicy> _lines = new(StringComparer.Ordinal);

    /// <summary>Proposes the families that the catalog lacks.</summary>
    public async Task RunAsync(Catalog known, CancellationToken stopping)
    {
        foreach (var family in settings.Families.Values.Where(family => !Has(known, family)))
        {
            // Reads the catalog anew: after a start the local one may be very old.
            if (await control.TryReadAsync(stopping) is not { } catalog)
            {
                return;
            }

            if (!Has(catalog, family) && await TryCreateAsync(catalog, family, stopping) is { } reason)
            {
                Wait(family.Name, reason);
            }
        }
    }

    private static bool Has(Catalog catalog, FamilySettings family) =>
        catalog.Families.Any(created => created.Name == family.Name);

    // Returns why the family has to wait, or null if it was proposed.
    private async Task<string?> TryCreateAsync(Catalog catalog, FamilySettings family, CancellationToken stopping)
    {
        // Spares take part in the first start without being founders. They get their share now, which saves moves later.
        if (
            catalog.Families.IsEmpty
            && await roster.FindNewcomerAsync(catalog, silo => Holders.IsNamedVoter(settings, silo)) is { } spare
        )
        {
            return $"{spare} has not registered yet";
        }

        var answers = await roster.AskAsync(catalog.Silos.Where(static silo => !silo.IsRetired));
        var (planned, reason) = ClusterPlanner.PlanFamily(
            roster.WithHolderSettings(catalog, answers),
            family,
            roster.FindAbsent(catalog),
            silo => answers.GetValueOrDefault(silo)?.Bootstrap.Families.Contains(family.Name) is true
        );
        if (planned is null)
        {
            return reason;
        }

        await control.TryProposeAsync(new CatalogChange(catalog.Version, [new CatalogStep.Create(planned)]), stopping);
        return null;
    }

    private void Wait(string family, string reason)
    {
        progress.WaitsFor = $"the groups {family} are not made yet: {reason}";
        var lines = _lines.TryGetValue(family, out var found) ? found : _lines[family] = new StartLogPolicy();
        if (lines.HasNews(reason, isLasting: false, settings.Clock.Now, out var isWarning))
        {
            LogWaits(
                settings.Logger,
                isWarning ? LogLevel.Warning : LogLevel.Information,
                settings.Silo,
                family,
                reason
            );
        }
    }

    [LoggerMessage(
        EventId = (int)RaftEvent.FamilyWaits,
        Message = "Raft on {Silo}: the groups {Family} can't be created yet: {Reason}."
    )]
    private static partial void LogWaits(ILogger logger, LogLevel level, string silo, string family, string reason);
}

using Microsoft.Extensions.Logging;
using Orleans.Raft.Replication;
using Orleans.Raft.Wire;

namespace Orleans.Raft.Cluster;

/// <summary>Operators' requests to recover groups of a running cluster (<see cref="RecoveryPlanner"/>).</summary>
/// <param name="settings">This silo.</param>
/// <param name="control">Reads and changes the catalog.</param>
/// <param name="roster">Knows which silos are holders.</param>
/// <param name="members">Knows which silos are gone.</param>
/// <param name="peers">Fetches the replicas' state.</param>
internal sealed partial class GroupRecoveries(
    RaftSiloSettings settings,
    ControlGroup control,
    SiloRoster roster,
    IClusterMembers members,
    PeerClient peers
)
{
    /// <summary>The plans for all groups without a majority.</summary>
    public async Task<IReadOnlyList<RecoveryPlan>> PlanAsync(CancellationToken cancellationToken)
    {
        var (catalog, reports) = await ObserveAsync(await control.ReadAsync(cancellationToken), null);
        return
        [
            .. CatalogGroups
                .Placements(catalog)
                .Where(static placement => placement.Group != CatalogGroups.MetaId)
                .Select(placement => RecoveryPlanner.Plan(catalog, placement, reports, members.IsGone))
                .OfType<RecoveryPlan>()
                .Where(static plan => !plan.IsUnregistered),
        ];
    }

    /// <summary>
    /// Plans one group again, and stores its recovery if the plan is the one that was confirmed. Or lets an
    /// emptied group serve, if the confirmation gives its data up.
    /// </summary>
    public async Task RecoverAsync(RaftGroupId group, string confirmation, CancellationToken cancellationToken)
    {
        // A lost silo that returns registers, which changes the catalog's version and so outdates the plan.
        var description = await control.ChangeAsync(
            ConfirmAsync,
            Deadline.After(settings.RequestTimeout, settings.Time),
            $"{group}: other requests have kept changing the catalog. Ask again.",
            cancellationToken
        );
        LogRequested(settings.Logger, settings.Silo, description);

        async ValueTask<CatalogPlan<string>> ConfirmAsync(Catalog decided)
        {
            if (confirmation == EmptiedGroups.ConfirmationOf(group))
            {
                return decided.PlacementOf(group) is { IsEmptied: true }
                    ? new(
                        $"{group} serves again, without the data that it has lost.",
                        [new CatalogStep.SetEmptied(group, false)]
                    )
                    : throw Refused($"{group} does not wait for a restore.");
            }

            var (catalog, reports) = await ObserveAsync(decided, group);
            var placement = catalog.PlacementOf(group) ?? throw Refused($"There is no group {group}.");
            var plan = (
                group == CatalogGroups.MetaId ? null : RecoveryPlanner.Plan(catalog, placement, reports, members.IsGone)
            ) ?? throw Refused($"{group} has a majority, and needs no recovery.");
            if (plan.Confirmation is null || plan.Confirmation != confirmation)
            {
                throw Refused(
                    plan.Description
                        + (plan.Confirmation is null ? "" : $" To confirm that, pass \"{plan.Confirmation}\".")
                );
            }

            return new(plan.Description, plan.Steps);
        }
    }

    private Exception Refused(string reason) => settings.Errors.Refused($"{reason} Nothing was changed.");

    private async Task<(Catalog, Dictionary<string, SiloReport>)> ObserveAsync(Catalog decided, RaftGroupId? group)
    {
        var catalog = await roster.WithHolderSettingsAsync(decided);
        var silos = CatalogGroups.Occupied(catalog).Union(Holders.Of(catalog));
        var reports = await peers.ReportAsync(
            silos.Where(silo => silo == settings.Silo || !members.IsGone(silo)),
            group
        );
        return (
            catalog,
            reports
                .DistinctBy(static report => report.Silo)
                .ToDictionary(static report => report.Silo, StringComparer.Ordinal)
        );
    }

    [LoggerMessage(
        EventId = (int)RaftEvent.GroupRecovered,
        Level = LogLevel.Warning,
        Message = "Raft on {Silo}: an operator has confirmed a recovery. {Plan}"
    )]
    private static partial void LogRequested(ILogger logger, string silo, string plan);
}

using Orleans.Raft.Wire;

namespace Orleans.Raft.Cluster;

/// <summary>What a drop deletes.</summary>
/// <param name="Family">The family.</param>
/// <param name="Silos">The silos that have its data.</param>
/// <param name="Bytes">The size of all copies, roughly.</param>
internal sealed record DropPlan(CatalogFamily Family, string[] Silos, long Bytes)
{
    /// <summary>Names this family, and no later one of its name.</summary>
    public string Confirmation => FormattableString.Invariant($"drop {Family.Name} {Family.Incarnation}");
}

/// <summary>
/// Deletes a family of groups that no silo registers any more (docs/safety/history.md#drops).
/// <para>
/// None of its replicas runs, so there is no group to ask. One change of the catalog removes the family and leaves a
/// record, and each silo deletes its logs and rows when it sees that record (<see cref="ReplicaKeeper"/>). Before the change,
/// every silo with data confirms that it does not register the family, and has written that down. Should it start with
/// the registration later, it leaves the family alone until it has a current catalog.
/// </para>
/// </summary>
/// <param name="settings">This silo.</param>
/// <param name="control">Changes the catalog.</param>
/// <param name="members">Knows which silos run.</param>
/// <param name="peers">Asks them.</param>
internal sealed class FamilyDrops(
    RaftSiloSettings settings,
    ControlGroup control,
    IClusterMembers members,
    PeerClient peers
)
{
    // A silo that has just started writes its record when it first follows the catalog.
    private static readonly TimeSpan RecordLimit = TimeSpan.FromSeconds(10);

    /// <summary>Changes nothing. Throws if the family can't be dropped.</summary>
    public async Task<DropPlan> PlanAsync(string name, CancellationToken cancellationToken) =>
        await PlanAsync(await control.ReadAsync(cancellationToken), name, cancellationToken);

    /// <summary>Completes when the drop is decided. The silos delete their data afterwards.</summary>
    public Task<DropPlan> DropAsync(string name, string confirmation, CancellationToken cancellationToken) =>
        control.ChangeAsync<DropPlan>(
            async catalog =>
            {
                var plan = await PlanAsync(catalog, name, cancellationToken);
                return plan.Confirmation == confirmation
                    ? new(plan, [new CatalogStep.Drop(CatalogDrops.Of(catalog, plan.Family))])
                    : throw Refused($"The confirmation is not that for the groups {name} as they are now");
            },
            Deadline.After(settings.RequestTimeout, settings.Time),
            "The catalog keeps changing. Try again when no silo restarts.",
            cancellationToken
        );

    /// <summary>The silos that have not confirmed that they have deleted their data.</summary>
    public async Task<string[]> FindUnerasedAsync(DropPlan plan)
    {
        var answers = await AskAsync(plan.Silos, plan.Family.Name);
        return [.. plan.Silos.Where(silo => !(answers.GetValueOrDefault(silo)?.Erased >= plan.Family.Incarnation))];
    }

    private async Task<DropPlan> PlanAsync(Catalog catalog, string name, CancellationToken cancellationToken)
    {
        var family = catalog.FamilyOf(name)
            ?? throw Refused(
                $"There are no groups {name}. The cluster has {MessageText.List(catalog.Families.Select(static one => one.Name))}"
            );
        var running = (members.Others ?? []).Where(silo => !members.IsGone(silo)).Append(settings.Silo);
        var holders = CatalogDrops.HoldersOf(catalog, family);
        var deadline = Deadline.After(RecordLimit, settings.Time);
        var answers = await AskAsync(running.Distinct(), name);
        while (
            holders.Any(silo => answers.GetValueOrDefault(silo) is { IsRegistered: false, IsRecorded: false })
            && await deadline.TryPauseAsync(RecordLimit / 50, cancellationToken)
        )
        {
            answers = await AskAsync(running.Distinct(), name);
        }

        return CatalogDrops.WhyNot(catalog, family, answers) is { } reason
            ? throw Refused(reason)
            : new(family, holders, answers.Values.Sum(static one => one!.Bytes));
    }

    private async Task<Dictionary<string, FamilyAnswer?>> AskAsync(IEnumerable<string> silos, string name)
    {
        var answers = await Task.WhenAll(
            silos.Select(async silo =>
                (Silo: silo, Answer: await peers.AskAsync(silo, new PeerRequest { Family = name }))
            )
        );
        return answers
            .Where(static one => one.Answer is not null)
            .ToDictionary(
                static one => one.Silo,
                static FamilyAnswer? (one) => one.Answer!.Family,
                StringComparer.Ordinal
            );
    }

    private Exception Refused(string reason) => settings.Errors.Refused($"{reason}. Nothing was changed.");
}

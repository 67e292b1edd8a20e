using System.Collections.Immutable;
using Orleans.Raft.Replication;
using Orleans.Raft.Wire;

namespace Orleans.Raft.Cluster;

/// <summary>What a request makes of one version of the catalog.</summary>
/// <param name="Result">What the request's caller gets.</param>
/// <param name="Steps">The change; null if nothing is to be proposed.</param>
internal readonly record struct CatalogPlan<T>(T Result, ImmutableArray<CatalogStep>? Steps = null);

/// <summary>
/// The group that holds the catalog, as the rest of the silo uses it. All of its commands may be repeated, so a command
/// without an answer is simply proposed again later.
/// </summary>
/// <param name="settings">The silo.</param>
/// <param name="groups">The silo's groups.</param>
/// <param name="finder">Waits for the group.</param>
/// <param name="progress">Receives the reason when the group does not answer.</param>
internal sealed class ControlGroup(
    RaftSiloSettings settings,
    GroupRegistry groups,
    GroupFinder finder,
    SiloJoinProgress progress
)
{
    /// <summary>True while this silo knows a leader of the group.</summary>
    public bool HasLeader => groups.TryFind(CatalogGroups.MetaId, out var group) && !group.Client.Leader.IsNone;

    /// <summary>True while this silo's replica leads the group.</summary>
    public bool IsLeader => groups.ReplicaOf(CatalogGroups.MetaId) is { IsLeader: true };

    /// <summary>Proposes a command. <c>IsDecided</c> is false if no majority has answered in time.</summary>
    public Task<(bool IsDecided, string? Refusal)> TryProposeAsync(MetaCommand command, CancellationToken stopping) =>
        TryProposeAsync(MetaCodec.Encode(command), stopping);

    /// <inheritdoc cref="TryProposeAsync(MetaCommand, CancellationToken)"/>
    public Task<(bool IsDecided, string? Refusal)> TryProposeAsync(CatalogChange change, CancellationToken stopping) =>
        TryProposeAsync(MetaCodec.Encode(change), stopping);

    /// <summary>The catalog as decided by now; null where no majority has answered in time.</summary>
    public async Task<Catalog?> TryReadAsync(CancellationToken stopping) =>
        await TryAsync(client => client.ReadAsync(default, stopping), stopping) is { } answer
        && MetaCodec.ReadCatalog(answer) is { FeatureLevel: <= FeatureLevels.Known } catalog
            ? catalog
            : null;

    /// <summary>Proposes what an operator asks for. Completes when it is decided, not when it is carried out.</summary>
    public async Task ProposeAsync(MetaCommand command, CancellationToken cancellationToken) =>
        ThrowIfRefused(await DecideAsync(MetaCodec.Encode(command), cancellationToken));

    /// <summary>The same for a change. False if it is outdated, and has to be planned again.</summary>
    public async Task<bool> ProposeAsync(CatalogChange change, CancellationToken cancellationToken)
    {
        var refusal = await DecideAsync(MetaCodec.Encode(change), cancellationToken);
        if (refusal is WireTexts.CatalogOutdated)
        {
            return false;
        }

        ThrowIfRefused(refusal);
        return true;
    }

    /// <summary>
    /// Reads the catalog, plans a change from it, and stores the change unless the catalog has another version by then.
    /// So of two requests that were planned from one catalog, the second is outdated (docs/safety/commands.md#catalog-changes).
    /// </summary>
    public async Task<(T Result, bool IsOutdated)> TryChangeAsync<T>(
        Func<Catalog, ValueTask<CatalogPlan<T>>> plan,
        CancellationToken cancellationToken
    )
    {
        var catalog = await ReadAsync(cancellationToken);
        var (result, steps) = await plan(catalog);
        var change = steps is null ? null : new CatalogChange(catalog.Version, steps.Value);
        return (result, change is not null && !await ProposeAsync(change, cancellationToken));
    }

    /// <summary>Repeats <see cref="TryChangeAsync"/> while its plan is outdated.</summary>
    /// <param name="plan">Called for each attempt. It throws to refuse the request.</param>
    /// <param name="deadline">After it, no attempt is repeated.</param>
    /// <param name="whyBusy">The message of the error if all attempts were outdated.</param>
    /// <param name="cancellationToken">Ends the wait.</param>
    public async Task<T> ChangeAsync<T>(
        Func<Catalog, ValueTask<CatalogPlan<T>>> plan,
        Deadline deadline,
        string whyBusy,
        CancellationToken cancellationToken
    )
    {
        do
        {
            if (await TryChangeAsync(plan, cancellationToken) is (var result, IsOutdated: false))
            {
                return result;
            }
        } while (!deadline.HasPassed);

        throw settings.Errors.Busy($"{whyBusy} Nothing was changed.");
    }

    /// <summary>The catalog as decided by now. Waits while it is below the floor, as it is briefly in a new cluster.</summary>
    public async Task<Catalog> ReadAsync(CancellationToken cancellationToken)
    {
        var group = await finder.FindAsync(CatalogGroups.MetaId, cancellationToken);
        var deadline = Deadline.After(settings.RequestTimeout, settings.Time);
        do
        {
            var catalog = MetaCodec.ReadCatalog(await group.Client.ReadAsync(default, cancellationToken));
            ThrowIfRefused(FeatureLevels.WhyTooNew(catalog.FeatureLevel));
            if (catalog.FeatureLevel >= settings.FloorLevel)
            {
                return catalog;
            }
        } while (await deadline.TryPauseAsync(settings.TickInterval, cancellationToken));

        throw settings.Errors.Unavailable(
            $"The cluster is not ready: {progress.OlderSilos ?? "not all its silos have started"}. Nothing was changed."
        );
    }

    private void ThrowIfRefused(string? refusal)
    {
        if (refusal is not null)
        {
            throw settings.Errors.Refused(refusal + ". Nothing was changed.");
        }
    }

    private async Task<string?> DecideAsync(byte[] command, CancellationToken cancellationToken)
    {
        var group = await finder.FindAsync(CatalogGroups.MetaId, cancellationToken);
        return MetaMachine.RefusalOf(await group.Client.ProposeAsync(command, cancellationToken));
    }

    private async Task<(bool IsDecided, string? Refusal)> TryProposeAsync(byte[] command, CancellationToken stopping) =>
        await TryAsync(client => client.ProposeAsync(command, stopping), stopping) is { } answer
            ? (true, MetaMachine.RefusalOf(answer))
            : (false, null);

    private async Task<ReadOnlyMemory<byte>?> TryAsync(
        Func<GroupClient, Task<ReadOnlyMemory<byte>>> call,
        CancellationToken stopping
    )
    {
        if (!groups.TryFind(CatalogGroups.MetaId, out var group))
        {
            return null;
        }

        try
        {
            return await call(group.Client);
        }
        catch (Exception exception) when (!stopping.IsCancellationRequested)
        {
            progress.WaitsFor = exception.Message;
            return null;
        }
    }
}

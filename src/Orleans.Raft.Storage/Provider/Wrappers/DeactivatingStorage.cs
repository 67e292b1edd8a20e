using System.Runtime.CompilerServices;
using Orleans.Raft.Storage.Outbox;
using Orleans.Raft.Storage.States;
using Orleans.Storage;

namespace Orleans.Raft.Storage.Provider;

/// <summary>
/// The grain storage of a provider with <c>DeactivateOnFailedWrite</c> (docs/safety/states.md#failed-changes).
/// </summary>
/// <remarks>
/// A grain changes its state in memory, and then writes it. If the write fails, Orleans leaves the change there, and a
/// caller's retry makes it a second time. So this ends the activation, which also discards the grain's fields. Until it
/// has ended, the change could still be stored by an interleaving call, by <c>OnDeactivateAsync</c>, or after a migration,
/// which Orleans also makes at a silo's stop. So further writes are refused, and a migration takes no state along
/// (<see cref="MigrationVeto"/>).
/// </remarks>
internal sealed class DeactivatingStorage(IGrainStorage inner, IGrainContextAccessor contexts)
    : IGrainStorage,
        IHasSeams
{
    private const string Option = nameof(Configuration.RaftGrainStorageOptions.DeactivateOnFailedWrite);

    // States with a change that was reported as not applied, and the message of that report.
    private readonly ConditionalWeakTable<object, string> _refused = [];

    /// <inheritdoc/>
    public ProviderSeams? Seams => (inner as IHasSeams)?.Seams;

    /// <inheritdoc/>
    public Task ReadStateAsync<T>(string stateName, GrainId grainId, IGrainState<T> grainState) =>
        ReadStateAsync(stateName, grainId, grainState, CancellationToken.None);

    /// <inheritdoc/>
    public async Task ReadStateAsync<T>(
        string stateName,
        GrainId grainId,
        IGrainState<T> grainState,
        CancellationToken cancellationToken
    )
    {
        await inner.ReadStateAsync(stateName, grainId, grainState, cancellationToken);
        _refused.Remove(grainState);
    }

    /// <inheritdoc/>
    public Task WriteStateAsync<T>(string stateName, GrainId grainId, IGrainState<T> grainState) =>
        WriteStateAsync(stateName, grainId, grainState, CancellationToken.None);

    /// <inheritdoc/>
    public Task WriteStateAsync<T>(
        string stateName,
        GrainId grainId,
        IGrainState<T> grainState,
        CancellationToken cancellationToken
    ) =>
        StoreAsync(stateName, grainId, grainState, () =>
            inner.WriteStateAsync(stateName, grainId, grainState, cancellationToken)
        );

    /// <inheritdoc/>
    public Task ClearStateAsync<T>(string stateName, GrainId grainId, IGrainState<T> grainState) =>
        ClearStateAsync(stateName, grainId, grainState, CancellationToken.None);

    /// <inheritdoc/>
    public Task ClearStateAsync<T>(
        string stateName,
        GrainId grainId,
        IGrainState<T> grainState,
        CancellationToken cancellationToken
    ) =>
        StoreAsync(stateName, grainId, grainState, () =>
            inner.ClearStateAsync(stateName, grainId, grainState, cancellationToken)
        );

    private static void End(IGrainContext context, Exception failure)
    {
        MigrationVeto.Raise(context);
        context.Deactivate(
            new(DeactivationReasonCode.ApplicationError, $"A write has failed: {failure.Message}"),
            CancellationToken.None
        );
    }

    private async Task StoreAsync<T>(string stateName, GrainId grainId, IGrainState<T> grainState, Func<Task> store)
    {
        if (_refused.TryGetValue(grainState, out var reason))
        {
            throw new InconsistentStateException(
                $"State '{stateName}' of grain {grainId} has a change whose write has failed, so {Option} refuses "
                    + $"this write. Repeat the grain's call. The failure was: {reason}"
            );
        }

        var context = contexts.GrainContext;
        try
        {
            await store();
        }
        catch (Exception failure) when (context?.GrainId == grainId && !RecoversItself<T>(stateName, grainId))
        {
            // A change with an unknown outcome may be stored, so a later write may have it too.
            if (failure is not (OutcomeUnknownException or OperationCanceledException))
            {
                _refused.AddOrUpdate(grainState, failure.Message);
            }

            End(context, failure);
            throw;
        }
    }

    private bool RecoversItself<T>(string stateName, GrainId grainId) =>
        DeclaredStates.KindOfStored(typeof(T)) is not StateKind.Persistent
        || OutboxAttachments.OutboxOf(inner)?.Find(grainId, stateName) is { IsStale: true };
}

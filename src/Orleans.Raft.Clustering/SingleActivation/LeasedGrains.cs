using System.Collections.Concurrent;
using System.Diagnostics.CodeAnalysis;
using Orleans.GrainDirectory;
using Orleans.Metadata;
using Orleans.Raft.Hosting;
using Orleans.Runtime;

namespace Orleans.Raft.Storage.SingleActivation;

/// <summary>
/// Knows which grains need the silo's lease, and lets their activations and writes wait for it. A class needs the lease
/// from the moment at which one of its grains reads or writes a Raft state on this silo. That finds states which the
/// class does not declare, and providers that the application has wrapped. The first read needs no lease, because it
/// sees every acknowledged write.
/// </summary>
/// <param name="lease">This silo's lease.</param>
/// <param name="activations">This silo's activations.</param>
/// <param name="coversAll">Whether grains without a Raft state need the lease too.</param>
internal sealed class LeasedGrains(SiloLease lease, RunningActivations activations, bool coversAll)
    : IGrainLeases,
        IConfigureGrainContextProvider
{
    private readonly ConcurrentDictionary<GrainType, GrainClass> _classes = new();

    /// <summary>Whether a grain's code may run now.</summary>
    public bool MayRun(IGrainContext grain) => lease.IsValid || !NeedsLease(grain);

    /// <summary>Completes when a grain's code may run.</summary>
    /// <exception cref="RaftUnavailableException">The lease was not renewed in time.</exception>
    public Task AdmitAsync(IGrainContext grain) => MayRun(grain) ? Task.CompletedTask : lease.HoldAsync();

    /// <summary>
    /// Ends the activations that need the lease. A silo without a lease has Orleans' other directory, which loses the
    /// entries of grains on this silo. Each of them may therefore have a second activation that has written since.
    /// </summary>
    public void DeactivateAll()
    {
        foreach (var grain in activations.All.Where(NeedsLease))
        {
            grain.Deactivate(new(DeactivationReasonCode.RuntimeRequested, "All silos now have single activation."));
        }
    }

    /// <inheritdoc/>
    public void Cover(GrainId grain)
    {
        if (_classes.TryGetValue(grain.Type, out var known) && !known.HasState)
        {
            known.HasState = true;
        }
    }

    /// <inheritdoc/>
    public async Task ConfirmWriteAsync(GrainId grain)
    {
        Cover(grain);
        if (lease.IsValid || activations.Find(grain) is not { } writer || !NeedsLease(writer))
        {
            return;
        }

        if (!await lease.TryHoldAsync().ConfigureAwait(false))
        {
            throw new OutcomeUnknownException(
                $"A write of {grain} is not acknowledged, because the grain may be active on another silo. {lease.Reason}"
            );
        }
    }

    /// <inheritdoc/>
    public bool TryGetConfigurator(
        GrainType grainType,
        GrainProperties properties,
        [NotNullWhen(true)] out IConfigureGrainContext? configurator
    )
    {
        configurator = null;
        var directory = properties.Properties.GetValueOrDefault(WellKnownGrainTypeProperties.GrainDirectory);
        var hasOwnDirectory = directory is not (null or "" or GrainDirectoryAttribute.DEFAULT_GRAIN_DIRECTORY);

        // The context of a stateless worker has no lifecycle.
        if (ActivationTracker.IsStatelessWorker(properties) || (hasOwnDirectory && !coversAll))
        {
            return false;
        }

        configurator = _classes.GetOrAdd(grainType, new GrainClass(this, hasOwnDirectory ? null : activations));
        return true;
    }

    // Replicas, voters and the management of the cluster must work without a lease.
    private bool NeedsLease(IGrainContext grain) =>
        grain is not SystemTarget
        && !grain.GrainId.IsClient()
        && grain.GrainInstance?.GetType().Assembly != typeof(Configuration.RaftOptions).Assembly
        && (coversAll || _classes.GetValueOrDefault(grain.GrainId.Type) is { HasState: true });

    private sealed class GrainClass(LeasedGrains grains, RunningActivations? listed)
        : IConfigureGrainContext,
            IGrainMigrationParticipant
    {
        private const string WithoutState = "raft-without-state";

        public volatile bool HasState;

        public void Configure(IGrainContext context)
        {
            listed?.Watch(context);
            context.ObservableLifecycle.AddMigrationParticipant(this);

            // The last stage comes after the states have been read, and before OnActivateAsync.
            context.ObservableLifecycle.Subscribe(nameof(LeasedGrains), GrainLifecycleStage.Last, _ =>
                grains.AdmitAsync(context)
            );
        }

        public void OnDehydrate(IDehydrationContext dehydrationContext)
        {
            if (!HasState)
            {
                dehydrationContext.TryAddValue(WithoutState, true);
            }
        }

        // A grain that migrates brings its states along, and reads none. In doubt it has one.
        public void OnRehydrate(IRehydrationContext rehydrationContext)
        {
            if (!rehydrationContext.TryGetValue<bool>(WithoutState, out _))
            {
                HasState = true;
            }
        }
    }
}

using System.Diagnostics.CodeAnalysis;
using Orleans.Metadata;
using Orleans.Raft.Hosting;

namespace Orleans.Raft.Storage.Provider;

/// <summary>
/// Keeps the states of an activation out of its migration, if they must not be taken for the stored ones: before they have
/// been read (docs/safety/states.md#unread-states), and after a failed write (docs/safety/states.md#failed-changes).
/// </summary>
/// <remarks>
/// Orleans asks the participants of a migration for their data in the order in which they were added, and asks no further
/// one after an exception. This class adds a participant before the grain's constructor adds the states, and that one
/// throws. The next activation then reads its states from the storage.
/// </remarks>
internal sealed class MigrationVeto : IConfigureGrainContextProvider, IConfigureGrainContext
{
    /// <summary>From now on, a migration of this activation takes no state along.</summary>
    public static void Raise(IGrainContext activation) => activation.SetComponent(new Raised());

    /// <summary>Takes <see cref="Raise"/> back.</summary>
    public static void Lower(IGrainContext activation) => activation.SetComponent<Raised>(null);

    /// <inheritdoc/>
    public bool TryGetConfigurator(
        GrainType grainType,
        GrainProperties properties,
        [NotNullWhen(true)] out IConfigureGrainContext? configurator
    )
    {
        configurator = ActivationTracker.IsStatelessWorker(properties) ? null : this;
        return configurator is not null;
    }

    /// <inheritdoc/>
    public void Configure(IGrainContext context)
    {
        var participant = new Participant(context);
        context.ObservableLifecycle.AddMigrationParticipant(participant);
        context.ObservableLifecycle.Subscribe(nameof(MigrationVeto), GrainLifecycleStage.SetupState + 1, participant);
    }

    private sealed class Raised;

    private sealed class Participant(IGrainContext activation) : IGrainMigrationParticipant, ILifecycleObserver
    {
        private const string Key = "raft-has-states";

        private bool _hasStates;

        public Task OnStart(CancellationToken cancellationToken)
        {
            _hasStates |= !cancellationToken.IsCancellationRequested;
            return Task.CompletedTask;
        }

        public Task OnStop(CancellationToken cancellationToken) => Task.CompletedTask;

        public void OnDehydrate(IDehydrationContext dehydrationContext)
        {
            if (!_hasStates || activation.GetComponent<Raised>() is not null)
            {
                var reason = _hasStates ? "a write has failed" : "it has not read them yet";
                throw new RaftException(
                    $"The grain {activation.GrainId} migrates without its states, because {reason}. Its next activation "
                        + "reads them from the storage. This needs no action."
                );
            }

            dehydrationContext.TryAddValue(Key, true);
        }

        // An activation that has got its states from a migration may pass them on before it has started.
        public void OnRehydrate(IRehydrationContext rehydrationContext) =>
            _hasStates = rehydrationContext.TryGetValue<bool>(Key, out _);
    }
}

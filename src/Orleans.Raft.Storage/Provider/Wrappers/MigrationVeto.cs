using System.Diagnostics.CodeAnalysis;
using Orleans.Metadata;
using Orleans.Raft.Hosting;

namespace Orleans.Raft.Storage.Provider;

/// <summary>
/// Keeps the states of an activation out of its migration (docs/safety/states.md#failed-changes). Orleans asks the
/// participants of a migration for their data in the order in which they were added, and asks no further one after an
/// exception. This class adds a participant before the grain's constructor adds the states, and that one throws. The next
/// activation then reads its states from the storage.
/// </summary>
/// <param name="isNeeded">Whether any provider of the silo has <c>DeactivateOnFailedWrite</c>.</param>
internal sealed class MigrationVeto(bool isNeeded) : IConfigureGrainContextProvider, IConfigureGrainContext
{
    /// <summary>From now on, a migration of this activation takes no state along.</summary>
    public static void Raise(IGrainContext activation) => activation.SetComponent(new Raised());

    /// <inheritdoc/>
    public bool TryGetConfigurator(
        GrainType grainType,
        GrainProperties properties,
        [NotNullWhen(true)] out IConfigureGrainContext? configurator
    )
    {
        configurator = isNeeded && !ActivationTracker.IsStatelessWorker(properties) ? this : null;
        return configurator is not null;
    }

    /// <inheritdoc/>
    public void Configure(IGrainContext context) =>
        context.ObservableLifecycle.AddMigrationParticipant(new Participant(context));

    private sealed class Raised;

    private sealed class Participant(IGrainContext activation) : IGrainMigrationParticipant
    {
        public void OnDehydrate(IDehydrationContext dehydrationContext)
        {
            if (activation.GetComponent<Raised>() is not null)
            {
                throw new RaftException(
                    $"The grain {activation.GrainId} migrates without its states, because a write has failed. Its next "
                        + "activation reads them from the storage. This needs no action."
                );
            }
        }

        public void OnRehydrate(IRehydrationContext rehydrationContext)
        {
            // It has no data of its own.
        }
    }
}

using System.Reflection;
using Orleans.Metadata;
using Orleans.Providers;

namespace Orleans.Raft.Storage.Provider;

/// <summary>
/// Gives <see cref="RaftPlacement"/> to each grain class that has a state in a Raft grain storage and no placement of
/// its own. Orleans calls this once for each class when the silo starts, after it has read the class's attributes.
/// </summary>
internal sealed class DefaultRaftPlacement(IServiceProvider services) : IGrainPropertiesProvider
{
    // The name under which Orleans stores the state of a Grain<TState>.
    private const string BaseClassState = "state";

    // Implemented by JournaledGrain, of a package that this one does not depend on.
    private const string EventSourced = "Orleans.EventSourcing.ILogConsistencyProtocolParticipant";

    /// <inheritdoc/>
    public void Populate(Type grainClass, GrainType grainType, Dictionary<string, string> properties)
    {
        if (!properties.ContainsKey(WellKnownGrainTypeProperties.PlacementStrategy))
        {
            StatesOf(grainClass)
                .FirstOrDefault(state => RaftPlacement.HasProvider(services, state.ProviderName))
                ?.WriteTo(properties);
        }
    }

    // The state of the base class first, then those of the constructor's parameters in their order.
    private static IEnumerable<RaftPlacement> StatesOf(Type grainClass)
    {
        var provider = grainClass.GetCustomAttribute<StorageProviderAttribute>(inherit: true)?.ProviderName;
        if (HasStateInBase(grainClass))
        {
            yield return Of(BaseClassState, provider);
        }
        else if (grainClass.GetInterface(EventSourced) is not null)
        {
            yield return Of(States.DeclaredStates.ViewNameOf(grainClass), provider);
        }

        // Reads the names by reflection, since [TransactionalState] has them too, and is of another package.
        foreach (var parameter in grainClass.GetConstructors().SelectMany(constructor => constructor.GetParameters()))
        {
            foreach (var facet in parameter.GetCustomAttributes().OfType<IFacetMetadata>())
            {
                if (facet.GetType().GetProperty(nameof(PersistentStateAttribute.StorageName)) is { } storage)
                {
                    var state = facet
                        .GetType()
                        .GetProperty(nameof(PersistentStateAttribute.StateName))
                        ?.GetValue(facet);
                    yield return Of(
                        state is string { Length: > 0 } name ? name : parameter.Name!,
                        storage.GetValue(facet) as string
                    );
                }
            }
        }
    }

    private static bool HasStateInBase(Type? type) =>
        type is not null
        && (
            (type.IsGenericType && type.GetGenericTypeDefinition() == typeof(Grain<>)) || HasStateInBase(type.BaseType)
        );

    private static RaftPlacement Of(string state, string? provider) =>
        new(state, string.IsNullOrWhiteSpace(provider) ? ProviderConstants.DEFAULT_STORAGE_PROVIDER_NAME : provider);
}

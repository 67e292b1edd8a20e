using System.Text.Json;
using Orleans.Metadata;
using Orleans.Raft.Storage.Rows;
using Orleans.Storage;

namespace Orleans.Raft.Storage.States;

/// <summary>
/// Puts the names of a class's states into Orleans' manifest, from which the <see cref="GrainClasses"/> of all silos
/// learn them. A class gets no such property if it may have states that it does not declare.
/// </summary>
internal sealed class StateNamesProperty : IGrainPropertiesProvider
{
    /// <inheritdoc/>
    public void Populate(Type grainClass, GrainType grainType, Dictionary<string, string> properties)
    {
        string[] names = [.. DeclaredStates.StatesOf(grainClass).Select(static state => state.Name)];
        if (
            names is not []
            && !DeclaredStates.IsEventSourced(grainClass)
            && !grainClass
                .GetConstructors()
                .SelectMany(static one => one.GetParameters())
                .Any(static one => OpensStates(one.ParameterType))
        )
        {
            properties[GrainClasses.StatesProperty] = JsonSerializer.Serialize(names);
        }
    }

    private static bool OpensStates(Type service) =>
        service == typeof(IPersistentStateFactory)
        || service.Name == "ITransactionalStateFactory"
        || service.IsAssignableTo(typeof(IGrainStorage))
        || service.IsAssignableTo(typeof(IServiceProvider));
}

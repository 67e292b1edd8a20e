namespace Orleans.Raft.Storage.Indexes;

/// <summary>The states that a declaration covers: those of one name, in the grains of one class or type.</summary>
/// <param name="GrainClass">Null if the declaration names the grain type itself.</param>
/// <param name="GrainType">The default value if the declaration names a class, whose type only a silo knows.</param>
/// <param name="StateName">The name of the state.</param>
/// <param name="StateType">What the selectors take.</param>
internal sealed record IndexedState(Type? GrainClass, GrainType GrainType, string StateName, Type StateType)
{
    private const string NameOfOwnState = "state";

    /// <summary>
    /// Checks the declaration against what the class shows of its states. An index on a misspelled state would be
    /// ready at once, and always empty.
    /// </summary>
    public static IndexedState OfClass(Type grainClass, string stateName, Type stateType)
    {
        if (grainClass.IsAbstract)
        {
            throw new ArgumentException(
                $"{grainClass.Name} is an interface or an abstract class. Declare the index for the grain's class."
            );
        }

        return FindMismatch(grainClass, stateName, stateType) is { } mismatch
            ? throw new ArgumentException($"{mismatch}.", nameof(stateName))
            : new IndexedState(grainClass, default, stateName, stateType);
    }

    /// <summary>
    /// For a declaration that names a grain type: why it does not fit that type's class; null if it does. Code that
    /// cannot refer to the class may know only a base type of the state.
    /// </summary>
    public string? FindMismatch(Type grainClass)
    {
        var found = StatesOf(grainClass).FirstOrDefault(state => state.Name == StateName);
        var hasFactory = grainClass
            .GetConstructors()
            .SelectMany(static constructor => constructor.GetParameters())
            .Any(static parameter => parameter.ParameterType == typeof(IPersistentStateFactory));
        var stateType = found is not null && found.Type.IsAssignableTo(StateType) ? found.Type : StateType;
        return found is null && hasFactory ? null : FindMismatch(grainClass, StateName, stateType);
    }

    /// <summary>The names of the states that a class shows.</summary>
    public static IEnumerable<string> NamesOf(Type grainClass) =>
        StatesOf(grainClass).Select(static state => state.Name).Distinct();

    /// <summary>The provider in which the class says that it keeps the state; null if it does not say.</summary>
    public string? ProviderName =>
        GrainClass is null ? null : StatesOf(GrainClass).FirstOrDefault(state => state.Name == StateName)?.Provider;

    public override string ToString() => $"state '{StateName}' of {GrainClass?.Name ?? GrainType.ToString()}";

    private static string? FindMismatch(Type grainClass, string stateName, Type stateType)
    {
        var states = StatesOf(grainClass).ToList();
        var found = states.Find(state => state.Name == stateName);
        if (found is null && IsEventSourced(grainClass))
        {
            return $"{grainClass.Name} is event-sourced, and such states cannot be indexed";
        }

        var problem = found switch
        {
            // A class that shows no state may get one from IPersistentStateFactory.
            null when states.Count == 0 => null,
            null => $"does not exist. The class has {string.Join(", ", states.Select(state => $"'{state.Name}'"))}",
            { IsTransactional: true } => "is transactional, and such states cannot be indexed",
            _ when found.Type != stateType => $"has the type {found.Type.Name}, not {stateType.Name}",
            _ => null,
        };
        return problem is null ? null : $"State '{stateName}' of {grainClass.Name} {problem}";
    }

    private static bool IsEventSourced(Type grainClass) =>
        BasesOf(grainClass).Any(type => type.Namespace == "Orleans.EventSourcing");

    private static IEnumerable<Type> BasesOf(Type type)
    {
        for (var parent = type.BaseType; parent is not null; parent = parent.BaseType)
        {
            yield return parent;
        }
    }

    /// <summary>The states that a class shows.</summary>
    public static IEnumerable<Shown> StatesOf(Type grainClass)
    {
        const string Default = Providers.ProviderConstants.DEFAULT_STORAGE_PROVIDER_NAME;
        foreach (var parent in BasesOf(grainClass))
        {
            if (parent.IsGenericType && parent.GetGenericTypeDefinition() == typeof(Grain<>))
            {
                var attributes = grainClass.GetCustomAttributes(inherit: true);
                var provider = attributes.OfType<Providers.StorageProviderAttribute>().FirstOrDefault()?.ProviderName;
                yield return new Shown(NameOfOwnState, parent.GenericTypeArguments[0], provider ?? Default, false);
            }
        }

        foreach (var parameter in grainClass.GetConstructors().SelectMany(constructor => constructor.GetParameters()))
        {
            if (parameter.ParameterType.GenericTypeArguments is not [var type])
            {
                continue;
            }

            foreach (var attribute in parameter.GetCustomAttributes(inherit: true))
            {
                if (attribute is IPersistentStateConfiguration state)
                {
                    var name = string.IsNullOrEmpty(state.StateName) ? parameter.Name! : state.StateName;
                    var provider = string.IsNullOrWhiteSpace(state.StorageName) ? Default : state.StorageName;
                    yield return new Shown(name, type, provider, false);
                }
                else if (attribute.GetType().Name == "TransactionalStateAttribute")
                {
                    // By name, because this package does not depend on Orleans' transactions.
                    var name = attribute.GetType().GetProperty("StateName")?.GetValue(attribute) as string;
                    var provider = attribute.GetType().GetProperty("StorageName")?.GetValue(attribute) as string;
                    yield return new Shown(name ?? parameter.Name!, type, provider ?? Default, true);
                }
            }
        }
    }

    public sealed record Shown(string Name, Type Type, string? Provider, bool IsTransactional);
}

using Orleans.Raft.Storage.States;

namespace Orleans.Raft.Storage.Indexes;

/// <summary>The states that a declaration covers: those of one name, in the grains of one class or type.</summary>
/// <param name="GrainClass">Null if the declaration names the grain type itself.</param>
/// <param name="GrainType">The default value if the declaration names a class, whose type only a silo knows.</param>
/// <param name="StateName">The name of the state.</param>
/// <param name="StateType">What the selectors take.</param>
internal sealed record IndexedState(Type? GrainClass, GrainType GrainType, string StateName, Type StateType)
{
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
        // A silo without the class would read the stored class as the state's own.
        if (
            DeclaredStates.KindOf(grainClass, StateName)
            is (StateKind.Transactional or StateKind.EventSourced)
                and var kind
        )
        {
            return $"State '{StateName}' of {grainClass.Name} is {kind.Describe()}. Declare the index with "
                + $"RaftIndex.For<{grainClass.Name}, {StateType.Name}>";
        }

        var found = DeclaredStates.StatesOf(grainClass).FirstOrDefault(state => state.Name == StateName);
        var hasFactory =
            DeclaredStates.HasStateFactory(grainClass)
            && DeclaredStates.KindOf(grainClass, StateName) is StateKind.Persistent;
        var stateType = found is not null && found.Type.IsAssignableTo(StateType) ? found.Type : StateType;
        return found is null && hasFactory ? null : FindMismatch(grainClass, StateName, stateType);
    }

    /// <summary>The names of the states that a class shows.</summary>
    public static IEnumerable<string> NamesOf(Type grainClass) =>
        DeclaredStates.StatesOf(grainClass).Select(static state => state.Name).Distinct();

    /// <summary>The provider in which the class says that it keeps the state; null if it does not say.</summary>
    public string? ProviderName =>
        GrainClass is null
            ? null
            : DeclaredStates.StatesOf(GrainClass).FirstOrDefault(state => state.Name == StateName)?.Provider
                ?? (Kind is StateKind.EventSourced ? DeclaredStates.ProviderOfView(GrainClass) : null);

    /// <summary>The kind of the state, as far as the class shows it.</summary>
    public StateKind Kind => GrainClass is null ? StateKind.Persistent : DeclaredStates.KindOf(GrainClass, StateName);

    public override string ToString() => $"state '{StateName}' of {GrainClass?.Name ?? GrainType.ToString()}";

    private static string? FindMismatch(Type grainClass, string stateName, Type stateType)
    {
        var states = DeclaredStates.StatesOf(grainClass).ToList();
        var found = states.Find(state => state.Name == stateName);
        var kind = DeclaredStates.KindOf(grainClass, stateName);
        var view = DeclaredStates.JournaledBaseOf(grainClass)?.GenericTypeArguments[0];
        var problem = found switch
        {
            _ when kind is StateKind.Durable =>
                $"is {kind.Describe()}, and such states cannot be indexed or expire. Remove the declaration, or "
                    + "keep the data in a [PersistentState]",
            null when kind is StateKind.EventSourced => view == stateType
                ? null
                : $"has the type {view?.Name}, not {stateType.Name}",

            null when DeclaredStates.IsEventSourced(grainClass) && !DeclaredStates.HasStateFactory(grainClass) =>
                "is not declared. The class is event-sourced, so its state is named "
                    + $"'{DeclaredStates.ViewNameOf(grainClass)}'",

            // A class that shows no state may get one from IPersistentStateFactory.
            null when states.Count == 0 => null,
            null => $"does not exist. The class has {string.Join(", ", states.Select(state => $"'{state.Name}'"))}",
            _ when found.Type != stateType => $"has the type {found.Type.Name}, not {stateType.Name}",
            _ => null,
        };
        return problem is null ? null : $"State '{stateName}' of {grainClass.Name} {problem}";
    }
}

using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Options;
using Orleans.Configuration;
using Orleans.Raft.Storage.States;

namespace Orleans.Raft.Storage.Indexes;

/// <summary>
/// Finds the grain class that a declaration means, and checks the declaration against it. A declaration may be written
/// in a project that has only the grain's interface or type, so only a silo can do either. Without the check, an index
/// on a misspelled state would be ready at once, and always empty.
/// </summary>
internal static class IndexedClasses
{
    /// <summary>
    /// The state with its grain type, and with the class in place of an interface. An interface stays if the silo has
    /// no single class for it, which <see cref="FindMismatch"/> reports.
    /// </summary>
    public static IndexedState Resolve(IndexedState state, IServiceProvider services)
    {
        if (state.GrainClass is not { } named)
        {
            return state;
        }

        var classes = named.IsInterface ? ClassesWith(named, services) : [named];
        return classes is [{ IsAbstract: false } only]
            ? state with
            {
                GrainClass = only,
                GrainType = DeclaredIndexes.TypeOf(only, services),
            }
            : state with
            {
                GrainType = GrainType.Create(named.Name),
            };
    }

    /// <summary>Why a resolved state does not fit its grain; null if it does.</summary>
    /// <param name="state">The state.</param>
    /// <param name="classOf">See <see cref="DeclaredIndexes.ClassesOf"/>.</param>
    public static string? FindMismatch(IndexedState state, Func<string, Type?>? classOf)
    {
        if (state.GrainClass is { IsAbstract: true } named)
        {
            return $"{named.Name} is an abstract class, or an interface that no class of this silo implements, or "
                + "several. Name the grain's class, or its grain type";
        }

        if (state.GrainClass is { } grainClass)
        {
            return FindMismatchOfState(grainClass, state.StateName, state.StateType);
        }

        if (classOf is null)
        {
            return null;
        }

        return classOf($"{state.GrainType}") is { } found
            ? FindMismatchOfType(state, found)
            : FindMisspelling(state.GrainType, classOf);
    }

    /// <summary>The names of the states that a class shows.</summary>
    public static IEnumerable<string> NamesOf(Type grainClass) =>
        DeclaredStates.StatesOf(grainClass).Select(static state => state.Name).Distinct();

    /// <summary>The provider in which the class says that it keeps the state; null if it does not say.</summary>
    public static string? ProviderOf(IndexedState state, Func<string, Type?>? classOf)
    {
        var grainClass = state.GrainClass ?? classOf?.Invoke($"{state.GrainType}");
        if (grainClass is null)
        {
            return null;
        }

        var shown = DeclaredStates.StatesOf(grainClass).FirstOrDefault(one => one.Name == state.StateName);
        var isView = DeclaredStates.KindOf(grainClass, state.StateName) is StateKind.EventSourced;
        return shown?.Provider ?? (isView ? DeclaredStates.ProviderOfView(grainClass) : null);
    }

    /// <summary>The kind of a resolved state, as far as the class shows it.</summary>
    public static StateKind KindOf(IndexedState state) =>
        state.GrainClass is null ? StateKind.Persistent : DeclaredStates.KindOf(state.GrainClass, state.StateName);

    private static List<Type> ClassesWith(Type contract, IServiceProvider services)
    {
        var found = new List<Type>();
        foreach (var grain in services.GetService<IOptions<GrainTypeOptions>>()?.Value.Classes ?? [])
        {
            if (grain.IsAssignableTo(contract))
            {
                found.Add(grain);
            }
            else if (grain.IsGenericTypeDefinition && Array.Exists(grain.GetInterfaces(), TakesSameArguments))
            {
                found.Add(grain.MakeGenericType(contract.GenericTypeArguments));
            }

            // As IBox<T> does for Box<T>, where the contract is IBox<int>.
            bool TakesSameArguments(Type own) =>
                own.HasSameMetadataDefinitionAs(contract)
                && own.GetGenericArguments().SequenceEqual(grain.GetGenericArguments());
        }

        return found;
    }

    // Code that cannot refer to the class may know only a base type of the state.
    private static string? FindMismatchOfType(IndexedState state, Type grainClass)
    {
        // A silo without the class would read the stored class as the state's own.
        var kind = DeclaredStates.KindOf(grainClass, state.StateName);
        if (kind is StateKind.Transactional or StateKind.EventSourced)
        {
            return $"State '{state.StateName}' of {grainClass.Name} is {kind.Describe()}. Declare it with "
                + $"RaftIndex.For<{grainClass.Name}, {state.StateType.Name}>, or with that class's interface";
        }

        var found = DeclaredStates.StatesOf(grainClass).FirstOrDefault(one => one.Name == state.StateName);
        var hasFactory = DeclaredStates.HasStateFactory(grainClass) && kind is StateKind.Persistent;
        var stateType = found is not null && found.Type.IsAssignableTo(state.StateType) ? found.Type : state.StateType;
        return found is null && hasFactory ? null : FindMismatchOfState(grainClass, state.StateName, stateType);
    }

    // Other silos may have classes that this one lacks. But the name of a class or an interface is a mistake.
    private static string? FindMisspelling(GrainType type, Func<string, Type?> classOf)
    {
        var name = $"{type}".Split('.')[^1];
        if (name is not [>= 'A' and <= 'Z', ..] && !name.EndsWith("grain", StringComparison.Ordinal))
        {
            // Such as "billing.order", from the attribute of a class that only other silos have.
            return null;
        }

        name = (name is ['I', >= 'A' and <= 'Z', ..] ? name[1..] : name).ToLowerInvariant();
        name =
            name.Length > "grain".Length && name.EndsWith("grain", StringComparison.Ordinal)
                ? name[..^"grain".Length]
                : name;
        return name.Length > 0 && classOf(name) is { } meant
            ? $"No class has the grain type '{type}'. That of {meant.Name} is '{name}'"
            : null;
    }

    private static string? FindMismatchOfState(Type grainClass, string stateName, Type stateType)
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

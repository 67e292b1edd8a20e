using System.Reflection;
using Microsoft.Extensions.DependencyInjection;
using Orleans.EventSourcing;
using Orleans.EventSourcing.CustomStorage;
using Orleans.EventSourcing.LogStorage;
using Orleans.EventSourcing.StateStorage;
using Orleans.Transactions;
using Orleans.Transactions.Abstractions;

namespace Orleans.Raft.Storage.States;

/// <summary>
/// What a grain's class shows of its states. Orleans' journaling is recognized by names, because this package does not
/// depend on it.
/// </summary>
internal static class DeclaredStates
{
    private const string NameOfOwnState = "state";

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

        foreach (var parameter in ParametersOf(grainClass))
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
                else if (attribute is TransactionalStateAttribute transactional)
                {
                    var provider = string.IsNullOrEmpty(transactional.StorageName)
                        ? Default
                        : transactional.StorageName;
                    yield return new Shown(transactional.StateName ?? parameter.Name!, type, provider, true);
                }
            }
        }
    }

    /// <summary>
    /// The class of the transactional states that a grain gets from a factory; null if it has none. Only its fields
    /// show them, and without their names. So they are recognized only if no other kind of state can have such a name.
    /// </summary>
    public static Type? UnnamedTransactionalOf(Type grainClass)
    {
        const BindingFlags Own =
            BindingFlags.Instance | BindingFlags.Public | BindingFlags.NonPublic | BindingFlags.DeclaredOnly;
        var shown = StatesOf(grainClass).ToList();
        var fields = BasesOf(grainClass).Prepend(grainClass).SelectMany(static type => type.GetFields(Own));
        var unnamed = fields.Select(static one => one.FieldType).Where(IsUnnamed).Distinct().ToList();
        return unnamed is [var only] && Is(only, typeof(ITransactionalState<>)) && !HasStateFactory(grainClass)
            ? only.GenericTypeArguments[0]
            : null;

        bool IsUnnamed(Type field)
        {
            var isTransactional = Is(field, typeof(ITransactionalState<>));
            return (isTransactional || Is(field, typeof(IPersistentState<>)))
                && !shown.Exists(one =>
                    one.IsTransactional == isTransactional && one.Type == field.GenericTypeArguments[0]
                );
        }
    }

    /// <summary>Whether a class shows a state of this name.</summary>
    public static bool Shows(Type grainClass, string stateName) =>
        Find(grainClass, stateName, provider: null) is not null || IsView(grainClass, stateName);

    /// <summary>
    /// The kind of a state. It is persistent unless the class shows otherwise, because any grain can create a
    /// persistent state with a factory from its services.
    /// </summary>
    /// <param name="grainClass">The grain's class.</param>
    /// <param name="stateName">The state's name.</param>
    /// <param name="provider">Decides between states of the same name; null if it is not known.</param>
    public static StateKind KindOf(Type grainClass, string stateName, string? provider = null) =>
        Find(grainClass, stateName, provider) switch
        {
            { } shown => shown.IsTransactional ? StateKind.Transactional : StateKind.Persistent,
            _ when IsView(grainClass, stateName) && !HasCustomStorage(grainClass) => StateKind.EventSourced,
            _ when IsDurableKey(grainClass, stateName) && !HasStateFactory(grainClass) => StateKind.Durable,
            _ => StateKind.Persistent,
        };

    /// <summary>
    /// The kind that decides when a state is written. A custom storage has a plain view, but Orleans retries writes.
    /// </summary>
    public static StateKind KindOfWrites(Type grainClass, string stateName, string provider) =>
        IsView(grainClass, stateName) && Find(grainClass, stateName, provider) is null
            ? StateKind.EventSourced
            : KindOf(grainClass, stateName, provider);

    /// <summary>The kind of a state, by the class that a grain storage gets for it.</summary>
    public static StateKind KindOfStored(Type stored) =>
        stored.Namespace switch
        {
            "Orleans.Transactions" => StateKind.Transactional,
            "Orleans.EventSourcing.StateStorage" or "Orleans.EventSourcing.LogStorage" => StateKind.EventSourced,
            _ => StateKind.Persistent,
        };

    /// <summary>
    /// The class in which Orleans stores a state; null if it has none, or if the grain's class does not show it.
    /// </summary>
    public static StateWrapper? WrapperOf(Type? grainClass, string stateName, string provider)
    {
        if (grainClass is null)
        {
            return null;
        }

        if (Find(grainClass, stateName, provider) is { IsTransactional: true } shown)
        {
            return new(shown.Type.Name, null);
        }

        if (
            KindOf(grainClass, stateName, provider) is StateKind.EventSourced
            && JournaledBaseOf(grainClass) is { GenericTypeArguments: [var view, var entry] }
        )
        {
            return new(view.Name, entry.Name);
        }

        return null;
    }

    /// <summary>
    /// The class that the provider gets for a transactional or event-sourced state; null for any other.
    /// </summary>
    public static Type? StoredClassOf(Type? grainClass, string stateName, string? provider, IServiceProvider services)
    {
        if (grainClass is null)
        {
            return null;
        }

        if (Find(grainClass, stateName, provider) is { } shown)
        {
            return shown.IsTransactional ? typeof(TransactionalStateRecord<>).MakeGenericType(shown.Type) : null;
        }

        return KindOf(grainClass, stateName, provider) is StateKind.EventSourced
            ? EventSourcedClassOf(grainClass, services)
            : null;
    }

    /// <summary>The log-consistency provider decides whether the events are stored, or the state, or neither.</summary>
    public static Type? EventSourcedClassOf(Type grainClass, IServiceProvider services)
    {
        if (JournaledBaseOf(grainClass) is not { GenericTypeArguments: [var view, var entry] })
        {
            return null;
        }

        var chosen = grainClass.GetCustomAttribute<Providers.LogConsistencyProviderAttribute>() is { } named
            ? services.GetKeyedService<ILogViewAdaptorFactory>(named.ProviderName)
            : services.GetService<ILogViewAdaptorFactory>();
        return chosen?.GetType().Namespace switch
        {
            "Orleans.EventSourcing.LogStorage" => typeof(LogStateWithMetaData<>).MakeGenericType(entry),
            "Orleans.EventSourcing.StateStorage" or null => typeof(GrainStateWithMetaData<>).MakeGenericType(view),
            _ => null,
        };
    }

    /// <summary>The class's <see cref="JournaledGrain{TGrainState, TEventBase}"/>; null if it is none.</summary>
    public static Type? JournaledBaseOf(Type grainClass) =>
        BasesOf(grainClass).FirstOrDefault(static type => Is(type, typeof(JournaledGrain<,>)));

    /// <summary>The name under which the state of an event-sourced class is stored.</summary>
    public static string ViewNameOf(Type grainClass) =>
        grainClass.GetCustomAttribute<RaftStoredNameAttribute>() is { } stored
            ? stored.Name + grainClass.FullName![grainClass.FullName!.Split('[')[0].Length..]
            : grainClass.FullName!;

    /// <summary>The provider of an event-sourced class.</summary>
    public static string ProviderOfView(Type grainClass) =>
        grainClass.GetCustomAttribute<Providers.StorageProviderAttribute>()?.ProviderName
        ?? Providers.ProviderConstants.DEFAULT_STORAGE_PROVIDER_NAME;

    public static bool HasStateFactory(Type grainClass) =>
        ParametersOf(grainClass).Any(static one => one.ParameterType == typeof(IPersistentStateFactory));

    public static bool IsEventSourced(Type grainClass) =>
        BasesOf(grainClass).Any(static type => type.Namespace == "Orleans.EventSourcing");

    public static bool HasJournal(Type grainClass) =>
        ParametersOf(grainClass)
            .Select(static one => one.ParameterType)
            .Concat(BasesOf(grainClass))
            .Any(IsOfJournaling);

    public static bool IsOfJournaling(Type type) => type.Namespace == "Orleans.Journaling";

    private static Shown? Find(Type grainClass, string stateName, string? provider) =>
        StatesOf(grainClass)
            .FirstOrDefault(one => one.Name == stateName && (provider is null || one.Provider == provider));

    private static bool IsView(Type grainClass, string stateName) =>
        stateName == ViewNameOf(grainClass) && IsEventSourced(grainClass);

    private static bool HasCustomStorage(Type grainClass) =>
        grainClass.GetInterfaces().Any(static type => Is(type, typeof(ICustomStorageInterface<,>)));

    private static bool Is(Type type, Type definition) =>
        type.IsGenericType && type.GetGenericTypeDefinition() == definition;

    private static bool IsDurableKey(Type grainClass, string stateName) =>
        ParametersOf(grainClass)
            .Where(static one => IsOfJournaling(one.ParameterType))
            .Any(one => Equals(one.GetCustomAttribute<FromKeyedServicesAttribute>()?.Key, stateName));

    public static IEnumerable<ParameterInfo> ParametersOf(Type grainClass) =>
        grainClass.GetConstructors().SelectMany(static constructor => constructor.GetParameters());

    public static IEnumerable<Type> BasesOf(Type type)
    {
        for (var parent = type.BaseType; parent is not null; parent = parent.BaseType)
        {
            yield return parent;
        }
    }

    public sealed record Shown(string Name, Type Type, string? Provider, bool IsTransactional);
}

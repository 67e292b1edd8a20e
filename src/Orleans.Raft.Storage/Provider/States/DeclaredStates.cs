using System.Reflection;
using Microsoft.Extensions.DependencyInjection;

namespace Orleans.Raft.Storage.States;

/// <summary>
/// What a grain's class shows of its states. Orleans' transactions, event sourcing and journaling are recognized by
/// names, because this package does not depend on them.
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
                else if (attribute.GetType().Name == "TransactionalStateAttribute")
                {
                    var name = attribute.GetType().GetProperty("StateName")?.GetValue(attribute) as string;
                    var provider = attribute.GetType().GetProperty("StorageName")?.GetValue(attribute) as string;
                    yield return new Shown(name ?? parameter.Name!, type, provider ?? Default, true);
                }
            }
        }
    }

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
    public static StateWrapper? WrapperOf(Type? grainClass, string stateName, string provider) =>
        grainClass is null ? null
        : Find(grainClass, stateName, provider) is { IsTransactional: true } shown ? new(shown.Type.Name, null)
        : KindOf(grainClass, stateName, provider) is StateKind.EventSourced
        && BasesOf(grainClass).FirstOrDefault(static type => type.Name == "JournaledGrain`2")
            is { GenericTypeArguments: [var view, var entry] }
            ? new(view.Name, entry.Name)
        : null;

    /// <summary>The name under which the state of an event-sourced class is stored.</summary>
    public static string ViewNameOf(Type grainClass) =>
        grainClass.GetCustomAttribute<RaftStoredNameAttribute>() is { } stored
            ? stored.Name + grainClass.FullName![grainClass.FullName!.Split('[')[0].Length..]
            : grainClass.FullName!;

    public static bool HasStateFactory(Type grainClass) =>
        ParametersOf(grainClass).Any(static one => one.ParameterType == typeof(IPersistentStateFactory));

    public static bool IsEventSourced(Type grainClass) =>
        BasesOf(grainClass).Any(static type => type.Namespace == "Orleans.EventSourcing");

    public static bool HasJournal(Type grainClass) =>
        ParametersOf(grainClass)
            .Select(static one => one.ParameterType)
            .Concat(BasesOf(grainClass))
            .Any(static type => type.Namespace == "Orleans.Journaling");

    private static Shown? Find(Type grainClass, string stateName, string? provider) =>
        StatesOf(grainClass)
            .FirstOrDefault(one => one.Name == stateName && (provider is null || one.Provider == provider));

    private static bool IsView(Type grainClass, string stateName) =>
        stateName == ViewNameOf(grainClass) && IsEventSourced(grainClass);

    private static bool HasCustomStorage(Type grainClass) =>
        grainClass.GetInterfaces().Any(static type => type.Name == "ICustomStorageInterface`2");

    private static bool IsDurableKey(Type grainClass, string stateName) =>
        ParametersOf(grainClass)
            .Where(static one => one.ParameterType.Namespace == "Orleans.Journaling")
            .Any(one => Equals(one.GetCustomAttribute<FromKeyedServicesAttribute>()?.Key, stateName));

    private static IEnumerable<ParameterInfo> ParametersOf(Type grainClass) =>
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

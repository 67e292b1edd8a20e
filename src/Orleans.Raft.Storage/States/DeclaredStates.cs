using System.Reflection;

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
    /// The kind of a state. A name that the class does not show is taken for one of the states that it does not name:
    /// those of a factory, of event sourcing or of a journal.
    /// </summary>
    /// <param name="grainClass">The grain's class.</param>
    /// <param name="stateName">The state's name.</param>
    /// <param name="provider">Decides between states of the same name; null if it is not known.</param>
    public static StateKind KindOf(Type grainClass, string stateName, string? provider = null) =>
        Find(grainClass, stateName, provider) switch
        {
            { } shown => shown.IsTransactional ? StateKind.Transactional : StateKind.Persistent,
            _ when stateName != grainClass.FullName && HasStateFactory(grainClass) => StateKind.Persistent,
            _ when IsEventSourced(grainClass) => StateKind.EventSourced,
            _ when Takes(grainClass, "ITransactionalStateFactory") => StateKind.Transactional,
            _ => HasJournal(grainClass) ? StateKind.Durable : StateKind.Persistent,
        };

    /// <summary>The kind of a state, by the class that a grain storage gets for it.</summary>
    public static StateKind KindOfStored(Type stored) =>
        stored.Namespace switch
        {
            "Orleans.Transactions" => StateKind.Transactional,
            "Orleans.EventSourcing.StateStorage" or "Orleans.EventSourcing.LogStorage" => StateKind.EventSourced,
            _ => StateKind.Persistent,
        };

    /// <summary>The class in which Orleans stores a state; null if it has none, or if the grain's class does not show it.</summary>
    public static StateWrapper? WrapperOf(Type? grainClass, string stateName, string provider) =>
        grainClass is null ? null
        : Find(grainClass, stateName, provider) is { IsTransactional: true } shown ? new(shown.Type.Name, null)
        : stateName == grainClass.FullName
        && BasesOf(grainClass).FirstOrDefault(static type => type.Name == "JournaledGrain`2")
            is { GenericTypeArguments: [var view, var entry] }
            ? new(view.Name, entry.Name)
        : null;

    public static bool HasStateFactory(Type grainClass) => Takes(grainClass, nameof(IPersistentStateFactory));

    public static bool IsEventSourced(Type grainClass) =>
        BasesOf(grainClass).Any(static type => type.Namespace == "Orleans.EventSourcing");

    public static bool HasJournal(Type grainClass) =>
        ParametersOf(grainClass)
            .Select(static one => one.ParameterType)
            .Concat(BasesOf(grainClass))
            .Any(static type => type.Namespace == "Orleans.Journaling");

    private static Shown? Find(Type grainClass, string stateName, string? provider) =>
        StatesOf(grainClass).Where(one => one.Name == stateName).MinBy(one => one.Provider != provider);

    private static bool Takes(Type grainClass, string typeName) =>
        ParametersOf(grainClass).Any(one => one.ParameterType.Name == typeName);

    private static IEnumerable<ParameterInfo> ParametersOf(Type grainClass) =>
        grainClass.GetConstructors().SelectMany(static constructor => constructor.GetParameters());

    private static IEnumerable<Type> BasesOf(Type type)
    {
        for (var parent = type.BaseType; parent is not null; parent = parent.BaseType)
        {
            yield return parent;
        }
    }

    public sealed record Shown(string Name, Type Type, string? Provider, bool IsTransactional);
}

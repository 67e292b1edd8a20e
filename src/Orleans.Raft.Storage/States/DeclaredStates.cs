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

    public static bool IsEventSourced(Type grainClass) =>
        BasesOf(grainClass).Any(static type => type.Namespace == "Orleans.EventSourcing");

    public static bool HasJournal(Type grainClass) =>
        ParametersOf(grainClass)
            .Select(static one => one.ParameterType)
            .Concat(BasesOf(grainClass))
            .Any(static type => type.Namespace == "Orleans.Journaling");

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

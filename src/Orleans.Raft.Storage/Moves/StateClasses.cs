using System.Collections.Concurrent;
using System.Reflection;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Options;
using Orleans.Configuration;
using Orleans.Metadata;
using Orleans.Providers;
using Orleans.Raft.Hosting;
using Orleans.Raft.Storage.States;

namespace Orleans.Raft.Storage.Moves;

/// <summary>
/// Finds the class in which a state is stored, from its grain's class. Transactions, event sourcing and streams wrap or
/// hide their states. Their types are looked up by name, because this package does not depend on all of them.
/// </summary>
internal sealed class StateClasses(string provider, RaftMove move, IServiceProvider services)
{
    private const string Default = ProviderConstants.DEFAULT_STORAGE_PROVIDER_NAME;
    private const string Subscriptions = "PubSubRendezvousGrain";

    private readonly ConcurrentDictionary<(GrainType, string), (StateClass Class, string Provider)?> _found = new();
    private readonly ConcurrentDictionary<GrainType, KeyKind> _keys = new();

    /// <summary>The declared states, and those that grain classes show for any provider, except generic classes.</summary>
    public IReadOnlyList<RaftMovedState> All =>
        field ??= [
            .. from state in move.States
            let grain = new GrainKeys(services).ClassOf($"{state.GrainType}")
            select new RaftMovedState(state.GrainType, state.StateName, state.StateClass, grain),
            .. from grain in services.GetService<IOptions<GrainTypeOptions>>()?.Value.Classes ?? []
            where !grain.IsAbstract && !grain.ContainsGenericParameters
            from state in StatesOf(grain)
            let type = services.GetRequiredService<GrainTypeResolver>().GetGrainType(grain)
            select new RaftMovedState(type, state.Name, state.Type, grain),
        ];

    /// <summary>A state's class, and whether its grain keeps it in this provider.</summary>
    /// <exception cref="RaftException">The class is not known.</exception>
    public (StateClass Class, bool IsOfProvider) Find(RaftStateId id)
    {
        var (found, owner) = _found.GetOrAdd((id.GrainId.Type, id.StateName), Search)
            ?? throw new RaftException(
                $"No grain class of this silo shows a state '{id.StateName}' for the grain type '{id.GrainId.Type}'. "
                    + $"Declare its class with {nameof(RaftMove)}.{nameof(RaftMove.WithState)}<TState>"
                    + $"(\"{id.GrainId.Type}\", \"{id.StateName}\"). If it is no longer "
                    + "needed, leave it out of the listing, or clear it."
            );

        // A stream provider keeps its subscriptions in the storage of its own name, if there is one.
        if (id.StateName == Subscriptions && $"{id.GrainId.Key}".Split('/')[0] is var streams)
        {
            owner = services.GetKeyedService<Orleans.Storage.IGrainStorage>(streams) is null ? owner : streams;
        }

        return (found, owner == provider);
    }

    public bool HasStringKeys(GrainType grain) =>
        _keys.GetOrAdd(grain, type => new GrainKeys(services).KindOf($"{type}")) is KeyKind.String;

    private static string OrDefault(object? name) => name is string { Length: > 0 } given ? given : Default;

    private static Type? BaseOf(Type? type, string name)
    {
        while (type is not null && !(type.Name == name && type.Namespace == "Orleans.EventSourcing"))
        {
            type = type.BaseType;
        }

        return type;
    }

    private (StateClass, string)? Search((GrainType Type, string Name) state)
    {
        if (move.States.Find(one => (one.GrainType, one.StateName) == state) is { } declared)
        {
            return (StateClass.Of(declared.StateClass), provider);
        }

        var shown = new GrainKeys(services).ClassOf($"{state.Type}") is { } grain ? StatesOf(grain) : [];
        return
            shown.Where(one => one.Name == state.Name).OrderBy(one => one.Provider != provider).ToList()
                is [var first, ..]
            ? (StateClass.Of(first.Type), first.Provider)
            : null;
    }

    private IEnumerable<(string Name, Type Type, string Provider)> StatesOf(Type grain)
    {
        foreach (var state in DeclaredStates.StatesOf(grain).Where(static one => !one.IsTransactional))
        {
            yield return (state.Name, state.Type, state.Provider!);
        }

        foreach (var parameter in grain.GetConstructors().SelectMany(static one => one.GetParameters()))
        {
            if (
                parameter
                    .GetCustomAttributes()
                    .FirstOrDefault(static one => one.GetType().Name == "TransactionalStateAttribute")
                    is { } attribute
                && attribute.GetType() is var type
                && type.Assembly.GetType("Orleans.Transactions.TransactionalStateRecord`1") is { } record
                && parameter.ParameterType.GenericTypeArguments is [var content]
            )
            {
                yield return (
                    type.GetProperty("StateName")?.GetValue(attribute) as string ?? parameter.Name!,
                    record.MakeGenericType(content),
                    OrDefault(type.GetProperty("StorageName")?.GetValue(attribute))
                );
            }
        }

        if (EventSourcedStateOf(grain, services) is { } log)
        {
            yield return (
                grain.FullName!,
                log,
                OrDefault(grain.GetCustomAttribute<StorageProviderAttribute>()?.ProviderName)
            );
        }

        if (grain.Name == Subscriptions && grain.Assembly.GetType("Orleans.Streams.PubSubGrainState") is { } stored)
        {
            yield return (Subscriptions, stored, ProviderConstants.DEFAULT_PUBSUB_PROVIDER_NAME);
        }
    }

    /// <summary>The log-consistency provider decides whether the events are stored, or the state, or neither.</summary>
    public static Type? EventSourcedStateOf(Type grain, IServiceProvider services)
    {
        if (BaseOf(grain, "JournaledGrain`2") is not { GenericTypeArguments: [var view, var entry] } journaled)
        {
            return null;
        }

        var factory = journaled.Assembly.GetType("Orleans.EventSourcing.ILogViewAdaptorFactory", throwOnError: true)!;
        var chosen = grain.GetCustomAttribute<LogConsistencyProviderAttribute>() is { } named
            ? services.GetKeyedServices(factory, named.ProviderName).LastOrDefault()
            : services.GetService(factory);
        return chosen?.GetType().Namespace switch
        {
            "Orleans.EventSourcing.LogStorage" => Wrapped("LogStorage.LogStateWithMetaData`1", entry),
            "Orleans.EventSourcing.StateStorage" or null => Wrapped("StateStorage.GrainStateWithMetaData`1", view),
            _ => null,
        };

        Type? Wrapped(string name, Type content) =>
            journaled.Assembly.GetType($"Orleans.EventSourcing.{name}")?.MakeGenericType(content);
    }
}

using System.Reflection;
using Microsoft.Extensions.DependencyInjection;
using Orleans.Core;
using Orleans.Providers;
using Orleans.Serialization.Serializers;

namespace Orleans.Raft.Storage.Outbox;

/// <summary>
/// Finds the state of an outbox, so that the outbox can write it through Orleans' own queue of operations. Orleans has
/// no list of an activation's states. So this records the <c>[PersistentState]</c> arguments of constructors that also
/// have an outbox. The grain gets a <see cref="OutboxStateWrapper{T}"/> in its place.
/// </summary>
/// <param name="inner">Creates those arguments.</param>
internal sealed class OutboxStates(IAttributeToFactoryMapper<PersistentStateAttribute> inner)
    : IAttributeToFactoryMapper<PersistentStateAttribute>
{
    private const string OwnState = "state";

    /// <summary>Refuses an outbox whose state <see cref="Find"/> can't reach on this release of Orleans.</summary>
    public static void RequireReachable(Type grainClass, string stateName)
    {
        if (stateName == OwnState)
        {
            _ = OwnStateField.Of(grainClass);
        }
    }

    /// <summary>A state that the activation has loaded; null if it is no constructor's argument and not the grain's own.</summary>
    public static IOutboxState? Find(IGrainContext context, string provider, string stateName)
    {
        var storage = context.GetComponent<StatesByName>()?.GetValueOrDefault((provider, stateName))
            ?? (stateName == OwnState ? TakeOwnState(context, provider) : null);
        var typed = storage?.GetType().GetInterfaces().FirstOrDefault(static one => Is(one, typeof(IStorage<>)));
        return typed is null
            ? null
            : (IOutboxState?)
                Activator.CreateInstance(
                    typeof(State<>).MakeGenericType(typed.GenericTypeArguments),
                    storage,
                    context.ActivationServices.GetRequiredService<IActivatorProvider>()
                );
    }

    /// <inheritdoc/>
    public Factory<IGrainContext, object> GetFactory(ParameterInfo parameter, PersistentStateAttribute metadata)
    {
        var create = inner.GetFactory(parameter, metadata);
        if (
            parameter.Member is not MethodBase constructor
            || !constructor.GetParameters().Any(static one => one.IsDefined(typeof(RaftOutboxAttribute)))
        )
        {
            return create;
        }

        (string Provider, string State) key = (
            string.IsNullOrWhiteSpace(metadata.StorageName)
                ? ProviderConstants.DEFAULT_STORAGE_PROVIDER_NAME
                : metadata.StorageName,
            string.IsNullOrEmpty(metadata.StateName) ? parameter.Name! : metadata.StateName
        );
        return context =>
        {
            var recorded = context.GetComponent<StatesByName>() ?? [];
            context.SetComponent(recorded);
            var state = recorded[key] = create(context);
            return Is(parameter.ParameterType, typeof(IPersistentState<>))
                ? Watch(parameter.ParameterType, state, () => ProviderOutbox.Of(context, key.Provider, key.State))
                : state;
        };
    }

    private static object Watch(Type declared, object state, Func<StagedEvents?> findEvents) =>
        Activator.CreateInstance(
            typeof(OutboxStateWrapper<>).MakeGenericType(declared.GenericTypeArguments),
            state,
            findEvents
        )!;

    private static object? TakeOwnState(IGrainContext context, string provider)
    {
        var field = OwnStateField.Of(context.GrainInstance?.GetType());
        if (field?.GetValue(context.GrainInstance) is not { } state)
        {
            return null;
        }

        var watched = Watch(field.FieldType, state, () => ProviderOutbox.Of(context, provider, OwnState));
        field.SetValue(context.GrainInstance, watched);
        return state;
    }

    private static bool Is(Type type, Type definition) =>
        type.IsGenericType && type.GetGenericTypeDefinition() == definition;

    private sealed class StatesByName : Dictionary<(string Provider, string State), object>;

    private sealed class State<T>(IStorage<T> storage, IActivatorProvider activators) : IOutboxState
    {
        public IStorage Storage => storage;

        public Action Reset()
        {
            var former = storage.State;
            storage.State = activators.GetActivator<T>().Create();
            return () => storage.State = former;
        }
    }
}

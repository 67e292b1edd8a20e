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
    /// <summary>For the <see cref="OrleansInternalsCheck"/>.</summary>
    public static IEnumerable<string> FindDifferences(IServiceProvider services) =>
        StorageOf(typeof(Grain<object>)) is null
            ? ["Grain<TState> does not have exactly one field of the type IStorage<TState>"]
            : [];

    /// <summary>A state that the activation has loaded; null if it is no constructor's argument and not the grain's own.</summary>
    public static IOutboxState? Find(IGrainContext context, string provider, string stateName)
    {
        var storage = context.GetComponent<StatesByName>()?.GetValueOrDefault((provider, stateName))
            ?? (stateName == "state" ? TakeOwnState(context, provider) : null);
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

    // Grain<TState> shows its storage to no other class. It is that class's only field of its type.
    private static FieldInfo? StorageOf(Type? grain) =>
        Array.FindAll(grain?.GetFields(BindingFlags.Instance | BindingFlags.NonPublic) ?? [], static field =>
            Is(field.FieldType, typeof(IStorage<>))
        )
            is [var only]
            ? only
            : null;

    private static object? TakeOwnState(IGrainContext context, string provider)
    {
        var type = context.GrainInstance?.GetType();
        while (type is not null && !Is(type, typeof(Grain<>)))
        {
            type = type.BaseType;
        }

        var field = StorageOf(type);
        if (field?.GetValue(context.GrainInstance) is not { } state)
        {
            return null;
        }

        var watched = Watch(field.FieldType, state, () => ProviderOutbox.Of(context, provider, "state"));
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

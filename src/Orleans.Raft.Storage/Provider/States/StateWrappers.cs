using System.Collections.Concurrent;
using Orleans.Raft.Hosting;
using Orleans.Transactions;

namespace Orleans.Raft.Storage.States;

/// <summary>Remembers for the grain types of this silo in which of Orleans' classes their states are stored.</summary>
internal sealed class StateWrappers(IServiceProvider services)
{
    // By grain type, because an application may make up any number of names for its states.
    private readonly ConcurrentDictionary<(string Provider, GrainType Type), OfType> _known = new();

    /// <inheritdoc cref="DeclaredStates.WrapperOf"/>
    public StateWrapper? Find(string provider, GrainType type, string stateName) =>
        FindBoth(provider, type, stateName)?.Wrapper;

    /// <inheritdoc cref="DeclaredStates.WrapperOf"/>
    public StoredClass? FindClass(string provider, GrainType type, string stateName) =>
        FindBoth(provider, type, stateName)?.Class;

    private Wrapped? FindBoth(string provider, GrainType type, string stateName)
    {
        var known = _known.GetOrAdd((provider, type), Search, services);
        return known.Shown.GetValueOrDefault(stateName, known.Unnamed);
    }

    private static OfType Search((string Provider, GrainType Type) key, IServiceProvider services)
    {
        var found = new Dictionary<string, Wrapped?>();
        if (new GrainKeys(services).ClassOf($"{key.Type}") is not { ContainsGenericParameters: false } grain)
        {
            return new(found, Unnamed: null);
        }

        var names = DeclaredStates.StatesOf(grain).Select(static one => one.Name);
        foreach (var name in names.Union([DeclaredStates.ViewNameOf(grain)]))
        {
            found[name] = null;
            if (DeclaredStates.WrapperOf(grain, name, key.Provider) is { } wrapper)
            {
                var stored = StoredClass.OfAny(DeclaredStates.StoredClassOf(grain, name, key.Provider, services));
                found[name] = new(wrapper with { IsLog = stored?.IsLog }, stored);
            }
        }

        if (DeclaredStates.UnnamedTransactionalOf(grain) is not { } unnamed)
        {
            return new(found, Unnamed: null);
        }

        var record = typeof(TransactionalStateRecord<>).MakeGenericType(unnamed);
        return new(found, new(new(unnamed.Name, Event: null), StoredClass.Of(record)));
    }

    private sealed record OfType(Dictionary<string, Wrapped?> Shown, Wrapped? Unnamed);

    private sealed record Wrapped(StateWrapper Wrapper, StoredClass? Class);
}

using System.Collections.Concurrent;
using Orleans.Raft.Hosting;

namespace Orleans.Raft.Storage.States;

/// <summary>Remembers <see cref="DeclaredStates.WrapperOf"/> for the grain types of this silo.</summary>
internal sealed class StateWrappers(IServiceProvider services)
{
    // By grain type, because an application may make up any number of names for its states.
    private readonly ConcurrentDictionary<(string Provider, GrainType Type), Dictionary<string, StateWrapper?>> _known =
        new();

    public StateWrapper? Find(string provider, GrainType type, string stateName) =>
        _known.GetOrAdd((provider, type), Search, services).GetValueOrDefault(stateName);

    private static Dictionary<string, StateWrapper?> Search(
        (string Provider, GrainType Type) key,
        IServiceProvider services
    ) =>
        new GrainKeys(services).ClassOf($"{key.Type}") is { } grain
            ? DeclaredStates
                .StatesOf(grain)
                .Select(static one => one.Name)
                .Union([DeclaredStates.ViewNameOf(grain)])
                .ToDictionary(static name => name, name => DeclaredStates.WrapperOf(grain, name, key.Provider))
            : [];
}

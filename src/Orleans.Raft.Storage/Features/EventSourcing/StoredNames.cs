using Microsoft.Extensions.Options;
using Orleans.Configuration;
using Orleans.Raft.Storage.States;

namespace Orleans.Raft.Storage.EventSourcing;

/// <summary>Gives the state of an event-sourced grain the name of its <see cref="RaftStoredNameAttribute"/>.</summary>
internal sealed class StoredNames(IOptions<GrainTypeOptions> grainTypes)
{
    private readonly Dictionary<string, string> _names = grainTypes
        .Value.Classes.Where(static one => one.IsDefined(typeof(RaftStoredNameAttribute), inherit: false))
        .DistinctBy(static one => one.FullName)
        .ToDictionary(static one => one.FullName!, DeclaredStates.ViewNameOf);

    /// <summary>The name of a generic class's state goes on with its type arguments.</summary>
    public RaftStateId IdOf(GrainId grain, string stateName) =>
        new(
            grain,
            _names.Count > 0 && stateName.Split('[', 2) is [var name, ..] && _names.TryGetValue(name, out var stored)
                ? stored + stateName[name.Length..]
                : stateName
        );
}

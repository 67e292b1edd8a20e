using Orleans.Raft.Storage.Migration;

namespace Orleans.Raft;

/// <summary>What the code that lists the states of another grain storage gets from the silo.</summary>
public sealed class RaftMoveContext
{
    internal RaftMoveContext(IServiceProvider services, string serviceId, ProviderMove move)
    {
        Services = services;
        ServiceId = serviceId;
        Move = move;
    }

    /// <summary>The silo's services.</summary>
    public IServiceProvider Services { get; }

    /// <summary>The cluster's <c>ServiceId</c>, which most storages have in their keys.</summary>
    public string ServiceId { get; }

    /// <summary>
    /// The kinds of state that the silo's grains have, for storages whose keys lack the grain type. Those of other providers
    /// are included, because providers may share a table, and the move skips them. Those of generic grain classes are here
    /// only if they were declared with <see cref="RaftMove.WithState"/>.
    /// </summary>
    public IReadOnlyList<RaftMovedState> States => Move.Classes.All;

    internal ProviderMove Move { get; }
}

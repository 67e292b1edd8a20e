// Orleans' JSON serializer stores the full name of a class, so this one must keep its namespace.
namespace Orleans.Raft.Storage.Provider;

/// <summary>
/// The state in the other storage that says whether silos may use that storage. Its serializer writes it, so the class has
/// a parameterless constructor and settable members.
/// </summary>
[GenerateSerializer]
[Alias("Orleans.Raft.MoveMarker")]
internal sealed class MoveMarker
{
    /// <summary>The epoch of the move state for which it was written. It never falls. Serializers store this name.</summary>
    [Id(0)]
    public long Turn { get; set; }

    /// <summary>Whether Raft serves the states, or is about to.</summary>
    [Id(1)]
    public bool IsMoved { get; set; }
}

namespace Orleans.Raft;

/// <summary>A group's constants, for its state machine: all of them were decided when the group was created.</summary>
/// <param name="Id">Which group.</param>
/// <param name="Groups">How many groups its family was created with.</param>
/// <param name="Cluster">The cluster's incarnation.</param>
/// <param name="Incarnation">The family's incarnation within the cluster.</param>
internal sealed record GroupOrigin(RaftGroupId Id, int Groups, Guid Cluster, long Incarnation)
{
    /// <summary>How slots follow from grains in the group's family.</summary>
    public SlotRule SlotRule { get; init; }

    /// <summary>The slots that the group takes over, if a split has made it.</summary>
    public SlotRange? Taken { get; init; }
}

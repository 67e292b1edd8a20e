namespace Orleans.Raft.ClusterSimulation;

/// <summary>Orleans' list of the grains that are active on one silo.</summary>
internal sealed class SimActivations : ILocalActivations
{
    public HashSet<GrainId> Grains { get; } = [];

    public bool IsActive(GrainId grain) => Grains.Contains(grain);
}

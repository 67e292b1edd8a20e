namespace Orleans.Raft.Storage.Clustering;

/// <summary>
/// The membership service that applications get. The membership table can't tell a silo that probes have evicted from
/// one that the application has ended with <see cref="TryKill"/>. So this class announces each such call to the
/// <see cref="EvictionGate"/>, which judges all other ends.
/// </summary>
internal sealed class RequestedKills(IClusterMembershipService orleans, EvictionGate gate) : IClusterMembershipService
{
    /// <inheritdoc/>
    public ClusterMembershipSnapshot CurrentSnapshot => orleans.CurrentSnapshot;

    /// <inheritdoc/>
    public IAsyncEnumerable<ClusterMembershipSnapshot> MembershipUpdates => orleans.MembershipUpdates;

    /// <inheritdoc/>
    public ValueTask Refresh(
        MembershipVersion minimumVersion = default,
        CancellationToken cancellationToken = default
    ) => orleans.Refresh(minimumVersion, cancellationToken);

    /// <inheritdoc/>
    public Task<bool> TryKill(SiloAddress siloAddress)
    {
        gate.OnKillRequested(siloAddress);
        return orleans.TryKill(siloAddress);
    }
}

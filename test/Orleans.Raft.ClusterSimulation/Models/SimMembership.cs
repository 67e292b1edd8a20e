using System.Collections.Immutable;

namespace Orleans.Raft.ClusterSimulation;

/// <summary>Orleans' membership table. Each silo learns of a change some time later.</summary>
internal sealed class SimMembership(SimCluster cluster)
{
    // The hash of an IP address differs between processes, and with it the order of the members.
    private static readonly EqualityComparer<SiloAddress> ByGeneration = EqualityComparer<SiloAddress>.Create(
        static (one, other) => Equals(one, other),
        static address => address.Generation
    );

    public ClusterMembershipSnapshot Table { get; private set; } =
        new(ImmutableDictionary.Create<SiloAddress, ClusterMember>(ByGeneration), new MembershipVersion(1));

    public void Set(SimSilo silo, SiloStatus status)
    {
        if (Table.Members.GetValueOrDefault(silo.SiloAddress)?.Status is SiloStatus.Dead)
        {
            return;
        }

        var member = new ClusterMember(silo.SiloAddress, status, silo.Name);
        var table = Table = new(Table.Members.SetItem(silo.SiloAddress, member), new(Table.Version.Value + 1));
        cluster.World.Tell($"membership: {silo.Name} is {status}", isDetail: status is not SiloStatus.Dead);
        var latest = Millis(50);
        if (cluster.Mix.Has(Fault.LateMembership))
        {
            cluster.World.Count($"fault: {Fault.LateMembership}");
            latest = Seconds(10);
        }

        foreach (var reader in cluster.Living)
        {
            reader.Process.After(cluster.World.Random.Between(Millis(2), latest), () => reader.Membership.Take(table));
        }
    }

    /// <summary>What one silo knows of the table.</summary>
    internal sealed class View(SimCluster cluster, SimSilo silo) : IClusterMembershipService
    {
        public ClusterMembershipSnapshot CurrentSnapshot { get; private set; } = cluster.Membership.Table;

        public IAsyncEnumerable<ClusterMembershipSnapshot> MembershipUpdates => throw new NotSupportedException();

        public void Take(ClusterMembershipSnapshot table)
        {
            CurrentSnapshot = table.Version > CurrentSnapshot.Version ? table : CurrentSnapshot;
            if (CurrentSnapshot.Members.GetValueOrDefault(silo.SiloAddress)?.Status is SiloStatus.Dead)
            {
                silo.Machine.Restart(silo, "it has been declared dead");
            }
        }

        public ValueTask Refresh(MembershipVersion minimumVersion = default) => Refresh(minimumVersion, default);

        public async ValueTask Refresh(MembershipVersion minimumVersion, CancellationToken cancellationToken)
        {
            await cluster.World.WaitAsync(cluster.Network.NextLatency());
            Take(cluster.Membership.Table);
        }

        public Task<bool> TryKill(SiloAddress siloAddress) => throw new NotSupportedException();
    }
}

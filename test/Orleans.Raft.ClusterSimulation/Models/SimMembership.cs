using System.Collections.Immutable;

namespace Orleans.Raft.ClusterSimulation;

/// <summary>
/// Orleans' membership table. Each silo learns of a change some time later. As with voters among the silos, one that is
/// cut off from most others may be unable to read it.
/// </summary>
internal sealed class SimMembership(SimCluster cluster)
{
    // The hash of an IP address differs between processes, and with it the order of the members.
    private static readonly EqualityComparer<SiloAddress> ByGeneration = EqualityComparer<SiloAddress>.Create(
        static (one, other) => Equals(one, other),
        static address => address.Generation
    );

    public ClusterMembershipSnapshot Table { get; private set; } =
        new(ImmutableDictionary.Create<SiloAddress, ClusterMember>(ByGeneration), new MembershipVersion(1));

    /// <summary>Silos that learn of a change only when they read the table.</summary>
    public HashSet<SimSilo> Uninformed { get; } = [];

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

        foreach (var reader in cluster.Living.Where(one => !Uninformed.Contains(one)))
        {
            reader.Process.After(cluster.World.Random.Between(Millis(2), latest), () => reader.Membership.Offer(table));
        }
    }

    /// <summary>What one silo knows of the table.</summary>
    internal sealed class View(SimCluster cluster, SimSilo silo) : IClusterMembershipService
    {
        public ClusterMembershipSnapshot CurrentSnapshot { get; private set; } = cluster.Membership.Table;

        public IAsyncEnumerable<ClusterMembershipSnapshot> MembershipUpdates => throw new NotSupportedException();

        private bool IsCutOff =>
            cluster.Mix.CutsMembership
            && 2
                * cluster.Present.Count(other =>
                    cluster.Network.IsCut(silo.Machine, other) || cluster.Network.IsCut(other, silo.Machine)
                )
                > cluster.Present.Count();

        /// <summary>Lets the silo learn of a table, as soon as it can.</summary>
        public void Offer(ClusterMembershipSnapshot table)
        {
            if (IsCutOff)
            {
                cluster.World.Count(RarePaths.MembershipCut);
                silo.Process.After(Seconds(1), () => Offer(table));
                return;
            }

            CurrentSnapshot = table.Version > CurrentSnapshot.Version ? table : CurrentSnapshot;
            if (CurrentSnapshot.Members.GetValueOrDefault(silo.SiloAddress)?.Status is SiloStatus.Dead)
            {
                silo.Machine.Restart(silo, "it has been declared dead");
            }
        }

        /// <summary>Reads the table, and waits for that as a silo's lifecycle does.</summary>
        public async Task AwaitTableAsync()
        {
            do
            {
                await cluster.World.WaitAsync(IsCutOff ? Seconds(1) : cluster.Network.NextLatency());
            } while (IsCutOff);

            Offer(cluster.Membership.Table);
        }

        public ValueTask Refresh(MembershipVersion minimumVersion = default) => Refresh(minimumVersion, default);

        public async ValueTask Refresh(MembershipVersion minimumVersion, CancellationToken cancellationToken)
        {
            await cluster.World.WaitAsync(cluster.Network.NextLatency());
            if (IsCutOff)
            {
                cluster.World.Count(RarePaths.MembershipCut);
                await cluster.World.WaitAsync(Seconds(5)).WaitAsync(cancellationToken);
                throw new TimeoutException("The membership table does not answer.");
            }

            Offer(cluster.Membership.Table);
        }

        public Task<bool> TryKill(SiloAddress siloAddress) => throw new NotSupportedException();
    }
}

using Orleans.Raft.Cluster;
using Orleans.Raft.Replication;
using Orleans.Raft.Wire;

namespace Orleans.Raft.Hosting;

/// <summary>Serves the features from the <see cref="RaftSilo"/> that is open at the moment of each call.</summary>
internal sealed class FeatureHost(LocalRaft raft, SiloDirectory silos, WorkMonitor work) : IFeatureHost, IBackupHost
{
    private static readonly TimeSpan PollInterval = TimeSpan.FromMilliseconds(20);

    public string Silo => raft.Silo;

    public string DataDirectory => raft.DataDirectory;

    public TimeProvider Time => raft.Time;

    public bool IsOpen => raft.IsOpen;

    public Catalog? Catalog => raft.Opened.Catalog.Current;

    public bool LeadsControlGroup => raft.IsOpen && raft.Opened.Control.IsLeader;

    public RaftGroupFactory Groups => raft.Groups;

    public IEnumerable<RaftGroupId> Leaders => raft.Leaders.Select(static replica => replica.Group);

    public WorkMonitor Work => work;

    public FeaturePeers Peers { get; } = new(raft, silos);

    public Pacer Pacer => raft.Opened.Pacer;

    public FileRewriter Files => raft.Opened.Compactor.Files;

    public bool HasJoined => raft.Opened.Record.Genesis is not null;

    public IEnumerable<RaftGroupId> AwaitedGroups =>
        from runtime in raft.Opened.Groups.All
        where runtime.Client.WaitingCount != 0
        select runtime.Descriptor.Id;

    public string? Shortage => raft.Opened.Shared.Store.GetStatus().Shortage;

    public string? PlaceGrain(RaftGroupId group) =>
        Catalog is { } known ? raft.Opened.Load.Gathering.PlaceGrain(known, group) : null;

    public bool Leads(RaftGroupId group) =>
        raft.TryFind(group, out var runtime) && runtime.Replica is { IsLeader: true };

    public bool TryFind(RaftGroupId id, out GroupRuntime runtime) => raft.TryFind(id, out runtime);

    public Task<bool> FindsClusterAsync() => raft.Opened.Join.FindsClusterAsync();

    public async Task<Catalog> ReadCatalogAsync(CancellationToken cancellationToken) =>
        Learn(await raft.Opened.Control.ReadAsync(cancellationToken));

    public Task<(T Result, bool IsOutdated)> TryChangeCatalogAsync<T>(
        Func<Catalog, ValueTask<CatalogPlan<T>>> plan,
        CancellationToken cancellationToken
    ) => raft.Opened.Control.TryChangeAsync(catalog => plan(Learn(catalog)), cancellationToken);

    public bool HasSlots(string family) => raft.HasSlots(family);

    public async Task StoreCatalogAsync(long version, TimeSpan limit, CancellationToken cancellationToken)
    {
        if (raft.Opened.Groups.ReplicaOf(CatalogGroups.MetaId) is { } replica)
        {
            await Deadline
                .After(limit, Time)
                .UntilAsync(() => replica.HasApplied(version), PollInterval, cancellationToken);
            replica.PostStoreCommit();
        }
    }

    public BackupBarrier NewBarrier() => new(raft.Opened.Peers, () => Peers.Running, Time);

    public Task<(Catalog Catalog, Observations Seen)?> ObserveAsync(CancellationToken cancellationToken) =>
        raft.Opened.Survey.ObserveAsync(cancellationToken);

    public Task<RaftGroupId> SplitAsync(RaftGroupId group, CancellationToken cancellationToken) =>
        raft.Opened.Splits.RequestAsync(group, cancellationToken);

    private Catalog Learn(Catalog catalog)
    {
        raft.Opened.Catalog.Take(catalog);
        return catalog;
    }
}
